"""Find the nodes whose pods use more than they request, where a pod that fits by its requests may not really fit."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE, CPU, MEMORY
from stowplan_autoscaling.cosim.results.pod_usage import BUSY, read_pod_usage
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster

_SLIGHT: Final = np.array([0.1, 0.01])
"""A node's pods may together use these shares of its CPU and memory above their requests. Both are chosen."""
_FULL: Final = 0.95
_STEP: Final = 60.0
"""Seconds."""


class Overcommit(NamedTuple):
    """A node that may run out of a resource, and the workload there that is furthest above its requests."""

    node: str
    resource: Literal["CPU", "memory"]
    workload: str


class Neighbours:
    """What the pods on each node really use and request, as they are placed at the start.

    `requests` has the cores and bytes of one pod, for the workloads that are to request something else than today.
    """

    def __init__(self, cluster: RecordedCluster, requests: Mapping[str, Floats] | None = None) -> None:
        self._placement = placement = cluster.placement
        self._requests = {name: found.pod[COMPUTE] for name, found in cluster.requested.items()} | dict(requests or {})
        self._usage = self._requests | _pod_usage(cluster)
        self._used: dict[str, Floats] = defaultdict(lambda: np.zeros(2))
        self._requested: dict[str, Floats] = defaultdict(lambda: np.zeros(2))
        for name in placement.workloads:
            for node, pods in placement.hosts[name].items():
                self._used[node] += pods * self._usage[name]
                self._requested[node] += pods * self._requests[name]

    def overcommit(self, workload: str, new_pods: float = 1.0) -> Overcommit | None:
        """Return a node that may run out of memory or CPU if a workload gets new pods, or frees room for others."""
        for node in self._placement.nodes_for(workload):
            allocatable = self._placement.allocatable[node][COMPUTE]
            is_above = self._used[node] - self._requested[node] > _SLIGHT * allocatable
            if not is_above.any():
                continue
            is_short = is_above & (self._most_used(node, workload, new_pods) > _FULL * allocatable)
            if is_short[MEMORY]:
                return Overcommit(node, "memory", self._furthest_above(node, MEMORY))
            if is_short[CPU]:
                return Overcommit(node, "CPU", self._furthest_above(node, CPU))
        return None

    def _most_used(self, node: str, workload: str, new_pods: float) -> Floats:
        """Return the usage of a node once it is filled with the new pods, or with more pods like its own."""
        allocatable = self._placement.allocatable[node][COMPUTE].clip(min=1e-9)
        used, requested, pool = self._used[node], self._requested[node], self._placement.pool_of.get(node)
        fitting = ((allocatable - requested) / self._requests[workload].clip(min=1e-9)).min()
        most: Floats = used + np.clip(fitting, 0.0, new_pods) * self._usage[workload]
        if pool is not None:
            shares = (requested / allocatable).clip(min=1e-9)
            # With a choice of types, the node may be replaced by one that has no more of either than is requested.
            most = np.maximum(most, used / (shares if len(pool.types) > 1 else shares.max()))
        return most

    def _furthest_above(self, node: str, resource: int) -> str:
        def excess(name: str) -> float:
            return float(self._placement.hosts[name][node] * (self._usage[name] - self._requests[name])[resource])

        return max(self._placement.workloads, key=excess)


def _pod_usage(cluster: RecordedCluster) -> dict[str, Floats]:
    """Return the cores and bytes that the mean pod of each workload uses at its peak, where that is known."""
    loaded = cluster.placement.loaded
    usage = {name: np.array(amounts) for name, amounts in read_pod_usage(loaded.source).items()}
    times = np.arange(0.0, loaded.spec.duration / 1e9, _STEP)
    for entry in loaded.spec.demand:
        name, load = str(entry.target), loaded.loads[entry.name]
        if entry.costs is None or name not in cluster.requested:
            continue
        cores = entry.worker.busy_cores if entry.worker else 0.0
        memory = entry.costs.memory if load.memory is None else float(load.memory.values(times).max())
        if entry.usage is not None and load.curve is not None:
            per_pod = load.curve.values(times) / cluster.requested[name].pods.at(times).clip(min=1.0)
            cores = float(np.quantile(per_pod, BUSY))
            memory += entry.usage.memory_per_core * float(per_pod.max())
        usage[name] = usage.get(name, 0.0) + np.array([entry.costs.idle_cpu + cores, memory])
    return usage
