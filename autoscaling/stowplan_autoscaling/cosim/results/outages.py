"""The times in which a workload had no ready replica."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from .findings.causes.traits import Trait
from .findings.wording import cause_has
from .supply_findings import STUCK

RESTART: Final = 300.0
"""A pod that has to move is back within so many seconds, also on a new node."""


@dataclass(slots=True, kw_only=True)
class Outage:
    """One stretch without a ready replica, in seconds of the run; `end` is None while it lasts.

    `cause` and `detail`: as in the finding no-ready-pod. `is_cold_start`: no ready pod was lost; the run began, or the
    workload scaled from zero. `replicas`: how many it wanted at the beginning.
    """

    begin: float
    replicas: int
    is_cold_start: bool
    cause: str = ""
    detail: str = ""
    end: float | None = None

    def seconds(self, until: float) -> float:
        """Its length, as of that moment."""
        return max((until if self.end is None else self.end) - self.begin, 0.0)

    def has(self, traits: Trait) -> bool:
        """Return whether its cause has any of these traits."""
        return cause_has("no-ready-pod", self.cause, traits)

    def is_restart(self, until: float) -> bool:
        """Return whether it is brief, and began with an eviction or a rollout that the workload's settings allow."""
        return self.has(Trait.PLANNED) and self.seconds(until) <= RESTART


def split_outages(found: Sequence[Outage], until: float, *, was_ever_ready: bool) -> tuple[list[Outage], float]:
    """Those that count as outages, and the seconds of the others, which are ordinary cold starts."""
    outages, cold = [], 0.0
    for each in found:
        seconds = each.seconds(until)
        if each.is_cold_start and seconds < STUCK and (was_ever_ready or each.end is not None):
            cold += seconds
        elif seconds:
            outages.append(each)
    return outages, cold
