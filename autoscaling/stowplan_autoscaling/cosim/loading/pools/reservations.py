"""This module models capacity reservations, which Karpenter treats as nearly free.

They are billed as on-demand, used or not. No object says how many instances one holds, so the dumped nodes are counted.
The price that Karpenter assumes follows pkg/providers/instancetype/offering of its AWS provider.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.inputs.prices.book import Commitment, Offering, PriceBook
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_autoscaling.supply.pools import CAPACITY_TYPE_LABEL, ON_DEMAND, RESERVED, Offer, Pool

from .instance_types import InstanceTypes

_NEARLY_FREE: Final = 1e-7


def with_reserved_nodes(pool: Pool, members: Mapping[str, Manifest]) -> Pool:
    """Return the pool with the capacity type of its reserved nodes, which it may no longer allow."""
    reserved = {
        name: (machine, offer._replace(capacity_type=RESERVED))
        for name, (machine, offer) in pool.given.items()
        if labels_of_node(members[name]).get(CAPACITY_TYPE_LABEL) == RESERVED
    }
    return replace(pool, given={**pool.given, **reserved})


def with_reservations(
    pool: Pool,
    listed: Collection[tuple[str, str]],
    types: InstanceTypes,
    notices: Notices,
    *,
    is_only: bool,
) -> Pool:
    """Return the pool with reserved offers. `listed` has the instance type and zone of each of its reservations.

    With `is_only`, the pool allows nothing else, and its on-demand offers only show what could be reserved.
    """
    given = pool.given.values()
    used = Counter((machine.name, offer.zone) for machine, offer in given if offer.capacity_type == RESERVED)
    places = {*listed, *used}
    machines = []
    for machine in pool.types:
        zones = [zone for zone in pool.spec.zones if (machine.name, zone) in places or (is_only and not places)]
        reserved = [Offer(zone, RESERVED, _price(types, machine.name, zone)) for zone in zones]
        if offers := (*(() if is_only else machine.offers), *reserved):
            machines.append(replace(machine, offers=offers))
    result = replace(pool, types=tuple(machines))
    if not result.preferred_types:
        result = replace(result, last_resort={})
    prices = {
        (machine.name, offer): offer.price * _NEARLY_FREE
        for machine in result.all_types
        for offer in machine.offers
        if offer.capacity_type == RESERVED
    }
    if not prices:
        return result
    # Karpenter fills reservations first, so a pool that has other nodes to fall back on shows their size.
    is_sized = bool(given) and not is_only
    size = "as many instances as the snapshot shows" if is_sized else "any number of instances"
    gap = new_gap(
        "reservation-size",
        f"{pool.origin}: the capacity reservations for {some_of(sorted({name for name, _ in prices}))} are "
        f"taken to hold {size}",
        remedy="" if is_sized else None,
        bears_on="Nothing" if is_sized or pool.spec.limits else "Nodes",
    )
    notices.gap(gap)
    return replace(result, assumed_prices=prices, reserved={each: used[each] for each in places} if is_sized else {})


def _price(types: InstanceTypes, name: str, zone: str) -> float:
    price = types.price(name, zone, ON_DEMAND)
    return (types.estimate(name, zone, RESERVED) or 0.0) if price is None else price


def with_commitments(book: PriceBook, pools: Sequence[Pool]) -> PriceBook:
    """Return the price book with the dump's reserved instances, so that removing such a node saves nothing."""
    own = {each.offering.instance_type for each in book.commitments}
    counts = Counter(
        (machine.name, offer)
        for pool in pools
        for machine, offer in pool.given.values()
        if offer.capacity_type == RESERVED and machine.name not in own
    )
    more = [Commitment(Offering(name, at.zone, RESERVED), count, at.price) for (name, at), count in counts.items()]
    return replace(book, commitments=(*book.commitments, *more)) if more else book
