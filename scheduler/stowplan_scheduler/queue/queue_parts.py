"""What the scheduling queue consists of, and looks at it: where each pod is, how many there are, whether all is sound.

`SchedulingQueue` adds what moves pods. Follows the read-only half of
pkg/scheduler/backend/queue/scheduling_queue.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from .active_queue import ActiveQueue
from .backoff_queue import BackoffQueue
from .places import AlreadyQueuedError, PendingPods, Place, QueueInvariantError
from .queued_pod import SET_ASIDE, QueuedPodInfo, move_order
from .unschedulable import UnschedulablePods

if TYPE_CHECKING:
    from stowplan_scheduler.framework.pod_info import PodInfo

    from .nominator import Nominator


class QueueParts:
    """The places of pending pods, and their nominations. Nothing here changes them."""

    __slots__ = ("_active", "_backoff", "_nominator", "_unschedulable")

    def __init__(self, active: ActiveQueue, backoff: BackoffQueue, nominator: Nominator) -> None:
        self._active = active
        self._backoff = backoff
        self._unschedulable = UnschedulablePods()
        self._nominator = nominator

    def find(self, key: str) -> QueuedPodInfo | None:
        """The waiting pod with this "namespace/name"; None if it is in flight or unknown."""
        return self._active.get(key) or self._backoff.get(key) or self._unschedulable.get(key)

    def place_of(self, info: PodInfo) -> Place | None:
        """Where a pod is; None if the queue does not know it."""
        if info.key in self._active:
            return Place.ACTIVE
        if info.key in self._backoff:
            return Place.BACKOFF
        if (pod := self._unschedulable.get(info.key)) is not None:
            return Place.GATED if pod.is_gated else Place.UNSCHEDULABLE
        return Place.IN_FLIGHT if info.uid in self._active.in_flight else None

    def _refuse_queued(self, key: str) -> None:
        """Raise AlreadyQueuedError for a pod that waits somewhere."""
        backoff = self._backoff
        for name, pods in (
            ("unschedulable", self._unschedulable.pods),
            ("active", self._active.heap.by_key),
            ("backoff", backoff.rejected.by_key),
            ("backoff", backoff.after_error.by_key),
        ):
            if key in pods:
                article = "" if name == "unschedulable" else "the "
                raise AlreadyQueuedError(f"Pod {key} is already present in {article}{name} queue")

    def counts(self) -> dict[Place, int]:
        """How many pods are where. One that is set aside fits a node, so it counts as backing off."""
        gated = self._unschedulable.gated_count
        aside = sum(pod.unschedulable_plugins == {SET_ASIDE} for pod in self._unschedulable)
        return {
            Place.ACTIVE: len(self._active),
            Place.BACKOFF: len(self._backoff) + aside,
            Place.UNSCHEDULABLE: len(self._unschedulable) - gated - aside,
            Place.GATED: gated,
            Place.IN_FLIGHT: len(self._active.in_flight),
        }

    def in_flight_events(self) -> dict[str, int]:
        """How many events are kept for the pods in flight, by label."""
        counted: dict[str, int] = {}
        for event, _, _ in self._active.in_flight.events:
            counted[event.label] = counted.get(event.label, 0) + 1
        return counted

    def rejector_counts(self) -> dict[tuple[str, str], int]:
        """How many waiting pods each plugin rejected, by (plugin, profile), sorted: the gauge unschedulable_pods."""
        counted: dict[tuple[str, str], int] = {}
        backoff = self._backoff
        for pods in (self._active.heap, backoff.rejected, backoff.after_error, self._unschedulable):
            for pod in pods:
                for plugin in pod.rejectors:
                    counted[plugin, pod.scheduler_name] = counted.get((plugin, pod.scheduler_name), 0) + 1
        return dict(sorted(counted.items()))

    def pending_pods(self) -> PendingPods:
        """Where every pod is. Sorts everything: for reports, not for the hot path."""
        parked = sorted(self._unschedulable, key=move_order)
        return PendingPods(
            active=self._active.heap.sorted(),
            backoff=self._backoff.rejected.sorted(),
            error_backoff=self._backoff.after_error.sorted(),
            unschedulable=tuple(pod for pod in parked if not pod.is_gated),
            gated=tuple(pod for pod in parked if pod.is_gated),
            in_flight=self._active.in_flight.pods,
        )

    def check_invariants(self) -> None:
        """Raise QueueInvariantError if a pod is in two places or a part of the queue contradicts itself. O(n)."""
        backoff = self._backoff
        found = [
            *self._active.heap.problems(),
            *backoff.rejected.problems(),
            *backoff.after_error.problems(),
            *self._unschedulable.problems(),
            *self._active.in_flight.problems(),
            *self._nominator.problems(),
        ]
        seen: set[str] = set()
        for pods in (self._active.heap, backoff.rejected, backoff.after_error, self._unschedulable):
            for pod in pods:
                if pod.key in seen:
                    found.append(f"{pod.key} is in two places")
                if pod.uid in self._active.in_flight:
                    found.append(f"{pod.key} waits although it is in flight")
                seen.add(pod.key)
        if found:
            raise QueueInvariantError("; ".join(found))
