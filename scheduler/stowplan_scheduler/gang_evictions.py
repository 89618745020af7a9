"""What a gang has evicted, and whether it may evict more.

A gang evicts only if it could then fit. If its round fails all the same, it evicts no more until it has more room.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from .gang_claims import lacking_claim
from .gang_places import MemberKind, Room, room_for

if TYPE_CHECKING:
    from .gangs import Gang
    from .scheduler import Scheduler


@dataclass(slots=True)
class Futility:
    """What is known of the rounds that evicted pods and then failed."""

    places: dict[MemberKind, int]
    """The most places that each kind of member had at any of them."""
    blockers: set[str]
    """The UIDs of the pods that the gang could not evict from its nodes at the first of them."""
    has_blocker_ended: bool = False
    """Whether one of those pods has ended since the last of them."""

    def may_differ(self, room: Room) -> bool:
        """Return whether another round may end better."""
        return self.has_blocker_ended or any(count > self.places.get(kind, 0) for kind, count in room.places.items())


@dataclass(slots=True)
class Evictions:
    """The evictions of one gang."""

    victims: dict[str, int] = field(default_factory=dict)
    """The time until which the round waits for each victim that is still stopping, by its UID."""
    overdue: set[str] = field(default_factory=set)
    """The UIDs of the victims that did not stop in time, and are still there."""
    patience: int = 1
    """The factor of the wait for victims. It doubles each time that they were too slow."""
    in_this_round: bool = False
    futility: Futility | None = None

    def refusal(self, scheduler: Scheduler, gang: Gang, minimum: int) -> str:
        """Return why the gang may not evict, or an empty string."""
        if self.in_this_round:
            return ""
        if reason := lacking_claim(scheduler, gang, minimum):
            return reason
        room = room_for(scheduler, gang, self.overdue)
        placeable = sum(min(count, room.places[kind]) for kind, count in Counter(gang.kinds.values()).items())
        if gang.bound + placeable < minimum:
            return "its gang would not fit even then"
        if self.futility is not None and not self.futility.may_differ(room):
            return "its gang has evicted pods in vain, and has no more room now"
        return ""

    def give_up_on_victims(self) -> None:
        """Count the victims that are left as staying."""
        self.overdue.update(self.victims)
        self.victims.clear()
        self.patience *= 2

    def round_failed(self, scheduler: Scheduler, gang: Gang) -> None:
        """Remember the room that was too little, if the round has evicted pods."""
        if not self.in_this_round:
            return
        self.in_this_round = False
        scheduler.update_snapshot()
        room = room_for(scheduler, gang, self.overdue)
        earlier = self.futility or Futility({}, room.blockers)
        most = {kind: max(count, earlier.places.get(kind, 0)) for kind, count in room.places.items()}
        self.futility = Futility(most, earlier.blockers)

    def pod_ended(self, uid: str) -> None:
        """Take note that a pod of the cluster is gone."""
        self.victims.pop(uid, None)
        self.overdue.discard(uid)
        if self.futility is not None and uid in self.futility.blockers:
            self.futility.has_blocker_ended = True
