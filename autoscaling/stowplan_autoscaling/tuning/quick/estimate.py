"""Estimate what advice saves, as the whole nodes by which the constraints that hold each pool fall."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from stowplan_autoscaling.experiment.monthly.conditions import initial_rate
from stowplan_autoscaling.experiment.pricing.holds import PoolHold, pool_holds
from stowplan_autoscaling.experiment.pricing.placement import CPU, MEMORY, Placement
from stowplan_autoscaling.experiment.pricing.pool_use import is_autoscaled
from stowplan_autoscaling.experiment.pricing.recorded import RecordedCluster
from stowplan_autoscaling.experiment.run_tables import Floats

_FEW_PODS: Final = 8
"""Where fewer pods than this fill a node, their number bounds the nodes, and not only their sum."""
_DIGITS: Final = 6


def hourly_saving(before: RecordedCluster, after: RecordedCluster) -> float:
    """Return the price of the nodes that can go, less that of the nodes that are added."""
    placement, saving = before.placement, 0.0
    added = float(before.node_counts.values.max() - before.node_counts.values[0])
    for old, new in zip(pool_holds(before), pool_holds(after), strict=True):
        if not (nodes := autoscaled_nodes(placement, old)):
            continue
        fall = np.floor(np.minimum(old.needed - new.needed, _packed(old) - _packed(new)).round(_DIGITS))
        if placement.loaded.recording is not None:
            # Pending pods force nodes that the pool never had.
            fall = np.minimum(fall, len(old.nodes) + added - np.ceil(_packed(new)))
        rise = np.ceil(_packed(new)) - np.ceil(_packed(old))
        count = float(fall.clip(min=0).mean() - rise.clip(min=0).mean())
        saving += count * _node_price(placement, nodes, math.ceil(count))
    return saving


def autoscaled_nodes(placement: Placement, hold: PoolHold) -> list[str]:
    """Return the nodes of a pool that an autoscaler may remove."""
    pools = placement.pool_of
    return [node for node in hold.nodes if node in pools and is_autoscaled(pools[node], placement.loaded)]


def _packed(hold: PoolHold) -> Floats:
    """Return the nodes that a pool needs at each sample, given that a node takes only so many large pods."""
    nodes = hold.needed
    for resource in (CPU, MEMORY):
        for most in range(1, _FEW_PODS):
            least_size = hold.offered[resource] / (most + 1)
            large = sum(pods.number for pods in hold.workloads.values() if pods.size[resource] > least_size)
            nodes = np.maximum(nodes, large / most)
    return nodes.round(_DIGITS)


def _node_price(placement: Placement, nodes: Sequence[str], removed: int) -> float:
    """Return the mean hourly price of the nodes, less what commitments still charge once some are removed."""
    loaded = placement.loaded
    prices = {node: placement.pool_of[node].given[node][1].price for node in nodes}
    mean = sum(prices.values()) / len(nodes)
    gone = nodes[: max(removed, 0)]
    if not loaded.prices.commitments or not (listed := sum(prices[node] for node in gone)):
        return mean
    remaining = replace(loaded, objects=tuple(node for node in loaded.of("Node") if node.name not in gone))
    return mean * (initial_rate(loaded) - initial_rate(remaining)) / listed
