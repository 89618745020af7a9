"""This module records the scheduler's work in a run: one row per attempt, its events, and the outcome for each pod."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.engine.diagnosis.obstacles import owner_name
from stowplan_autoscaling.cosim.results.clues import Preemption
from stowplan_autoscaling.cosim.results.records import AttemptRecord, EventRecord
from stowplan_scheduler.effects import AttemptFailed, Bind, DeleteVictim, Effect, RecordEvent

from .pods import PENDING, PodLife

if TYPE_CHECKING:
    from collections.abc import Callable

    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_scheduler.framework.runtime import Decision
    from stowplan_scheduler.queue import QueuedPodInfo

    from .pods import PodBook
    from .unplaceable_pods import Misfits

_PREEMPTED: Final = "Preempted"


class Attempts:
    """This class records the scheduling attempts of a run."""

    def __init__(self, world: World, book: PodBook, waits_in_permit: Callable[[str], bool] = lambda _: False) -> None:
        self._world = world
        self._book = book
        self._waits_in_permit = waits_in_permit
        self._attempt: Decision | None = None
        self.misfits: Misfits | None = None
        """This is set if the run has a node autoscaler."""
        self._listeners: dict[type[Effect], Callable[[Any], None]] = {
            Bind: self._bound,
            AttemptFailed: self._failed,
            RecordEvent: self._said,
        }
        """These handlers receive the scheduler's effects once the run has begun."""

    def decided(self, pod: QueuedPodInfo, decision: Decision | None) -> None:
        """Note the end of a scheduling attempt. Its consequences arrive as effects."""
        self._attempt = decision
        life = self._book.lives.get(pod.info.pod.key)
        if life is None:
            return
        life.attempts += 1
        life.backoff = None
        if life.failed is None:
            return
        over = self._world.kernel.now - self._world.spec.controllers.scheduler.attempt
        if decision is not None and pod.woken_timestamp is not None:
            # There was room once the pod was woken. The time since then is back-off first, and then queueing.
            woken, expiry = pod.woken_timestamp, pod.backoff_expiration
            over = min(over, woken if expiry is None else max(woken, expiry + SECOND))
            life.backoff = woken, over
        if over > life.failed:
            life.failures.append((life.failed, over))
        life.failed = None

    def effect(self, effect: Effect) -> None:
        """Handle an effect that the scheduler requests."""
        if isinstance(effect, AttemptFailed):
            self._note_failure(effect)
            self._world.recorder.lacked_room()
        elif isinstance(effect, DeleteVictim):
            self._removed(effect)
        listener = self._listeners.get(type(effect))
        if listener is not None and self._world.has_begun:
            listener(effect)

    def _bound(self, effect: Bind) -> None:
        decision, pod = self._attempt, effect.pod
        evaluated, feasible = (0, 0) if decision is None else (decision.evaluated_nodes, decision.feasible_nodes)
        self._world.recorder.row(
            AttemptRecord(
                self._world.seconds,
                pod.key,
                pod.spec.scheduler_name,
                "Scheduled",
                effect.node_name,
                evaluated,
                feasible,
                "",
                "",
            )
        )

    def _failed(self, effect: AttemptFailed) -> None:
        """Record a failed attempt as having filtered all nodes, even if it tried only the pod's nominated node."""
        pod = effect.pod
        self._world.recorder.row(
            AttemptRecord(
                self._world.seconds,
                pod.key,
                pod.spec.scheduler_name,
                "Unschedulable" if effect.rejected else "Error",
                "",
                len(self._world.server.all("Node")),
                0,
                effect.nominated_node or "",
                effect.message,
            )
        )

    def _removed(self, effect: DeleteVictim) -> None:
        """Count a preemption victim once, although a scheduler that has not seen its deletion may choose it again.

        A victim that waits in Permit only goes back to the queue, so it does not count.
        """
        victim, preemptor = self._book.lives.get(effect.victim.key), self._book.lives.get(effect.preemptor.key)
        if victim is None or victim.end == _PREEMPTED or self._waits_in_permit(victim.uid):
            return
        victim.end = _PREEMPTED
        by = f"Pod {effect.preemptor.key}" if preemptor is None else owner_name(preemptor)
        noted = Preemption(
            self._world.seconds, effect.victim.spec.priority or 0, by, effect.preemptor.spec.priority or 0
        )
        self._world.recorder.clues.preempted.setdefault(owner_name(victim), []).append(noted)
        if not self._world.has_begun:
            self._world.kernel.later(self._world.start, lambda: self._count_if_displaced(victim))
            return
        if preemptor is None or preemptor.preempted_in == preemptor.attempts:
            self._world.recorder.count("preempted")
        else:
            preemptor.preempted_in = preemptor.attempts
            self._world.recorder.preempted(1)

    def _count_if_displaced(self, victim: PodLife) -> None:
        """Count a preemption from before the run, if its workload begins the run with Pending pods."""
        if victim.workload is not None and victim.workload.states[PENDING]:
            self._world.recorder.preempted(1)

    def _said(self, effect: RecordEvent) -> None:
        pod = effect.regarding
        self._world.recorder.event(
            EventRecord(
                self._world.seconds,
                pod.spec.scheduler_name,
                "Warning" if effect.type == "Warning" else "Normal",
                effect.reason,
                f"Pod {pod.key}",
                effect.note,
            )
        )

    def _note_failure(self, effect: AttemptFailed) -> None:
        life = self._book.lives.get(effect.pod.key)
        if life is not None:
            life.failed = self._world.kernel.now
            if self.misfits is not None:
                self.misfits.look(life, effect.pod)
