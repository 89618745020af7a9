"""Replace the nodes of a pool one for one, as the rebuilt cluster does."""

from __future__ import annotations

import dataclasses
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from stowplan_autoscaling.loading.checks.known import labels_of_node
from stowplan_autoscaling.loading.owners import at, controller_ref
from stowplan_autoscaling.loading.typed import typed_object
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import CPU, MEMORY, pod_requests

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.loading.manifests import Manifest
    from stowplan_autoscaling.supply.pools import MachineType, Offer, Pool

_NODES: Final = "nodes"


class Successor(NamedTuple):
    """The node that takes the place and the name of one of today's."""

    node: Manifest
    machine: MachineType
    offer: Offer


class _Cap(NamedTuple):
    """The most that some nodes may have together, in nano units by resource."""

    nodes: Collection[str]
    most: Mapping[str, int]


def successors_of(
    simulation: LoadedSimulation, today: LoadedSimulation, replaced: Collection[str]
) -> dict[str, Successor]:
    """Return the successors of the nodes in `replaced` that have one. `today` is the simulation without the change."""
    nodes = {node.name: node for node in simulation.of("Node")}
    former_pools = {pool.name: pool for pool in today.pools}
    found = {}
    for pool in simulation.pools:
        names = [name for name in pool.given if name in replaced]
        if not names or _lacks_min_values(pool, simulation):
            continue
        former = former_pools.get(pool.name, pool)
        offers, former_offers = _offers(pool), _offers(former)
        for name in names:
            own_machine, own_offer = pool.given[name]
            place = own_machine.name, own_offer.zone, own_offer.capacity_type
            # A group of mixed instance types is simulated with one of them, and still launches the others.
            if place in offers or (simulation.spec.supply.karpenter is None and name not in pool.drifted):
                new = offers.get(place, pool.given[name])
                old = former_offers.get(place, former.given.get(name, new))
                found[name] = Successor(_next_node(nodes[name], former, old, pool, new), *new)
    nodes = {name: node for name, node in nodes.items() if name not in replaced or name in found}
    for name in list(_beyond_caps(simulation, nodes, found)):
        del found[name]
    return found


def _offers(pool: Pool) -> dict[tuple[str, str, str], tuple[MachineType, Offer]]:
    """Return what a pool may launch, by instance type, zone and capacity type."""
    return {(kind.name, offer.zone, offer.capacity_type): (kind, offer) for kind in pool.types for offer in kind.offers}


def _lacks_min_values(pool: Pool, simulation: LoadedSimulation) -> bool:
    """Return whether Karpenter launches no node of a pool, because it allows fewer values than minValues asks for."""
    karpenter = simulation.spec.supply.karpenter
    if karpenter is None or karpenter.min_values_policy != "Strict":
        return False
    return any(
        len({pool.labels(*offered).get(requirement.key) for offered in _offers(pool).values()}) < requirement.min_values
        for requirement in pool.requirements
        if requirement.min_values and requirement.key not in pool.open_labels
    )


def _next_node(
    node: Manifest, former: Pool, old: tuple[MachineType, Offer], pool: Pool, new: tuple[MachineType, Offer]
) -> Manifest:
    """Return a ready node from the new template.

    A template knows only a typical node of each type. So the node keeps the amounts that the change leaves alone,
    and such labels too unless it has drifted.
    """
    own_labels, template_labels = labels_of_node(node), pool.labels(*new)
    if node.name in pool.drifted:
        labels = template_labels | {HOSTNAME_LABEL: own_labels.get(HOSTNAME_LABEL, node.name)}
    else:
        labels = _with_difference(own_labels, former.labels(*old), template_labels)
    for requirement in pool.open_requirements:
        if requirement.key in own_labels and requirement.has(own_labels[requirement.key]):
            labels[requirement.key] = own_labels[requirement.key]
    (old_machine, _), (machine, _) = old, new
    capacity, allocatable = at(node.value, "status", "capacity"), at(node.value, "status", "allocatable")
    value = {
        **node.value,
        "metadata": {"name": node.name, "uid": node.value["metadata"].get("uid", ""), "labels": labels},
        "spec": {"taints": msgspec.to_builtins(list(pool.taints))},
        "status": {
            **at(node.value, "status"),
            "capacity": _with_difference(capacity or allocatable, old_machine.capacity, machine.capacity),
            "allocatable": _with_difference(allocatable or capacity, old_machine.allocatable, machine.allocatable),
            "conditions": [{"type": "Ready", "status": "True"}],
        },
    }
    return dataclasses.replace(node, value=value)


