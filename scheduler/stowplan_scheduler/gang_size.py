"""How many members of a gang need a node. The scheduler and NodePools share this rule.

A gang that runs does not wait for pods that have finished or were scaled away. But pods that are made again arrive one
by one, so fewer than minMember will do only once the members have settled.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from stowplan_scheduler.queue import SECOND

if TYPE_CHECKING:
    from stowplan_scheduler.framework.pod_info import PodInfo

    from .gangs import Gang

_CALM: Final = 15 * SECOND
_DEFAULT_GRACE_SECONDS: Final = 30


def settles_at(last_change: int, grace_ends: Iterable[int]) -> int:
    """Return when a gang has settled, given when a member last came or failed, and until when others may stop."""
    return max([last_change, *grace_ends]) + _CALM


def members_needed(min_member: int, members: int, *, is_running: bool, has_settled: bool) -> int:
    """Return how many members need a node. Pods that are being deleted are no members."""
    if is_running and has_settled:
        return min(min_member, members)
    return min_member


def grace_period(pod: PodInfo) -> int:
    """Return how long a pod may take to stop, in nanoseconds."""
    seconds = pod.pod.metadata.deletion_grace_period_seconds
    if seconds is None:
        seconds = pod.pod.spec.termination_grace_period_seconds
    return (_DEFAULT_GRACE_SECONDS if seconds is None else seconds) * SECOND


class Settling:
    """When the members of a scheduler's gangs have settled."""

    def __init__(self) -> None:
        self.ends: dict[Gang, int] = {}
        """The end of the wait, for each gang that has both bound and pending members and has not settled."""
        self._stopping: dict[str, dict[str, int]] = {}
        """When the grace period ends of each former member that is being deleted, by its gang's key and its UID."""

    def member_left(self, gang: Gang, now: int, *, has_failed: bool) -> None:
        """Start the wait. Only a failure prolongs it, since a pod that vanishes from a watch may have succeeded."""
        if has_failed or self._end_for(gang) <= now:
            gang.last_change = now

    def pod_is_stopping(self, key: str, pod: PodInfo, now: int) -> None:
        """Take note that a pod of the gang with this key is being deleted."""
        self._stopping.setdefault(key, {}).setdefault(pod.uid, now + grace_period(pod))

    def pod_has_stopped(self, key: str, gang: Gang | None, pod: PodInfo, now: int) -> None:
        """Take note that a pod which was being deleted no longer names the gang with this key."""
        stopping = self._stopping[key]
        grace_end = stopping.pop(pod.uid)
        if not stopping:
            del self._stopping[key]
        if gang is not None:
            gang.last_change = max(gang.last_change, min(now, grace_end))

    def plan(self, gang: Gang, now: int) -> None:
        """Bring the end of a gang's wait up to date."""
        if not gang.bound or not gang.kinds:
            self.ends.pop(gang, None)
        elif (end := self._end_for(gang)) > now or gang in self.ends:
            self.ends[gang] = max(end, now)

    def _end_for(self, gang: Gang) -> int:
        return settles_at(gang.last_change, self._stopping.get(gang.key, {}).values())
