"""Tell whether a workload's pods have room on nodes whose number has a bound, without crowding out any other."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE, amounts_of
from stowplan_autoscaling.cosim.loading.queries.placement import may_run
from stowplan_autoscaling.cosim.loading.workloads.pool_use import minds_zones, problem_of
from stowplan_autoscaling.inputs.keys import runs_on_every_node
from stowplan_autoscaling.questions.judge.confidence.pool_sizes import has_unknown_maximum
from stowplan_autoscaling.questions.judge.pricing.kept_nodes import cluster_bounds
from stowplan_autoscaling.questions.runs.measures.pool_use import is_autoscaled
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_scheduler.names import ZONE_LABEL

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.objects import Node, Pod

_FULL: Final = np.array([0.85, 0.85, 1.0, 0.85])
"""The share of the cores, bytes, GPUs and pods that may be requested. A run's replicas differ from the recorded.

This share and the next are chosen, and checked by `make test-small-run`.
"""
_WHOLE: Final = np.array([0, 0, 1, 1])
"""GPUs and pods are counted in whole numbers."""
_UNDER_LIMITS: Final = 0.8
"""Karpenter's limits count the capacity of nodes, of which about this share is left for workloads."""


@dataclass(frozen=True, eq=False)
class NodeSet:
    """A node pool, or fixed nodes. `ceiling` has the most cores, bytes, GPUs and pods that it can hold."""

    name: str
    nodes: Mapping[str, Node]
    most_nodes: float
    ceiling: Floats
    pool: Pool | None = None

    def takes(self, pod: Pod) -> bool:
        """Return whether a pod may run here."""
        if self.pool is not None and not problem_of(pod, self.pool):
            return True
        return any(may_run(pod, node) for node in self.nodes.values())

    @cached_property
    def zones(self) -> set[str]:
        """Return the zones in which it has nodes, or can have them."""
        offered = {offer.zone for machine in self.pool.types for offer in machine.offers} if self.pool else set()
        return (offered | {node.metadata.labels.get(ZONE_LABEL, "") for node in self.nodes.values()}) - {""}


class SpareCapacity:
    """The places of the unchanged cluster, and what its workloads need of them at their peaks."""

    def __init__(self, recorded: RecordedCluster) -> None:
        self._recorded, self._placement = recorded, recorded.placement
        self._loaded = recorded.placement.loaded
        self._nodes = recorded.placement.nodes

    def nodes_for(self, pod: Pod) -> list[Node]:
        """Return the nodes at the start that a pod may run on."""
        return [node for node in self._nodes.values() if may_run(pod, node)]

    def places(self, pod: Pod, *, may_add_nodes: bool = True) -> Iterator[NodeSet]:
        """Yield the places where a pod may run."""
        pooled: set[str] = set()
        for pool in self._loaded.pools:
            if may_add_nodes and is_autoscaled(pool, self._loaded):
                pooled.update(pool.given)
                if (place := self._nodes_of(pool)).takes(pod):
                    yield place
        if fixed := {node.metadata.name: node for node in self.nodes_for(pod) if node.metadata.name not in pooled}:
            ceiling = np.sum([amounts_of(node.status.allocatable) for node in fixed.values()], axis=0)
            yield NodeSet("the fixed nodes", fixed, len(fixed), ceiling)

    def tight_place(self, pod: Pod, size: Floats, growth: Floats, *, may_add_nodes: bool = True) -> NodeSet | None:
        """Return a place that may run out of room for some pod, if pods of this size request `growth` more."""
        places = list(self.places(pod, may_add_nodes=may_add_nodes))
        tight = [place for place in places if not self._has_room(place, size, growth)]
        roomy = [place for place in places if place not in tight]
        for place in tight:
            for rival in (pod, *map(self._placement.pod, self._growing(place))):
                # A pod that can go elsewhere does not need the room.
                others = [other for other in roomy if other.takes(rival)]
                zones = {zone for other in others for zone in other.zones}
                if not others or (minds_zones(rival) and not place.zones <= zones):
                    return place
        return None

    def _growing(self, place: NodeSet) -> list[str]:
        """Return the workloads that get new pods in the window, and may run in a place."""
        return [
            name
            for name, requested in self._recorded.requested.items()
            if requested.gets_pods and not runs_on_every_node(name) and place.takes(self._placement.pod(name))
        ]

    def _has_room(self, place: NodeSet, size: Floats, growth: Floats) -> bool:
        if np.isinf(place.ceiling).all():
            return True
        needed, largest, growing = growth.copy(), size, set(self._growing(place))
        for name, requested in self._recorded.requested.items():
            hosts = self._placement.hosts[name]
            here = sum(count for node, count in hosts.items() if node in place.nodes)
            if here and runs_on_every_node(name):
                needed += requested.pod * place.most_nodes
            elif name in growing:
                needed += np.maximum(requested.peak - requested.pod * (hosts.total() - here), 0.0)
                largest = np.maximum(largest, requested.pod)
            else:
                needed += requested.pod * here
        # Each node may be left with just too little for one more pod.
        stranded = place.most_nodes * np.maximum(largest - _WHOLE, 0.0)
        return bool((needed <= np.minimum(_FULL * place.ceiling, place.ceiling - stranded)).all())

    def _spare_nodes(self, pool: Pool) -> float:
        """Return a pool's equal part of the nodes that the limits for the whole cluster leave at its recorded peak."""
        autoscaler = self._loaded.spec.supply.cluster_autoscaler
        if autoscaler is None:
            return np.inf
        peak, pools = self._recorded.node_counts.values.max(), self._loaded.pools
        sizes = {other.name: amounts_of(other.types[0].capacity)[COMPUTE] for other in pools}
        # The history does not say of which type the later nodes were.
        used = max(peak - len(self._nodes), 0) * np.max(list(sizes.values()), axis=0)
        used += sum(amounts_of(node.status.capacity)[COMPUTE] for node in self._nodes.values())
        _, most = cluster_bounds(self._loaded)
        spare = min((autoscaler.max_nodes_total or np.inf) - peak, *((most - used) / sizes[pool.name]))
        return float(np.floor(max(spare, 0) / len(pools)))

    def _nodes_of(self, pool: Pool) -> NodeSet:
        nodes = {name: self._nodes[name] for name in pool.given if name in self._nodes}
        most_nodes = min(np.inf if pool.spec.max is None else pool.spec.max, len(nodes) + self._spare_nodes(pool))
        if has_unknown_maximum(pool, self._loaded):
            most_nodes = len(nodes)
        sizes = [amounts_of(machine.allocatable) for machine in pool.preferred_types]
        ceiling = np.full(4, np.inf) if np.isinf(most_nodes) else most_nodes * np.min(sizes, axis=0)
        for resource, text in pool.spec.limits.items():
            limit = amounts_of({resource: text})
            # Nothing is known of the use of any other resource, so its limit may be reached.
            ceiling = np.minimum(ceiling, np.where(limit, _UNDER_LIMITS * limit, np.inf) if limit.any() else 0.0)
        return NodeSet(
            f"the pool {pool.name}", nodes, len(nodes) if np.isinf(most_nodes) else most_nodes, ceiling, pool
        )
