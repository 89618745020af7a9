"""Choose the peaks at which a change is replayed: those of its own workloads, and that of what they share."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE, CPU, PODS, size_of
from stowplan_autoscaling.cosim.loading.queries.limits import limits_of
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.demand.keda.objects import DEFAULT_MAX_REPLICAS
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.questions.fitting.levels.records import Levels, Peaks, unpacked
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.plan.small_run import rules
from stowplan_autoscaling.questions.plan.small_run.room import SpareCapacity
from stowplan_autoscaling.questions.plan.small_run.timing import why_drains_wait

from .lending import LEAST_JUMP, Lending, PeakTimes

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.capacity.scaling import Scaling

_REACHED: Final = 0.97
"""CPU has got to its peak at this share of it. A run then includes the rise to a plateau, whose top is chance."""


def cpu_peaks(levels: Levels, workloads: Iterable[str]) -> Peaks:
    """Return the peaks of some workloads' CPU together."""
    return levels.peaks(levels.total_cpu(workloads), reached=_REACHED)


def changed_workloads(changes: Changes) -> list[str]:
    """Return the workloads that a change edits, or affects directly."""
    return sorted(rules.edited_workloads(changes) | set(changes.workloads))


def lower_maximum(today: Scaling, after: Scaling, workload: str) -> int | None:
    """Return the most replicas that a change allows an autoscaled workload, if that is fewer than today."""
    jobs = [side.placement.workloads.get(workload) for side in (today, after)]
    maxima = [
        at(job.value, "spec").get("maxReplicaCount") or DEFAULT_MAX_REPLICAS
        for job in jobs
        if job and job.kind == "ScaledJob"
    ]
    if len(maxima) == 2 and maxima[1] < maxima[0]:
        return int(maxima[1])
    old, new = today.bounds.get(workload), after.bounds.get(workload)
    if old is None or old.most is None or workload not in after.placement.workloads:
        return None
    most = after.placement.workloads[workload].replicas if new is None else new.most
    return most if most and most < old.most else None


def own_peak(levels: Levels, today: Scaling, after: Scaling, workload: str) -> PeakTimes | None:
    """Return when a changed workload has its usual peak, or None if the window shows as much."""
    own = levels.of(workload)
    if not own.cpu or not today.lends_load(workload):
        return None
    of_memory = {container: levels.peaks(unpacked(level)) for container, level in own.memory.items()}
    memory = {container: peaks.usual_at for container, peaks in of_memory.items() if peaks.usual > peaks.window}
    limits = lower_memory_limits(today, after, workload)
    for container, peaks in of_memory.items():
        if peaks.window > limits.get(container, np.inf):
            # With less memory than the window has, the run would advise a limit that is still too low.
            memory.setdefault(container, peaks.window_at)
    cpu, most = levels.peaks(unpacked(own.cpu), reached=_REACHED), lower_maximum(today, after, workload)
    needed_more = most is not None and levels.peaks(unpacked(own.replicas)).usual > most
    if today.lends_cpu(workload) and (cpu.is_above_window or (needed_more and cpu.usual > cpu.window)):
        return PeakTimes(cpu.usual_at, memory)
    for container, peaks in of_memory.items():
        if peaks.is_above_window or peaks.window <= limits.get(container, np.inf) < peaks.usual:
            return PeakTimes(peaks.usual_at, memory)
    return None


def steepest_rise(levels: Levels, today: Scaling, after: Scaling, workload: str) -> int | None:
    """Return when the load usually rises fastest, if a change lowers minReplicas and the window has no such rise.

    A minimum matters when the load jumps, which can be hours before its peak.
    """
    old, new = today.bounds.get(workload), after.bounds.get(workload)
    if old is None or new is None or new.least >= old.least or not today.lends_load(workload):
        return None
    cores = levels.total_cpu([workload])
    earlier = np.append(cores[:2], cores[:-2])
    rises = levels.peaks(np.where(cores > LEAST_JUMP * earlier, cores - earlier, 0.0))
    return rises.usual_at if rises.is_above_window else None


def lower_memory_limits(today: Scaling, after: Scaling, workload: str) -> dict[str, float]:
    """Return the new memory limit of each container that gets a lower one, or its first."""
    if workload not in today.placement.workloads or workload not in after.placement.workloads:
        return {}
    old, new = (
        limits_of(side.placement.workloads[workload], "memory", side.loaded.of("LimitRange")) for side in (today, after)
    )
    return {container: limit for container, limit in new.items() if limit < old.get(container, 0.0)}


