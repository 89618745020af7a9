"""Estimate from their requests what advice does to the nodes of the pools."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.amounts import CPU, MEMORY
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.inputs.keys import runs_on_every_node
from stowplan_autoscaling.questions.judge.pricing.fluidity import may_get_own_nodes, why_not_fluid
from stowplan_autoscaling.questions.judge.pricing.holds import PoolHold, pool_holds
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.runs.measures.pool_use import is_autoscaled
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats, Held

_FEW_PODS: Final = 8
"""Where fewer pods than this fill a node, their number bounds the nodes, and not only their sum."""
_DIGITS: Final = 6
_SMALL_SHARE: Final = 0.05
"""If a pool's requests move by more than this share, its packing changes, and only runs show its nodes."""


def saving_by_requests(before: RecordedCluster, after: RecordedCluster, changed: Collection[str]) -> float | None:
    """Return the hourly saving, or None unless each changed workload is in a pool whose requests set its price."""
    placement, saving, unpriced = before.placement, 0.0, set(changed)
    if not placement.pool_of or any(map(runs_on_every_node, changed)):
        return None
    for old, new in zip(pool_holds(before), pool_holds(after), strict=True):
        own = old.workloads.keys() & set(changed)
        if not own:
            continue
        if why_not_fluid(old, own) or why_not_fluid(new, own) or new.held_by("kept").any():
            return None
        if np.any(np.abs(_requested(new) - _requested(old)) > _SMALL_SHARE * _requested(old)):
            return None
        if any(may_get_own_nodes(placement, new, name) for name in own):
            return None
        cost = sum(placement.pool_of[node].given[node][1].price for node in autoscaled_nodes(placement, old))
        saving += cost * float(1 - new.needed.mean() / old.needed.mean())
        unpriced -= own
    return None if unpriced else saving


def freed_nodes(before: RecordedCluster, after: RecordedCluster) -> Held:
    """Return by how many whole nodes the need of the autoscaled pools falls, over time. Runs may keep more."""
    falls = [
        np.ceil(_packed(old)) - np.ceil(_packed(new))
        for old, new in zip(pool_holds(before), pool_holds(after), strict=True)
        if autoscaled_nodes(before.placement, old)
    ]
    fall = np.sum(falls, axis=0) if falls else np.zeros(1)
    length = before.placement.loaded.spec.duration / 1e9
    return Held(np.linspace(0.0, length, len(fall), endpoint=False), fall)


def _requested(hold: PoolHold) -> Floats:
    return sum((pods.size * pods.number.mean() for pods in hold.workloads.values()), np.zeros(2))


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
