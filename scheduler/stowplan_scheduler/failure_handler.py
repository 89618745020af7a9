"""What happens to a pod after a failed attempt: it is requeued, and its status and an event say why.

Follows handleSchedulingFailure in pkg/scheduler/schedule_one.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from stowplan_scheduler.effects import (
    AttemptFailed,
    PatchPodStatus,
    RecordEvent,
    ResizeTried,
)
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.framework.runtime import Profile
from stowplan_scheduler.queue import AlreadyQueuedError, NominatingMode, QueuedPodInfo
from stowplan_scheduler.resizes import waits_for_resize

from .failure import Failure, in_order, is_shown, truncated

if TYPE_CHECKING:
    from .scheduler import Scheduler

UNSCHEDULABLE = "Unschedulable"
SCHEDULER_ERROR = "SchedulerError"


class FailureHandler:
    """The base of `Attempts`: both the scheduling cycle and the binding cycle end here when they fail."""

    def __init__(self, scheduler: Scheduler) -> None:
        """Handle the failures of this scheduler."""
        self._s = scheduler

    def _fail(self, pod: QueuedPodInfo, profile: Profile, failure: Failure, now: int) -> None:
        """Requeue the pod and say why it failed (upstream handleSchedulingFailure)."""
        scheduler = self._s
        if pod.info.pod.spec.node_name and scheduler.schedules_resizes:
            self._fail_resize(pod, profile, failure, now)
            return
        if scheduler.observes:
            outcome = "unschedulable" if failure.rejected else "error"
            scheduler.observe("schedule_attempts_total", 1, result=outcome, profile=profile.scheduler_name)
        scheduler.emit(
            AttemptFailed(
                id=scheduler.next_id(),
                pod=pod.info.pod,
                rejected=failure.rejected,
                message=failure.message,
                plugins=in_order(failure.plugins),
                pending_plugins=in_order(failure.pending),
                nominated_node=failure.nominated_node,
                attempt=pod.attempts,
                error_source=failure.error_source,
            )
        )
        pod.clear_rejectors()
        pod.unschedulable_plugins, pod.pending_plugins = failure.plugins, failure.pending
        newest = scheduler.pods.by_key.get(pod.key)
        info = pod.info
        if newest is None or newest.pod.spec.node_name:
            scheduler.queue.done(pod.uid)
        elif pod.scheduler_name not in scheduler.profiles:
            # A reconfiguration took its profile away while it was being bound.
            scheduler.queue.done(pod.uid)
            return
        elif newest.uid != pod.uid:
            # The pod was recreated in the meantime, and the new one is scheduled separately.
            scheduler.queue.done(pod.uid)
            return
        else:
            pod.info = info = newest
            try:
                scheduler.queue.add_unschedulable_if_not_present(pod, now)
            except AlreadyQueuedError:
                scheduler.queue.done(pod.uid)
        self._nominate(info, failure.nominated_node)
        self._event(info, "Warning", "FailedScheduling", "Scheduling", failure.message)
        reason = UNSCHEDULABLE if failure.rejected else SCHEDULER_ERROR
        self._patch(info, reason, failure)

    def _fail_resize(self, pod: QueuedPodInfo, profile: Profile, failure: Failure, now: int) -> None:
        """Requeue a running pod whose resize does not fit. Its status stays as it is, and it is not nominated."""
        scheduler = self._s
        tried = ResizeTried(
            id=scheduler.next_id(),
            pod=pod.info.pod,
            fits=False,
            message=failure.message,
            plugins=in_order(failure.plugins),
            preempts=bool(failure.nominated_node),
        )
        scheduler.emit(tried)
        pod.clear_rejectors()
        pod.unschedulable_plugins = failure.plugins
        newest = scheduler.pods.by_uid.get(pod.uid)
        if newest is None or not waits_for_resize(newest.pod, profile):
            scheduler.queue.done(pod.uid)
            return
        pod.info = newest
        with suppress(AlreadyQueuedError):
            scheduler.queue.add_unschedulable_if_not_present(pod, now)
        self._event(newest, "Warning", "FailedScheduling", "Scheduling", failure.message)

    def _nominate(self, info: PodInfo, node_name: str | None) -> None:
        queue = self._s.queue
        if node_name is None:
            if info.pod.status.nominated_node_name or queue.has_nominated_pods():
                queue.add_nominated_pod(info)
        elif node_name or queue.has_nominated_pods():
            queue.add_nominated_pod(info, node_name, NominatingMode.OVERRIDE)

    def _patch(self, info: PodInfo, reason: str, failure: Failure) -> None:
        """Condition and nomination, unless both are as they should be already."""
        status = info.pod.status
        name = failure.nominated_node
        if name == status.nominated_node_name:
            name = None
        if name is None and is_shown(status.conditions, reason, failure.message):
            return
        effect_id = self._s.next_id()
        self._s.emit(
            PatchPodStatus(id=effect_id, pod=info.pod, reason=reason, message=failure.message, nominated_node_name=name)
        )

    def _event(self, info: PodInfo, kind: str, reason: str, action: str, note: str) -> None:
        self._s.emit(
            RecordEvent(
                id=self._s.next_id(),
                regarding=info.pod,
                related=None,
                type=kind,
                reason=reason,
                action=action,
                note=truncated(note),
            )
        )
