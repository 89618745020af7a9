"""Runs the scheduler core on the virtual cluster: watches, cycles that take time, and the effects.

One cycle at a time. A pod is popped as soon as there is one and the last cycle has ended; the decision falls `cycle`
later, on the state of that moment. Bindings and deletions happen at the moment of the decision. Each call to an
extender adds its time: the cycle stays open for filter, prioritize and preempt, and a bind comes that much later.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import Timer
from stowplan_autoscaling.cluster.extenders import ExtenderFunction, SimulatedExtenders
from stowplan_scheduler.effects import (
    DONE,
    AskExtender,
    Bind,
    DeleteVictim,
    Effect,
    Outcome,
    PatchPodStatus,
    PreBind,
    ReleaseClaim,
    Result,
    SetTimer,
)
from stowplan_scheduler.events import (
    WATCHED,
    EffectDone,
    Event,
    ObjectAdded,
    ObjectDeleted,
    ObjectUpdated,
    TimerFired,
)
from stowplan_scheduler.objects import PodCondition

from .errors import ApiError, ConflictError, NotFoundError
from .feed import Change, ChangeType
from .like_pods import LikePods
from .pods import FAILED, SUCCEEDED, ClusterPod
from .storage import write_bindings

if TYPE_CHECKING:
    from stowplan_autoscaling.base.kernel import Kernel
    from stowplan_autoscaling.inputs.resource_claims import ResourceClaims
    from stowplan_scheduler.extender import ExtenderCall
    from stowplan_scheduler.framework.runtime import Decision
    from stowplan_scheduler.queue import QueuedPodInfo
    from stowplan_scheduler.scheduler import Scheduler

    from .api_server import ApiServer
    from .feed import ChangeFeed

_ENDED: Final = frozenset({SUCCEEDED, FAILED})
_OWNERS: Final = frozenset({"Service", "ReplicationController", "ReplicaSet", "StatefulSet"})
"""Kinds of which the scheduler reads the selector only."""

Listener = Callable[[Effect], None]
"""Told of every effect before it is carried out."""


class SchedulerProcess:
    """One scheduler with its watches.

    `cycle`: time from the pop to the decision, in nanoseconds. `on_effect` is told of effects, for reports.
    `on_decision` is told (pod, decision) of each attempt; None where no node was chosen. `extenders` answer
    for those of the configuration, each call after `extender_call` nanoseconds.
    """

    def __init__(
        self,
        kernel: Kernel,
        server: ApiServer,
        scheduler: Scheduler,
        *,
        cycle: int,
        on_effect: Listener | None = None,
        on_decision: Callable[[QueuedPodInfo, Decision | None], None] | None = None,
        extenders: Mapping[str, ExtenderFunction] | None = None,
        extender_call: int = 0,
    ) -> None:
        self._kernel = kernel
        self._server = server
        self._scheduler = scheduler
        self._like_pods = LikePods(scheduler)
        self._cycle = cycle
        self._on_effect = on_effect
        self._on_decision = on_decision
        self._extenders = SimulatedExtenders(
            extenders or {}, lambda: server.all("Pod").values(), lambda: server.all("Node").values()
        )
        self._extender_call = extender_call
        self._timer: Timer | None = None
        self._doers: dict[type[Effect], Callable[[Any], Outcome | None]] = {
            AskExtender: lambda effect: self._call(effect, effect.call),
            Bind: lambda effect: self._call(effect, effect.call) if effect.call else self._bind(effect),
            PreBind: self._prepare,
            ReleaseClaim: self._release,
            PatchPodStatus: self._patch,
            DeleteVictim: self._delete,
            SetTimer: self._set_timer,
        }
        """How effects are carried out; of the others nothing is to be done."""
        self._trying: QueuedPodInfo | None = None
        self._down: set[str] = set()
        self._unseen: set[str] = set()
        """Keys of the Pending pods whose scheduler is down."""
        self.claims: ResourceClaims | None = None
        """Who writes resource claims, in a cluster with devices."""

    def start(self, feed: ChangeFeed, latency: int = 0) -> None:
        """Take what is there, and watch from now on."""
        for kind in WATCHED:
            for obj in self._server.all(kind).values():
                self._tell(ObjectAdded(obj))
        feed.watch("scheduler", frozenset(WATCHED), self._changed, latency, selects=_selects)
        self._look()

    @property
    def trying(self) -> QueuedPodInfo | None:
        """The pod that is being tried, if there is one."""
        return self._trying

    def set_down(self, names: set[str]) -> None:
        """Stop scheduling the pods of these scheduler names, and resume all others."""
        if names == self._down:
            return
        self._kernel.disturb()
        self._down = names
        for key, pod in list(self._server.all("Pod").items()):
            if key in self._unseen and not self._has_no_scheduler(pod):
                self._unseen.remove(key)
                self._tell(ObjectAdded(pod))
            elif key not in self._unseen and self._has_no_scheduler(pod):
                self._unseen.add(key)
                self._tell(ObjectDeleted(pod))
        self._look()

    def _has_no_scheduler(self, pod: ClusterPod) -> bool:
        return not pod.spec.node_name and pod.spec.scheduler_name in self._down

    # ---- what it hears -----------------------------------------------------------------------

    def _changed(self, change: Change) -> None:
        if self._down and change.kind == "Pod" and self._has_no_scheduler(change.new):
            if change.type is not ChangeType.DELETED:
                self._unseen.add(change.new.key)
                return
            self._unseen.discard(change.new.key)
        if change.type is ChangeType.MODIFIED:
            if _is_of_no_interest(change):
                return
            self._tell(ObjectUpdated(change.new))
        elif change.type is ChangeType.ADDED:
            self._tell(ObjectAdded(change.new))
        else:
            self._tell(ObjectDeleted(change.new))
        self._look()

    def _tell(self, event: Event) -> None:
        if isinstance(event, (ObjectUpdated, ObjectDeleted)) and isinstance(event.object, ClusterPod):
            self._like_pods.changes(event.object, self._kernel.now, is_deleted=isinstance(event, ObjectDeleted))
        effects = self._scheduler.receive(event, self._kernel.now)
        if effects:
            self._carry_out(effects)

    def _fired(self) -> None:
        self._timer = None
        self._tell(TimerFired())
        self._look()

    # ---- cycles ------------------------------------------------------------------------------

    def _look(self) -> None:
        """Begin a cycle if there is a pod to try and none is being tried."""
        if self._trying is not None:
            return
        pod = self._scheduler.begin_cycle(self._kernel.now)
        if pod is not None:
            self._trying = pod
            self._kernel.at(self._kernel.now + self._cycle, self._decide)

    def _decide(self) -> None:
        if self._trying is not None:
            self._go_on(self._trying, self._scheduler.finish_cycle(self._trying, self._kernel.now))

    def _go_on(self, pod: QueuedPodInfo, effects: list[Effect]) -> None:
        """The cycle has ended, or waits for an extender."""
        attempts = self._scheduler.attempts
        if attempts.open_cycle is None:
            self._trying = None
            if self._on_decision is not None:
                self._on_decision(pod, attempts.last_decision)
            is_patched = any(isinstance(effect, PatchPodStatus) for effect in effects)
            self._like_pods.tried(pod, self._kernel.now, is_patched=is_patched)
        self._carry_out(effects)
        self._look()

    # ---- extenders ---------------------------------------------------------------------------

    def _call(self, effect: Effect, call: ExtenderCall) -> None:
        self._kernel.at(self._kernel.now + min(self._extender_call, call.timeout), partial(self._reply, effect, call))

    def _reply(self, effect: Effect, call: ExtenderCall) -> None:
        is_late = self._extender_call > call.timeout
        outcome = call.no_reply("the request timed out") if is_late else self._extenders.answer(call)
        if isinstance(effect, Bind):
            self._tell(EffectDone(effect.id, self._bind(effect) if outcome.is_done else outcome))
            self._look()
        elif self._trying is not None:
            self._go_on(self._trying, self._scheduler.receive(EffectDone(effect.id, outcome), self._kernel.now))

    # ---- effects -----------------------------------------------------------------------------

    def _carry_out(self, effects: list[Effect]) -> None:
        told, doers = self._on_effect, self._doers
        for effect in effects:
            if told is not None:
                told(effect)
            do = doers.get(type(effect))
            outcome = None if do is None else do(effect)
            if outcome is not None:
                # What follows from the answer comes after everything that was asked for before.
                effects += self._scheduler.receive(EffectDone(effect.id, outcome), self._kernel.now)

    def _set_timer(self, effect: SetTimer) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._kernel.at(effect.at, self._fired)

    def _prepare(self, effect: PreBind) -> Outcome:
        """Write the volumes and claims; the scheduler then waits by itself until they are bound."""
        try:
            write_bindings(self._server, effect.volumes, effect.claims)
        except ApiError as failure:
            return Outcome(Result.FAILED, str(failure))
        if not effect.resource_claims or self.claims is None:
            return DONE
        held: ClusterPod | None = self._server.find("Pod", effect.pod.key)
        if held is None or held.metadata.uid != effect.pod.metadata.uid:
            # Nobody would free its devices any more.
            return Outcome(Result.FAILED, f'pod "{effect.pod.metadata.name}" not found')
        return self.claims.write(effect)

    def _release(self, effect: ReleaseClaim) -> Outcome:
        return DONE if self.claims is None else self.claims.release(effect)

    def _bind(self, effect: Bind) -> Outcome:
        try:
            held: ClusterPod = self._server.get("Pod", effect.pod.key)
            if held.metadata.uid != effect.pod.metadata.uid:
                raise _other_pod(held, effect.pod.metadata.uid)
            self._server.bind(effect.pod.key, effect.node_name)
        except ApiError as failure:
            return Outcome(Result.FAILED, f'running Bind plugin "DefaultBinder": {failure}')
        return DONE

    def _patch(self, effect: PatchPodStatus) -> None:
        """A pod that is gone needs no patch."""
        pod: ClusterPod | None = self._server.find("Pod", effect.pod.key)
        if pod is None or pod.metadata.uid != effect.pod.metadata.uid:
            return
        before, unschedulable = pod.status, pod.unschedulable
        conditions, nominated = before.conditions, effect.nominated_node_name
        if effect.reason:
            unschedulable = effect.reason == "Unschedulable"
            condition = PodCondition(type="PodScheduled", status="False", reason=effect.reason, message=effect.message)
            conditions = (*_without(conditions, "PodScheduled"), condition)
        if nominated is None:
            nominated = before.nominated_node_name
        if conditions != before.conditions or nominated != before.nominated_node_name:
            status = replace(before, conditions=conditions, nominated_node_name=nominated)
            self._server.patch(replace(pod, status=status, unschedulable=unschedulable))

    def _delete(self, effect: DeleteVictim) -> Outcome:
        """First the condition, then the deletion, each on the victim of that UID only. One in Permit is requeued."""
        key, uid = effect.victim.key, effect.victim.metadata.uid
        if self._scheduler.attempts.requeue_victim(effect.victim, self._kernel.now):
            return Outcome(in_memory=True)
        pod: ClusterPod | None = self._server.find("Pod", key)
        if pod is None or pod.metadata.uid != uid:
            return Outcome(missing=True)
        condition = PodCondition(
            type="DisruptionTarget", status="True", reason="PreemptionByScheduler", message=effect.message
        )
        status = replace(pod.status, conditions=(*_without(pod.status.conditions, "DisruptionTarget"), condition))
        self._server.patch(replace(pod, status=status))
        try:
            self._server.delete("Pod", key, uid=uid)
        except NotFoundError:
            return Outcome(missing=True)
        return DONE


def _other_pod(held: ClusterPod, uid: str) -> ConflictError:
    """A pod of that name which is not the one that was to be bound (pkg/registry/core/pod/storage/storage.go)."""
    return ConflictError(
        f'Operation cannot be fulfilled on pods "{held.metadata.name}": StorageError: invalid object, Code: 4, '
        f"Key: /registry/pods/{held.key}, ResourceVersion: 0, AdditionalErrorMsg: Precondition failed: "
        f"UID in precondition: {uid}, UID in object meta: {held.metadata.uid}"
    )


def _selects(kind: str, old: Any, new: Any) -> bool:
    """Pods that have ended are not asked for (NewInformerFactory of pkg/scheduler/scheduler.go); that they end is."""
    return kind != "Pod" or new.status.phase not in _ENDED or (old is not None and old.status.phase not in _ENDED)


def _is_of_no_interest(change: Change) -> bool:
    """Whether the scheduler reads nothing of what changed."""
    if change.kind == "Pod":
        old, new = change.old, change.new
        # Readiness and restarts come and go; nobody schedules by them.
        return bool(
            new.spec is old.spec
            and new.metadata is old.metadata
            and new.status.phase == old.status.phase
            and new.status.start_time == old.status.start_time
            and new.status.conditions == old.status.conditions
            and new.status.nominated_node_name == old.status.nominated_node_name
            and new.status.resource_claim_statuses is old.status.resource_claim_statuses
        )
    if change.kind in _OWNERS:
        old, new = change.old.spec, change.new.spec
        return bool(old is new or old.selector is new.selector or old.selector == new.selector)
    return False


def _without(conditions: tuple[PodCondition, ...], kind: str) -> tuple[PodCondition, ...]:
    return tuple([condition for condition in conditions if condition.type != kind])
