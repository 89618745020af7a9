"""The running containers of all nodes as arrays: one row per container, one slot per pod.

Rows and slots of pods that end are used again. Everything that is read at a scrape is an array, so that a scrape of
tens of thousands of containers is a handful of array operations.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

import numpy as np
import numpy.typing as npt

from stowplan_autoscaling.base.streams import Streams
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_scheduler.cache.flags import true_at

from .housekeeping import NEVER, Housekeeping, Rhythm
from .points import Points
from .usage import UNKNOWN, ContainerShare, Floats, Ints, UsageBatch

NO_SLOT: Final = -1


@dataclass(frozen=True, slots=True)
class RunningPod:
    """Where a pod's containers are: `rows` maps container names to rows."""

    uid: str
    slot: int
    rows: dict[str, int]


class ContainerTable:
    """Running containers, their housekeeping and their counters."""

    def __init__(self, usage: UsageBatch, streams: Streams, housekeeping: Housekeeping) -> None:
        self._usage = usage
        self._streams = streams
        self._housekeeping = housekeeping
        self.running: dict[str, RunningPod] = {}
        self._free_rows: list[int] = []
        self._free_slots: list[int] = []
        self.slots = 0
        """How many pod slots there are, used or free."""
        self.alive = np.zeros(0, np.bool_)
        self.node = np.zeros(0, np.int64)
        self.slot = np.zeros(0, np.int64)
        self.points = Points.of_size(0)
        self._rhythm = Rhythm.of_size(0)
        self._uid: npt.NDArray[np.object_] = np.zeros(0, np.object_)
        self._handle = np.zeros(0, np.int64)
        self._epoch = usage.epoch
        self._cpu_share = np.zeros(0)
        self._memory_share = np.zeros(0)
        self._cpu_offset = np.zeros(0)
        self._memory_offset = np.zeros(0)
        self._has_offsets = False
        self._counted_to = np.zeros(0, np.int64)
        self.cpu = np.zeros(0, np.int64)
        """What kubelets answer since the last `measure`: cumulated CPU in nanoseconds."""
        self.memory = np.zeros(0, np.int64)
        """The working set in bytes."""

    @property
    def rhythm(self) -> Rhythm:
        """The housekeeping of all rows."""
        return self._rhythm

    # ---- pods come and go

    def start(self, pod: ClusterPod, node: int, shares: tuple[ContainerShare, ...], now: int) -> None:
        """The containers of a pod run from now on, on the node with that number."""
        uid = pod.metadata.uid
        if uid in self.running:
            return
        rows = {share.name: self._new_row() for share in shares}
        running = RunningPod(uid, self._new_slot(), rows)
        self.running[uid] = running
        for share in shares:
            row = rows[share.name]
            self.alive[row], self.node[row], self.slot[row], self._uid[row] = True, node, running.slot, uid
            self._handle[row] = UNKNOWN
            self._cpu_share[row], self._memory_share[row] = share.cpu, share.memory
            self._cpu_offset[row], self._memory_offset[row] = share.cpu_offset, share.memory_offset
            self._has_offsets |= bool(share.cpu_offset or share.memory_offset)
            name = f"{pod.luck}/{share.name}"
            self._rhythm.seed[row] = self._streams.own_seed("housekeeping", name)
            self._begin(row, now)

    def restart(self, uid: str, container: str | None, now: int) -> None:
        """A container of a pod, or all of them, started again: its counter begins at zero."""
        running = self.running[uid]
        for name, row in running.rows.items():
            if container is None or name == container:
                self._begin(row, now)

    def end(self, uid: str) -> None:
        """The pod's containers are gone."""
        running = self.running.pop(uid, None)
        if running is None:
            return
        for row in running.rows.values():
            self.alive[row] = False
            self.points.forget(row)
            self._free_rows.append(row)
        self._free_slots.append(running.slot)

    def _begin(self, row: int, now: int) -> None:
        self._rhythm.start(row, int(self._rhythm.seed[row]), now)
        self.points.start[row] = self._counted_to[row] = now
        self.cpu[row] = self.memory[row] = 0

    def _new_slot(self) -> int:
        if self._free_slots:
            return self._free_slots.pop()
        self.slots += 1
        return self.slots - 1

    def _new_row(self) -> int:
        if not self._free_rows:
            self._grow(max(64, 2 * len(self.alive)))
        return self._free_rows.pop()

    def _grow(self, size: int) -> None:
        known = len(self.alive)
        self._free_rows.extend(range(size - 1, known - 1, -1))
        for holder in (self, self.points, self._rhythm):
            for name in _arrays(holder):
                array = getattr(holder, name)
                wider = np.zeros(size, array.dtype)
                wider[:known] = array
                setattr(holder, name, wider)
        self.points.time[known:] = self.points.earlier_time[known:] = self._rhythm.moment[known:] = NEVER

    # ---- what a kubelet answers

    def measure(self, rows: Ints, read_at: Ints) -> tuple[npt.NDArray[np.bool_], Ints]:
        """Let kubelets look at the containers in `rows`, and read that of rows[i] at read_at[i].

        Returns which of them housekeeping has seen, and the moments of their latest points, whose amounts are in `cpu`
        and `memory` then.
        """
        self._rhythm.advance(rows, read_at, self._housekeeping)
        moment = self._rhythm.moment.take(rows)
        seen = moment != NEVER
        # What was counted but not answered is weighed again.
        is_new = (moment > self._counted_to.take(rows)) | (moment > self.points.time.take(rows))
        new = true_at(seen & is_new)
        if new.size:
            self._take_in(rows.take(new), moment.take(new))
        return seen, moment

    def _take_in(self, rows: Ints, until: Ints) -> None:
        """Bring the CPU counters to the moment of the latest housekeeping, and take the memory of that moment."""
        since = self._counted_to.take(rows)
        seconds, size = self._usage.use_of(self.handles(rows), since, until)
        cpu, self.memory[rows] = self.amounts(rows, seconds, size, until - since)
        self.cpu[rows] += cpu
        self._counted_to[rows] = until

    def amounts(self, rows: Ints, seconds: Floats, size: Ints, length: Ints) -> tuple[Ints, Ints]:
        """Return the containers' part of what their pods have used: CPU in nanoseconds, and bytes."""
        cpu, memory = seconds * self._cpu_share.take(rows), size * self._memory_share.take(rows)
        if self._has_offsets:
            cpu = np.clip(cpu + self._cpu_offset.take(rows) * length / 1e9, 0.0, seconds)
            memory = np.clip(memory + self._memory_offset.take(rows), 0.0, size)
        return np.rint(cpu * 1e9).astype(np.int64), np.rint(memory).astype(np.int64)

    def put(self, rows: Ints, time: Ints, cpu: Ints, memory: Ints, earlier_time: Ints, earlier_cpu: Ints) -> None:
        """Set the counters and both points."""
        points = self.points
        self._counted_to[rows], self.cpu[rows], self.memory[rows] = time, cpu, memory
        points.time[rows], points.cpu[rows], points.memory[rows] = time, cpu, memory
        points.earlier_time[rows], points.earlier_cpu[rows] = earlier_time, earlier_cpu

    def handles(self, rows: Ints) -> Ints:
        """What the source calls the pods of rows."""
        if self._epoch != self._usage.epoch:
            self._epoch = self._usage.epoch
            self._handle[:] = UNKNOWN
        handles = self._handle.take(rows)
        unknown = true_at(handles == UNKNOWN)
        if unknown.size:
            found = self._usage.handles(self._uid[rows[unknown]].tolist())
            self._handle[rows[unknown]] = handles[unknown] = found
        return handles


def _arrays(holder: object) -> list[str]:
    names: Iterable[str] = vars(holder) if hasattr(holder, "__dict__") else getattr(type(holder), "__slots__", ())
    return [name for name in names if isinstance(getattr(holder, name), np.ndarray)]
