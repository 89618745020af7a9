"""The sums of all workloads at once, where nothing about them depends on the moment of the sync.

Most of them say the same from one publication of samples to the next: what the pods are and request is summed up when
a pod has changed, and only the samples are each time. Rules and sums of one workload are those of `totals`.
"""

from __future__ import annotations

from itertools import repeat
from typing import Final

import numpy as np
from numpy.typing import NDArray

from stowplan_scheduler.cache.flags import all_true

from .pod_columns import COUNTED, IS_READY, NEVER, WAITING, Int64, PodColumns, SampleColumns
from .pod_groups import CPU
from .totals import EXACT, Totals, largest

_KINDS: Final = 3
"""States of a pod."""


class PlainTotals:
    """The plain workloads of some columns."""

    def __init__(self, columns: PodColumns) -> None:
        """Nothing is summed up yet."""
        self._columns = columns
        self._version = -1
        """That of the pods that everything below is about."""
        self._most = 0
        """The largest request."""
        self._steady: NDArray[np.bool_] = np.zeros(0, np.bool_)
        """Rows whose sample counts as long as it is not too early; of pods that none is asked of, too."""
        self._uncounted: NDArray[np.bool_] = self._steady
        """Rows that need no sample."""
        self._cells: Int64 = np.zeros(0, np.int64)
        """By row: one cell per workload and state. Rows without a workload, -1, come first."""
        self._size = 0
        self._sums: list[list[int]] = []
        """Columns by workload: pods that count and their requests, those that wait and theirs, and bare ones."""

    def of(self, samples: SampleColumns) -> list[Totals | None]:
        """By workload; None where a pod lacks its sample or is not ready for long. Empty if a sum might be inexact.

        They hold until a pod of the workload or the samples change.
        """
        columns, values = self._columns, samples.value
        if self._version != columns.version:
            self._take_in(columns)
        if max(largest(values), self._most) * max(len(values), 100) >= EXACT:
            return []
        plain = self._is_plain(samples, samples.timestamp, samples.window)
        used = np.bincount(self._cells, values, self._size)[_KINDS + COUNTED :: _KINDS].astype(np.int64).tolist()
        found = self.with_usage(used)
        if not all_true(plain):
            for workload in set(columns.workload[~plain].tolist()):
                found[workload] = None
        return found

    def with_usage(self, used: list[int]) -> list[Totals | None]:
        """Return the totals of all workloads, given the sum of each one's samples."""
        counted, requested, waiting, waiting_requested, bare = self._sums
        none = repeat(0)
        return [*map(Totals, counted, used, requested, waiting, waiting_requested, none, none, none, bare)]

    def used_ahead(
        self, samples: SampleColumns, timestamp: Int64, window: Int64, values: Int64
    ) -> list[list[int] | None]:
        """Return the argument of `with_usage` for each round of these tables, or None where `of` must be asked."""
        rounds, rows = values.shape
        if not rounds or not self.of(samples) or largest(values.reshape(-1)) * max(rows, 100) >= EXACT:
            return [None] * rounds
        plain = np.broadcast_to(self._is_plain(samples, timestamp, window), values.shape)
        cells = np.arange(rounds)[:, None] * self._size + self._cells
        sums = np.bincount(cells.reshape(-1), values.reshape(-1), rounds * self._size).reshape(rounds, -1)
        used: list[list[int] | None] = sums[:, _KINDS + COUNTED :: _KINDS].astype(np.int64).tolist()
        for number in np.flatnonzero(~plain.all(axis=1)):
            used[number] = None
        return used

    def _is_plain(self, samples: SampleColumns, timestamp: Int64, window: Int64) -> NDArray[np.bool_]:
        """Return the rows whose sample counts at any sync, and those that need none."""
        plain = samples.present & self._steady
        if self._columns.resource == CPU:
            plain = plain & (timestamp >= self._columns.ready_since + window)
        return plain | self._uncounted

    def _take_in(self, columns: PodColumns) -> None:
        """A pod has changed."""
        workload, state, requests = columns.workload, columns.state, columns.request
        self._version = columns.version
        self._most = largest(requests)
        if self._most * max(len(state), 100) >= EXACT:
            return
        self._uncounted = (state != COUNTED) | (workload < 0)
        self._steady = np.ones(len(state), np.bool_)
        if columns.resource == CPU:
            self._steady = (columns.ready == IS_READY) & (columns.started != NEVER)
        self._cells = cells = (workload + 1) * _KINDS + state
        self._size = size = (int(np.maximum.reduce(workload)) + 2) * _KINDS
        sums = np.zeros((3, size), np.int64)
        sums[0] = np.bincount(cells, None, size)
        sums[1] = np.bincount(cells, requests, size)
        if np.minimum.reduce(requests) < 0:
            sums[2] = np.bincount(cells, requests < 0, size)
        count, request, bare = sums.reshape(3, -1, _KINDS)[:, 1:]
        found = count[:, COUNTED], request[:, COUNTED], count[:, WAITING], request[:, WAITING], bare.sum(axis=1)
        self._sums = [column.tolist() for column in found]
