"""Say why a pool in mode Recommend keeps each node that it does not advise to remove."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from stowplan_autoscaling.supply.cluster_autoscaler.decisions import ScaleDownStatus, Unremovable
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down import reasons
from stowplan_autoscaling.supply.loops.pool_rules import UNDERUTILIZED

from .engine import Engine
from .running import RunningPool

_WELL_USED: Final = "its pods request more of it than spec.autoscaling.scaleDownUtilizationThreshold"
_AT_MINIMUM: Final = "the pool would fall below spec.min"
_SENTENCES: Final = {
    reasons.NOT_UNDERUTILIZED: _WELL_USED,
    reasons.MIN_SIZE_REACHED: _AT_MINIMUM,
    reasons.NO_PLACE: "its pods do not all fit on the nodes that stay",
    reasons.NOT_UNNEEDED_LONG_ENOUGH: "it has not yet been unneeded for spec.autoscaling.scaleDownUnneededTime",
    reasons.NOT_UNREADY_LONG_ENOUGH: "it has not yet been unready for long enough",
    reasons.SCALE_DOWN_DISABLED: "it has the annotation scale-down-disabled",
    reasons.ON_COMPLETION: "a pod on it may not be evicted before it completes",
}


def kept_nodes(pool: RunningPool, engine: Engine, status: ScaleDownStatus, removed: Collection[str]) -> dict[str, str]:
    """Return the reason by the node's name. Underused nodes come first, since a reader wonders about those."""
    names = sorted({node.metadata.name for node in pool.nodes} - pool.leaving - set(removed))
    found = [(name, why) for name in names if (why := _reason(name, pool, engine, status, len(removed)))]
    return dict(sorted(found, key=lambda each: each[1] == _WELL_USED))


def _reason(name: str, pool: RunningPool, engine: Engine, status: ScaleDownStatus, removals: int) -> str:
    """Return why a node stays, or "" if the last loop did not look at it."""
    definition = pool.definition
    inventory = pool.inventory
    assert definition is not None
    assert inventory is not None
    if why := status.unremovable.get(name):
        # The engine leaves a blocked node alone for five minutes, and forgets what blocked it.
        return pool.advice.kept.get(name, "") if why.reason == reasons.RECENTLY_UNREMOVABLE else _sentence(why)
    if name in status.unneeded and engine.autoscaler.drains.must_stay(engine.observer.observation.nodes[name]):
        return "the annotation do-not-disrupt or a pod's scheduler profile protects it"
    if inventory.size - removals <= definition.spec.min:
        return _AT_MINIMUM
    return "" if definition.allows(UNDERUTILIZED) else "spec.disruption does not allow its removal"


def _sentence(why: Unremovable) -> str:
    if why.pod is not None:
        return f"its pod {why.pod.pod.key} may not be evicted ({why.pod_reason})"
    return _SENTENCES.get(why.reason, why.reason)
