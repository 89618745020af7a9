"""The recent past of pods whose model only knows the present: counters noted at each look, read between the looks.

A model of demand runs forward: it has each pod's cumulated CPU time and memory now. The kubelet is asked about moments
of the last minute. `UsageHistory` stands between the two:

    history = UsageHistory(keep=server.history)
    history.assign(row, history.load("default/web"), uid)              # a pod of that load is in that row from now on
    history.note(loads, now, cpu_seconds, memory)                      # at each look at the models of some loads
    MetricsServer(usage=history, ...)

Between two looks CPU time grows in a straight line, so that the integral over whole intervals between looks is exact;
memory keeps the value of the look before. Note a look when pods come or go, and whenever their use may have changed.

The caller has the use of all pods in columns, and says which row is whose. A look keeps a copy of the columns whole
(a slot), whichever loads it is about: copying a column is quicker than picking rows. Loads know which slots hold their
looks.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_scheduler.cache.flags import any_true, true_at

from .usage import UNKNOWN, Floats, Ints

LEAST_GAP: Final = SECOND
"""Looks that are closer together are thinned out, which bounds the room that they take."""
_FAR: Final = 2**62
"""When the look after the last one is."""
_NEVER: Final = -(2**61)
"""When the last look was before the first one; the one before that was as long ago again."""
_MARK: Final = 30
"""Marks are 2**30 ns apart at least, about a second: there are hardly more than two looks in between."""
_MARKS: Final = 7
"""At most 2**7 marks."""
_PART: Final = 4096
"""So many pods are looked up at once: arrays that stay in a cache."""
_FIRST_LOOKS: Final = 8
_FIRST_ROWS: Final = 64
_FIRST_SLOTS: Final = 16

Booleans = NDArray[np.bool_]

_Number = TypeVar("_Number", bound=np.generic)


class _Marks(NamedTuple):
    """How many looks of each load were before marks, which stand at even distances: where to begin to search."""

    origin: int
    """The first mark."""
    distance: int
    """Marks are two to this power of nanoseconds apart."""
    number: int
    looks: Ints
    """By load and mark."""

    def following(self, times: Ints, load: Ints, first: Ints, t: Ints) -> Ints:
        """Where in `times` the first look of load[i] after t[i] is; `first`: where its first one is."""
        found: Ints = first + self.looks.take(load * self.number + (t - self.origin >> self.distance))
        while any_true(earlier := times.take(found) <= t):
            found += earlier
        return found


class _Moment(NamedTuple):
    """How rows were at one moment each."""

    cpu: Floats
    """Core seconds used by then."""
    low: Ints
    """The entries of the looks before and after it, in tables read as one row."""
    high: Ints
    is_late: Booleans
    """Whether there was no look since."""
    is_final: Booleans
    """Whether this will always be the answer, unless another look is noted at the moment of the latest one."""


class Looks(NamedTuple):
    """What a usage history has noted and will note. `cpu` and `memory` are by look and by pod in `handles`."""

    times: Ints
    kept: Ints
    """These looks stay in the history. Each of the others is replaced by the next one."""
    handles: Ints
    cpu: Floats
    memory: Floats

    def continued(self, times: list[int], cpu: Floats, memory: Floats) -> Looks:
        """Return these looks and later ones, thinned out as `UsageHistory._look` would."""
        times, kept = [*self.times.tolist(), *times], self.kept.tolist()
        for number in range(len(self.times), len(times)):
            if times[kept[-1]] - times[kept[-2]] < LEAST_GAP:
                kept.pop()
            kept.append(number)
        cpu, memory = np.vstack([self.cpu, cpu]), np.vstack([self.memory, memory])
        return Looks(np.array(times), np.array(kept), self.handles, cpu, memory)

    def read(self, handles: Ints, moments: Ints, now: Ints) -> tuple[Floats, Floats]:
        """Return the core-seconds and bytes at moments[i], as `UsageHistory` would answer after its look at now[i]."""
        pod = np.minimum(self.handles.searchsorted(handles), len(self.handles) - 1)
        latest = self.times.searchsorted(now)[:, None]
        following = self.times[self.kept].searchsorted(np.minimum(moments, now[:, None] - 1), "right")
        low, high = self.kept[following - 1], np.minimum(self.kept.take(following, mode="clip"), latest)
        start, earlier, memory = self.times[low], self.cpu[low, pod], self.memory[low, pod]
        cpu = earlier + (moments - start) / (self.times[high] - start) * (self.cpu[high, pod] - earlier)
        memory = np.where((moments >= now[:, None]) | (memory <= 0), self.memory[high, pod], memory)
        # A pod without a demand, or whose task has ended, has no looks and uses nothing.
        is_known = self.handles[pod] == handles
        return np.where(is_known, cpu, 0.0), np.where(is_known, memory, 0.0)


class UsageHistory:
    """A UsageBatch made of looks at models. `keep`: how far back it can be asked, in nanoseconds."""

    def __init__(self, keep: int) -> None:
        self._keep = keep
        self._numbers: dict[str, int] = {}
        self._times: Ints = np.zeros((0, _FIRST_LOOKS + 1), np.int64)
        """By load: when its latest looks were; then _FAR, at least once."""
        self._slots: Ints = np.zeros((0, _FIRST_LOOKS + 1), np.int64)
        """By load: where these looks are."""
        self._end: Ints = np.zeros(0, np.int64)
        """By load: where its last look is in these tables read as one row; just before its first place without any."""
        self._last: Ints = np.zeros(0, np.int64)
        """By load: when its last look was."""
        self._before: Ints = np.zeros(0, np.int64)
        """By load: when the one before it was."""
        self._room = _FIRST_LOOKS
        """So many looks at least there is room for, whichever loads they are about."""
        self._rows: dict[str, int] = {}
        self._load: Ints = np.full(_FIRST_ROWS, UNKNOWN)
        self._had: Booleans = np.zeros(_FIRST_ROWS, np.bool_)
        """By row: whether it has ever been a pod's."""
        self._told: Ints = np.full(_FIRST_ROWS, _NEVER)
        """By row: up to when its use was last asked for, if the answer is final; and the core seconds used by then."""
        self._told_cpu: Floats = np.zeros(_FIRST_ROWS)
        self._cpu: Floats = np.zeros((_FIRST_SLOTS, _FIRST_ROWS))
        """By slot and row."""
        self._memory: Floats = np.zeros((_FIRST_SLOTS, _FIRST_ROWS))
        self._free = list(range(_FIRST_SLOTS - 1, -1, -1))
        """Slots that may be free; some others are, too."""
        self._newest = UNKNOWN
        """The slot of the latest look."""
        self._now = 0
        self.epoch = 0
        """See UsageBatch."""

    # ---- whose rows are whose

    def load(self, name: str) -> int:
        """The number of a load."""
        number = self._numbers.get(name)
        if number is None:
            number = self._numbers[name] = len(self._numbers)
            one = np.full((1, self._times.shape[1]), _FAR)
            self._times, self._slots = np.concatenate([self._times, one]), np.concatenate([self._slots, one * 0])
            self._end = np.append(self._end, number * self._times.shape[1] - 1)
            self._last, self._before = np.append(self._last, _NEVER), np.append(self._before, 2 * _NEVER)
        return number

    def assign(self, row: int, load: int, uid: str) -> None:
        """The row belongs to a pod of this load from now on. A pod takes along what it used in another row."""
        if row >= len(self._load):
            self._widen(row + 1)
        before = self._rows.get(uid)
        if before != row and (before is not None or self._had[row]):
            # What is in other slots is overwritten before anybody reads it; the newest may stand in for an old one.
            first = load * self._times.shape[1]
            slots = np.append(self._slots.reshape(-1)[first : int(self._end[load]) + 1], self._newest)
            for table in (self._cpu, self._memory):
                table[slots, row] = 0 if before is None else table[slots, before]
        if before != row:
            self._told[row] = _NEVER
        if before is not None and before != row:
            self._load[before] = UNKNOWN
            self.epoch += 1
        self._rows[uid] = row
        self._load[row], self._had[row] = load, True

    def release(self, uid: str) -> None:
        """Nobody asks about the pod any more."""
        row = self._rows.pop(uid, None)
        if row is not None:
            self._load[row] = UNKNOWN

    def _widen(self, rows: int) -> None:
        """Make room for so many rows. With more pods looks are farther apart: as many slots are kept as are needed."""
        width = len(self._load)
        more = max(rows, 2 * width) - width
        self._load = np.concatenate([self._load, np.full(more, UNKNOWN)])
        self._had, self._told_cpu = np.pad(self._had, (0, more)), np.pad(self._told_cpu, (0, more))
        self._told = np.pad(self._told, (0, more), constant_values=_NEVER)
        self._forget(self._now - self._keep)
        used, size, place = true_at(~self._is_free()), _FIRST_SLOTS, np.zeros(len(self._cpu), np.int64)
        while size <= len(used):
            size *= 2
        for name in ("_cpu", "_memory"):
            wider = np.zeros((size, width + more))
            wider[: len(used), :width] = getattr(self, name)[used]
            setattr(self, name, wider)
        place[used] = np.arange(len(used))
        self._slots = place[self._slots]
        if self._newest != UNKNOWN:
            self._newest = int(place[self._newest])
        self._free = list(range(size - 1, len(used) - 1, -1))

    # ---- looks

    def note(self, loads: Ints, now: int, cpu_seconds: Floats, memory: Floats) -> None:
        """Note the core seconds since their start and the bytes of all pods of some loads. `now` must not go back.

        Both columns go by row; in the rows of other loads they hold what these had at their last look,
        and 0 in rows that have never been a pod's.
        """
        if now < self._now:
            raise ValueError(f"cannot go back from {self._now} to {now}")
        size = len(cpu_seconds)
        if size > len(self._load):
            self._widen(size)
        slot = self._slot(now)
        self._cpu[slot, :size], self._memory[slot, :size] = cpu_seconds, memory
        self._look(loads, now, slot)

    def _look(self, loads: Ints, now: int, slot: int) -> None:
        """A new look at each load, or the one before moved to now if it came too soon after its own predecessor."""
        if not self._room:
            self._make_room(now - self._keep)
        self._room -= 1
        last, before, end = self._last.take(loads), self._before.take(loads), self._end.take(loads)
        # After a long gap the predecessor may be forgotten: then the last look is the only one to interpolate from.
        is_new = (last != now) & ((last - before >= LEAST_GAP) | (last <= now - self._keep))
        end += is_new
        self._times.reshape(-1)[end], self._slots.reshape(-1)[end] = now, slot
        self._end[loads], self._last[loads], self._before[loads] = end, now, np.where(is_new, last, before)

    def _slot(self, now: int) -> int:
        """Where a look of now goes: one slot for all looks of a moment."""
        if self._newest != UNKNOWN and now == self._now:
            self._told.fill(_NEVER)
            return self._newest
        self._now = now
        if not self._free:
            self._free = self._unused()
        if not self._free:
            self._forget(now - self._keep)
            self._free = self._unused()
        if not self._free:
            self._add_slots()
        self._newest = self._free.pop()
        return self._newest

    def _is_free(self) -> Booleans:
        """By slot: whether no look is there."""
        found = np.ones(len(self._cpu), np.bool_)
        found[self._slots[self._times != _FAR]] = False
        if self._newest != UNKNOWN:
            found[self._newest] = False
        return found

    def _unused(self) -> list[int]:
        found: list[int] = true_at(self._is_free())[::-1].tolist()
        return found

    def _add_slots(self) -> None:
        size = len(self._cpu)
        self._free = list(range(2 * size - 1, size - 1, -1))
        self._cpu = np.concatenate([self._cpu, np.zeros_like(self._cpu)])
        self._memory = np.concatenate([self._memory, np.zeros_like(self._memory)])

    def _forget(self, oldest: int) -> None:
        """Drop what nobody asks for any more; loads without a newer look have what they had in the newest slot, too."""
        self._drop(oldest)
        self._slots[(self._times[:, 0] <= oldest) & (self._times[:, 1] == _FAR), 0] = self._newest

    def _make_room(self, oldest: int) -> None:
        """Drop the looks older than `oldest`, but for the last of them; double the room if that is not much."""
        room = self._times.shape[1] - 1
        self._drop(oldest)
        if self._room < room // 2:
            count = self._counts()
            self._times = np.pad(self._times, ((0, 0), (0, room)), constant_values=_FAR)
            self._slots = np.pad(self._slots, ((0, 0), (0, room)))
            self._end = self._firsts() + count - 1
            self._room += room

    def _drop(self, oldest: int) -> None:
        """Forget the looks of each load that are before its last one older than that."""
        dropped: Ints = np.maximum((self._times <= oldest).sum(axis=1) - 1, 0)
        self._times, self._slots = _moved(self._times, dropped), _moved(self._slots, dropped)
        self._end -= dropped
        self._room = self._times.shape[1] - 1 - int(self._counts().max(initial=0))

    def _firsts(self) -> Ints:
        """By load: where its first look is, in tables read as one row."""
        found: Ints = np.arange(len(self._end)) * self._times.shape[1]
        return found

    def _counts(self) -> Ints:
        """By load: how many looks there are."""
        return self._end + 1 - self._firsts()

    # ---- looks that are known ahead

    def since(self, time: int, rows: Ints) -> Looks | None:
        """Return the looks at these rows, from the last one before `time` on, or None if they differ between loads."""
        loads = np.unique(self._load[rows])
        count = int(((self._times[loads[0]] >= time) & (self._times[loads[0]] != _FAR)).sum()) + 1
        if loads[0] == UNKNOWN or self._counts()[loads].min() < count:
            return None
        places = self._end[loads, None] + np.arange(1 - count, 1)
        times, slots = self._times.take(places), self._slots.take(places[0])[:, None]
        if (times != times[0]).any():
            return None
        return Looks(times[0], np.arange(count), rows, self._cpu[slots, rows], self._memory[slots, rows])

    def note_ahead(self, looks: Looks, now: int, cpu_seconds: Floats, memory: Floats) -> None:
        """Note those of the looks up to `now` that can still be asked about. The columns are those of `note`."""
        rows, times = looks.handles, looks.times
        loads, cpu_seconds, memory = np.unique(self._load[rows]), cpu_seconds.copy(), memory.copy()
        first = looks.kept[max(int(times[looks.kept].searchsorted(now - self._keep)) - 1, 0)]
        for number in range(max(first, times.searchsorted(self._now, "right")), times.searchsorted(now, "right")):
            cpu_seconds[rows], memory[rows] = looks.cpu[number], looks.memory[number]
            self.note(loads, times.item(number), cpu_seconds, memory)

    # ---- UsageBatch

    def handles(self, pod_uids: Sequence[str]) -> Ints:
        """See UsageBatch.handles: the rows."""
        return np.array([self._rows.get(uid, UNKNOWN) for uid in pod_uids], np.int64)

    def use_of(self, handles: Ints, a: Ints, b: Ints) -> tuple[Floats, Ints]:
        """See UsageBatch.use_of; unknown pods have used nothing."""
        used, size = np.zeros(len(handles)), np.zeros(len(handles), np.int64)
        known = self._known(handles)
        if known.size:
            # The looks of a single load are one sorted row, which needs no marks to be searched.
            marks = None
            if len(self._last) > 1:
                marks = self._marks(int(min(a.min(), b.min())), int(max(a.max(), b.max())))
            for start in range(0, known.size, _PART):
                part = known[start : start + _PART]
                used[part], size[part] = self._use(handles.take(part), a.take(part), b.take(part), marks)
        return used, size

    def _known(self, handles: Ints) -> Ints:
        """Where the pods are that have been looked at."""
        if not len(self._last):
            return np.zeros(0, np.int64)
        load = self._load[handles]
        return true_at((handles != UNKNOWN) & (load != UNKNOWN) & (self._last[load] != _NEVER))

    def _use(self, rows: Ints, a: Ints, b: Ints, marks: _Marks | None) -> tuple[Floats, Ints]:
        end = self._moment(rows, b, marks)
        begin = self._told_cpu.take(rows)
        # Most questions begin where the last one ended.
        others = true_at(self._told.take(rows) != a)
        if others.size:
            begin[others] = self._moment(rows.take(others), a.take(others), marks).cpu
        self._told[rows], self._told_cpu[rows] = np.where(end.is_final, b, _NEVER), end.cpu
        memory = self._memory.reshape(-1)
        found = memory.take(np.where(end.is_late, end.high, end.low) if any_true(end.is_late) else end.low)
        # A pod that was not there at that look has the memory of the look after.
        nothing = true_at(found <= 0)
        found[nothing] = memory.take(end.high.take(nothing))
        return end.cpu - begin, np.rint(found).astype(np.int64)

    def _moment(self, rows: Ints, t: Ints, marks: _Marks | None) -> _Moment:
        """How rows were at one moment each."""
        # Tables are read as if they were one row: that is quicker.
        times, slots, cpu = self._times.reshape(-1), self._slots.reshape(-1), self._cpu.reshape(-1)
        load = self._load.take(rows)
        first, last = load * self._times.shape[1], self._end.take(load)
        following = times.searchsorted(t, "right") if marks is None else marks.following(times, load, first, t)
        after = np.minimum(np.maximum(following, first + 1), last)
        before = np.maximum(after - 1, first)
        start, end = times.take(before), times.take(after)
        length = end - start
        part = np.minimum(np.maximum((t - start) / np.maximum(length, 1), 0.0), 1.0)
        low, high = slots.take(before) * len(self._load) + rows, slots.take(after) * len(self._load) + rows
        earlier = cpu.take(low)
        is_late = following > last
        # Only the last look may still be moved, and only if it came too soon after the one before.
        is_final = (after < last) | ((length >= LEAST_GAP) & ~is_late)
        # As at the first look before it, as at the last after it.
        return _Moment(earlier + part * (cpu.take(high) - earlier), low, high, is_late, is_final)

    def _marks(self, origin: int, end: int) -> _Marks:
        """Marks between two moments."""
        span = end - origin
        distance = max(span.bit_length() - _MARKS, _MARK)
        number = (span >> distance) + 2
        # A look counts from the mark after it on.
        mark = np.minimum(np.maximum((self._times - origin >> distance) + 1, 0), number - 1)
        mark += np.arange(0, len(mark) * number, number)[:, None]
        looks = np.bincount(mark.reshape(-1), None, len(mark) * number).reshape(-1, number).cumsum(axis=1)
        return _Marks(origin, distance, number, looks.reshape(-1))


def _moved(table: NDArray[_Number], by: Ints) -> NDArray[_Number]:
    """Each row of a table moved to the left by so many places; what is on the right repeats the last entry."""
    height, width = table.shape
    moved: NDArray[_Number] = table[np.arange(height)[:, None], np.minimum(np.arange(width) + by[:, None], width - 1)]
    return moved
