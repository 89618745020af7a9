"""Pods that wait for something to change: rejected ones, and gated ones that were never tried.

Besides the pods themselves an index by rejector is kept: an event looks only at pods rejected by a plugin that listens
to it, and costs nothing if there is none. The lower bound on the waiting time does the same for the periodic flush.

Follows pkg/scheduler/backend/queue/unschedulable_entities.go of Kubernetes v1.37.2 for pods; the index is ours.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import lru_cache

from .queued_pod import QueuedPodInfo

Rejector = tuple[str, str]
"""(scheduler name, plugin name): plugins of one name listen to other events in other profiles."""


_Filed = tuple[tuple[Rejector, ...], bool]
"""How a pod was entered, so that it can be taken out whatever has changed since: its rejectors, and whether gated."""


@lru_cache(maxsize=1024)
def _rejectors(scheduler_name: str, plugins: frozenset[str]) -> tuple[Rejector, ...]:
    """Where a pod is entered in the index, in a fixed order. Few different sets of plugins reject pods."""
    return tuple((scheduler_name, plugin) for plugin in sorted(plugins))


class UnschedulablePods:
    """The pods by key, and by rejector."""

    __slots__ = ("_by_rejector", "_filed", "gated_count", "oldest", "pods")

    def __init__(self) -> None:
        """No pod yet."""
        self.pods: dict[str, QueuedPodInfo] = {}
        """In the order in which they were parked. To look at only."""
        self._filed: dict[str, _Filed] = {}
        self._by_rejector: dict[Rejector, dict[str, QueuedPodInfo]] = {}
        self.oldest: int | None = None
        """No pod has waited since before this instant; None without pods. A bound: that pod may have left."""
        self.gated_count = 0

    def __len__(self) -> int:
        return len(self.pods)

    def __contains__(self, key: str) -> bool:
        return key in self.pods

    def __iter__(self) -> Iterator[QueuedPodInfo]:
        """All pods, in the order in which they were parked."""
        return iter(self.pods.values())

    def get(self, key: str) -> QueuedPodInfo | None:
        """The pod with this key."""
        return self.pods.get(key)

    def park(self, pod: QueuedPodInfo) -> bool:
        """Add a pod, or index it again after its rejectors or its gate changed. Whether it is new here."""
        is_new = self.remove(pod.key) is None
        name = pod.scheduler_name
        filed = (_rejectors(name, pod.rejectors), pod.gating_plugin != "")
        self.pods[pod.key] = pod
        self._filed[pod.key] = filed
        self.gated_count += filed[1]
        for rejector in filed[0]:
            self._by_rejector.setdefault(rejector, {})[pod.key] = pod
        looked_at = pod.last_looked_at
        if self.oldest is None or looked_at < self.oldest:
            self.oldest = looked_at
        return is_new

    def remove(self, key: str) -> QueuedPodInfo | None:
        """Take the pod with this key, if it is here."""
        pod = self.pods.pop(key, None)
        if pod is None:
            return None
        rejectors, gated = self._filed.pop(key)
        self.gated_count -= gated
        for rejector in rejectors:
            others = self._by_rejector[rejector]
            del others[key]
            if not others:
                del self._by_rejector[rejector]
        if not self.pods:
            self.oldest = None
        return pod

    def rejected_by(self, rejectors: Iterable[Rejector]) -> list[QueuedPodInfo]:
        """The pods that any of these rejected, each once, in an order that depends on the history alone."""
        lists = [found for rejector in rejectors if (found := self._by_rejector.get(rejector))]
        if len(lists) == 1:
            return list(lists[0].values())
        merged: dict[str, QueuedPodInfo] = {}
        for found in lists:
            merged.update(found)
        return list(merged.values())

    def waiting_since_before(self, instant: int) -> list[QueuedPodInfo]:
        """The pods that nobody has looked at since before `instant`. Costs nothing while the bound rules them out."""
        if self.oldest is None or self.oldest >= instant:
            return []
        self.oldest = min(pod.last_looked_at for pod in self.pods.values())
        return [pod for pod in self.pods.values() if pod.last_looked_at < instant]

    def problems(self) -> list[str]:
        """What is inconsistent: the index, the counts, pods that nothing but a timeout could wake."""
        found = [f"{pod.key} is unschedulable without a rejector" for pod in self if not pod.rejectors]
        expected: dict[Rejector, dict[str, QueuedPodInfo]] = {}
        for pod in self:
            for plugin in sorted(pod.rejectors):
                expected.setdefault((pod.scheduler_name, plugin), {})[pod.key] = pod
        if expected != self._by_rejector:
            found.append("the index by rejector is stale")
        if self.gated_count != sum(pod.is_gated for pod in self):
            found.append("the count of gated pods is wrong")
        if self.pods and (self.oldest is None or self.oldest > min(pod.last_looked_at for pod in self)):
            found.append("a pod has waited longer than the bound says")
        return found
