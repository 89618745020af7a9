"""Estimate without a run how much of a quota, or of the nodes that pools may have, some pods take."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from math import inf, isfinite
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cluster.admission.pod_usage import usage_of_spec
from stowplan_autoscaling.cluster.objects.quota import NOT_TERMINATING, TERMINATING, ScopeRequirement
from stowplan_autoscaling.cosim.loading.owners import job_spec_in
from stowplan_autoscaling.cosim.loading.queries.amounts import CPU, MEMORY, PODS, amounts_of, size_of
from stowplan_autoscaling.cosim.loading.queries.limits import limits_of
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.keys import runs_on_every_node
from stowplan_autoscaling.questions.judge.pricing.kept_nodes import cluster_bounds
from stowplan_autoscaling.questions.runs.measures.pool_use import is_autoscaled
from stowplan_scheduler.quantity import NANOS, parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.supply.pools import MachineType, Pool

_NODES: Final = "nodes"


class Quota(NamedTuple):
    """What a ResourceQuota bounds: a resource of those pods of a namespace that are in all its scopes."""

    namespace: str
    resource: str
    scopes: tuple[ScopeRequirement, ...]


def quota_bounds(loaded: LoadedSimulation) -> dict[Quota, float]:
    """Return the lowest amount of each quota."""
    bounds: dict[Quota, float] = {}
    for quota in loaded.of("ResourceQuota"):
        spec = typed_object(quota).spec
        for resource, amount in spec.hard.items():
            key = Quota(quota.namespace, resource.removeprefix("requests.").removeprefix("count/"), spec.requirements)
            bounds[key] = min(bounds.get(key, inf), parse_quantity(amount) / NANOS)
    return bounds


def pool_bounds(loaded: LoadedSimulation, pool: Pool) -> dict[str, float]:
    """Return the most nodes and resources that a pool's own limits, and those of the cluster, allow it."""
    autoscaler, (_, most) = loaded.spec.supply.cluster_autoscaler, cluster_bounds(loaded)
    counts = pool.spec.max, pool.replicas, (autoscaler.max_nodes_total or None) if autoscaler else None
    nodes = min((count for count in counts if count is not None), default=inf)
    bounds = {_NODES: nodes, "cpu": most[CPU], "memory": most[MEMORY]}
    for resource, amount in pool.spec.limits.items():
        bounds[resource] = min(bounds.get(resource, inf), parse_quantity(amount) / NANOS)
    return {resource: bound for resource, bound in bounds.items() if isfinite(bound)}


def most_capacity(loaded: LoadedSimulation, pool: Pool, machines: Iterable[MachineType]) -> Floats:
    """Return the most cores, bytes and GPUs that a pool has at its maximum, each with the best of some types."""
    bounds, most = pool_bounds(loaded, pool), np.zeros(PODS)
    for machine in machines:
        size = amounts_of(machine.capacity)[:PODS]
        most = np.maximum(most, size * np.where(size > 0, _most_nodes(machine, bounds), 0))
    return most


def _most_nodes(machine: MachineType, bounds: Mapping[str, float]) -> float:
    sizes = {name: parse_quantity(machine.capacity.get(name, 0)) / NANOS for name in bounds} | {_NODES: 1}
    return min((bound // sizes[name] for name, bound in bounds.items() if sizes[name]), default=inf)


def parallel_pods(workload: Manifest) -> int:
    """Return how many pods one Job of a workload runs at once."""
    job = job_spec_in(workload.value)
    return int(min(job.get("parallelism") or 1, job.get("completions") or inf))


def requested(size: Floats, resource: str) -> float:
    """Return the amount of a quota's resource among some cores, bytes, GPUs and pods."""
    return float(size @ amounts_of({resource.removeprefix("limits."): 1}))


class Room:
    """The room that one side of a comparison has for pods, with every pool at its maximum."""

    def __init__(self, placement: Placement) -> None:
        self._placement, loaded = placement, placement.loaded
        self._pools = {pool.name: pool for pool in loaded.pools if is_autoscaled(pool, loaded)}
        self._pooled = {node for pool in self._pools.values() for node in pool.given}
        self._tables: dict[str, tuple[Floats, Floats]] = {}
        daemons = filter(runs_on_every_node, placement.workloads)
        of_daemons = sum((self.size(name) * len(placement.hosts[name]) for name in daemons), np.zeros(4))
        self._overhead = of_daemons / max(len(placement.nodes), 1)

    def size(self, workload: str) -> Floats:
        """Return the cores, bytes, GPUs and pods of one pod."""
        return np.append(size_of(self._placement.pod(workload)), 1)

    def charged(self, workload: str, quota: Quota) -> float:
        """Return what a quota of its namespace counts for one pod."""
        if not all(self._is_in(workload, scope) for scope in quota.scopes):
            return 0.0
        resource = quota.resource
        if not resource.startswith("limits."):
            return requested(self.size(workload), resource)
        manifest, ranges = self._placement.workloads[workload], self._placement.loaded.of("LimitRange")
        return sum(filter(isfinite, limits_of(manifest, resource.removeprefix("limits."), ranges).values()))

    def places(self, workload: str | None = None) -> set[str]:
        """Return the names of the autoscaled pools and of the other nodes: those that take a workload, or all."""
        if workload is None:
            return self._pools.keys() | (self._placement.nodes.keys() - self._pooled)
        pools = self._pools.keys() & {pool.name for pool in self._placement.pools(workload)}
        return pools | (set(self._placement.nodes_for(workload)) - self._pooled)

    def share(self, size: Floats, places: Iterable[str]) -> float:
        """Return the share of some places that one pod takes. It is 0 if they have no bound, and 2 if none fits."""
        pods = 0.0
        for place in places:
            allocatable, nodes = self._table(place)
            per_node = ((allocatable - self._overhead)[:, size > 0] / size[size > 0] + 1e-9).min(axis=1) // 1
            pods += (per_node[per_node > 0] * nodes[per_node > 0]).max(initial=0)
        return 1 / pods if pods else 2.0

    def _is_in(self, workload: str, scope: ScopeRequirement) -> bool:
        if scope.scope_name not in {TERMINATING, NOT_TERMINATING}:
            return usage_of_spec(self._placement.pod(workload).spec).matches(scope)
        has_deadline = "activeDeadlineSeconds" in self._placement.workloads[workload].pod_spec
        return has_deadline == (scope.scope_name == TERMINATING)

    def _table(self, place: str) -> tuple[Floats, Floats]:
        """Return the allocatable amounts of each instance type of a place, and how many such nodes it may have."""
        if place not in self._pools:
            group = self._placement.pool_of.get(place)
            if group and group.spec.max and len(group.types) == 1 and group.drifted == group.given.keys():
                # A group of a fixed size replaces all its nodes, so each stands for its share of the new ones.
                machine = group.types[0]
                return amounts_of(machine.allocatable)[np.newaxis], np.array([group.spec.max / len(group.given)])
            return self._placement.allocatable[place][np.newaxis], np.ones(1)
        if place not in self._tables:
            pool = self._pools[place]
            bounds = pool_bounds(self._placement.loaded, pool)
            counts = [_most_nodes(machine, bounds) for machine in pool.types]
            allocatable = np.array([amounts_of(machine.allocatable) for machine in pool.types]).reshape(-1, 4)
            self._tables[place] = allocatable, np.array(counts)
        return self._tables[place]
