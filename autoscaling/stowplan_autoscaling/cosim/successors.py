"""Replace the nodes of a pool one for one, as the rebuilt cluster does."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, NamedTuple

import msgspec

from stowplan_autoscaling.loading.checks.known import labels_of_node
from stowplan_autoscaling.loading.owners import at
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL

from .caps import beyond_caps

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.loading.manifests import Manifest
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
    for name in list(beyond_caps(simulation, nodes, found)):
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
