"""Measure what the totals of a run hide: the usual latency of a service, and a wait that keeps growing."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from itertools import pairwise
from statistics import median
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.results.levels import rounded

from .run_tables import Held, read_rows

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_PARTS: Final = 8
_GROWTH: Final = 1.3
"""A wait that grows evenly from the start of a run is 1.67 times as long in its last eighth as in its fifth."""


def usual_latencies(folder: str, loaded: LoadedSimulation, seconds: float) -> dict[str, float]:
    """Return the median over time of each web demand's latency. A short overload does not move it."""
    demands = {entry.name for entry in loaded.spec.demand if entry.web is not None}
    latencies = _read(folder, "latency", demands)
    return {name: rounded(median(latency.curve(seconds))) for name, latency in latencies.items()}


def lagging_workers(folder: str, loaded: LoadedSimulation, seconds: float) -> tuple[str, ...]:
    """Return the workers whose oldest message gets older throughout the second half of the run."""
    workers = {entry.name: str(entry.target) for entry in loaded.spec.demand if entry.worker is not None}
    lagging = set()
    for name, age in _read(folder, "queue_age", workers).items():
        second_half = age.curve(seconds, _PARTS)[_PARTS // 2 :]
        is_rising = all(earlier < later for earlier, later in pairwise(second_half))
        if is_rising and second_half[-1] > _GROWTH * second_half[0]:
            lagging.add(workers[name])
    return tuple(sorted(lagging))


def _read(folder: str, column: str, demands: Collection[str]) -> dict[str, Held]:
    if not demands:
        return {}
    points = defaultdict(list)
    for demand, seconds, value in read_rows(folder, "series/services.csv", "demand", "seconds", column):
        if demand in demands and value:
            points[demand].append((float(seconds), float(value)))
    return {demand: Held.since_before(rows) for demand, rows in points.items()}
