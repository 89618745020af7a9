"""Replace the nodes of a pool one for one, as the rebuilt cluster does."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, NamedTuple

import msgspec

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL

from .caps import beyond_caps
from .other_offers import OtherOffers, open_labels_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.supply.pools import MachineType, Offer, Pool


class Successor(NamedTuple):
    """The node that takes the place and the name of one of today's."""

    node: Manifest
    machine: MachineType
    offer: Offer


def successors_of(
    simulation: LoadedSimulation, today: LoadedSimulation, replaced: Collection[str]
) -> dict[str, Successor]:
    """Return the successors of the nodes in `replaced` that have one. `today` is the simulation without the change."""
    nodes = {node.name: node for node in simulation.of("Node")}
    former_pools = {pool.name: pool for pool in today.pools}
    other_offers = OtherOffers(simulation)
    found = {}
    for pool in simulation.pools:
        names = [name for name in pool.given if name in replaced]
        if not names or pool.is_deleted or _lacks_min_values(pool, simulation):
            continue
        former = former_pools.get(pool.name, pool)
        offers, former_offers = _offers(pool), _offers(former)
        for name in names:
            own_machine, own_offer = pool.given[name]
            place = own_machine.name, own_offer.zone, own_offer.capacity_type
            # A group of mixed instance types is simulated with one of them, and still launches the others.
            if place in offers or (simulation.spec.supply.karpenter is None and name not in pool.drifted):
                new = offers.get(place, pool.given[name])
            elif other := other_offers.best(pool, nodes[name], own_machine, own_offer):
                new = other
            else:
                continue
            old = former_offers.get(place, former.given.get(name, pool.given[name]))
            found[name] = Successor(_next_node(nodes[name], former, old, pool, new), *new)
    nodes = {name: node for name, node in nodes.items() if name not in replaced or name in found}
    for name in list(beyond_caps(simulation, nodes, found)):
        del found[name]
    return found


def with_heirs(simulation: LoadedSimulation) -> LoadedSimulation:
    """Return a simulation in which each node of a deleted pool is a drifted node of the pool that takes its place.

    That is the first pool by weight that offers such a node. A node for which there is none stays with its own pool.
    """
    orphans = {name: own for pool in simulation.pools if pool.is_deleted for name, own in pool.given.items()}
    if not orphans:
        return simulation
    nodes = {node.name: node for node in simulation.of("Node")}
    other_offers, pools = OtherOffers(simulation), {}
    for pool in sorted(simulation.pools, key=lambda pool: (-pool.spec.weight, pool.name)):
        if pool.replicas is None:
            taken = {name: own for name, own in orphans.items() if other_offers.best(pool, nodes[name], *own)}
            orphans = {name: own for name, own in orphans.items() if name not in taken}
            pools[pool.name] = dataclasses.replace(
                pool, given={**pool.given, **taken}, drifted=pool.drifted.union(taken)
            )
    for pool in simulation.pools:
        if pool.is_deleted:
            left = {name: own for name, own in pool.given.items() if name in orphans}
            pools[pool.name] = dataclasses.replace(pool, given=left, drifted=frozenset(left))
    return dataclasses.replace(simulation, pools=tuple(pools.get(pool.name, pool) for pool in simulation.pools))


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
    (old_machine, old_offer), (machine, offer) = old, new
    is_other_kind = (old_machine.name, old_offer.capacity_type) != (machine.name, offer.capacity_type)
    if node.name in pool.drifted or is_other_kind:
        labels = template_labels | {HOSTNAME_LABEL: own_labels.get(HOSTNAME_LABEL, node.name)}
    else:
        labels = _with_difference(own_labels, former.labels(*old), template_labels)
    labels |= open_labels_of(node, pool)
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
