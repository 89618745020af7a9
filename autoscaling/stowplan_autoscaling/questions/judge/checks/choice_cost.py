"""Carry the cost of another choice of nodes over from pools that were filled from nothing to today's cluster."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection
from fractions import Fraction
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.diagnosis.launches import is_within_limits
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.prices.book import PricedNode
from stowplan_scheduler.quantity import parse_quantity
from stowplan_scheduler.resources import CPU, MEMORY

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.rehearsals.rebuilt import RebuiltCluster
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.review import RebuiltComparison
    from stowplan_autoscaling.supply.pools import MachineType

_NO_POOL: Final = ""


class Bill:
    """The nodes that a rebuilt cluster pays for at one moment, by pool."""

    def __init__(self, loaded: LoadedSimulation, cluster: RebuiltCluster) -> None:
        self.loaded = loaded
        self.priced: defaultdict[str, Counter[PricedNode]] = defaultdict(Counter)
        self._types: defaultdict[str, list[MachineType]] = defaultdict(list)
        machines = cluster.machines()
        for node, price in cluster.paid_nodes():
            pool = _NO_POOL
            if (machine := machines.get(node.metadata.name)) is not None:
                pool = machine.pool.name
                self._types[pool].append(machine.type)
            self.priced[pool][PricedNode(offering_of(node.metadata.labels), price)] += 1

    def nodes(self, without: Collection[str] = ()) -> int:
        """Return the number of nodes outside some pools."""
        return sum(nodes.total() for pool, nodes in self.priced.items() if pool not in without)

    def monthly_cost(self, without: Collection[str] = ()) -> float:
        """Return what the nodes outside some pools add to the cost of a month."""
        everything = sum(self.priced.values(), Counter[PricedNode]())
        left_out = sum((nodes for pool, nodes in self.priced.items() if pool in without), Counter[PricedNode]())
        hourly = self.loaded.prices.hourly
        return (hourly(everything) - (hourly(left_out) if without else 0.0)) * HOURS_PER_MONTH

    def capacity(self, resource: str, without: Collection[str]) -> int:
        """Return how much of a resource the machines of all other pools have, in nano units."""
        types = (machine for pool, machines in self._types.items() if pool not in without for machine in machines)
        return sum(parse_quantity(machine.capacity.get(resource, 0)) for machine in types)

    def beyond_caps(self, simulation: LoadedSimulation) -> set[str]:
        """Return the pools that have more nodes than a simulation allows them."""
        return {pool.name for pool in simulation.pools if not is_within_limits(pool, self._types.get(pool.name, ()))}


def packing_loss(today: Bill, old: Bill, new: Bill) -> Fraction:
    """Return which multiple of today's capacity the same pods take from nothing, and at least 1.

    `old` and `new` were filled without caps. Other instance types may add CPU or memory, but worse packing adds both.
    """
    aside = _unaffected_pools(old, new) - old.beyond_caps(old.loaded) - new.beyond_caps(new.loaded)
    present = {resource: today.capacity(resource, aside) for resource in (CPU, MEMORY)}
    ratios = (Fraction(old.capacity(resource, aside), amount) for resource, amount in present.items() if amount)
    return max(min(ratios, default=Fraction(1)), Fraction(1))


def with_cost_of_choice(comparison: RebuiltComparison, today: Bill, old: Bill, new: Bill) -> RebuiltComparison:
    """Return the comparison with the nodes and the cost of pools that were filled from nothing, if those differ.

    Such a pool is packed differently by up to one node, so a smaller difference says nothing. A larger one is applied
    as a share to today's nodes in the pools that it concerns, so that no node of the other packing is charged.
    """
    cost = comparison.before.monthly_cost
    if cost is None:
        is_beyond_one_node = abs(new.nodes() - old.nodes()) > 1
    else:
        is_beyond_one_node = abs(new.monthly_cost() - old.monthly_cost()) > cost / max(today.nodes(), 1)
    if not is_beyond_one_node:
        return comparison
    aside = _unaffected_pools(old, new)
    nodes = today.nodes() + round(_scaled_rise(today.nodes(aside), old.nodes(aside), new.nodes(aside)))
    if cost is not None:
        rise = _scaled_rise(today.monthly_cost(aside), old.monthly_cost(aside), new.monthly_cost(aside))
        cost = rounded(cost + rise)
    return replace(comparison, after=replace(comparison.after, nodes=nodes, monthly_cost=cost))


def _unaffected_pools(old: Bill, new: Bill) -> set[str]:
    """Return the pools that got nodes, and the same ones, with the change and without it."""
    return {pool for pool, nodes in old.priced.items() if nodes == new.priced.get(pool)}


def _scaled_rise(today: float, old: float, new: float) -> float:
    return (new - old) * today / old if today and old else new - old