def _with_difference(own: Mapping[str, str], old: Mapping[str, str], new: Mapping[str, str]) -> dict[str, str]:
    """Return the new template's values, with the node's own wherever the two templates agree."""
    return {**new, **{key: value for key, value in own.items() if old.get(key) == new.get(key)}}


def _beyond_caps(
    simulation: LoadedSimulation, nodes: Mapping[str, Manifest], replaced: Collection[str]
) -> Iterator[str]:
    """Yield the emptiest of the `replaced` nodes until the other `nodes` are within every cap."""
    sizes = {name: _size(node) for name, node in nodes.items()}
    pools = {name: pool for pool in simulation.pools for name in pool.given}
    counts = Counter(pools[name].name for name in nodes if name in pools)
    for cap in _caps(simulation, nodes):
        total = _sum(sizes[name] for name in cap.nodes if name in sizes)
        if all(total[resource] <= most for resource, most in cap.most.items()):
            continue
        for name in _emptiest_first(simulation, {name: sizes[name] for name in replaced if name in sizes}):
            pool = pools[name]
            is_beyond = any(sizes[name][resource] and total[resource] > most for resource, most in cap.most.items())
            # The cloud keeps a group at its minimum, whatever the limits of the autoscaler are.
            if is_beyond and name in cap.nodes and counts[pool.name] > pool.spec.min:
                total.subtract(sizes.pop(name))
                counts[pool.name] -= 1
                yield name


def _caps(simulation: LoadedSimulation, nodes: Collection[str]) -> Iterator[_Cap]:
    """Yield the limits and the maximum of each pool, and then the Cluster Autoscaler's for all nodes."""
    for pool in simulation.pools:
        limits = {resource: parse_quantity(limit) for resource, limit in pool.spec.limits.items()}
        yield _Cap(pool.given, limits)
        if pool.spec.max is not None:
            yield _Cap(pool.given, {_NODES: pool.spec.max * NANOS})
    if (autoscaler := simulation.spec.supply.cluster_autoscaler) is not None:
        options = AutoscalingOptions.from_flags(autoscaler.flags)
        yield _Cap(nodes, {CPU: options.max_cores_total * NANOS, MEMORY: options.max_memory_total * NANOS})
        if autoscaler.max_nodes_total:
            yield _Cap(nodes, {_NODES: autoscaler.max_nodes_total * NANOS})


def _size(node: Manifest) -> Counter[str]:
    capacity = at(node.value, "status", "capacity") or at(node.value, "status", "allocatable")
    return Counter({_NODES: NANOS} | {resource: parse_quantity(amount) for resource, amount in capacity.items()})


def _sum(amounts: Iterable[Mapping[str, int]]) -> Counter[str]:
    total = Counter[str]()
    for amount in amounts:
        total.update(amount)
    return total


def _emptiest_first(simulation: LoadedSimulation, sizes: Mapping[str, Counter[str]]) -> list[str]:
    """Return nodes by the largest share of a resource that their pods request, without those of DaemonSets."""
    requested: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for pod in simulation.of("Pod"):
        node = at(pod.value, "spec").get("nodeName", "")
        if node in sizes and controller_ref(pod).get("kind") != "DaemonSet":
            requested[node].update(pod_requests(typed_object(pod), use_status=False, pod_level=True))

    def fullness(name: str) -> float:
        size = sizes[name]
        return max(
            (amount / size[resource] for resource, amount in requested[name].items() if size[resource]), default=0
        )

    return sorted(sorted(sizes), key=fullness)
