"""Reduce two weeks of recorded series to the levels of each workload, and to the cost of the last week's nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.cosim.results.usual_peak import NoPeakReason
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import Floats, History, Series, Signal, bridged, on_grid
from stowplan_autoscaling.questions.fitting.nodes.counts import recorded_cost, recorded_nodes
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.pod_names import with_owners
from stowplan_autoscaling.questions.fitting.quality.trust import trimmed
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners, dig, key_of, owner_key, revised_key
from stowplan_autoscaling.questions.fitting.workloads import by_container, recorded_replicas

from .growth import is_usual_rise
from .records import CLEARLY_MORE, HOUR, STEP, WEEK, Levels, WorkloadLevels, packed

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_START_OF_RELEASE: Final = 3 * STEP
"""For this long, the CPU of a release may be that of starting pods."""
_LONGEST_ROLLOUT: Final = HOUR
_WORST_CONTAINERS: Final = ("usage", "worstPod", "containers")


class Weeks(NamedTuple):
    """The series of the two weeks that end with a window, or a clause that says why they were not read."""

    series: History | None
    absence: str = ""
    cause: NoPeakReason = "left-out"
    needed: int = 0
    """The seconds of history that the question's gate asks of a cut."""


def levels_of(
    objects: Sequence[Object], window: History | None, weeks: Weeks, snapshot: Callable[[], LoadedSimulation]
) -> Levels:
    """Return what LEVELS_FILE holds. Raises InputError."""
    levels = Levels(window_start=0, window_end=0, absence=weeks.absence, cause=weeks.cause, needed=weeks.needed)
    if window is None:
        return levels
    window = trimmed(window, Output())
    levels.window_start, levels.window_end = window.start, window.end
    if weeks.series is not None:
        series = replace(with_owners(objects, weeks.series), namespaces=window.namespaces)
        levels.workloads = workload_levels(objects, series, levels.times + STEP)
        for requests in series.of(Signal.ONE_OFF_REQUESTS):
            # kube-state-metrics writes nvidia.com/gpu as nvidia_com_gpu.
            resource = requests.label("resource").replace("_com_", ".com/")
            of_namespace = levels.job_requests.setdefault(requests.label("namespace"), {})
            of_namespace[resource] = packed(on_grid([requests], levels.times + STEP))
        levels.week_hourly = _week_hourly(series, window.start, snapshot)
    return levels


def without_usual_rises(spec: Object, levels: Levels) -> Object:
    """Return a fitted spec in which memory does not count as growing where the earlier days rose as high."""
    demand = []
    for entry in spec.get("demand", ()):
        containers = [dict(worst) for worst in dig(entry, *_WORST_CONTAINERS) or ()]
        for worst in containers:
            if worst.get("stillGrows") and is_usual_rise(levels, str(Key(**entry["target"])), worst["name"]):
                del worst["stillGrows"]
        demand.append(put(entry, _WORST_CONTAINERS, containers) if containers else entry)
    return spec | {"demand": demand}


def workload_levels(objects: Sequence[Object], weeks: History, ends: Floats) -> dict[str, WorkloadLevels]:
    """Return the levels of today's workloads, for the steps that end at the times `ends`."""
    owners, coarse = Owners(objects, weeks), weeks.coarse_times
    coarse_step_of = np.minimum(np.searchsorted(coarse, ends), len(coarse) - 1)
    cpu, memory = owners.grouped(weeks.of(Signal.CPU)), owners.grouped(weeks.of(Signal.LARGEST_MEMORY))
    replicas = recorded_replicas(replace(weeks, step=weeks.coarse_step), owners)
    present = {key_of(value) for value in objects}
    revisions = _revisions(weeks)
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
        if key.kind == "ScaledJob" and key in memory:
            own.replicas = packed(_jobs_at_once(memory[key], weeks)[coarse_step_of])
        if key in cpu:
            rollouts, revised = list(_rollout_times(cpu[key], ends)), revisions.get(key, [])
            own.cpu = packed(_load(on_grid(cpu[key], ends), ends, counts, [*rollouts, *_start_times(revised)]))
            # A drain replaces pods too, but gives them no new template.
            templates = [series for series in revised if series.label("revision") or key.kind == "DaemonSet"]
            own.releases = tuple(map(int, (*rollouts, *_start_times(templates))))
    return workloads


def _rollout_times(cpu: Sequence[Series], ends: Floats) -> Iterator[float]:
    """Yield the steps in which the pods of one ReplicaSet replace those of another, as they do in a rollback too."""
    by_owner: dict[Key, list[Series]] = defaultdict(list)
    for series in cpu:
        by_owner[owner_key(series)].append(series)
    runs = np.array([~np.isnan(on_grid(own, ends)) for own in by_owner.values()])
    has_pods = runs.any(axis=0)
    runs, times = runs[:, has_pods], ends[has_pods]
    is_alone = runs.sum(axis=0) == 1
    for first in np.flatnonzero((runs[:, 1:] & ~runs[:, :-1]).any(axis=0)) + 1:
        # Two ReplicaSets that run side by side for longer are a paused canary, whose usage is load.
        steps = int(np.argmax(is_alone[first : first + _LONGEST_ROLLOUT // STEP]))
        yield from times[first : first + max(steps - 1, 1)].tolist()


def _revisions(weeks: History) -> dict[Key, list[Series]]:
    """Return the series that show when each StatefulSet or DaemonSet got a new template, or had pods replaced."""
    found: dict[Key, list[Series]] = defaultdict(list)
    for series in weeks.of(Signal.REVISIONS):
        found[revised_key(series)].append(series)
    return found


def _start_times(revisions: Sequence[Series]) -> Iterator[float]:
    """Yield the steps in which pods were replaced. After the first hour of a rollout, its usage counts as load."""
    began = previous = 0.0
    for time in sorted({time for series in revisions for time in series.times.tolist()}):
        if time - previous > _START_OF_RELEASE:
            began = time
        previous = time
        if time - began < _LONGEST_ROLLOUT:
            yield time


def _jobs_at_once(memory: Sequence[Series], weeks: History) -> Floats:
    """Return a workload's Jobs in each coarse step. No more ran at once than its namespace had such pods."""
    times, jobs = weeks.coarse_times, {owner_key(series): series for series in memory}
    counts = on_grid([series._replace(values=np.ones(len(series.times))) for series in jobs.values()], times)
    for pods in weeks.of(Signal.ONE_OFF_REQUESTS):
        if (pods.label("namespace"), pods.label("resource")) == (memory[0].label("namespace"), "pods"):
            most = np.ones(len(times))
            np.maximum.at(most, np.searchsorted(times, pods.times).clip(max=len(times) - 1), pods.values)
            counts = np.minimum(counts, most)
    return counts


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
