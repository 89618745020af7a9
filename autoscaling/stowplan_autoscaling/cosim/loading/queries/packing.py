"""Tell from the objects alone whether packing, or a shorter timer, could let the nodes of a pool go."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.schedulers.assigning import scheduler_name
from stowplan_autoscaling.inputs.managed_schedulers.provider import packs, strategy_of
from stowplan_autoscaling.inputs.spec.node_pools import NEVER
from stowplan_autoscaling.inputs.spec.values import parse_duration
from stowplan_autoscaling.supply.cluster_autoscaler.pods import SAFE_TO_EVICT, is_local
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down.eligibility import is_disabled
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT, TRUE
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

from .amounts import COMPUTE, GPUS

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.supply.pools import Pool

    from .placement import Placement

_SHORT_UNNEEDED_TIME: Final = 300.0
_SHORT_CONSOLIDATE_AFTER: Final = 60.0


class RemovalTimer(NamedTuple):
    """For how many `seconds` an empty node stays. The fix of the `cause` of node-kept makes that `shorter`."""

    cause: str
    seconds: float
    shorter: float


def removal_timer(pool: Pool, loaded: LoadedSimulation) -> RemovalTimer:
    """Return the timer of a pool's autoscaler. One that never ends has no seconds, since no wait is too long."""
    if autoscaler := loaded.spec.supply.cluster_autoscaler:
        seconds = (pool.spec.autoscaling or autoscaler).scale_down_unneeded_time / 1e9
        return RemovalTimer("unneeded-time", seconds, _SHORT_UNNEEDED_TIME)
    after = pool.spec.disruption.consolidate_after
    seconds = 0.0 if after == NEVER else parse_duration(after) / 1e9
    return RemovalTimer("consolidate-after", seconds, _SHORT_CONSOLIDATE_AFTER)


def keeps_empty_nodes(pool: Pool, placement: Placement) -> bool:
    """Return whether no node of a pool would go even if it had no pod."""
    if pool.replicas is not None or placement.loaded.spec.supply.none is not None:
        return True
    return all(cause_of_node(placement, node, np.zeros(4), is_empty=True) for node in pool.given)


def is_packable(template: Mapping[str, Any], owner_kind: str, pool: Pool, loaded: LoadedSimulation) -> bool:
    """Return whether the default scheduler spreads such pods by its own choice, and no autoscaler undoes that."""
    profile = loaded.profiles.get(DEFAULT_SCHEDULER_NAME)
    if profile is None or packs(strategy_of(profile)) or scheduler_name(template) != DEFAULT_SCHEDULER_NAME:
        return False
    return not asks_for_own_node(at(template, "spec")) and not _may_be_moved(template, owner_kind, pool, loaded)


def asks_for_own_node(spec: Mapping[str, Any]) -> bool:
    """Return whether a rule keeps such pods apart. Even a preferred one outweighs the score for packing."""
    apart = at(spec, "affinity", "podAntiAffinity")
    preferred = entries(apart, "preferredDuringSchedulingIgnoredDuringExecution")
    terms = [
        *entries(apart, "requiredDuringSchedulingIgnoredDuringExecution"),
        *(at(term, "podAffinityTerm") for term in preferred),
        *entries(spec, "topologySpreadConstraints"),
    ]
    ports = (port for container in entries(spec, "containers") for port in entries(container, "ports"))
    return any(term.get("topologyKey") == HOSTNAME_LABEL for term in terms) or any("hostPort" in port for port in ports)


def _may_be_moved(template: Mapping[str, Any], owner_kind: str, pool: Pool, loaded: LoadedSimulation) -> bool:
    annotations = at(template, "metadata", "annotations")
    autoscaler = loaded.spec.supply.cluster_autoscaler
    if autoscaler is None:
        return annotations.get(DO_NOT_DISRUPT) != TRUE and pool.spec.disruption.consolidation_policy != "WhenEmpty"
    if SAFE_TO_EVICT in annotations:
        return bool(annotations[SAFE_TO_EVICT] == TRUE)
    keeps_disks = (pool.spec.autoscaling or autoscaler).skip_nodes_with_local_storage
    has_disk = any(map(is_local, entries(at(template, "spec"), "volumes")))
    return owner_kind == "Job" and not (keeps_disks and has_disk)


def cause_of_node(placement: Placement, name: str, requested: Floats, *, is_empty: bool) -> str:
    """Return the setting of a node or its pool that keeps it while its pods request so much, or ""."""
    node, pool = placement.nodes[name], placement.pool_of[name].spec
    if (autoscaler := placement.loaded.spec.supply.cluster_autoscaler) is not None:
        shares = requested / placement.allocatable[name].clip(min=1e-9)
        used = shares[GPUS] if placement.allocatable[name][GPUS] else shares[COMPUTE].max()
        applies = {
            "scale-down-off": not autoscaler.scale_down_enabled,
            "scale-down-disabled": is_disabled(node),
            "utilization-threshold": used > (pool.autoscaling or autoscaler).scale_down_utilization_threshold,
        }
    else:
        reason = "Empty" if is_empty else "Underutilized"
        budgets = [budget for budget in pool.disruption.budgets if not budget.reasons or reason in budget.reasons]
        applies = {
            "do-not-disrupt": node.metadata.annotations.get(DO_NOT_DISRUPT) == TRUE,
            "consolidation-disabled": pool.disruption.consolidate_after == NEVER,
            "when-empty": pool.disruption.consolidation_policy == "WhenEmpty" and not is_empty,
            "disruption-budget": any(budget.nodes in {"0", "0%"} and not budget.schedule for budget in budgets),
        }
    return next((cause for cause, is_kept in applies.items() if is_kept), "")
