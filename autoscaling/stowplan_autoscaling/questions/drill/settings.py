"""What a rehearsal is asked to do."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.inputs.spec.run import DRILLS


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """Settings say what is rehearsed. `ramp` is in nanoseconds, and without `factor` the headroom is searched.

    `candidates` are drilled beside the baseline; None stands for all of them. `only` narrows the results to
    some workloads, each given as a namespace or as namespace/name. The node drill takes `nodes` instead of
    choosing its own, and with `drains` it drains each instead of losing it.
    """

    kinds: Sequence[str] = DRILLS
    candidates: Sequence[str] | None = None
    factor: float | None = None
    ramp: int = 10 * MINUTE
    max_surge: str | None = None
    """By default an upgrade has one surge node, and on OpenShift none."""
    max_unavailable: str = "0"
    seeds: int = 1
    tries_fixes: bool = True
    seeks_peak: bool = True
    """Whether the drills run at the usual peak of two weeks, if its levels lie beside the Simulation."""
    only: Sequence[str] = ()
    nodes: Sequence[str] = ()
    drains: bool = False

    def __post_init__(self) -> None:
        if not set(self.kinds) <= set(DRILLS):
            raise ValueError(f"kinds: {self.kinds!r}: must be a list of some of {', '.join(DRILLS)}")
        if self.seeds < 1:
            raise ValueError(f"seeds: {self.seeds}: must be at least 1")
