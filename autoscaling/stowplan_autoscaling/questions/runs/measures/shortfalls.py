"""Capacity that stayed missing: replicas that did not come, and autoscalers that did not ask for them.

Every scale-up leaves a workload short for as long as a node and a pod take to start. That is how autoscaling works, so
only what is still missing after a grace period counts.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from .pending import Wait
from .run_tables import Floats, Held, number, read_rows

GRACE: Final = 300.0
"""Seconds."""

_STEPS: Final = 20
"""Points of the time grid in one grace period."""
_MOST_WAITS: Final = 1000
"""A metric can call for millions of replicas; one shortage counts as at most so many waiting pods."""
_FAILURES: Final = ("Failed", "Invalid", "Ambiguous")
"""How the reasons of an HPA start that could not compute a replica count."""


class Grid:
    """Equally spaced moments of a run. `grace` is half of a run that is shorter than two grace periods."""

    def __init__(self, end: float) -> None:
        self.grace = min(GRACE, end / 2)
        self.step = self.grace / _STEPS
        self.moments: Floats = np.arange(0.0, end, self.step, dtype=np.float64)

    def windows(self, held: Held) -> Floats:
        """One row for each moment from the first grace period on: the values over the period up to it."""
        return sliding_window_view(held.at(self.moments), _STEPS + 1)


class Replicas(NamedTuple):
    """Of one workload over time."""

    wanted: Held
    ready: Held


def read_replicas(folder: str) -> dict[str, Replicas]:
    """By workload. One that is created during the run has none before."""
    changes: dict[str, list[tuple[float, float, float]]] = defaultdict(lambda: [(0.0, 0.0, 0.0)])
    last: dict[str, list[str]] = {}
    for seconds, name, *counts in read_rows(folder, "series/workloads.csv", "seconds", "workload", "replicas", "ready"):
        if last.get(name) != counts:
            last[name] = counts
            changes[name].append((float(seconds), number(counts[0]), number(counts[1])))
    tables = {name: np.array(rows, dtype=np.float64).T for name, rows in changes.items()}
    return {name: Replicas(Held(table[0], table[1]), Held(table[0], table[2])) for name, table in tables.items()}


def overdue_seconds(replicas: Replicas, readied: Floats, grid: Grid, *, ordered_size: int = 0) -> float:
    """Replica-seconds of replicas that were missing a grace period ago and have not come since.

    `readied`: when pods of the workload first became ready. While nodes are drained one after the other, some replica
    is always missing, but none for long. `ordered_size` is the size or minimum of a workload whose pods start one by
    one. That size is not overdue while the workload first grows towards it, but what the load asks beyond it is.
    """
    if not np.any(replicas.ready.at(grid.moments) < replicas.wanted.at(grid.moments)):
        return 0.0
    ready = grid.windows(replicas.ready)
    count = np.searchsorted(np.sort(readied), grid.moments, side="right")
    came = np.maximum(ready.max(axis=1), ready[:, 0] + count[_STEPS:] - count[:-_STEPS])
    if ordered_size:
        first_size = min(ordered_size, replicas.wanted.at(grid.moments)[_STEPS])
        is_growing = (ready[:, -1] > ready[:, 0]) & (np.maximum.accumulate(ready.max(axis=1)) < first_size)
        came = np.where(is_growing, np.maximum(came, first_size), came)
    return float(np.maximum(grid.windows(replicas.wanted).min(axis=1) - came, 0).sum() * grid.step)


class Shortage(NamedTuple):
    """A time, longer than the grace period, in which an autoscaler held back `replicas`, or had no metrics."""

    seconds: float
    replicas: int
    is_failure: bool

    def waits(self) -> list[Wait]:
        """The pods that were never created have waited at least so long."""
        return [Wait(self.seconds, is_over=False)] * min(self.replicas, _MOST_WAITS)


def read_shortages(folder: str, targets: Mapping[str, str], grid: Grid) -> dict[str, list[Shortage]]:
    """By workload. `targets`: the workload of each autoscaler."""
    syncs: dict[str, list[tuple[float, float, float, float]]] = defaultdict(list)
    columns = ("seconds", "autoscaler", "proposed", "desired", "reason")
    for seconds, name, proposed, desired, reason in read_rows(folder, "series/autoscalers.csv", *columns):
        if name in targets:
            failed = not proposed and reason.startswith(_FAILURES)
            syncs[targets[name]].append((float(seconds), number(proposed), number(desired), failed))
    return {name: list(_shortages(rows, grid)) for name, rows in syncs.items()}


def _shortages(rows: Sequence[tuple[float, float, float, float]], grid: Grid) -> Iterator[Shortage]:
    times, *columns = np.array(rows, dtype=np.float64).T
    proposed, desired, failed = (grid.windows(Held(times, column)) for column in columns)
    held_back = np.maximum(proposed.min(axis=1) - desired.max(axis=1), 0)
    # Nobody knows how many replicas a failing autoscaler owes: it counts as one.
    for missing, is_failure in ((held_back, False), (failed.min(axis=1), True)):
        edges = np.flatnonzero(np.diff(missing > 0, prepend=False, append=False))
        for begin, end in edges.reshape(-1, 2).tolist():
            yield Shortage(grid.grace + (end - begin) * grid.step, int(missing[begin:end].max()), is_failure)
