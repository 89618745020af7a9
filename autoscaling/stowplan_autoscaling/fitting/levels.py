"""Reduce two weeks of recorded series to the levels of each workload, and to the cost of the last week's nodes."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec
import numpy as np

from stowplan_autoscaling.experiment.peak.levels import (
    CLEARLY_MORE,
    HOUR,
    STEP,
    WEEK,
    AbsenceCause,
    Levels,
    WorkloadLevels,
    packed,
)
from stowplan_autoscaling.inputs.keys import Key

from .history import Floats, History, Series, Signal, bridged, on_grid
from .nodes.counts import recorded_cost, recorded_nodes
from .output import Output
from .pod_names import with_owners
from .quality.trust import trimmed
from .snapshot import Object, Owners, key_of, owner_key
from .workloads import by_container, recorded_replicas

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation

_START_OF_RELEASE: Final = 3 * STEP
"""For this long, the CPU of a new ReplicaSet may be that of starting pods."""


class Weeks(NamedTuple):
    """The series of the two weeks that end with a window, or a clause that says why they were not read."""

    series: History | None
    absence: str = ""
    cause: AbsenceCause = "left-out"


def levels_file(
    objects: Sequence[Object], window: History | None, weeks: Weeks, snapshot: Callable[[], LoadedSimulation]
) -> bytes:
    """Return the contents of LEVELS_FILE. Raises InputError."""
    if window is None:
        return msgspec.msgpack.encode(Levels(window_start=0, window_end=0, absence=weeks.absence, cause=weeks.cause))
    window = trimmed(window, Output())
    levels = Levels(window_start=window.start, window_end=window.end, absence=weeks.absence, cause=weeks.cause)
    if weeks.series is not None:
        series = replace(with_owners(objects, weeks.series), namespaces=window.namespaces)
        levels.workloads = _workload_levels(objects, series, levels.times + STEP)
        levels.week_hourly = _week_hourly(series, window.start, snapshot)
    return msgspec.msgpack.encode(levels)


def _workload_levels(objects: Sequence[Object], weeks: History, ends: Floats) -> dict[str, WorkloadLevels]:
    """Return the levels of today's workloads, for the steps that end at the times `ends`."""
    owners, coarse = Owners(objects, weeks), weeks.coarse_times
    coarse_step_of = np.minimum(np.searchsorted(coarse, ends), len(coarse) - 1)
    cpu, memory = owners.grouped(weeks.of(Signal.CPU)), owners.grouped(weeks.of(Signal.LARGEST_MEMORY))
    replicas = recorded_replicas(replace(weeks, step=weeks.coarse_step), owners)
    present = {key_of(value) for value in objects}
    workloads = {}
    for key in sorted({*cpu, *memory, *replicas}):
        if key.kind in {"Job", "ReplicaSet"} and key not in present:
            continue
        own = workloads[str(key)] = WorkloadLevels()
        counts = replicas[key][coarse_step_of] if key in replicas else None
        if counts is not None:
            own.replicas = packed(counts)
        if not weeks.covers(key.namespace):
            continue
        for container, found in by_container(memory.get(key, ())).items():
            own.memory[container] = packed(on_grid(found, coarse, np.maximum)[coarse_step_of])
        if key in cpu:
            releases = _release_times(cpu[key])
            own.cpu = packed(_load(on_grid(cpu[key], ends), ends, counts, releases))
            own.released_at = int(max(releases, default=0))
    return workloads


def _release_times(cpu: Sequence[Series]) -> list[float]:
    """Return when each ReplicaSet of a workload began to run, except the first."""
    began: dict[Key, float] = {}
    for series in cpu:
        owner = owner_key(series)
        began[owner] = min(began.get(owner, np.inf), float(series.times[0]))
    return sorted(began.values())[1:]


def _load(cores: Floats, ends: Floats, replicas: Floats | None, releases: Sequence[float]) -> Floats:
    """Return a workload's cores without the starts of its releases, and with 0 while it was scaled to zero."""
    if replicas is not None:
        exists = np.logical_or.accumulate(~np.isnan(cores))
        cores = np.where(exists & np.isnan(cores) & (replicas == 0), 0.0, cores)
    calm = cores.copy()
    for time in releases:
        calm[(ends >= time) & (ends < time + _START_OF_RELEASE)] = np.nan
    return np.minimum(cores, bridged(calm, ends, ends))


def _week_hourly(weeks: History, window_start: int, snapshot: Callable[[], LoadedSimulation]) -> float | None:
    """Return the hourly cost of the last seven days, or None unless all are recorded and it differs from the window."""
    start, nodes = weeks.end - WEEK, weeks.of(Signal.NODES)
    if not nodes or min(series.times[0] for series in nodes) > start + HOUR:
        return None
    week = replace(weeks, start=start, step=weeks.coarse_step)
    recorded = recorded_nodes(week, snapshot())
    if not any(node.price for node in recorded):
        return None
    hourly = recorded_cost(recorded, snapshot().prices)
    of_week, of_window = float(hourly.mean()), float(hourly[week.run_times >= window_start].mean())
    return of_week if abs(of_week - of_window) > (CLEARLY_MORE - 1) * of_window else None
