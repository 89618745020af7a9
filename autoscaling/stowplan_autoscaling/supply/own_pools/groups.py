"""The node groups of one pool, which nodes belong to each, and the room that they share."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.prices.rates import family_of_type
from stowplan_autoscaling.supply.pools import (
    ARCH_LABEL,
    INSTANCE_TYPE_LABEL,
    MachineType,
    Offer,
    Pool,
    capacity_type_of,
)
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import Node
from stowplan_scheduler.quantity import parse_quantity

GPU: Final = "nvidia.com/gpu"
_DEFAULT_MAX: Final = 1000
_SAME_SIZE: Final = 0.15
"""A node reports up to this share less memory than its type advertises."""


class Purchase(NamedTuple):
    """What a node group buys."""

    machine: MachineType
    offer: Offer


class NodeKind(NamedTuple):
    """What decides the group and the price of a node."""

    instance_type: str
    zone: str
    capacity_type: str
    architecture: str
    cpu: str | float
    memory: str | float
    gpus: str | float


def kind_of(node: Node) -> NodeKind:
    """Return a node's kind."""
    labels, capacity = node.metadata.labels, node.status.capacity or node.status.allocatable
    return NodeKind(
        labels.get(INSTANCE_TYPE_LABEL, ""),
        labels.get(ZONE_LABEL, ""),
        capacity_type_of(labels),
        labels.get(ARCH_LABEL, ""),
        capacity.get("cpu", 0),
        capacity.get("memory", 0),
        capacity.get(GPU, "0"),
    )


def pool_of(group: str) -> str:
    """Return the name of the pool that a node group belongs to."""
    return group.partition("/")[0]


class PoolGroups:
    """A pool with a group for each type, zone and capacity type. Mode Scale has one, as its target chooses the zone."""

    def __init__(self, pool: Pool) -> None:
        assert pool.operation is not None
        self.pool = pool
        self.operation = pool.operation
        purchases = [Purchase(machine, offer) for machine in pool.types for offer in machine.offers]
        # Of groups that waste equally much, the engine takes the first by id.
        purchases.sort(key=lambda purchase: purchase.offer.price / parse_quantity(purchase.machine.capacity["cpu"]))
        self.purchases = {f"{pool.name}/{rank:05}": purchase for rank, purchase in enumerate(purchases)}
        if self.operation.mode == "Scale" or len(purchases) == 1:
            self.purchases = {pool.name: purchases[0]}
        self._types = {machine.name: machine for machine in pool.types}
        self._groups: dict[NodeKind, str] = {}

    def listed_type(self, node: Node) -> MachineType | None:
        """Return the type that the node's label names, or else one of its size. Two known types never match."""
        named = self._types.get(node.metadata.labels.get(INSTANCE_TYPE_LABEL, ""))
        if named is not None:
            return named
        kind = kind_of(node)
        alike = [machine for machine in self.pool.types if _could_be(kind, machine)]
        return max(alike, key=lambda machine: machine.capacity.get(GPU, "0") == kind.gpus, default=None)

    def group_of(self, node: Node | None, zone: str = "") -> str:
        """Return the id of the group that is closest to a node, or to an instance in `zone` that has no node yet."""
        if len(self.purchases) == 1:
            return self.pool.name
        if node is None:
            return self._closest(None, "", zone)
        kind = kind_of(node)
        if kind not in self._groups:
            self._groups[kind] = self._closest(self.listed_type(node), kind.capacity_type, kind.zone)
        return self._groups[kind]

    def _closest(self, listed: MachineType | None, capacity_type: str, zone: str) -> str:
        def likeness(group: str) -> tuple[bool, bool, bool]:
            machine, offer = self.purchases[group]
            return machine is listed, offer.capacity_type == capacity_type, offer.zone == zone

        return max(self.purchases, key=likeness)

    def limited_amounts(self, nodes: Iterable[Node]) -> Counter[str]:
        """Return what the nodes count against spec.limits. A listed type counts as the spec describes it."""
        amounts: Counter[str] = Counter()
        if not self.operation.limits:
            return amounts
        for node in nodes:
            listed = self.listed_type(node)
            capacity = node.status.capacity if listed is None else listed.capacity
            for name in self.operation.limits:
                amounts[name] += parse_quantity(1 if name == "nodes" else capacity.get(name, 0))
        return amounts

    def room(self, size: int, used: Mapping[str, int], per_node: Mapping[str, int]) -> int:
        """Return how many more nodes fit within max and limits. It is negative for a pool that is above them."""
        most = self.pool.spec.max
        room = (_DEFAULT_MAX if most is None else most) - size
        for name, limit in self.operation.limits.items():
            if per_node[name]:
                room = min(room, (parse_quantity(limit) - used[name]) // per_node[name])
        return room


def _could_be(kind: NodeKind, machine: MachineType) -> bool:
    if family_of_type(kind.instance_type) and family_of_type(machine.name):
        return False
    sizes = ((kind.cpu, machine.capacity["cpu"]), (kind.memory, machine.capacity["memory"]))
    is_as_large = all(abs(parse_quantity(found) / parse_quantity(listed) - 1) <= _SAME_SIZE for found, listed in sizes)
    return is_as_large and kind.architecture in {"", machine.architecture}
