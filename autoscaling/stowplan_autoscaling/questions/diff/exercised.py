"""Tell the changes that a replay exercises from those that may act only once pods or nodes are replaced."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.changed_fields import rolls_out
from stowplan_autoscaling.cosim.loading.schema.fields import Use

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.supply.pools import Offer, Pool

    from .records import ChangeRecord

_ACTS_AT_ONCE: Final = re.compile(r"spec\.(disruption\b(?!\.expireAfter)|min$|size$|scale-down-|skip-nodes-with-)")
"""These settings of a pool or of its autoscaler act on the nodes that are there."""


def is_exercised(record: ChangeRecord) -> bool:
    """Return whether a replay shows all that a changed field does. A field that no rule here names does not."""
    if not record.use.is_simulated or record.bearing != "capacity" or record.target.kind == "PodDisruptionBudget":
        return True
    if record.target.kind == "VerticalPodAutoscaler":
        # A VPA that is turned off, or that evicts no pod, sizes only the next pods.
        return False
    if record.now is not None and "template" in record.leaf.keys and not rolls_out(record.now):
        return False
    if record.workloads:
        # The labels of a pod matter to the affinity of others, when those are next created.
        return record.use is not Use.PLACEMENT and "labels" not in record.leaf.keys
    return record.target.kind in {"NodePool", "Autoscaler"} and bool(_ACTS_AT_ONCE.match(record.leaf.path))


def edited_pools(before: LoadedSimulation, after: LoadedSimulation) -> set[str]:
    """Return the pools of both simulations whose next nodes a change may affect."""
    old, new = ({pool.name: pool for pool in side.pools} for side in (before, after))
    kept = old.keys() & new.keys()
    if _has_other_order(old, new) or before.spec.supply != after.spec.supply:
        return kept
    return {name for name in kept if _template(old[name]) != _template(new[name])}


def chooses_other_nodes(before: LoadedSimulation, after: LoadedSimulation) -> bool:
    """Return whether a change may make the node autoscaler prefer other nodes, although today's are still allowed."""
    old, new = ({pool.name: pool for pool in side.pools} for side in (before, after))
    if _has_other_order(old, new) or _expander(before) != _expander(after):
        return True
    return any(
        not _offers(new[name]) <= _offers(old[name]) or new[name].assumed_prices != old[name].assumed_prices
        for name in old.keys() & new.keys()
    )


def _has_other_order(old: Mapping[str, Pool], new: Mapping[str, Pool]) -> bool:
    """Return whether there is a new pool, or one with another weight or priority."""
    has_new_rival = any(not pool.given for name, pool in new.items() if name not in old)
    return has_new_rival or any(_rank(old[name]) != _rank(new[name]) for name in old.keys() & new.keys())


def _expander(loaded: LoadedSimulation) -> object:
    autoscaler = loaded.spec.supply.cluster_autoscaler
    return None if autoscaler is None else autoscaler.expander


def _offers(pool: Pool) -> set[tuple[str, Offer]]:
    return {(machine.name, offer) for machine in pool.types for offer in machine.offers}


def _rank(pool: Pool) -> tuple[int, int]:
    return pool.spec.weight, pool.spec.priority


def _template(pool: Pool) -> Pool:
    """Return a pool without its present nodes."""
    return replace(pool, given={}, drifted=frozenset(), grace_periods={})
