"""Keys that wait for their time, in the order in which client-go's delaying queue lets them go.

Keys that are due at the same moment come in the order of Go's container/heap, which is neither that of planning nor
that of names: CronJobs of one minute start in it (staging/src/k8s.io/client-go/util/workqueue/delaying_queue.go of
v1.37.2).
"""

from __future__ import annotations

from heapq import heappop

_Entry = tuple[int, str]
"""When, and the key."""


class DelayHeap:
    """A binary heap of keys by time; each key is in once, with its earliest time."""

    __slots__ = ("_entries", "_known", "_times", "next_at")

    def __init__(self) -> None:
        self._entries: list[_Entry] = []
        self._known: dict[str, _Entry] = {}
        self._times: set[int] = set()
        """Times of keys, perhaps not all: if there are as many as keys, no two keys are due together."""
        self.next_at: int | None = None
        """When the first key is due."""

    def push(self, key: str, when: int) -> bool:
        """Have the key wait until `when`; a key that waits already only ever gets an earlier time.

        Returns whether it is the first one by that.
        """
        entries, known = self._entries, self._known.get(key)
        if known is None:
            place = len(entries)
            entries.append((when, key))
        elif when >= known[0]:
            return False
        else:
            place = entries.index(known)
            self._times.discard(known[0])
        self._times.add(when)
        self._known[key] = entry = (when, key)
        while place > 0:
            above = (place - 1) // 2
            parent = entries[above]
            if when >= parent[0]:
                break
            entries[place], place = parent, above
        entries[place] = entry
        if place:
            return False
        self.next_at = when
        return True

    def pop(self) -> str:
        """Take the first key out. Raises IndexError if there is none."""
        entries = self._entries
        when, key = entries[0]
        if len(self._times) == len(entries) or len(entries) == 1:
            # Without equals, Python's heap ends up as Go's does.
            heappop(entries)
        else:
            self._sink(entries.pop())
        self._times.discard(when)
        self.next_at = entries[0][0] if entries else None
        del self._known[key]
        return key

    def _sink(self, entry: _Entry) -> None:
        """Put an entry into the place of the first one, and from there to where it belongs."""
        entries, when, place, at = self._entries, entry[0], 0, 1
        size = len(entries)
        while at < size:
            child, other = entries[at], at + 1
            if other < size and entries[other][0] < child[0]:
                child, at = entries[other], other
            if child[0] >= when:
                break
            entries[place], place = child, at
            at = 2 * place + 1
        entries[place] = entry
