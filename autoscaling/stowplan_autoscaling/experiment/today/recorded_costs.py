"""Work out what a cluster and each of its workloads cost, requested and used, from the recording alone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import NamedTuple

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.ecosystem.clouds import is_serverless
from stowplan_autoscaling.experiment.measures.footprints import Footprint, amounts_of, price_share, with_unallocated
from stowplan_autoscaling.experiment.measures.run_tables import Floats, Held
from stowplan_autoscaling.experiment.pricing.placement import COMPUTE, CPU, GPUS, MEMORY, PODS
from stowplan_autoscaling.experiment.pricing.recorded import RecordedCluster
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.loading.demand.recording import COST
from stowplan_autoscaling.loading.known import labels_of_node
from stowplan_autoscaling.loading.queries.node_prices import initial_rate
from stowplan_autoscaling.results.allocation import COST_POINTS
from stowplan_autoscaling.results.levels import rounded

from .recorded_usage import RecordedUsage


class Capacity(NamedTuple):
    """The cores and bytes that a node offered, as means over the whole window."""

    cpu: float
    memory: float


class RecordedCosts:
    """The figures that a run would measure if it matched the recording.

    `capacities` are by node, if they are known. `placed` has the pods on nodes of the workloads that lack replicas.
    """

    def __init__(self, cluster: RecordedCluster, capacities: Mapping[str, Capacity], placed: Mapping[str, int]) -> None:
        self._cluster, self._placement, self._loaded = cluster, cluster.placement, cluster.placement.loaded
        self._capacities, self._placed = capacities, placed
        self._usage = RecordedUsage(cluster)
        self._hours = self._loaded.spec.duration / 3600e9
        self._serverless = {node.name for node in self._loaded.of("Node") if is_serverless(labels_of_node(node))}
        self._prices = {name: offer.price for name, offer in self._loaded.node_offers.items()}
        self._prices |= {name: pool.given[name][1].price for name, pool in self._placement.pool_of.items()}

    def metrics(self) -> dict[str, float]:
        """Return the cost, the nodes, and the shares of the nodes that pods request and use."""
        nodes = self._cluster.node_counts
        mean_nodes = nodes.mean(0.0, self._hours * 3600)
        values = {"nodes.mean": mean_nodes, "nodes.peak": nodes.values.max(), "nodeHours": mean_nodes * self._hours}
        if self._loaded.has_prices:
            hourly = self._cluster.hourly
            values |= {"cost": hourly * self._hours, "costPerMonth": hourly * HOURS_PER_MONTH}
        return {name: rounded(float(value)) for name, value in (*values.items(), *self._shares())}

    def footprints(self) -> dict[str, Footprint]:
        """Return the footprints by workload. A namespace's pods without a workload count as one, as in a run."""
        found: dict[str, Footprint] = {}
        # The pods of a full pool may have waited, which the recorded replicas do not show.
        allocated = sum(footprint.cost for footprint in self._by_workload.values())
        scale = min(self._cluster.hourly * self._hours / allocated, 1.0) if allocated else 1.0
        one_off = {group for group, _ in self._loaded.timeline.pods.values()}
        for name, footprint in self._by_workload.items():
            key = Key.parse(name)
            group = f"Pod {key.namespace}/*" if key.kind == "Pod" and name not in one_off else name
            found[group] = _sum(found.get(group, Footprint()), replace(footprint, cost=footprint.cost * scale))
        return found

    def namespace_costs(self) -> dict[str, tuple[float, ...]]:
        """Return the monthly rates of each namespace and of the unallocated room. Without a history there are none."""
        recording, seconds = self._loaded.recording, self._hours * 3600
        if recording is None or COST not in recording.columns or not self._loaded.has_prices:
            return {}
        listed = np.array(Held(recording.seconds, recording.columns[COST]).curve(seconds, COST_POINTS))
        # Commitments change the recorded list prices by about the same amount throughout.
        total = np.maximum(listed + self._cluster.hourly - listed.mean(), 0.0) * HOURS_PER_MONTH
        pod_costs: dict[str, Floats] = defaultdict(lambda: np.zeros(len(self._usage.seconds)))
        for name, footprint in self._by_workload.items():
            monthly_per_pod = footprint.cost / self._hours * HOURS_PER_MONTH / footprint.pods
            pod_costs[Key.parse(name).namespace] += monthly_per_pod * self._placed_pods(name)
        curves = {
            name: Held(self._usage.seconds, costs).curve(seconds, COST_POINTS) for name, costs in pod_costs.items()
        }
        return with_unallocated(curves, total)

    def monthly_price(self, workload: str) -> float:
        """Return what one pod of a workload costs a month, as a share of its nodes."""
        return self._pod_price(workload, self._cluster.requested[workload].pod) * HOURS_PER_MONTH

    def _placed_pods(self, workload: str) -> Floats:
        return self._usage.pods(workload).clip(max=self._placed.get(workload, np.inf))

    def _shares(self) -> Iterator[tuple[str, float]]:
        capacities = self._capacities or {
            node: Capacity(*amounts[COMPUTE]) for node, amounts in self._placement.allocatable.items()
        }
        machines = [capacity for node, capacity in capacities.items() if node not in self._serverless]
        cores = sum(capacity.cpu for capacity in machines) or np.inf
        memory = sum(capacity.memory for capacity in machines) or np.inf
        total = Footprint()
        for name, footprint in self._by_workload.items():
            if self._serverless.isdisjoint(self._placement.hosts[name]):
                total = _sum(total, footprint)
        yield "requested.cpu", min(total.cpu_requested / cores, 1.0)
        yield "requested.memory", min(total.memory_requested / memory, 1.0)
        if self._loaded.recording is not None:
            yield "used.cpu", total.cpu_used / cores
            yield "used.memory", total.memory_used / memory

    @cached_property
    def _by_workload(self) -> dict[str, Footprint]:
        usage, footprints = self._usage, {}
        listed = sum(self._prices.values())
        # Commitments make all nodes cheaper, or more expensive, by the same factor.
        billed = initial_rate(self._loaded) / listed if listed else 1.0
        for name, requested in self._cluster.requested.items():
            series = usage.of(name)
            pods = float(series.pods.clip(max=self._placed.get(name, np.inf)).mean())
            size = requested.mean / requested.mean[PODS] if requested.mean[PODS] else requested.pod
            if pods:
                footprints[name] = Footprint(
                    pods=pods,
                    cpu_requested=pods * float(size[CPU]),
                    memory_requested=pods * float(size[MEMORY]),
                    gpus_requested=pods * float(size[GPUS]),
                    cpu_used=float(series.cpu.mean()),
                    memory_used=float(series.memory.mean()),
                    cost=pods * self._pod_price(name, size) * billed * self._hours,
                )
        return footprints

    def _pod_price(self, workload: str, size: Floats) -> float:
        """Return a pod's hourly share of the nodes that it runs on, or else of those that would suit it."""
        placement = self._placement
        if (hosts := placement.hosts[workload]) and self._serverless.issuperset(hosts):
            return sum(self._prices.get(node, 0.0) for node in hosts) / hosts.total()
        nodes = [node for node in placement.hosts[workload].elements() if node in placement.nodes]
        nodes = nodes or [node for node in placement.nodes_for(workload) if _suits(placement.allocatable[node], size)]
        if prices := [self._prices.get(node, 0.0) * _share_of(placement.allocatable[node], size) for node in nodes]:
            return sum(prices) / len(prices)
        ranked = []
        for pool in placement.pools(workload):
            for machine in pool.types:
                if machine.offers and _suits(allocatable := amounts_of(machine.allocatable), size):
                    price = min(offer.price for offer in machine.offers) * _share_of(allocatable, size)
                    ranked.append((pool.weighted(machine, price), price))
        return min(ranked)[1] if ranked else 0.0


def _suits(allocatable: Floats, size: Floats) -> bool:
    return bool((size <= allocatable).all()) and bool(size[GPUS]) == bool(allocatable[GPUS])


def _share_of(allocatable: Floats, size: Floats) -> float:
    return price_share(allocatable.tolist(), size.tolist())


def _sum(one: Footprint, other: Footprint) -> Footprint:
    fields = "pods", "cpu_requested", "memory_requested", "gpus_requested", "cpu_used", "memory_used", "cost"
    return Footprint(**{field: getattr(one, field) + getattr(other, field) for field in fields})
