"""Recorded CPU and memory become entries of spec.demand with `usage`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

import numpy as np

from .history import Floats, History, bridged
from .idle import evidence_of, idle_cores
from .output import Output, kibibytes, quantity
from .snapshot import Key, containers_of
from .workloads import Workload

_STEADY: Final = 0.05
"""Memory that stays within this share of its peak is written as a constant."""


def usage_entries(workloads: Sequence[Workload], history: History, out: Output) -> dict[Key, dict[str, Any]]:
    """One entry for each workload whose CPU was recorded."""
    measured = [each for each in workloads if not np.isnan(each.cpu).all()]
    evidence = {
        each.key: found
        for each in measured
        if each.replicas is not None
        and (found := evidence_of(each.cpu, each.replicas, history.step, history.rate_window)) is not None
    }
    idle = idle_cores(evidence)
    return {each.key: _entry(each, idle.get(each.key, 0.0), history, out) for each in measured}


def _entry(workload: Workload, idle: float, history: History, out: Output) -> dict[str, Any]:
    name = out.name(workload.key.namespace, workload.key.name)
    # A rate belongs to the middle of its window.
    centres = history.times - history.rate_window / 2
    pods = workload.running(history, centres)
    per_pod = (workload.cpu / np.maximum(pods, 1))[(pods > 0) & ~np.isnan(workload.cpu)]
    if workload.key.kind == "DaemonSet":
        # Its work comes and goes with the nodes.
        idle, load = float(per_pod.mean()) if per_pod.size else 0.0, np.zeros(len(centres))
    else:
        idle = min(idle, float(np.quantile(per_pod, 0.01))) if per_pod.size else 0.0
        load = np.maximum(workload.cpu - idle * pods, 0.0)
    at = history.run_times
    return {
        "name": name,
        "target": workload.key.target,
        "series": out.series(f"cpu/{name}", at, bridged(load, centres, at)),
        "usage": _usage(workload, name, idle, history, out),
    }


def _usage(workload: Workload, name: str, idle: float, history: History, out: Output) -> dict[str, Any]:
    at = np.arange(history.start, history.end, history.coarse_step).astype(np.float64)
    # The peak of each coarse step holds during that step. Init containers and one-off debug containers hold nothing.
    names = [str(each.get("name")) for each in containers_of(workload.value)]
    seen = max((int(np.count_nonzero(~np.isnan(each))) for each in workload.memory.values()), default=0)
    memory = {
        container: bridged(values, history.coarse_times, at + history.coarse_step)
        for container, values in workload.memory.items()
        if container in names or 2 * np.count_nonzero(~np.isnan(values)) > seen
    }
    containers = _containers(names, workload.cpu_by_container, memory, idle)
    # Sidecars are held at their mean, so that the main container keeps its own curve.
    steady = {each["name"] for each in containers.get("sidecars", ())}
    total: Floats = sum((each.mean() if key in steady else each for key, each in memory.items()), np.zeros(len(at)))
    usage: dict[str, Any] = {"idleCPU": quantity(idle), "memory": kibibytes(float(total.max()))}
    if total.min() < (1 - _STEADY) * total.max():
        usage["memorySeries"] = out.series(f"memory/{name}", at, total.round(-3), interpolate=False)
    main = containers.get("container") or next((name for name in names if name in workload.peak_memory), "")
    if peak := workload.peak_memory.get(main):
        usage["peakMemory"] = kibibytes(peak + 1023)
    return usage | containers


def _containers(
    names: Sequence[str], cpu: Mapping[str, float], memory: Mapping[str, Floats], idle: float
) -> dict[str, Any]:
    """The container that used most CPU is the main one; each other has its recorded share."""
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
