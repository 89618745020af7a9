"""This module defines what the user allows a search to do, and how long it may take."""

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
BALANCED: Final = "balanced"
SPOT: Final = "spot"
ARM64: Final = "arm64"


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """The user's limits on a search. Shares are from 0 to 1.

    `tolerance` is how much of a workload's CPU use may be above its requests, beyond today's share. `allowed` says by
    how much an outcome may get worse, by metric or family, written as a goal's tolerance. `margin` is a fixed headroom
    over observed use; without one it follows the volatility and the length of the history. `only` and `skip` hold
    namespaces, or workloads as namespace/name. `keep` names the kinds of settings that stay, and `include` the
    opportunities that may be patched. `trials` is how many candidates the exact engine tries at most; None leaves it to
    the budget. `max_target` replaces the default bounds of an HPA's CPU target. `lower_limits` lets the limits of
    Guaranteed pods follow their requests down, as far as the evidence clears them.
    """

    tolerance: float = 0.01
    allowed: Mapping[str, str] = field(default_factory=dict)
    margin: float | None = None
    min_replicas: int = 2
    only: Sequence[str] = ()
    skip: Sequence[str] = ()
    keep: Collection[str] = ()
    trials: int | None = None
    repairs: bool = True
    max_target: float | None = None
    include: Collection[str] = ()
    lower_limits: bool = False

    @property
    def search_risk(self) -> float:
        """The risk that the search accepts where today's is lower.

        It is absolute, so a second search cannot add to the first one. Half of the tolerance is left for unseen load.
        """
        return self.tolerance / 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Budget:
    """`left` tells the seconds that remain, and `is_interrupted` whether the user has asked to stop.

    With `bounds_only_search`, the first advice is validated and drilled even when no time is left.
    """

    left: Callable[[], float] = lambda: math.inf
    is_interrupted: Callable[[], bool] = lambda: False
    bounds_only_search: bool = False

    def stop(self, reserve: float = 0.0) -> Callable[[], bool]:
        """Return a function that is true after an interrupt, and when no more than `reserve` seconds are left."""
        return lambda: self.is_interrupted() or self.left() <= reserve
