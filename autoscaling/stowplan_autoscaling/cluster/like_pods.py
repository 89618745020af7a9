"""Let one pod stand in for a long row of like pods in the scheduling queue.

kube-scheduler retries every waiting pod whenever another one ends, which is quadratic in the length of a queue. But
once a pod has found no node, the like pods right behind it find none either. They leave the queue as its followers.
When it is placed, the first of them takes its position, so the order of all waiting pods is kept.
"""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from stowplan_scheduler.queue import SECOND, Place, QueuedPodInfo

if TYPE_CHECKING:
    from stowplan_scheduler.objects import Pod
    from stowplan_scheduler.scheduler import Scheduler

LONG_ROW: Final = 32
"""This many like pods in a row are always tried one by one."""
_LONGEST_BACKOFF: Final = 5
"""After this many failures the default back-off stops growing, so pods keep their order."""
_READ_NO_LABELS: Final = frozenset(
    {"NodeAffinity", "NodeName", "NodePorts", "NodeResourcesFit", "NodeUnschedulable", "TaintToleration"}
)
_READ_NO_NAMES: Final = _READ_NO_LABELS | {"InterPodAffinity", "PodTopologySpread"}


@dataclass(slots=True)
class _Row:
    """A pod in the queue, and those behind it by their keys. `failed_at` is the time of the latest failed attempt."""

    leader: QueuedPodInfo
    likeness: object
    failed_at: int
    followers: OrderedDict[str, QueuedPodInfo] = field(default_factory=OrderedDict)


class LikePods:
    """The rows of one scheduler."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler, self._queue = scheduler, scheduler.queue
        self._rows: dict[str, _Row] = {}
        """The row of each leader and each follower, by the pod's key."""
        self._latest: _Row | None = None
        self._streak = 0

    def tried(self, pod: QueuedPodInfo, now: int, *, is_patched: bool) -> None:
        """Take note of an attempt that has ended. `is_patched` says whether it changed the pod's status."""
        likeness, row, latest = self._likeness(pod), self._rows.get(pod.key), self._latest
        if row is not None and row.likeness != likeness:
            self._hand_over(row, now)
            row = None
        if likeness is None:
            self._latest = None
            return
        if latest is None or latest.likeness != likeness or now - latest.failed_at > SECOND:
            self._streak = 0
        elif self._streak >= LONG_ROW and not is_patched and self._both_wait(latest.leader, pod):
            self._queue.delete(pod.info.pod, now)
            joining = {pod.key: pod, **(row.followers if row else {})}
            latest.followers.update(joining)
            latest.failed_at = now
            self._rows |= dict.fromkeys((latest.leader.key, *joining), latest)
            return
        self._latest = row or _Row(pod, likeness, now)
        self._latest.failed_at = now
        self._streak += 1 + len(self._latest.followers)

    def changes(self, pod: Pod, now: int, *, is_deleted: bool) -> None:
        """Take a pod out of its row before the scheduler hears of its change, unless that is a leader's new status."""
        row = self._rows.get(pod.key) if self._rows else None
        if row is None:
            return
        known = row.leader.info.pod
        if pod.key != known.key:
            del self._rows[pod.key]
            self._queue.restore(row.followers.pop(pod.key), now)
        elif is_deleted or pod.spec != known.spec or pod.metadata != known.metadata:
            self._hand_over(row, now)

    def _hand_over(self, row: _Row, now: int) -> None:
        """Give the leader's position in the queue to its first follower."""
        del self._rows[row.leader.key]
        if row.followers:
            _, row.leader = row.followers.popitem(last=False)
            row.leader.timestamp, row.leader.backoff_expiration = row.failed_at, None
            self._queue.restore(row.leader, now)

    def _both_wait(self, first: QueuedPodInfo, second: QueuedPodInfo) -> bool:
        places = self._queue.place_of(first.info), self._queue.place_of(second.info)
        return first is not second and places == (Place.UNSCHEDULABLE, Place.UNSCHEDULABLE)

    def _likeness(self, pod: QueuedPodInfo) -> object:
        """Return all that the rejection of a pod depends on, or None if it says nothing about other pods."""
        if pod.unschedulable_count < _LONGEST_BACKOFF or self._queue.find(pod.key) is None:
            return None
        if not pod.rejectors or not pod.rejectors <= _READ_NO_NAMES or self._queue.nominated_node(pod.uid):
            return None
        spec, shape = pod.info.pod.spec, pod.info.shape
        # A failure of a gang's pod acts on its gang.
        if spec.scheduling_group or "Coscheduling" in self._scheduler.profiles[pod.scheduler_name].plugins:
            return None
        if not pod.rejectors <= _READ_NO_LABELS:
            return shape
        rules = spec.node_selector, spec.affinity, spec.tolerations, shape.host_ports
        return pod.scheduler_name, spec.priority, spec.preemption_policy, shape.fit, rules
