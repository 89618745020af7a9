"""Tell whether commitments make a pool's next node cost other than its mean node."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.queries.node_prices import priced_nodes
from stowplan_autoscaling.inputs.prices.book import Offering, PricedNode

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_SAME_PRICE: Final = 0.05
"""The next node costs the mean if their prices differ by at most this share."""


def next_node_costs_the_mean(loaded: LoadedSimulation, nodes: Sequence[str], fewest: float) -> bool:
    """Return whether every node that a pool may lose or gain changes the bill by its share of that bill.

    `nodes` are the pool's initial nodes, and `fewest` is how many it needs at its lowest load. A node above a
    commitment costs its list price, and one within it costs nothing, whereas the mean lies between the two.
    """
    book = loaded.prices
    if not book.commitments:
        return True
    priced = priced_nodes(loaded)
    running = Counter(priced.values())
    bill, listed = book.hourly(running), sum(node.price for node in priced.values())
    if not listed:
        return False

    def costs_the_mean(change: Counter[PricedNode]) -> bool:
        after = running.copy()
        after.update(change)
        at_the_mean = sum(node.price * count for node, count in change.items()) * bill / listed
        return math.isclose(book.hourly(after) - bill, at_the_mean, rel_tol=_SAME_PRICE, abs_tol=1e-9)

    own = Counter(priced[name] for name in nodes if name in priced)
    leaving = max(len(nodes) - math.floor(fewest), 0) + 1
    losses = [Counter({node: -min(count, leaving)}) for node, count in own.items()]
    committed_types = {commitment.offering.instance_type for commitment in book.commitments}
    gains = [
        Counter([PricedNode(Offering(machine.name, offer.zone, offer.capacity_type), offer.price)])
        for pool in loaded.pools
        if not pool.given.keys().isdisjoint(nodes)
        for machine in pool.types
        if machine.name in committed_types
        for offer in machine.offers
    ]
    return all(map(costs_the_mean, (*losses, *gains)))
