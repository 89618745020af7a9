"""This module looks up the instance types of node pools by size and price."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

from stowplan_scheduler.quantity import milli_value, parse_quantity, value

if TYPE_CHECKING:
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_autoscaling.supply.pools import MachineType, Offer, Pool
    from stowplan_scheduler.resources import Resource


class Size(NamedTuple):
    """A size is an instance type with its allocatable millicores and bytes."""

    cpu: int
    memory: int
    type: MachineType


class Sizes:
    """This class caches the sizes of each pool, which are read on first use."""

    def __init__(self) -> None:
        self._known: dict[str, tuple[Pool, list[Size]]] = {}

    def of(self, pool: Pool) -> list[Size]:
        """Return the sizes of a pool's instance types, without those of last resort."""
        known = self._known.get(pool.name)
        if known is None or known[0] is not pool:
            known = self._known[pool.name] = (
                pool,
                [Size(*amounts(each.allocatable), each) for each in pool.preferred_types],
            )
        return known[1]

    def cheaper(
        self, machine: Machine, requested: Resource, pool: Pool, capacity_type: str = ""
    ) -> list[tuple[MachineType, Offer]]:
        """Return a pool's cheaper offers that hold `requested`, in the same zone, cheapest first.

        They have the machine's capacity type, unless one is given.
        """
        own = machine.offer
        wanted = own.zone, capacity_type or own.capacity_type
        found = [
            (size.type, offer)
            for size in self.of(pool)
            if size.cpu >= requested.milli_cpu and size.memory >= requested.memory
            for offer in size.type.offers
            if offer.price < own.price and (offer.zone, offer.capacity_type) == wanted
        ]
        return sorted(found, key=lambda each: (each[1].price, each[0].name))


def amounts(quantities: Mapping[str, str | int | float]) -> tuple[int, int]:
    """Return the millicores and bytes of a resource list, with 0 for a missing resource."""
    return milli_value(parse_quantity(quantities.get("cpu", 0))), value(parse_quantity(quantities.get("memory", 0)))
