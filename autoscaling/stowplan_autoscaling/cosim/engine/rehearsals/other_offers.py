"""Find what replaces a node whose instance type or capacity type its pool no longer allows."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping
from functools import cached_property
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.engine.diagnosis.launches import selects
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.owners import Owners, at
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.supply.pools import RESERVED
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import CPU, pod_requests
from stowplan_scheduler.tolerations import find_untolerated_taint

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.supply.pools import MachineType, Offer, Pool
    from stowplan_scheduler.objects import Pod


class OtherOffers:
    """The pods on the nodes of a simulation, and the offers that would hold them."""

    def __init__(self, simulation: LoadedSimulation) -> None:
        self._simulation = simulation

    def best(self, pool: Pool, node: Manifest, own: MachineType, place: Offer) -> tuple[MachineType, Offer] | None:
        """Return the pool's cheapest offer in a node's zone that has no more CPUs, and suits the node's pods.

        Larger nodes are left to the node autoscaler, since one for each node would use up the pool's limit.
        """
        next_pods = self._next_pods(node.name)
        if any(find_untolerated_taint(pool.taints, pod.spec.tolerations) for pod in next_pods):
            return None
        requests, most_cpu = self._requests(node.name), parse_quantity(own.capacity.get(CPU, 0))
        offers = [
            (machine, offer)
            for machine in pool.types
            if parse_quantity(machine.capacity.get(CPU, 0)) <= most_cpu and _holds(machine, requests)
            for offer in machine.offers
            if offer.zone == place.zone and offer.capacity_type != RESERVED
        ]
        kept = open_labels_of(node, pool)
        offers.sort(key=lambda pair: (pool.weighted(pair[0], pair[1].price), pair[0].name, pair[1].capacity_type))
        for machine, offer in offers:
            labels = pool.labels(machine, offer) | kept
            if all(selects(pod, labels, node.name) for pod in next_pods):
                return machine, offer
        return None

    def _requests(self, node: str) -> Counter[str]:
        total = Counter({"pods": len(self._pods[node]) * NANOS})
        for pod in self._pods[node]:
            total.update(pod_requests(typed_object(pod), use_status=False, pod_level=True))
        return total

    def _next_pods(self, node: str) -> list[Pod]:
        """Return a pod of each workload on a node, from its template, since the change may edit its selectors too."""
        owners = self._owners
        names = {owners.top(pod): pod for pod in self._pods[node] if pod.controller.get("kind") != "DaemonSet"}
        templates = (owners.objects[name].template or pod.value for name, pod in names.items())
        return [pod_of({}, at(template, "spec")) for template in templates]

    @cached_property
    def _owners(self) -> Owners:
        return Owners(self._simulation.objects)

    @cached_property
    def _pods(self) -> Mapping[str, list[Manifest]]:
        by_node = defaultdict(list)
        for pod in self._simulation.of("Pod"):
            by_node[at(pod.value, "spec").get("nodeName", "")].append(pod)
        return by_node


def open_labels_of(node: Manifest, pool: Pool) -> dict[str, str]:
    """Return those labels of a node for which the pool allows several values, the node's own among them."""
    labels = labels_of_node(node)
    return {
        requirement.key: labels[requirement.key]
        for requirement in pool.open_requirements
        if requirement.key in labels and requirement.has(labels[requirement.key])
    }


def _holds(machine: MachineType, requests: Mapping[str, int]) -> bool:
    return all(amount <= parse_quantity(machine.allocatable.get(name, 0)) for name, amount in requests.items())
