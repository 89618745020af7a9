"""What a pool in mode Recommend takes from its nodes: instance types, zones and capacity types."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.inputs.prices.rates import family_of_type
from stowplan_autoscaling.inputs.spec.node_pools import InstanceType
from stowplan_autoscaling.supply.own_pools.groups import GPU, NodeKind, kind_of
from stowplan_autoscaling.supply.own_pools.peers import usual_node
from stowplan_autoscaling.supply.pools import (
    ARCH_LABEL,
    CAPACITY_TYPE_LABEL,
    INSTANCE_TYPE_LABEL,
    KARPENTER_POOL_LABEL,
    ON_DEMAND,
    POOL_LABEL,
    SPOT,
    MachineType,
    Offer,
    Pool,
    capacity_type_of,
)
from stowplan_operator.resources.node_pool import RECOMMEND, NodePoolSpec
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import Node
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .prices import NodePrices

_OFFER_LABELS: Final = (INSTANCE_TYPE_LABEL, ARCH_LABEL, ZONE_LABEL, CAPACITY_TYPE_LABEL)
_GIB: Final = NANOS << 30


def selects(name: str, spec: NodePoolSpec, node: Node) -> bool:
    """Return whether spec.nodeSelector, or its default, matches a node."""
    labels = node.metadata.labels
    if spec.node_selector:
        return spec.node_selector.items() <= labels.items()
    return (labels.get(POOL_LABEL) or labels.get(KARPENTER_POOL_LABEL)) == name


def completed(name: str, spec: NodePoolSpec, nodes: Sequence[Node]) -> NodePoolSpec:
    """Return the spec with the instance types of its nodes, if it recommends and lists none."""
    if spec.mode != RECOMMEND or spec.machines:
        return spec
    sizes: dict[str, dict[str, InstanceType]] = defaultdict(dict)
    for kind in _kinds(name, spec, nodes):
        if parse_quantity(kind.cpu) and parse_quantity(kind.memory):
            sized = _by_size(kind)
            sizes[kind.instance_type][sized.name] = sized
    machines: dict[str, InstanceType] = {}
    for label, by_size in sizes.items():
        # Bare metal has no label for the type, and k3s gives every node the same one.
        if family_of_type(label) or (label and len(by_size) == 1):
            machines[label] = InstanceType(name=label)
        else:
            machines |= by_size
    return spec.model_copy(update={"machines": tuple(machines.values())})


def with_usable_offers(pool: Pool, spec: NodePoolSpec, nodes: Sequence[Node], prices: NodePrices) -> Pool:
    """Return the pool with the zones and capacity types of its nodes where the spec leaves them open."""
    kinds = _kinds(pool.name, spec, nodes)
    zones = spec.zones or sorted({kind.zone for kind in kinds if kind.zone}) or [spec.node_selector.get(ZONE_LABEL, "")]
    running = sorted({kind.capacity_type for kind in kinds}) or [capacity_type_of(spec.node_selector)]
    # The API server fills in the default, so it cannot be told from a choice.
    follows_nodes = spec.capacity_types == (ON_DEMAND,) and (not spec.machines or running == [SPOT])
    if spec.machines and capacity_type_of(spec.node_selector) != SPOT:
        running.append(ON_DEMAND)
    members = [node for node in nodes if selects(pool.name, spec, node)]
    types, selected = [], []
    for machine in pool.types:
        capacity_types = running if follows_nodes else sorted({offer.capacity_type for offer in machine.offers})
        places = [(zone, capacity_type) for zone in zones for capacity_type in capacity_types]
        peers = [node for node in members if node.metadata.labels.get(INSTANCE_TYPE_LABEL) == machine.name]
        usual = usual_node(peers, {}) if peers else None
        offers = tuple(Offer(*place, prices.of(machine.name, *place, usual)) for place in places)
        types.append(replace(machine, offers=offers))
        if matching := tuple(offer for offer in offers if _is_selected(pool, spec, machine, offer)):
            selected.append(replace(machine, offers=matching))
    return replace(pool, types=tuple(selected or types))


def _is_selected(pool: Pool, spec: NodePoolSpec, machine: MachineType, offer: Offer) -> bool:
    labels = pool.labels(machine, offer)
    return all(labels.get(key) == value for key, value in spec.node_selector.items() if key in _OFFER_LABELS)


def _kinds(name: str, spec: NodePoolSpec, nodes: Sequence[Node]) -> list[NodeKind]:
    return list(dict.fromkeys(kind_of(node) for node in nodes if selects(name, spec, node)))


def _by_size(kind: NodeKind) -> InstanceType:
    architecture = kind.architecture or "amd64"
    name = f"{parse_quantity(kind.cpu) / NANOS:g}cpu-{parse_quantity(kind.memory) / _GIB:.0f}gi-{architecture}"
    capacity = {"cpu": str(kind.cpu), "memory": str(kind.memory)}
    if parse_quantity(kind.gpus):
        name, capacity[GPU] = f"{name}-{kind.gpus}gpu", str(kind.gpus)
    return InstanceType(name=name, architecture=architecture, capacity=capacity)
