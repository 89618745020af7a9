"""The hourly prices of a pool's nodes, from its spec or else from the built-in rates."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median
from typing import Final

import msgspec

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.pools.instance_types import Catalog, InstanceTypes
from stowplan_autoscaling.inputs.prices.book import NO_PRICES
from stowplan_autoscaling.inputs.prices.generic import estimated_price
from stowplan_autoscaling.inputs.prices.rates import family_of_type
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.own_pools.groups import NodeKind, PoolGroups, kind_of
from stowplan_autoscaling.supply.pools import ON_DEMAND, SPOT
from stowplan_operator.resources.node_pool import NodePoolSpec
from stowplan_scheduler.objects import Node

NO_AUTOSCALER: Final = SimulationSpec.model_validate({"duration": "1h", "cluster": {}, "supply": {"none": {}}})


class NodePrices:
    """The prices of one generation of a pool.

    A spec names no currency. If it has prices, estimates are scaled to them, so that a sum never mixes two currencies.
    """

    def __init__(self, spec: NodePoolSpec, types: InstanceTypes) -> None:
        self._types = types
        self._unlisted = InstanceTypes(
            NO_AUTOSCALER.model_copy(update={"provider": spec.provider}), Catalog(), NO_PRICES, ()
        )
        self._is_all_spot = spec.capacity_types == (SPOT,)
        self._known: dict[NodeKind, float] = {}
        self._by_node: dict[str, tuple[Node, float]] = {}
        self._stated = [machine for machine in spec.machines if machine.price is not None]
        self.estimated: set[str] = set()
        """The instance types for which a price was estimated."""

    @property
    def is_scaled(self) -> bool:
        """Return whether estimates follow the spec's prices. Otherwise they are in USD."""
        return bool(self._stated)

    def by_node(self, nodes: Sequence[Node], groups: PoolGroups) -> dict[str, float]:
        """Return the price of each of the pool's nodes, by its own type and capacity type."""
        before, self._by_node = self._by_node, {}
        for node in nodes:
            held = before.get(node.metadata.name)
            if held is None or held[0] is not node:
                held = (node, self._of_node(node, groups))
            self._by_node[node.metadata.name] = held
        return {name: price for name, (_, price) in self._by_node.items()}

    def _of_node(self, node: Node, groups: PoolGroups) -> float:
        kind = kind_of(node)
        if kind not in self._known:
            listed = groups.listed_type(node)
            name = kind.instance_type if listed is None else listed.name
            self._known[kind] = self.of(name, kind.zone, SPOT if self._is_all_spot else kind.capacity_type, node)
        return self._known[kind]

    def of(self, name: str, zone: str, capacity_type: str, node: Node | None = None) -> float:
        """Return the price of an instance type. `node` shows the size of an unlisted type, and attached GPUs."""
        types = self._types
        stated = types.price(name, zone, capacity_type)
        if stated is not None:
            return stated
        self.estimated.add(name)
        family, has_price = family_of_type(name), types.price(name, zone, ON_DEMAND) is not None
        takes_gpus = family is not None and family.per_gpu and not family.gpu_model
        source = self._unlisted if takes_gpus and node is not None and not has_price else types
        estimate = source.estimate(name, zone, capacity_type, None if node is None else manifest_of(node)) or 0.0
        if not self._stated or has_price:
            return estimate
        ratios = [
            (machine.price or 0.0) / estimated_price(types.hardware(machine.name), zone) for machine in self._stated
        ]
        return estimate * median(ratios)


def manifest_of(node: Node) -> Manifest:
    """Return a node as if it came from a dump."""
    value = msgspec.to_builtins(node)
    return Manifest(kind="Node", api_version="v1", namespace="", name=node.key, value=value, place="", dumped=True)
