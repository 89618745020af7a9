"""The change feed: every write of the API server goes to every watcher, in order, after the watcher's latency.

A delivery is one change for one watcher. Deliveries come in the order of (time due, resource version, watcher), one per
call, so that the reaction to a change is complete, as far as it needs no time, before the next change is seen.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from enum import IntEnum
from typing import TYPE_CHECKING, Any

import msgspec

if TYPE_CHECKING:
    from stowplan_autoscaling.base.kernel import Kernel


class ChangeType(IntEnum):
    """What happened to an object."""

    ADDED = 0
    MODIFIED = 1
    DELETED = 2


class Change(msgspec.Struct, frozen=True, gc=False):
    """One write. `old` is None for ADDED; for DELETED `new` is the last state of the object."""

    due: int
    version: int
    type: ChangeType
    kind: str
    key: str
    old: Any
    new: Any


Selects = Callable[[str, Any, Any], bool]
"""Whether a watcher asked for the change (kind, old, new) of an object; its field selector."""


class Watcher:
    """One client with its watches: a set of kinds, and how long a change takes to reach it (nanoseconds)."""

    __slots__ = ("handler", "kinds", "lane", "latency", "number", "selects")

    def __init__(
        self,
        number: int,
        kinds: frozenset[str],
        latency: int,
        handler: Callable[[Change], None],
        selects: Selects | None,
        lane: Lane,
    ) -> None:
        self.number = number
        self.kinds = kinds
        self.latency = latency
        self.handler = handler
        self.selects = selects
        self.lane = lane


Lane = deque[tuple[Change, Watcher]]
"""Deliveries that take equally long: first in, first out."""

_Route = tuple[int, Lane, list[Watcher]]
"""A latency, its lane, and watchers in order."""


class ChangeFeed:
    """Delivers changes to watchers: earlier ones first, of one moment the older change, then by watcher."""

    def __init__(self, kernel: Kernel) -> None:
        self._kernel = kernel
        self._watchers: list[Watcher] = []
        self._routes: dict[str, list[_Route]] = {}
        """Where changes of a kind go, as far as it was asked for."""
        self._lanes: list[Lane] = []
        """One for each latency there is."""
        self.due: int | None = None
        """When the first delivery is due."""
        kernel.feed = self

    def watch(
        self,
        name: str,
        kinds: frozenset[str],
        handler: Callable[[Change], None],
        latency: int = 0,
        *,
        selects: Selects | None = None,
    ) -> Watcher:
        """Register a watcher; it sees the writes that come after, or those of them that it `selects`."""
        lane = next((watcher.lane for watcher in self._watchers if watcher.latency == latency), None)
        if lane is None:
            lane = deque()
            self._lanes.append(lane)
        watcher = Watcher(len(self._watchers), kinds, latency, handler, selects, lane)
        self._watchers.append(watcher)
        self._routes.clear()
        return watcher

    def publish(self, version: int, change: ChangeType, kind: str, key: str, old: Any, new: Any) -> None:
        """Pass a write on to whoever watches its kind."""
        routes = self._routes.get(kind)
        if routes is None:
            routes = self._routes[kind] = self._routes_of(kind)
        for latency, lane, watchers in routes:
            made = None
            for watcher in watchers:
                selects = watcher.selects
                if selects is None or selects(kind, old, new):
                    if made is None:
                        due = self._kernel.now + latency
                        made = Change(due, version, change, kind, key, old, new)
                        if self.due is None or due < self.due:
                            self.due = due
                    lane.append((made, watcher))

    def _routes_of(self, kind: str) -> list[_Route]:
        """The watchers of a kind by what a change takes to reach them."""
        routes: dict[int, _Route] = {}
        for watcher in self._watchers:
            if kind in watcher.kinds:
                routes.setdefault(watcher.latency, (watcher.latency, watcher.lane, []))[2].append(watcher)
        return list(routes.values())

    def deliver(self) -> None:
        """Deliver the change that is due first."""
        lanes = self._lanes
        if len(lanes) == 1:
            (lane,) = lanes
            change, watcher = lane.popleft()
            self.due = lane[0][0].due if lane else None
        else:
            change, watcher = min([lane for lane in lanes if lane], key=_rank).popleft()
            self.due = min([lane[0][0].due for lane in lanes if lane], default=None)
        watcher.handler(change)


def _rank(lane: Lane) -> tuple[int, int, int]:
    change, watcher = lane[0]
    return change.due, change.version, watcher.number
