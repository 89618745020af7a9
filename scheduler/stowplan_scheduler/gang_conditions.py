"""What the members of a gang say in their status when no attempt of their own has put it there."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from stowplan_scheduler.effects import PatchPodStatus
from stowplan_scheduler.framework.diagnosis import fit_message
from stowplan_scheduler.queue.places import Place

from .failure import CLEAR
from .failure_handler import UNSCHEDULABLE

if TYPE_CHECKING:
    from stowplan_scheduler.framework.pod_info import PodInfo

    from .gangs import Gang
    from .scheduler import Scheduler


def untried_members(scheduler: Scheduler, gang: Gang) -> list[PodInfo]:
    """Return the members that still show the cause of an earlier round, and are not about to be tried."""
    others = (gang.members[uid] for uid in gang.kinds if uid not in gang.misfits)
    return [member for member in others if scheduler.queue.place_of(member) is Place.UNSCHEDULABLE]


def give_cause(scheduler: Scheduler, gang: Gang, members: Iterable[PodInfo], cause: str) -> None:
    """Put the gang's cause into the condition PodScheduled of some members."""
    message = fit_message(scheduler.cluster.table.size, cause, "")
    for member in members:
        if gang.told.get(member.uid) != cause:
            gang.told[member.uid] = cause
            _patch(scheduler, member, reason=UNSCHEDULABLE, message=message, nominated=None)


def give_up_nominations(scheduler: Scheduler, gang: Gang) -> None:
    """Take every member's nomination out of the queue and out of its status."""
    for member in gang.members.values():
        if scheduler.queue.nominated_node(member.uid):
            scheduler.queue.delete_nominated_pod_if_exists(member.pod)
            _patch(scheduler, member, reason="", message="", nominated=CLEAR)


def _patch(scheduler: Scheduler, member: PodInfo, *, reason: str, message: str, nominated: str | None) -> None:
    effect_id = scheduler.next_id()
    scheduler.emit(
        PatchPodStatus(id=effect_id, pod=member.pod, reason=reason, message=message, nominated_node_name=nominated)
    )
