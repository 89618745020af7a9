"""Add to the node map of a snapshot what its pods used at the end of the history."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.node_map import NodeMap, Usage, with_usage
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import pod_runs
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners

_RECENT_STEPS: Final = 2
"""A series whose last sample is older than this belongs to pods that are gone."""


def with_last_usage(node_map: NodeMap, objects: Sequence[Object], history: History | None) -> NodeMap:
    """Return the map with the usage of each pod whose workload the history has."""
    if history is None:
        return node_map
    owners = Owners(objects, history)
    cpu = owners.grouped(_recent(history, Signal.CPU, history.step))
    memory = owners.grouped(_recent(history, Signal.MEMORY, history.coarse_step))
    placed: dict[str, int] = defaultdict(int)
    for pod in node_map.pods:
        placed[pod.owner] += bool(pod.node)
    usage = {}
    for key in {*cpu, *memory}:
        cores = sum(float(series.values[-1]) for series in cpu[key]) if key in cpu else None
        working_set = _of_one_pod(memory[key]) * placed[str(key)] if key in memory else None
        usage[str(key)] = Usage(cores, working_set)
    # The history knows a pod that runs once by its name.
    runs = {run.pod.path: run for run in pod_runs(history) if run.cpu or run.memory}
    pods = []
    for pod in with_usage(node_map.pods, usage):
        run = runs.get(pod.name) if pod.node else None
        pods.append(pod if run is None else replace(pod, cpu_used=round(run.cpu, 6), memory_used=round(run.memory)))
    return replace(node_map, pods=tuple(pods))


def _recent(history: History, signal: Signal, step: int) -> list[Series]:
    oldest = history.end - _RECENT_STEPS * step
    return [series for series in history.of(signal) if len(series.times) and series.times[-1] >= oldest]


def _of_one_pod(found: Sequence[Series]) -> float:
    """Return the working set of a pod. During a rollout, each container has a series for each ReplicaSet."""
    containers: dict[str, float] = defaultdict(float)
    for series in found:
        name = series.label("container")
        containers[name] = max(containers[name], float(series.values[-1]))
    return sum(containers.values())
