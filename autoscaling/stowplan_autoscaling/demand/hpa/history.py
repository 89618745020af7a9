"""What the controller remembers of one autoscaler: its own recommendations and the changes that it made.

Both are lists whose expired slots are used again, as upstream has them: which slot is overwritten matters when a spec
changes its windows. Follows pkg/controller/podautoscaler/horizontal.go (stabilizeRecommendation, storeScaleEvent,
getReplicasChangePerPeriod) of Kubernetes v1.37.2.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator

from .fixed_width import wrap32


class Recommendations:
    """Unstabilised proposals with their times in nanoseconds, slot by slot."""

    __slots__ = ("_rising", "replicas", "times")

    def __init__(self) -> None:
        self.replicas: list[int] = []
        self.times: list[int] = []
        self._rising = 0
        """From this slot on, times do not fall: most slots are used again in the order of their times."""

    def __iter__(self) -> Iterator[tuple[int, int]]:
        return zip(self.replicas, self.times, strict=True)

    def begin(self, current: int, now: int) -> None:
        """The first sync of an autoscaler counts what it finds as a recommendation."""
        if not self.replicas:
            self.put(-1, current, now)

    def last_before(self, cutoff: int) -> int:
        """The last slot with a time before that; -1 if there is none."""
        times, rising = self.times, self._rising
        slot = bisect_left(times, cutoff, rising) - 1
        if slot >= rising:
            return slot
        slot = rising - 1
        while slot >= 0 and times[slot] >= cutoff:
            slot -= 1
        return slot

    def renew(self, replicas: int, cutoff: int, now: int) -> bool:
        """Remember a proposal if all are the same as it; returns whether they are. Slots before `cutoff` are free."""
        known, times, slot = self.replicas, self.times, self._rising
        if known.count(replicas) != len(known):
            return False
        if slot + 1 < len(times) and times[slot] < cutoff <= times[slot + 1]:
            # The usual case: the oldest one has just expired.
            times[slot], self._rising = now, slot + 1
        else:
            self.put(self.last_before(cutoff), replicas, now)
        return True

    def put(self, slot: int, replicas: int, now: int) -> None:
        """Write into an expired slot, or append where there is none (-1)."""
        times = self.times
        if slot < 0:
            slot = len(times)
            self.replicas.append(replicas)
            times.append(now)
        else:
            self.replicas[slot] = replicas
            times[slot] = now
        if slot >= self._rising:
            self._rising = slot + 1
            if slot + 1 == len(times):
                while slot > 0 and times[slot - 1] <= times[slot]:
                    slot -= 1
                self._rising = slot


class ScaleEvents:
    """Changes in one direction: how many pods, and when."""

    __slots__ = ("_outdated", "changes", "times")

    def __init__(self) -> None:
        self.changes: list[int] = []
        self.times: list[int] = []
        self._outdated: list[bool] = []

    def within(self, period: int, now: int) -> int:
        """Pods added or removed less than `period` nanoseconds ago."""
        if not self.times:
            return 0
        cutoff = now - period
        changes = zip(self.changes, self.times, strict=True)
        return wrap32(sum(change for change, time in changes if time > cutoff))

    def store(self, change: int, longest_period: int, now: int) -> None:
        """Remember a change; one that no policy looks back to any more gives up its slot."""
        cutoff = now - longest_period
        slot = -1
        for index, time in enumerate(self.times):
            if time < cutoff:
                self._outdated[index] = True  # for good, even if a longer period comes later
            if self._outdated[index]:
                slot = index
        if slot >= 0:
            self.changes[slot], self.times[slot], self._outdated[slot] = change, now, False
        else:
            self.changes.append(change)
            self.times.append(now)
            self._outdated.append(False)


class History:
    """All that is remembered of one autoscaler."""

    __slots__ = ("down", "recommendations", "up")

    def __init__(self) -> None:
        self.recommendations = Recommendations()
        self.up = ScaleEvents()
        self.down = ScaleEvents()
