"""Price the nodes of a loaded simulation, or of a history, with the price book's commitments."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.inputs.prices.book import Offering, PriceBook, PricedNode
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def priced_nodes(loaded: LoadedSimulation) -> dict[str, PricedNode]:
    """Return the initial nodes that have a price, by name, as a run bills them."""
    pooled = {name: given for pool in loaded.pools for name, given in pool.given.items()}
    priced = {}
    for node in loaded.of("Node"):
        if node.name in pooled:
            machine, offer = pooled[node.name]
            instance_type = machine.name
        elif node.name in loaded.node_offers:
            offer = loaded.node_offers[node.name]
            instance_type = labels_of_node(node).get(INSTANCE_TYPE_LABEL, "")
        else:
            continue
        priced[node.name] = PricedNode(Offering(instance_type, offer.zone, offer.capacity_type), offer.price)
    return priced


def initial_rate(loaded: LoadedSimulation) -> float:
    """Return what the initial nodes cost per hour, commitments included."""
    return loaded.prices.hourly(Counter(priced_nodes(loaded).values()))


def hourly_curve(book: PriceBook, counts: Mapping[PricedNode, NDArray[np.float64]]) -> NDArray[np.float64]:
    """Return the hourly cost at each of some moments. `counts` has the number of nodes of each sort at each."""
    table = np.column_stack(list(counts.values())).round().astype(int)
    rows = list(map(tuple, table.tolist()))
    costs = {row: book.hourly(dict(zip(counts, row, strict=True))) for row in dict.fromkeys(rows)}
    return np.array([costs[row] for row in rows], dtype=np.float64)