def common_peak(levels: Levels, today: Scaling, workloads: Collection[str]) -> int | None:
    """Return when some workloads together have their usual peak, or None if the window shows as much.

    The autoscaled ones decide first, since only they take more room under more load. Any further replica may pass a
    limit, even if a large and steady neighbour keeps the rise of the CPU small.
    """
    lending = [name for name in workloads if today.lends_cpu(name)]
    if (of_scaled := cpu_peaks(levels, filter(today.is_autoscaled, lending))).is_above_window:
        return of_scaled.usual_at
    requested = np.zeros(len(levels.times))
    for name in sorted(today.bounds.keys() & today.placement.workloads.keys() & set(workloads)):
        millicores = max(round(1000 * size_of(today.placement.pod(name))[CPU]), 1)
        requested += millicores * np.nan_to_num(levels.recurring(levels.of(name).replicas))
    of_requests, of_all = levels.peaks(requested), cpu_peaks(levels, lending)
    if of_requests.usual > of_requests.window:
        return of_requests.usual_at
    return of_all.usual_at if of_all.is_above_window else None


class Sharing:
    """What one candidate's change shares with other workloads."""

    def __init__(self, levels: Levels, today: Scaling, after: Scaling, changes: Changes) -> None:
        self._levels, self._today, self._after, self._changes = levels, today, after, changes
        edited = sorted(rules.edited_workloads(changes) & after.placement.workloads.keys())
        self._growth = {name: growth for name in edited if (growth := self._growth_of(name)).any()}

    def quota_namespaces(self) -> list[str]:
        """Return the namespaces whose quota or defaults change, or in which more is asked of a quota."""
        edited = {record.target.namespace for record in self._changes.records if not record.workloads}
        edited.update(Key.parse(name).namespace for name in self._growth)
        return sorted(edited & {quota.namespace for quota in self._after.loaded.of("ResourceQuota")})

    def edited_pools(self) -> set[str]:
        """Return the node pools and groups that the change edits or removes."""
        after = {pool.name: pool.spec for pool in self._after.loaded.pools}
        return {pool.name for pool in self._today.loaded.pools if after.get(pool.name) != pool.spec}

    def is_shared_setting(self) -> bool:
        """Return whether the change edits more than the number, size, load or autoscaling of some pods."""
        retimed = rules.retimed_workloads(self._changes) & self._after.placement.workloads.keys()
        is_shared = any(rules.objections_to_change(self._changes)) or any(map(self._minds_evictions, sorted(retimed)))
        return bool(self._changes.affected) and is_shared

    def short_of_room(self) -> list[str]:
        """Return the workloads whose added requests may not fit, when all others have their usual peak of replicas."""
        loaded, placement = self._today.loaded, self._after.placement
        if not self._growth or loaded.recording is None:
            return []
        columns = dict(loaded.recording.columns)
        for name in columns.keys() & self._levels.workloads.keys():
            usual = self._levels.peaks(unpacked(self._levels.of(name).replicas)).usual
            columns[name] = np.maximum(columns[name], usual)
        at_peak = replace(loaded, recording=replace(loaded.recording, columns=columns))
        room, growth = SpareCapacity(RecordedCluster(Placement(at_peak))), sum(self._growth.values(), np.zeros(4))
        pods = {name: placement.pod(name) for name in self._growth}
        return [name for name, pod in pods.items() if room.tight_place(pod, np.append(size_of(pod), 1), growth)]

    def _minds_evictions(self, workload: str) -> bool:
        """Return whether a service's new timing may matter if the peak of its neighbours preempts or drains it."""
        today, after, peaks = self._today.placement, self._after.placement, cpu_peaks(self._levels, [workload])
        _, fewest, at_peak = self._requests(self._after, workload)
        pods, used = np.array([fewest[PODS], at_peak[PODS]]), np.array([[0.0, 0.0], [peaks.recurring, 0.0]])
        series = rules.WorkloadSeries(
            shares=np.full(2, 0.5), pods=pods, pending=np.zeros(2), ready=pods, used=used,
            requested=np.array([fewest[COMPUTE], at_peak[COMPUTE]]),
        )  # fmt: skip
        holds_nodes = any(why_drains_wait(workload, today, series)) or any(why_drains_wait(workload, after, series))
        return holds_nodes or any(rules.objections_to_evictions(workload, today, after, series))

    def _growth_of(self, workload: str) -> Floats:
        """Return the most cores, bytes, GPUs and pods that the change adds to a workload, at rest or at its peak."""
        before, after = self._requests(self._today, workload), self._requests(self._after, workload)
        records = [record for record in self._changes.records if workload in record.workloads]
        is_replicated = Key.parse(workload).kind in REPLICATED
        if not is_replicated or any(record.leaf.path.startswith("spec.strategy") for record in records):
            # The number of its Job pods or surge pods is not known here, so all of its requests count.
            before = np.zeros_like(before)
        growth: Floats = (after - before).max(axis=0).clip(min=0)
        return growth

    def _requests(self, side: Scaling, workload: str) -> Floats:
        """Return a row for one pod, a row for the fewest replicas, and a row for those at the workload's peak."""
        if workload not in side.placement.workloads:
            return np.zeros((3, 4))
        lending = Lending(self._levels, self._today, cpu_peaks(self._levels, [workload]).usual_at)
        fewest = side.at_rest(workload, np.zeros(1), np.zeros(1))[0]
        size = np.append(size_of(side.placement.pod(workload)), 1)
        return np.outer([1, fewest, lending.replicas(side, workload).max()], size)
