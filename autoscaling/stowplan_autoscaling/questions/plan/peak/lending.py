"""Give today's cluster the recorded load of two other hours. Its workloads, settings and fit stay today's."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec
import numpy as np

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cosim.loading.demand.loads import Clock, load_of
from stowplan_autoscaling.cosim.loading.demand.recording import Recorded
from stowplan_autoscaling.cosim.loading.manifests import Files, Manifest
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.cosim.loading.queries.limits import limits_of
from stowplan_autoscaling.demand.load.worst_pod import busiest_load
from stowplan_autoscaling.inputs.keys import ORDERED, REPLICATED
from stowplan_autoscaling.inputs.spec.demand import Demand, Point, Series, Steps, Usage, WorstContainer
from stowplan_autoscaling.inputs.spec.timeline import Change, RunPod, Scale
from stowplan_autoscaling.questions.fitting.levels.records import DAY, HOUR, STEP, Levels, unpacked
from stowplan_autoscaling.questions.judge.capacity.scaling import Scaling
from stowplan_autoscaling.questions.plan.small_run.cutting import node_start
from stowplan_scheduler.timestamps import format_time

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.demand.load.series import Series as Curve

LENGTH: Final = 2 * HOUR
_SECONDS: Final = np.arange(0, LENGTH, STEP, dtype=np.float64)
_FINE_SECONDS: Final = np.arange(0, LENGTH, 30, dtype=np.float64)
_TIME_TO_GROW: Final = 10 * MINUTE
"""Before a run begins, the cluster gets this long and two starts of a node to reach the size of its first load."""
_LONGEST_SETTLE: Final = 6 * HOUR * SECOND
_BELOW_LIMIT: Final = 0.99
LEAST_JUMP: Final = 1.5
_SUDDEN: Final = 0.9
"""A rise by that factor is sudden if ten minutes have this share of the rise of the twenty minutes around them."""


class PeakTimes(NamedTuple):
    """The Unix times at which a workload's CPU, and each container's memory, reach the peak that a run replays."""

    cpu: int
    memory: Mapping[str, int] = {}


class Lending:
    """The load of a run that begins `lead` seconds before the Unix time `peak`.

    The workloads of `own` have peaks of their own instead. Queues, other metrics and one-off pods keep the load that
    the window has at the same time of day.
    """

    def __init__(
        self, levels: Levels, today: Scaling, peak: int, own: Mapping[str, PeakTimes] | None = None, lead: int = HOUR
    ) -> None:
        self.levels, self._today, self.own, self._lead = levels, today, own or {}, lead
        self.peak, self.start = peak, peak - lead
        self.offset = (self.start - levels.window_start) % DAY
        """The second of the window that has the same time of day as the start."""
        spec = today.loaded.spec
        self._window_clock = replace(Clock.of(spec, Files(today.loaded.source)), load_factors={}, faults=())

    @cached_property
    def _settle(self) -> int:
        """The nanoseconds before the run. A StatefulSet starts its pods one by one, and then replaces them so."""
        today, spec = self._today, self._today.loaded.spec
        ordered = [workload.described for workload in today.loaded.of(*ORDERED)]
        pods = max((int(self.replicas(today, name)[0]) for name in ordered if today.is_autoscaled(name)), default=0)
        # The fit makes spec.settle at least twice as long as the slowest start.
        return min((1 + pods) * spec.settle, _LONGEST_SETTLE) + _TIME_TO_GROW + 2 * node_start(spec)

    def from_peak(self) -> Lending:
        """Return the same load for a short run, which has to begin at the peak."""
        return Lending(self.levels, self._today, self.peak, self.own, lead=0)

    def lent(self, loaded: LoadedSimulation) -> LoadedSimulation:
        """Return one side of a comparison under this load, with its workloads at rest when the run begins."""
        old, side = loaded.spec, Scaling(loaded)
        spot = old.provider.spot.model_copy(update={"interruptions_per_hour": 0.0})
        update = {
            "start": self.start * SECOND,
            "duration": LENGTH * SECOND,
            "settle": self._settle,
            "demand": tuple(map(self._entry, old.demand)),
            "provider": old.provider.model_copy(update={"spot": spot}),
            "faults": (),
            "goals": (),
        }
        spec = old.model_copy(update=update)
        clock = Clock.of(spec, Files(loaded.source))
        scaled = (name for name, workload in side.placement.workloads.items() if workload.kind in REPLICATED)
        replicas = {name: self.replicas(side, name) for name in scaled}
        changes = (*self._first_replicas(side, replicas), *self._one_off_pods(loaded))
        for name in replicas.keys() & self._today.bounds.keys():
            if not self._is_lent(name):
                # It lends no load, but the rebuilt cluster must still hold the replicas that it had.
                replicas[name] = np.maximum(replicas[name], self._recorded_replicas(name, self.peak))
        return replace(
            loaded,
            simulation=loaded.simulation.model_copy(update={"spec": spec}),
            objects=tuple(map(self._on_schedule, loaded.objects)),
            loads={entry.name: load_of(entry, clock, "spec.demand") for entry in spec.demand},
            recording=Recorded(seconds=_SECONDS, columns=replicas),
            timeline=replace(loaded.timeline, changes=changes, edits=()),
            file_digests=(*loaded.file_digests, loaded.digest, repr(changes)),
            is_reseedable=True,
            prices_transition=False,
        ).with_seed(spec.seed)

    def replicas(self, side: Scaling, workload: str) -> Floats:
        """Return the replicas at which a workload would rest in each step of the run."""
        if self._is_lent(workload):
            peak = self.times_of(workload).cpu
            return side.at_rest(workload, self._load(workload, peak), self._recorded_replicas(workload, peak))
        recording, recorded = self._today.loaded.recording, np.ones(len(_SECONDS))
        if recording is not None and workload in recording.columns:
            rows = np.searchsorted(recording.seconds, (self.offset + _SECONDS) % DAY, side="right") - 1
            recorded = recording.columns[workload][rows]
        return side.at_rest(workload, np.zeros(len(_SECONDS)), recorded)

    # ---- the load ----------------------------------------------------------------------------

    def _is_lent(self, workload: str) -> bool:
        return self._today.lends_load(workload) and bool(self.levels.of(workload).cpu)

    def times_of(self, workload: str) -> PeakTimes:
        """Return the times whose usage a workload gets."""
        return self.own.get(workload, PeakTimes(self.peak))

    def _around(self, level: Floats, peak: int) -> Floats:
        return np.interp(peak - self._lead + _SECONDS, self.levels.times, self.levels.filled(level))

    def _recorded_replicas(self, workload: str, peak: int) -> Floats:
        own = self.levels.of(workload)
        # Before a workload existed, it gets the window's highest load, and so the replicas of that load.
        exists = ~np.isnan(unpacked(own.cpu))
        return np.ceil(self._around(np.where(exists, self.levels.recurring(own.replicas), np.nan), peak))

    def _load(self, workload: str, peak: int) -> Floats:
        """Return the cores of each step, less what the pods of that day used by merely running."""
        if not self._today.lends_cpu(workload):
            return np.zeros(len(_SECONDS))
        cores = self._around(self.levels.recurring(self.levels.of(workload).cpu), peak)
        return np.maximum(cores - self._today.usage[workload].idle_cpu * self._recorded_replicas(workload, peak), 0.0)

    def _entry(self, entry: Demand) -> Demand:
        workload = str(entry.target)
        if entry.usage is not None and self._is_lent(workload):
            load = self._load(workload, self.times_of(workload).cpu)
            return entry.model_copy(update={"series": _sloped(load), "usage": self._with_memory(workload, entry.usage)})
        if entry.usage is None and entry.worker is None:
            return entry
        window = load_of(entry, self._window_clock, "spec.demand")
        update: dict[str, object] = {"series": self._at_same_time(window.curve)}
        if entry.worker is not None:
            update["worker"] = entry.worker.model_copy(update={"initial_backlog": 0})
        if entry.usage is not None:
            metrics = tuple(
                metric.model_copy(update={"series": self._at_same_time(window.metrics[metric.name])})
                for metric in entry.usage.metrics
            )
            update["usage"] = entry.usage.model_copy(update={"metrics": metrics})
        return entry.model_copy(update=update)

    def _at_same_time(self, curve: Curve | None) -> Series | None:
        return None if curve is None else _series(_FINE_SECONDS, curve.values((self.offset + _FINE_SECONDS) % DAY))

    def _with_memory(self, workload: str, usage: Usage) -> Usage:
        """Return the usage with the recorded memory of the busiest pod. The mean pod keeps its share of that."""
        recorded, times = self.levels.of(workload).memory, self.times_of(workload)
        limits = limits_of(self._today.placement.workloads[workload], "memory")
        sidecars = {sidecar.name: sidecar.memory for sidecar in usage.sidecars}
        containers, update = [], dict[str, object]()
        for worst in usage.worst_pod.containers:
            if worst.name not in recorded or not worst.peak_memory:
                containers.append(worst)
                continue
            peak = times.memory.get(worst.name, times.cpu)
            sizes = self._around(self.levels.recurring(recorded[worst.name]), peak)
            # More than today's limit was used under an earlier one, and would only kill the pods of both sides.
            sizes = base = np.minimum(sizes, _BELOW_LIMIT * limits.get(worst.name, np.inf))
            if worst.name not in sidecars and usage.memory_per_core:
                pods = np.maximum(self._recorded_replicas(workload, peak), 1)
                cores = busiest_load(self._load(workload, peak), usage.idle_cpu, pods, usage.worst_pod.cpu_skew)
                base = np.maximum(sizes - usage.memory_per_core * cores.max(), 0.0)
            elif worst.name not in sidecars:
                of_sidecars = sum(sidecars.values())
                mean = of_sidecars + sizes * min((usage.memory - of_sidecars) / worst.peak_memory, 1.0)
                update = {"memory": int(mean.max()), "memory_series": _series(_SECONDS, mean.round())}
            containers.append(_with_peak(worst, int(sizes.max()), _series(_SECONDS, base.round())))
        update["worst_pod"] = usage.worst_pod.model_copy(update={"containers": tuple(containers)})
        return usage.model_copy(update=update)

    # ---- the start ---------------------------------------------------------------------------

    def _first_replicas(self, side: Scaling, replicas: Mapping[str, Floats]) -> Iterator[Change]:
        begin = -self._settle / SECOND
        for workload, counts in replicas.items():
            if side.is_autoscaled(workload) and counts[0]:
                # The timeline sets the replicas of an autoscaled workload only when it comes back from zero.
                yield Scale(at=begin, workload=workload, replicas=0)
                yield Scale(at=begin, workload=workload, replicas=int(counts[0]))

    def _one_off_pods(self, loaded: LoadedSimulation) -> list[RunPod]:
        begin, pods = -self._settle / SECOND, []
        for pod in loaded.timeline.changes:
            if not isinstance(pod, RunPod):
                continue
            at = pod.at - self.offset
            if pod.at >= 0 and at + pod.seconds <= begin:
                at += DAY
            elapsed = max(begin - at, 0.0)
            if at < LENGTH and elapsed < pod.seconds:
                left, ran = pod.seconds - elapsed, pod.elapsed + elapsed
                pods.append(msgspec.structs.replace(pod, at=max(at, begin), seconds=left, elapsed=ran, node=""))
        return sorted(pods, key=lambda pod: pod.at)

    def _on_schedule(self, manifest: Manifest) -> Manifest:
        """Return an object as it is, or a CronJob that last ran before the run begins."""
        if manifest.kind != "CronJob" or not manifest.dumped:
            return manifest
        begin = format_time(self.start * SECOND - self._settle)
        return replace(manifest, value=put(manifest.value, ("status", "lastScheduleTime"), begin))


def _with_peak(worst: WorstContainer, peak: int, series: Series) -> WorstContainer:
    """Return a container with another peak. It keeps its share of page cache, and what its samples miss."""
    mark = worst.high_water_mark
    if 0 < mark < peak:
        mark = peak + max(mark - worst.peak_memory, 0)
    update = {
        "peak_memory": peak,
        "memory_series": series,
        "page_cache": worst.page_cache * peak // worst.peak_memory,
        "high_water_mark": mark,
        "spikes": (),
    }
    return worst.model_copy(update=update)


def _sloped(means: Floats) -> Series:
    """Return a load with these means in its steps. A steady rise becomes a slope, and a sudden one stays sudden."""
    means = _with_jumps(means)
    before, after = np.diff(means, prepend=means[0]), np.diff(means, append=means[-1])
    rise = np.where(before * after > 0, np.sign(after) * np.minimum(np.abs(before), np.abs(after)), 0.0)
    seconds = np.column_stack([_SECONDS, _SECONDS + STEP - 1]).ravel()
    return _series(seconds, np.column_stack([means - rise / 2, means + rise / 2]).ravel(), interpolate=True)


def _with_jumps(means: Floats) -> Floats:
    """Move each sudden rise to the nearest boundary of a step. The mean of its own step makes it look gradual."""
    result = means.copy()
    for step in range(2, len(means) - 2):
        low, mean, high = result[step - 1 : step + 2]
        is_sudden = high - low >= _SUDDEN * (means[step + 2] - means[step - 2])
        if low < mean < high and high > LEAST_JUMP * low and is_sudden:
            result[step] = low if mean - low < high - mean else high
    return result


def _series(seconds: Floats, values: Floats, *, interpolate: bool = False) -> Series:
    pairs = zip(seconds.tolist(), values.round(5).tolist(), strict=True)
    points = tuple(Point.model_construct(at=int(second) * SECOND, value=value) for second, value in pairs)
    return Series(steps=Steps(points=points, interpolate=interpolate))
