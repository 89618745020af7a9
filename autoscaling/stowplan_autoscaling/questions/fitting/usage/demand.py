"""Recorded CPU and memory become entries of spec.demand with `usage`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import msgspec
import numpy as np

from stowplan_autoscaling.cosim.results.pod_usage import BUSY, POD_USAGE_FILE
from stowplan_autoscaling.demand.load.worst_pod import busiest, busiest_load
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.demand import MOST_SPIKES
from stowplan_autoscaling.questions.fitting.history import Floats, History, bridged
from stowplan_autoscaling.questions.fitting.output import Output, duration, kibibytes, quantity
from stowplan_autoscaling.questions.fitting.queues.series import FittedQueue
from stowplan_autoscaling.questions.fitting.queues.workers import idle_cores_of
from stowplan_autoscaling.questions.fitting.snapshot import Object, containers_of, dig, target_key
from stowplan_autoscaling.questions.fitting.workloads import Workload

from .bursts import Evidence, burst_evidence, fit_bursts, is_always_active
from .idle import evidence_of, idle_before_zero, idle_cores
from .incidents import oom_kills
from .memory import (
    Dependence,
    by_step,
    dependence,
    largest_memory,
    mean_memory,
    memory_peaks,
    pod_memory,
    scaled_on_memory,
    still_grows,
)
from .skew import cpu_skew
from .startup_usage import StartUps, start_ups
from .warm_ups import WarmUp, warm_up_of

_STEADY: Final = 0.05
"""Memory that stays within this share of its peak is written as a constant."""
_LOAD_PARTS: Final = 100


def usage_entries(
    workloads: Sequence[Workload],
    history: History,
    out: Output,
    objects: Sequence[Object] = (),
    workers: Mapping[Key, Sequence[FittedQueue]] | None = None,
) -> dict[Key, dict[str, Any]]:
    """Return one entry for each workload whose CPU was recorded. `objects` are those of the snapshot.

    The entries of `workers` have no load, because their queues bring it. A workload that the history does not cover
    gets no entry, but still counts in the estimate of idle CPU.
    """
    measured = [each for each in workloads if not np.isnan(each.cpu).all()]
    starts = {each.key: start_ups(each, history) for each in measured}
    scaled = {target_key(value) for value in objects if dig(value, "spec", "scaleTargetRef")}
    for workload in measured:
        if workload.key in scaled and (warm_up := warm_up_of(workload, history)):
            starts[workload.key] = starts[workload.key]._replace(cpu=warm_up.cpu)
            _report_warm_up(workload.key, warm_up, out)
    measured = [replace(each, cpu=np.maximum(each.cpu - starts[each.key].cpu, 0.0)) for each in measured]
    evidence = {
        each.key: found
        for each in measured
        if each.replicas is not None
        and (found := evidence_of(each.cpu, each.replicas, history.step, history.rate_window)) is not None
    }
    idle, on_memory, killed = idle_cores(evidence), scaled_on_memory(objects), defaultdict(list)
    for key, container in oom_kills(objects, history):
        killed[key].append(container)
    entries = {}
    for each in (workload for workload in measured if history.covers(workload.key.namespace)):
        if queues := (workers or {}).get(each.key):
            idle[each.key] = idle_cores_of(each, queues, history)
        fit = _Fit(each, history, out, starts[each.key], idle.get(each.key, 0.0), is_worker=bool(queues))
        entries[each.key] = fit.entry(killed[each.key])
        if each.key in on_memory and each.memory and not fit.dependence.is_known:
            out.gap(
                "memory-assumed-flat",
                "the history does not show whether memory per pod of {} falls with more replicas, so the run assumes "
                "that it does not",
                # No history shows that of a worker.
                remedy="check by hand that its busy pods stay below the memory target" if queues else None,
                about=each.key,
                bears_on="Replicas",
            )
    if others := [workload for workload in measured if workload.key not in entries]:
        out.files[POD_USAGE_FILE] = msgspec.json.encode(
            {str(other.key): _peak_usage(other, history) for other in others}
        )
    return entries


def _report_warm_up(workload: Key, warm_up: WarmUp, out: Output) -> None:
    used = {"warmUp": duration(warm_up.seconds), "warmUpCPU": quantity(warm_up.cores)}
    replicas = {"replicasBefore": warm_up.replicas_before, "mostReplicas": warm_up.most_replicas}
    out.incidents.append({"workload": str(workload), "container": "", **used, **replicas})
    reason = "new pods of {} use much CPU after they are ready, and the run does not scale on that CPU"
    out.gap("warm-up-not-simulated", reason, about=workload)


def _peak_usage(workload: Workload, history: History) -> tuple[float, float]:
    """Return the cores and bytes that the mean pod uses at its peak."""
    cores = workload.cpu / np.fmax(workload.running(history, history.times), 1.0)
    memory = sum(np.nan_to_num(series).max(initial=0.0) for series in workload.memory.values())
    return float(np.quantile(np.nan_to_num(cores), BUSY)), float(memory)


class _Fit:
    """This class fits one workload, whose recorded CPU excludes start-up CPU."""

    def __init__(
        self, workload: Workload, history: History, out: Output, starts: StartUps, idle: float, *, is_worker: bool
    ) -> None:
        self._is_worker = is_worker
        self._workload, self._history, self._out, self._starts = workload, history, out, starts
        self._name = out.name(workload.key.namespace, workload.key.name)
        # A rate belongs to the middle of its window.
        centres, at = history.times - history.rate_window / 2, history.run_times
        pods = workload.running(history, centres)
        per_pod = (workload.cpu / np.maximum(pods, 1))[(pods > 0) & ~np.isnan(workload.cpu)]
        if workload.key.kind == "DaemonSet":
            # A DaemonSet's work scales with the number of nodes.
            self._idle, load = float(per_pod.mean()) if per_pod.size else 0.0, np.zeros(len(centres))
        else:
            self._idle = min(idle, float(np.quantile(per_pod, 0.01))) if per_pod.size else 0.0
            load = np.maximum(workload.cpu - self._idle * pods, 0.0)
            load[idle_before_zero(workload.cpu, pods)] = 0.0
        self._load, self._pods = bridged(load, centres, at), workload.running(history, at)
        self._skew = cpu_skew(workload, history, starts.pods)
        # Init containers and one-off debug containers are left out of the pod's memory.
        names = [str(each.get("name")) for each in containers_of(workload.value)]
        seen = max((int(np.count_nonzero(~np.isnan(each))) for each in workload.memory.values()), default=0)
        self._steps = np.arange(history.start, history.end, history.coarse_step).astype(np.float64)
        self._memory = {
            container: self._rows(pod_memory(workload, container, history))
            for container, values in workload.memory.items()
            if container in names or 2 * np.count_nonzero(~np.isnan(values)) > seen
        }
        self._containers = _containers(names, workload.cpu_by_container, self._memory, self._idle)
        self._main = self._containers.get("container") or next((name for name in names if name in self._memory), "")
        pod_time, mean = by_step(self._pods, history), mean_memory(workload, self._main, history)
        # A step that the window cuts short does not count.
        is_whole = (history.coarse_times - history.coarse_step >= history.start) & (pod_time > 0)
        load_per_pod = by_step(self._load, history) / np.where(is_whole, pod_time, np.nan)
        self.dependence = Dependence() if is_worker else dependence(load_per_pod, mean)
        if self.dependence.per_core:
            self._memory[self._main] = self._rows(np.maximum(mean - self.dependence.per_core * load_per_pod, 0.0))

    def _rows(self, values: Floats) -> Floats:
        """Return values at the coarse times as rows of a series: each holds during the step that it describes."""
        return bridged(values, self._history.coarse_times, self._steps + self._history.coarse_step)

    def entry(self, killed: Collection[str]) -> dict[str, Any]:
        """Return the entry of spec.demand. `killed` names the containers that were OOM-killed."""
        name, out = self._name, self._out
        load = np.zeros_like(self._load) if self._is_worker else self._load
        series = out.series(f"cpu/{name}", self._history.run_times, load)
        # Sidecars are held at their mean, so that the main container keeps its own curve.
        steady = {each["name"] for each in self._containers.get("sidecars", ())}
        parts = (each.mean() if key in steady else each for key, each in self._memory.items())
        total: Floats = sum(parts, np.zeros(len(self._steps)))
        usage: dict[str, Any] = {"idleCPU": quantity(self._idle), "memory": kibibytes(float(total.max()))}
        if total.min() < (1 - _STEADY) * total.max():
            usage["memorySeries"] = out.series(f"memory/{name}", self._steps, total // 1000 * 1000, interpolate=False)
        elif self.dependence.per_core:
            usage["memory"] = kibibytes(float(total.mean()))
        if self.dependence.per_core:
            usage["memoryPerCore"] = kibibytes(self.dependence.per_core)
        if self._starts.cores:
            usage["startup"] = {"cpu": quantity(round(self._starts.cores, 3))}
        worst = [self._worst(each, killed) for each in self._memory if each in self._workload.peak_memory]
        if peak := next((int(each["peakMemory"]) for each in worst if each["name"] == self._main), 0):
            usage["peakMemory"] = kibibytes(peak + 1023)
        fields = {"cpuSkew": quantity(self._skew) if self._skew > 1 else None, "containers": worst}
        if any(fields.values()):
            usage["worstPod"] = {key: value for key, value in fields.items() if value}
        if bursts := list(self._bursts()):
            usage["bursts"] = bursts
        return {"name": name, "target": self._workload.key.target, "series": series, "usage": usage | self._containers}

    def _bursts(self) -> Iterator[dict[str, object]]:
        """Yield the entries of usage.bursts."""
        used, cores = self._workload.cpu_by_container, self._pod_loads()
        main = self._main or max(used, key=used.__getitem__, default="")
        for name in (main, *(each["name"] for each in self._containers.get("sidecars", ()))):
            evidence = burst_evidence(self._workload, name, self._history, serves_requests=name == main)
            if evidence != Evidence() and used.get(name) and cores.any():
                own_cores = cores * used[name] / sum(used.values())
                bursts, smallest, largest = fit_bursts(evidence, own_cores)
                fields = bursts._asdict() if bursts.size else {}
                if smallest < bursts.size:
                    fields["smallest"] = smallest
                if largest > bursts.size:
                    fields["largest"] = largest
                entry: dict[str, object] = {key: quantity(float(f"{value:.3g}")) for key, value in fields.items()}
                if is_always_active(evidence.counters, own_cores):
                    entry["alwaysActive"] = True
                yield {"container": name, **entry}

    def _pod_loads(self) -> Floats:
        """Return the mean cores of a pod in equal parts of all pod time, from the quietest part to the busiest."""
        pods = self._pods
        most = busiest(self._load, self._idle, pods, self._skew)
        others = np.maximum(self._load + self._idle * pods - most, 0.0) / np.maximum(pods - 1, 1)
        cores, weights = np.append(most, others), np.append(pods > 0, np.maximum(pods - 1, 0))
        order = cores.argsort(kind="stable")
        time, work = (np.append(0.0, each[order].cumsum()) for each in (weights, weights * cores))
        sums = np.interp(np.linspace(0, time[-1], _LOAD_PARTS + 1), time, work)
        loads: Floats = np.diff(sums) * _LOAD_PARTS / max(float(time[-1]), 1.0)
        return loads

    def _worst(self, container: str, killed: Collection[str]) -> dict[str, Any]:
        """Return the container's entry of usage.worstPod.containers."""
        history = self._history
        sizes = largest_memory(self._workload, container, history, killed)
        found: dict[str, Any] = {"name": container, "peakMemory": str(int(sizes.max()))}
        peaks = memory_peaks(self._workload, container, history, killed)
        if peaks.page_cache:
            found["pageCache"] = kibibytes(peaks.page_cache)
        if peaks.high_water_mark:
            found["highWaterMark"] = quantity(peaks.high_water_mark)
        if spikes := peaks.spikes[-MOST_SPIKES:]:
            found["spikes"] = [{"at": duration(at - history.start), "memory": quantity(size)} for at, size in spikes]
        per_core = self.dependence.per_core if container == self._main else 0.0
        if per_core:
            starting = bridged(self._starts.pods, history.times - history.rate_window / 2, history.run_times)
            cores = busiest_load(self._load, self._idle, self._pods - starting, self._skew)
            sizes = np.maximum(sizes - per_core * by_step(cores, history, np.maximum), 0.0)
        if still_grows(sizes):
            found["stillGrows"] = True
        if per_core or sizes.min() < (1 - _STEADY) * sizes.max():
            # A row takes the higher of the two steps that it overlaps: interpolation would lose the peak.
            at = np.searchsorted(history.coarse_times, [self._steps + 1, self._steps + history.coarse_step])
            rows = sizes[np.minimum(at, len(sizes) - 1)].max(axis=0) // 1
            path = f"memory/{self._out.name(self._name, container, 'worst')}"
            found["memorySeries"] = self._out.series(path, self._steps, rows, interpolate=False)
        return found


def _containers(
    names: Sequence[str], cpu: Mapping[str, float], memory: Mapping[str, Floats], idle: float
) -> dict[str, Any]:
    """Return the main container, which used the most CPU, and the sidecars with their recorded shares."""
    running = sorted({*memory, *(name for name in cpu if name in names)})
    own = [name for name in names if name in running]
    if len(running) < 2 or not own:
        return {}
    main = max(own, key=lambda name: cpu.get(name, 0.0))
    whole = sum(cpu.get(name, 0.0) for name in running) or 1.0
    sidecars = []
    for name in running:
        share = int(1000 * cpu.get(name, 0.0) / whole) / 1000
        size = float(memory[name].mean()) if name in memory else 0.0
        if name != main:
            part = quantity(int(idle * share * 1e6) / 1e6)
            sidecars.append({"name": name, "share": quantity(share), "idleCPU": part, "memory": kibibytes(size)})
    return {"container": main, "sidecars": sidecars}
