"""Tell a replica that stays away from a long scale-up, in which some pod is always starting."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise

from .records import PodRecord, WorkloadSample
from .supply_findings import STUCK


class MissingReplicas:
    """The replica counts that one workload wanted and did not have ready."""

    def __init__(self) -> None:
        self._counts = range(0)
        self._since: dict[int, float] = {}
        self._long_spans: dict[float, float] = {}
        """The end of each long time in which a count was missing, by its begin."""
        self._ready_pods_ended: list[float] = []
        self._has_stuck_pod = False

    def take(self, rows: Sequence[WorkloadSample], *, has_shortfall: bool) -> None:
        """Follow samples in their order. Most batches have no shortfall, and need no look at their rows."""
        if not (has_shortfall or self._counts):
            return
        for row in rows:
            counts = range(row.ready + 1, row.replicas + 1)
            if counts != self._counts:
                self._long_spans |= self._open_span(row.seconds)
                self._counts = counts
                self._since = {count: self._since.get(count, row.seconds) for count in counts}

    def take_pods(self, pods: Sequence[PodRecord]) -> None:
        """Follow pods at their end."""
        for pod in pods:
            before_creation = pod.waiting.metric + pod.waiting.autoscaler + pod.waiting.controller
            if pod.restarts or sum(pod.waiting) - before_creation >= STUCK:
                self._has_stuck_pod = True
            if pod.ready is not None and pod.ended is not None:
                self._ready_pods_ended.append(pod.ended)

    def was_stuck(self, until: float) -> bool:
        """Return whether one pod or one replica count was missing for ten minutes, or a pod restarted."""
        if self._has_stuck_pod:
            return True
        for begin, end in (self._long_spans | self._open_span(until)).items():
            # A rollout always lacks the same count, but it is another replica after each pod that it ends.
            cuts = sorted(time for time in self._ready_pods_ended if begin < time < end)
            if any(later - earlier >= STUCK for earlier, later in pairwise((begin, *cuts, end))):
                return True
        return False

    def _open_span(self, until: float) -> dict[float, float]:
        begin = min(self._since.values(), default=until)
        return {begin: until} if until - begin >= STUCK else {}
