"""This module reads what a workload's containers use from the Simulation and from today's run of it.

It stands in where there is no lookback, as with `tune -f`, and adds the OOM kills and the throttling of the run.
"""

from __future__ import annotations

from typing import Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.questions.fitting.lookback.records import (
    ContainerUse,
    ResourceUse,
    WorkloadUse,
    cpu_use,
    memory_use,
    peak_cores,
)
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

from .figures import Demanded, Samples
from .sizing import OFTEN
from .workloads import Workload

_ROUNDING: Final = 2**20
"""Less than this is what rounding leaves of a pod's memory where only that of its sidecars is known."""


def use_of(workload: Workload, loaded: LoadedSimulation, samples: Samples | None, demanded: Demanded) -> WorkloadUse:
    """Return the use over the simulated time. It has no containers if the workload did not run."""
    length, main = loaded.spec.duration / 1e9, workload.today.sizes[0].container
    if workload.task is not None:
        # A task has one figure for the whole pod.
        task, at = workload.task, np.zeros(1)
        own = ContainerUse(cpu=cpu_use(at, at + float(task.cpu or 0)), memory=memory_use(at, at + (task.memory or 0)))
        return WorkloadUse(
            seconds=length, peak_cores=0.0, containers={main: own} if len(workload.today.sizes) == 1 else {}
        )
    if samples is None or not samples.ready.any():
        return WorkloadUse(seconds=length, peak_cores=0.0, containers={})
    is_up = samples.ready > 0
    times, idle = samples.seconds[is_up], demanded.pods[workload.name].idle
    load = np.maximum(demanded.busiest(workload.name, samples)[is_up] - idle, 0)
    sidecars = {each.name: each for entry in workload.demand if entry.costs for each in entry.costs.sidecars}
    cpu = {name: load * float(each.share) + float(each.idle_cpu) for name, each in sidecars.items()}
    cpu[main] = np.maximum(load + idle - sum(cpu.values()), 0)
    memory = {name: memory_use(times[:1], np.array([float(each.memory)])) for name, each in sidecars.items()}
    memory[main] = _main_memory(workload, loaded, demanded.pod_memory(workload.name, samples))
    marks = {}
    for each in (each for entry in workload.demand if entry.usage for each in entry.usage.worst_pod.containers):
        marks[each.name] = float(each.high_water_mark)
        before, peak = memory.get(each.name, ResourceUse()), float(max(each.peak_memory, each.needed_memory))
        memory[each.name] = replace(
            before, level=max(before.level, peak), peak=max(before.peak, peak), still_grows=each.still_grows
        )
    throttled = float((samples.throttled > OFTEN * samples.cpu_used).mean())
    # A DaemonSet's demand is the mean over nodes of all sizes.
    has_cpu = workload.manifest.kind != "DaemonSet"
    containers = {}
    for size in (each for each in workload.today.sizes if each.container in cpu):
        cores, held = cpu[size.container], memory[size.container]
        is_throttled = 0 < size.cpu.limit <= 1000 * cores.max()
        containers[size.container] = ContainerUse(
            cpu=cpu_use(times, cores, throttled * is_throttled) if has_cpu else ResourceUse(),
            memory=replace(held, strain=float(0 < size.memory.limit < held.peak)),
            memory_with_cache=marks.get(size.container, 0.0),
        )
    whole = demanded.by_pod(workload.name, samples) * samples.ready
    return WorkloadUse(seconds=float(times[-1] - times[0]), peak_cores=peak_cores(whole), containers=containers)


def with_incidents(use: WorkloadUse, name: str, loaded: LoadedSimulation) -> WorkloadUse:
    """Add the OOM kills, throttling and evictions that the Simulation has recorded, also from container statuses."""

    def strained(own: ResourceUse, strain: float) -> ResourceUse:
        # An incident does not say under which limit it happened.
        if own.had_lower_limit:
            return own
        current = own.current
        # Nor does it name the release, so the lookback decides where it has seen such incidents.
        if current is not None and current.strain == own.strain:
            current = replace(current, strain=max(own.strain, strain))
        return replace(own, strain=max(own.strain, strain), current=current)

    containers, evicted_ago = dict(use.containers), use.evicted_ago
    for each in loaded.spec.recording.incidents if loaded.spec.recording else ():
        if each.workload == name and each.evictions and evicted_ago is None:
            evicted_ago = 0.0
        if each.workload == name and (own := containers.get(each.container)):
            containers[each.container] = replace(
                own, cpu=strained(own.cpu, float(each.throttled)), memory=strained(own.memory, each.oom_kills)
            )
    return replace(use, containers=containers, evicted_ago=evicted_ago)


def _main_memory(workload: Workload, loaded: LoadedSimulation, simulated: Floats) -> ResourceUse:
    """Return the main container's memory use. It includes the stated series, as samples can miss a short peak."""
    costs = [(entry, entry.costs) for entry in workload.demand if entry.costs]
    others = sum(sidecar.memory for _, each in costs for sidecar in each.sidecars)
    times, stated = [0.0], [0.0]
    for entry, each in costs:
        curve = loaded.loads[entry.name].memory
        stated[0] = max(stated[0], entry.usage.peak_memory + others if entry.usage else 0, 0 if curve else each.memory)
        for piece in curve.pieces(0.0, loaded.spec.duration / 1e9) if curve else ():
            times.append(piece.start)
            stated.append(piece.value + max(piece.slope, 0.0) * (piece.end - piece.start))
    order = np.argsort(times, kind="stable")
    found = memory_use(np.array(times)[order], np.array(stated)[order] - others)
    if found.peak < _ROUNDING:
        return ResourceUse()
    peak = max(found.peak, float(simulated.max()) - others + sum(each.startup.memory for _, each in costs))
    return replace(found, level=peak, peak=peak)
