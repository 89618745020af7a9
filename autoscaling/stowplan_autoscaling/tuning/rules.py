"""What the user allows a search to do, and how long it may take."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

CPU: Final = "cpu"
MEMORY: Final = "memory"
HPA: Final = "hpa"
SCHEDULER: Final = "scheduler"
CONSOLIDATION: Final = "consolidation"
FAMILIES: Final = "families"


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """Shares are from 0 to 1.

    tolerance: how much of a workload's CPU use may be above its requests, beyond today's share. allowed: by how much
    an outcome may get worse, by metric or family, written as a goal's tolerance. margin: headroom over observed use.
    only, skip: namespaces, or workloads as namespace/name. keep: kinds of settings that stay as they are. trials: how
    many candidates the exact engine tries at most; None leaves it to the budget.
    """

    tolerance: float = 0.01
    allowed: Mapping[str, str] = field(default_factory=dict)
    margin: float = 0.15
    min_replicas: int = 2
    only: Sequence[str] = ()
    skip: Sequence[str] = ()
    keep: Collection[str] = ()
    trials: int | None = None

    @property
    def search_risk(self) -> float:
        """The risk that the search accepts where today's is lower.

        It is absolute, so a second search cannot add to the first one. Half of the tolerance is left for unseen load.
        """
        return self.tolerance / 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Budget:
    """`left` tells the seconds that remain, and `is_interrupted` whether the user has asked to stop."""

    left: Callable[[], float] = lambda: math.inf
    is_interrupted: Callable[[], bool] = lambda: False

    def stop(self, reserve: float = 0.0) -> Callable[[], bool]:
        """Says yes after an interrupt, and when no more than `reserve` seconds are left."""
        return lambda: self.is_interrupted() or self.left() <= reserve
