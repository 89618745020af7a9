"""Remember why pods were Pending at a peak, which the cluster no longer shows at the end of the run."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cosim.engine.observers.pods import PENDING

from .fix_trial import FixTrial
from .placement import Placement
from .shortages import waits_for_node

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint

_MOST_WORKLOADS: Final = 20
"""Each cause takes a scheduling attempt on all nodes, so one look explains only this many workloads."""


class Waits:
    """The replicas that were Pending for over a minute, with no node on its way."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        self._next_look = 0
        self._most_pods: dict[str, int] = defaultdict(int)
        self.peaks: dict[str, Constraint] = {}
        """By workload, the cause at the moment when most of its pods waited."""
        self.periods: dict[str, list[tuple[int, int]]] = defaultdict(list)
        """By workload, the Unix times between which pods waited, to within a minute."""

    def look(self) -> None:
        """Find the cause for each workload that has more waiting pods than ever before, at most once a minute."""
        now = self._assembly.kernel.now
        if not self._assembly.book.pending or now < self._next_look:
            return
        self._next_look = now + MINUTE
        waiting = self._waiting_pods(now - MINUTE)
        for name in waiting:
            periods, begin = self.periods[name], (now - MINUTE) // SECOND
            if periods and periods[-1][1] >= begin:
                begin, _ = periods.pop()
            periods.append((begin, self._next_look // SECOND))
        names = sorted(waiting, key=lambda name: -waiting[name])[:_MOST_WORKLOADS]
        if all(waiting[name] <= self._most_pods[name] for name in names):
            return
        placement, causes = Placement(self._assembly), {}
        for name in names:
            if (pod := placement.pending(name)) and (cause := placement.why_pending(name, pod)):
                causes[name] = cause
        nodes = FixTrial(placement).missing_nodes({name: cause.pool for name, cause in causes.items()})
        for name in names:
            if name in causes and waiting[name] >= self._most_pods[name]:
                self.peaks[name] = replace(causes[name], waited=waiting[name], more_nodes=nodes.get(name, 0))
            self._most_pods[name] = max(self._most_pods[name], waiting[name])

    def _waiting_pods(self, since: int) -> dict[str, int]:
        counts: dict[str, int] = defaultdict(int)
        for life in self._assembly.book.lives.values():
            if life.state != PENDING or life.is_own or life.workload is None or not life.workload.replicas:
                continue
            if life.created <= since and not waits_for_node(self._assembly, life):
                counts[life.workload.name] += 1
        return counts
