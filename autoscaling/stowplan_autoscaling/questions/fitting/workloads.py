"""This module puts the history of each long-running workload on one grid of times."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

import numpy as np

from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key

from .history import Floats, History, Series, Signal, held, on_grid
from .snapshot import Object, Owners

_REPLICAS: Final = (
    (Signal.DEPLOYMENT_REPLICAS, "Deployment", "deployment"),
    (Signal.STATEFULSET_REPLICAS, "StatefulSet", "statefulset"),
    (Signal.ROLLOUT_REPLICAS, "Deployment", "owner_name"),
)
_BY_POD: Final = (
    Signal.MEAN_MEMORY, Signal.LARGEST_MEMORY, Signal.MEMORY_LIMITS, Signal.OOM_KILLS, Signal.BUSIEST_CPU,
    Signal.STARTUP_CPU, Signal.NEW_PODS_CPU, Signal.POD_SCHEDULED, Signal.POD_READY, Signal.CPU_BURSTS,
    Signal.REQUESTS_SERVED, Signal.MEMORY_PEAKS,
)  # fmt: skip
"""These signals show how single pods differ from the mean."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Workload:
    """This is a workload's history. Arrays are at `History.times`, but `memory` and `pods` at `History.coarse_times`.

    `cpu` is the cores of all pods together, and NaN in gaps. `cpu_by_container` and `memory` (of one pod) are by
    container. `pods` counts those that reported CPU. `replicas` is spec.replicas: NaN where unknown, and None if never
    recorded. `peak_memory` is the most that any one pod used, by container.
    """

    key: Key
    value: Object
    cpu: Floats
    cpu_by_container: Mapping[str, float]
    memory: Mapping[str, Floats]
    pods: Floats
    replicas: Floats | None
    peak_memory: Mapping[str, float]
    signals: Mapping[Signal, Sequence[Series]] = field(default_factory=dict)

    def of(self, signal: Signal, container: str | None = None) -> list[Series]:
        """Return the workload's series of a per-pod signal, for all containers or for one."""
        return [each for each in self.signals.get(signal, ()) if container in {None, each.label("container")}]

    def running(self, history: History, at: Floats) -> Floats:
        """Return the number of pods at these times: the replicas, or else the pods that reported usage."""
        if self.replicas is None:
            return held(self.pods, history.coarse_times, at)
        return held(self.replicas, history.times, at)


def recorded_replicas(history: History, owners: Owners) -> dict[Key, Floats]:
    """Return spec.replicas at `History.times`: 0 while a workload did not exist, and NaN in gaps of the recording."""
    times, cpu = history.times, owners.grouped(history.of(Signal.CPU))
    found = {
        Key(kind, series.label("namespace"), series.label(label)): on_grid([series], times)
        for signal, kind, label in _REPLICAS
        for series in history.of(signal)
    }
    recording = ~np.isnan(on_grid(history.of(Signal.CPU), times))
    # Around a gap one exporter can be back before the other.
    recording &= np.any([~np.isnan(each) for each in found.values()], axis=0)
    found = {key: each for key, each in found.items() if not np.isnan(each).all()}
    for key, replicas in found.items():
        if (absent := recording & np.isnan(replicas)).any():
            replicas[absent & np.isnan(on_grid(cpu.get(key, ()), times))] = 0.0
    for preview in owners.previews:
        if (total := found.get(preview.workload.simulated)) is not None:
            # The recorded replicas are the sum over the ReplicaSets, and a canary grows in steps.
            stable = np.maximum(total - preview.replicas, np.minimum(total, preview.stable_replicas))
            np.copyto(total, stable, where=~np.isnan(on_grid(cpu.get(preview.replica_set, ()), times)))
    return found


def workloads_of(objects: Mapping[Key, Object], history: History, owners: Owners) -> list[Workload]:
    """Return the long-running workloads among these objects that have recorded CPU or replicas."""
    times, coarse = history.times, history.coarse_times
    cpu, memory, pods = (owners.grouped(history.of(each)) for each in (Signal.CPU, Signal.MEMORY, Signal.PODS))
    peaks = owners.grouped(history.of(Signal.PEAK_MEMORY))
    by_pod = {signal: owners.grouped(history.of(signal)) for signal in _BY_POD}
    recorded = recorded_replicas(history, owners)
    found = []
    for key, value in objects.items():
        if key.kind not in LONG_RUNNING or owners.top(key) != key or not (key in cpu or key in recorded):
            continue
        used = on_grid(cpu.get(key, ()), times)
        replicas = recorded.get(key)
        if replicas is not None:
            used[np.isnan(used) & (replicas == 0)] = 0.0
        containers, sizes = by_container(cpu.get(key, ())), by_container(memory.get(key, ()))
        found.append(
            Workload(
                key=key,
                value=value,
                cpu=used,
                cpu_by_container={name: sum(float(s.values.sum()) for s in each) for name, each in containers.items()},
                memory={name: on_grid(each, coarse, np.maximum) for name, each in sizes.items()},
                pods=on_grid(pods.get(key, ()), coarse),
                replicas=replicas,
                signals={signal: each[key] for signal, each in by_pod.items() if key in each},
                peak_memory={
                    name: max(float(s.values.max(initial=0.0)) for s in each)
                    for name, each in by_container(peaks.get(key, ())).items()
                },
            )
        )
    return found


def by_container(found: Sequence[Series]) -> dict[str, list[Series]]:
    """Group series by container, in the order of the names."""
    groups: dict[str, list[Series]] = defaultdict(list)
    for series in sorted(found, key=lambda each: each.label("container")):
        groups[series.label("container")].append(series)
    return groups
