"""This module measures how long gangs wait for their minimum of bound pods, whichever plugins the scheduler has."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost, GangReport
from stowplan_scheduler.gangs import group_key

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.world import World

_WORTH_A_FINDING: Final = 300.0
"""A wait of this many seconds causes a finding. A shorter wait is what a scale-up takes."""


@dataclass(slots=True)
class _Gang:
    pending: int = 0
    bound: int = 0
    minimum: int = 0
    """This is minMember, or 0 while there is no PodGroup."""
    changed: float = 0.0
    """The counts last changed at this time."""
    since: float | None = None
    waits: list[float] = field(default_factory=list)
    starts: int = 0
    partial: float = 0.0

    def advance(self, now: float) -> None:
        if self.since is not None and self.bound:
            self.partial += now - self.changed
        self.changed = now

    def look(self, now: float) -> None:
        complete = 0 < self.minimum <= self.bound
        is_waiting = self.pending > 0 and not complete and (self.minimum > 0 or not self.bound)
        if is_waiting and self.since is None:
            self.since = now
        elif not is_waiting and self.since is not None:
            self.waits.append(now - self.since)
            self.starts += complete
            self.since = None


class GangWaits:
    """A gang waits while it has Pending pods and fewer than minMember bound ones. Settling does not count."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._gangs: dict[str, _Gang] = {}
        world.server.observe(self._group_changed, "PodGroup")
        world.server.observe(self._pod_changed, "Pod")

    @property
    def _now(self) -> float:
        return max(self._world.seconds, 0.0)

    def _gang(self, key: str) -> _Gang:
        gang = self._gangs.setdefault(key, _Gang())
        gang.advance(self._now)
        return gang

    def _group_changed(self, kind: str, old: Any, new: Any) -> None:
        meta = (new or old).metadata
        gang = self._gang(f"{meta.namespace}/{meta.name}")
        gang.minimum = 0 if new is None else max(new.spec.min_member, 1)
        gang.look(self._now)

    def _pod_changed(self, kind: str, old: Any, new: Any) -> None:
        changed = []
        for pod, step in ((old, -1), (new, 1)):
            if pod is not None and (key := group_key(pod)) and not (pod.is_terminal or pod.is_terminating):
                gang = self._gang(key)
                gang.bound += step * bool(pod.spec.node_name)
                gang.pending += step * (not pod.spec.node_name)
                changed.append(gang)
        for gang in changed:
            gang.look(self._now)

    def report(self) -> tuple[GangReport, ...]:
        """Return the gangs that have waited, sorted by name. An unfinished wait counts up to now."""
        reports = []
        for key in sorted(self._gangs):
            gang = self._gang(key)
            waits = gang.waits if gang.since is None else [*gang.waits, self._now - gang.since]
            if waits:
                reports.append(
                    GangReport(
                        gang=f"PodGroup {key}",
                        min_member=gang.minimum,
                        starts=gang.starts,
                        waited=rounded(sum(waits)),
                        longest=rounded(max(waits)),
                        partial=rounded(gang.partial),
                        is_waiting=gang.since is not None,
                    )
                )
        return tuple(reports)


def gang_findings(gangs: tuple[GangReport, ...]) -> Iterator[Finding]:
    """Yield a finding for each gang that waited long."""
    for gang in gangs:
        if gang.longest >= _WORTH_A_FINDING:
            cause = (
                "no-pod-group" if not gang.min_member else "partial" if gang.partial > gang.waited / 2 else "no-room"
            )
            cost = FindingCost(waiting_seconds=gang.waited)
            yield finding("gang-waited", [gang.gang], cost, cause=cause, longest=gang.longest)
