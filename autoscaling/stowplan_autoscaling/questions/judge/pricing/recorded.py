"""Work out from the snapshot and the recording, without a run, what the cluster's pools cost and hold."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.demand.recording import COST, NODES
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.queries.amounts import size_of
from stowplan_autoscaling.cosim.loading.queries.node_prices import initial_rate
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.gpus import is_gpu
from stowplan_autoscaling.inputs.keys import BATCH, REPLICATED, runs_on_every_node
from stowplan_autoscaling.inputs.prices.shares import RATES
from stowplan_autoscaling.inputs.spec.timeline import Rollout, RunPod
from stowplan_autoscaling.questions.runs.measures.pool_use import PoolUse
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats, Held

if TYPE_CHECKING:
    from .holds import PoolHold

_Part = tuple[str, str]
"""A pool and a capacity type."""


class Requested(NamedTuple):
    """What a workload requested in the window. Arrays hold cores, bytes, GPUs and pods."""

    pod: Floats
    first: Floats
    mean: Floats
    peak: Floats
    pods: Held
    gets_pods: bool
    """Whether pods of it are created in the window."""


class RecordedCluster:
    """The unchanged cluster, as its history shows it."""

    def __init__(self, placement: Placement) -> None:
        self.placement, self._loaded = placement, placement.loaded
        self._seconds = self._loaded.spec.duration / 1e9
        self.holds: dict[Hashable, list[PoolHold]] = {}
        """The results of `pool_holds`, by the numbers of pods in the footprints that it was given."""

    def _recorded(self, column: str) -> Held | None:
        recording = self._loaded.recording
        return Held(recording.seconds, recording.columns[column]) if recording and column in recording.columns else None

    @cached_property
    def hourly(self) -> float:
        """Return what the nodes cost per hour: the recorded mean, or else the price of the snapshot's."""
        recorded = self._recorded(COST)
        return initial_rate(self._loaded) if recorded is None else recorded.mean(0.0, self._seconds)

    @property
    def node_counts(self) -> Held:
        """Return the recorded numbers of nodes, or that of the snapshot."""
        return self._recorded(NODES) or Held.of([(0.0, len(self._loaded.of("Node")))])

    @property
    def mean_nodes(self) -> float:
        """Return the mean number of nodes over the window."""
        return self.node_counts.mean(0.0, self._seconds)

    @cached_property
    def requested(self) -> dict[str, Requested]:
        """Return the requests by workload."""
        released = {change.workload for change in self._loaded.timeline.changes if isinstance(change, Rollout)}
        found = {}
        for name, workload in self.placement.workloads.items():
            size, placed = np.append(size_of(self.placement.pod(name)), 1), self.placement.hosts[name].total()
            count = workload.replicas if workload.kind in REPLICATED else placed
            pods = self._recorded(name) or Held.of([(0.0, count)])
            is_batch = workload.kind in BATCH
            peak = max(pods.values.max(), count, is_batch)
            gets_pods = bool(is_batch or name in released or peak > min(pods.values.min(), placed))
            mean = pods.mean(0.0, self._seconds)
            found[name] = Requested(size, size * pods.values[0], size * mean, size * peak, pods, gets_pods)
        return found | dict(self._one_off_pods())

    def _one_off_pods(self) -> Iterator[tuple[str, Requested]]:
        spans: dict[str, list[tuple[float, float]]] = defaultdict(list)
        for change in self._loaded.timeline.changes:
            if isinstance(change, RunPod):
                spans[change.template].append((max(change.at, 0.0), max(change.at + change.seconds, 0.0)))
        groups: dict[str, list[Floats]] = defaultdict(list)
        lives: dict[str, list[tuple[float, float]]] = defaultdict(list)
        for template, (group, pod) in self._loaded.timeline.pods.items():
            size, pods = np.append(size_of(pod_of({}, at(pod.value, "spec"))), 1), Held.counting(spans[template])
            groups[group].append(np.outer([1, pods.values[0], pods.mean(0.0, self._seconds), pods.values.max()], size))
            lives[group] += spans[template]
        for group, tables in groups.items():
            _, first, mean, peak = np.sum(tables, axis=0)
            pods = Held.counting(lives[group])
            yield group, Requested(np.max(tables, axis=0)[0], first, mean, peak, pods, gets_pods=True)

    @cached_property
    def uses(self) -> tuple[PoolUse, ...]:
        """Return the mean use of each pool that has nodes at the start.

        The recording has only the cost of all nodes, so each pool is taken to grow with its requests.
        """
        pools = {pool.name: pool for pool in self._loaded.pools}
        parts = {
            node: (pool.name, offer.capacity_type) for pool in pools.values() for node, (_, offer) in pool.given.items()
        }
        costs: dict[_Part, float] = defaultdict(float)
        with_gpus = set()
        for pool in pools.values():
            for node, (machine, offer) in pool.given.items():
                costs[parts[node]] += offer.price
                if any(map(is_gpu, machine.allocatable)):
                    with_gpus.add(parts[node])
        first, mean = self._requests_by_part(parts)
        for part in costs:
            if first[part][:2].any():
                costs[part] *= float(mean[part][:2] @ RATES / (first[part][:2] @ RATES))
        fixed = sum(offer.price for node, offer in self._loaded.node_offers.items() if node not in parts)
        estimate = sum(costs.values()) + fixed
        return tuple(
            PoolUse(
                pool=name,
                capacity_type=capacity_type,
                hourly=cost * self.hourly / estimate if estimate else 0.0,
                cpu=float(mean[name, capacity_type][0]),
                memory=float(mean[name, capacity_type][1]),
                gpus=float(mean[name, capacity_type][2]),
                has_gpus=(name, capacity_type) in with_gpus,
            )
            for (name, capacity_type), cost in sorted(costs.items())
        )

    def _requests_by_part(self, parts: dict[str, _Part]) -> tuple[dict[_Part, Floats], dict[_Part, Floats]]:
        """Return the first and the mean requests. A workload without pods is spread over the nodes that it may use."""
        first: dict[_Part, Floats] = defaultdict(lambda: np.zeros(4))
        mean: dict[_Part, Floats] = defaultdict(lambda: np.zeros(4))
        for name, requested in self.requested.items():
            if runs_on_every_node(name) or not requested.mean.any():
                continue
            hosts = list(self.placement.hosts[name].elements())
            hosts = hosts or [node for pool in self.placement.pools(name) for node in pool.given]
            for node in hosts:
                if node in parts:
                    first[parts[node]] += requested.first / len(hosts)
                    mean[parts[node]] += requested.mean / len(hosts)
        return first, mean
