"""Recorded prices and instance types become a price book and a catalog."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from typing import Any, Final

import numpy as np

from stowplan_autoscaling.questions.fitting.history import History, Signal, largest
from stowplan_autoscaling.questions.fitting.output import Output, quantity
from stowplan_autoscaling.supply.pools import ON_DEMAND, SPOT

PRICE_SIGNALS: Final = (
    Signal.OFFERING_PRICES,
    Signal.TYPE_CORES,
    Signal.TYPE_MEMORY,
    Signal.NODE_COST,
    Signal.NODE_IS_SPOT,
)
"""The signals that `price_specs` reads."""


def price_specs(history: History, running: Collection[str], out: Output) -> dict[str, Any]:
    """Return spec.prices and spec.instanceTypesFile, as far as Karpenter's or OpenCost's series give them.

    `running` has the instance types of the snapshot's nodes.
    """
    spec: dict[str, Any] = {}
    # Karpenter prices every type, so its figures compare like with like; OpenCost knows only those that ran.
    prices = _of_karpenter(history) or _of_opencost(history)
    cores = largest(history.of(Signal.TYPE_CORES), "instance_type")
    memory = largest(history.of(Signal.TYPE_MEMORY), "instance_type")
    priced = {name for name, _, _ in prices}
    shapes = [
        (key[0], int(cores[key]), round(memory[key] / 2**20))
        for key in sorted(cores.keys() & memory.keys())
        if key[0] in priced and cores[key] >= 1
    ]
    if shapes:
        spec["instanceTypesFile"] = out.table("instance-types.csv", ("name", "vcpus", "memory_mib"), shapes)
    known = {*running, *(name for name, _, _ in shapes)}
    rows = [(*key, quantity(price)) for key, price in sorted(prices.items()) if key[0] in known and price > 0]
    if rows:
        spec["prices"] = {"file": out.table("prices.csv", ("type", "zone", "capacityType", "price"), rows)}
    return spec


def _of_karpenter(history: History) -> dict[tuple[str, str, str], float]:
    return {
        (each.label("instance_type"), each.label("zone"), each.label("capacity_type")): float(each.values.mean())
        for each in history.of(Signal.OFFERING_PRICES)
        if each.label("capacity_type") in {ON_DEMAND, SPOT}
    }


def _of_opencost(history: History) -> dict[tuple[str, str, str], float]:
    is_spot = largest(history.of(Signal.NODE_IS_SPOT), "node")
    found: dict[tuple[str, str, str], list[float]] = defaultdict(list)
    for each in history.of(Signal.NODE_COST):
        terms = SPOT if is_spot.get((each.label("node"),)) else ON_DEMAND
        if each.label("instance_type"):
            found[each.label("instance_type"), "", terms].append(float(each.values.mean()))
    return {key: float(np.mean(prices)) for key, prices in found.items()}
