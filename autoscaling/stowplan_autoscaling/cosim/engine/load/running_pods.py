"""This module holds the running pods of one workload, both by key and as the columns that demand models take.

The columns persist between load updates, so the cost of an update depends on how many pods have changed, not on how
many there are.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from operator import attrgetter
from typing import Final

import numpy as np

from stowplan_autoscaling.demand.load.pods import PlacedPods, PodColumns

from .usage_table import Ints

_FIRST_ROWS: Final = 16


class Member:
    """A member is one running pod. `started` and `ready_since` are seconds since the start, or NaN for not yet."""

    __slots__ = (
        "answers", "container", "is_ready", "key", "number", "ready_since", "row", "started", "startup", "uid", "works",
    )  # fmt: skip

    def __init__(self, key: str, uid: str, row: int, started: float) -> None:
        self.key = key
        self.uid = uid
        self.row = row
        self.number = -1
        """Members of a workload are numbered in order of arrival. A removed member has -1."""
        self.started = started
        self.startup = math.nan
        """The start-up work takes this many seconds. It is infinite while unknown; NaN leaves it to the models."""
        self.container = ""
        """This is the name of the pod's main container."""
        self.answers = True
        """This is true if the application answers requests. Without a readiness probe, a pod is ready before that."""
        self.is_ready = False
        self.ready_since = math.nan
        self.works = True
        """This is true if the pod's node is working."""


class Members:
    """This class keeps a workload's running pods in order of arrival. Call `note` after changing a member."""

    def __init__(self, *, takes_dead: bool) -> None:
        """With `takes_dead`, pods on unresponsive nodes get requests while they count as ready; otherwise none."""
        self._takes_dead = takes_dead
        self._by_key: dict[str, Member] = {}
        self._changed: list[Member] = []
        self._starting: dict[str, Member] = {}
        self._refusing: set[str] = set()
        self._came = False
        self._left: list[int] = []
        """The members with these numbers were removed but still have a position in the columns."""
        self._next = self._count = 0
        """`_next` is the number of the next member, and `_count` is the number of positions in use."""
        self._numbers = np.zeros(_FIRST_ROWS, np.int64)
        """These are the member numbers by position, in ascending order."""
        self._floats = np.full((3, _FIRST_ROWS), np.nan)
        """This holds `started`, `ready_since` and `startup`, by position."""
        self._places = np.zeros(_FIRST_ROWS, np.int64)
        self._ready = np.zeros(_FIRST_ROWS, np.bool_)
        self._keys: tuple[str, ...] = ()
        self.rows: Ints = self._places[:0]
        """These are the pod usage table's rows in the order of the last columns. The array is replaced if pods change.
        """

    def __len__(self) -> int:
        return len(self._by_key)

    def __iter__(self) -> Iterator[Member]:
        return iter(self._by_key.values())

    def get(self, key: str) -> Member | None:
        """Return the member with this key, if there is one."""
        return self._by_key.get(key)

    def add(self, member: Member) -> None:
        """Add a member whose key is new."""
        position, member.number = self._count, self._next
        self._count, self._next = position + 1, member.number + 1
        if position == len(self._places):
            self._floats, more = np.pad(self._floats, ((0, 0), (0, position))), (0, position)
            self._places, self._ready = np.pad(self._places, more), np.pad(self._ready, more)
            self._numbers = np.pad(self._numbers, more)
        self._by_key[member.key] = member
        self._places[position], self._numbers[position] = member.row, member.number
        self._came = True
        self.note(member)

    def remove(self, member: Member) -> None:
        """Remove a member that no longer runs."""
        del self._by_key[member.key]
        self._starting.pop(member.key, None)
        self._refusing.discard(member.key)
        self._left.append(member.number)
        member.number = -1

    def note(self, member: Member) -> None:
        """Record that a member has changed."""
        self._changed.append(member)
        if member.is_ready and not member.answers:
            self._refusing.add(member.key)
        else:
            self._refusing.discard(member.key)
        if (member.is_ready and member.answers) or math.isnan(member.started):
            self._starting.pop(member.key, None)
        else:
            self._starting[member.key] = member

    def starting(self) -> list[Member]:
        """Return the running members that are not ready or do not answer, in order of arrival."""
        return sorted(self._starting.values(), key=attrgetter("number")) if self._starting else []

    def columns(self) -> PodColumns:
        """Return the current state of the members as columns."""
        has_left = bool(self._left)
        if has_left:
            self._close_gaps()
        count = self._count
        if self._came or has_left:
            self._keys, self.rows = tuple(self._by_key), self._places[:count].copy()
        changed = [member for member in self._changed if member.number >= 0]
        for member, position in zip(changed, self._positions([member.number for member in changed]), strict=True):
            self._floats[:, position] = member.started, member.ready_since, member.startup
            self._ready[position] = member.is_ready and member.answers and (member.works or self._takes_dead)
        self._changed, self._came = [], False
        started, ready_since, startup = self._floats[:, :count].copy()
        return PlacedPods(
            self._keys,
            ready=self._ready[:count].copy(),
            started=started,
            ready_since=ready_since,
            startup=startup,
            place=self.rows,
            refusing=len(self._refusing),
        )

    def _close_gaps(self) -> None:
        """Move the remaining members up into the positions of the removed ones."""
        stay = np.ones(self._count, np.bool_)
        stay[self._positions(self._left)] = False
        stays, count = stay.nonzero()[0], len(self._by_key)
        self._floats[:, :count] = self._floats[:, stays]
        for column in (self._places, self._ready, self._numbers):
            column[:count] = column[stays]
        self._count = count
        self._left.clear()

    def _positions(self, numbers: list[int]) -> list[int]:
        """Return the column positions of the members with these numbers."""
        found: list[int] = self._numbers[: self._count].searchsorted(numbers).tolist() if numbers else []
        return found
