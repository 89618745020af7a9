"""Advice for the workloads that a usual fix does not suit. Each function returns "" for all others."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.operators import OPERATORS
from stowplan_autoscaling.inputs.needs import MIN_READY, Need
from stowplan_autoscaling.inputs.spec.errors import some_of

_ONLY_ONE: Final = {
    "strategy": "its update strategy says that two pods must not run at once",
    "disk": "its ReadWriteOnce volume serves one node",
}
_SPARE: Final = "add a replica beyond those that it needs"
_REBUILD: Final = "keep enough members in other zones, and rebuild a lost one on a new volume"


def repair_first(need: Need) -> str:
    """Return the advice for a workload that had lost its redundancy before a drill."""
    return "repair its unhealthy pods, which have used up its redundancy" if need.unhealthy else ""


def instead_of_replicas(need: Need) -> str:
    """Return the advice for downtime that a second replica does not cure."""
    if need.singleton and not need.peers:
        return f'accept the downtime with the annotation {MIN_READY}: "0", since {_ONLY_ONE[need.singleton]}'
    if need.has_data and need.replicas <= 1:
        return f"turn on replication in {need.manager or 'its configuration'}. More pods alone do not share its state"
    return _SPARE if need.ready >= max(need.replicas, 2) else ""


def instead_of_second_replica(need: Need) -> str:
    """Return the same, or the setting with which a known operator protects its pods."""
    if need.operator and (need.peers or not need.singleton):
        return OPERATORS[need.operator].protect
    return instead_of_replicas(need)


def instead_of_budget(need: Need) -> str:
    """Return the advice for an eviction that a second replica and a new budget do not cure."""
    if (advice := instead_of_second_replica(need)) or not need.budgets:
        return advice
    if need.replicas <= 1:
        return "" if need.is_plain else "run at least 2 replicas, so that its PodDisruptionBudget can keep one"
    return f"have {some_of(need.budgets)} keep {need.ready} available, and check the readiness probe"


def instead_of_spread(need: Need) -> str:
    """Return the advice for a lost node that a spread constraint does not cure."""
    if (advice := instead_of_second_replica(need)) or not need.has_data:
        return advice
    return "spread the members over nodes and zones. One that changes its zone needs a new volume"


def instead_of_scaling_out(need: Need) -> str:
    """Return the advice for an overloaded workload that may have only one pod."""
    return f"give its pod more CPU, since {_ONLY_ONE[need.singleton]}" if need.singleton else ""


def instead_of_replication(need: Need) -> str:
    """Return the advice for a lost volume whose data other replicas have."""
    return _REBUILD if need.replicas > 1 else ""


def instead_of_node(need: Need) -> str:
    """Return the advice for a member of a group that is tied to a lost zone."""
    return _REBUILD if need.peers else ""


def _cannot_spare_a_pod(need: Need) -> bool:
    """Return whether an eviction means downtime that another replica would not simply cure."""
    return need.ready > 0 and (bool(need.singleton) or (need.has_data and need.ready >= need.replicas))


def instead_of_unprotecting(need: Need) -> str:
    """Return the advice for a workload that needs its annotation against evictions."""
    if _cannot_spare_a_pod(need):
        return "an eviction may take it down, so keep the annotation and delete its pods in a maintenance window"
    return ""


def instead_of_opening_budget(need: Need) -> str:
    """Return the advice for a workload that needs a budget which allows no eviction."""
    if need.operator:
        if need.unhealthy and OPERATORS[need.operator].role_labels:
            return f"repair the unhealthy instance. Until then {need.operator} does not switch over"
        return OPERATORS[need.operator].unblock
    if need.manager:
        return f"allow for maintenance in {need.manager}, since its operator would undo an edit"
    if _cannot_spare_a_pod(need):
        return "no pod can go without downtime, so keep the budget and delete the pod by hand in a maintenance window"
    if need.has_data:
        return "this budget guards data: move the pods by hand, one at a time, and let the data catch up in between"
    return _SPARE if need.ready >= max(need.replicas, 2) else ""


def instead_of_faster_drains(need: Need) -> str:
    """Return the advice for a workload that must lose its pods one at a time."""
    if need.has_data or need.ready > 1:
        return "keep this budget, which guards data, and get the replacement pods ready sooner"
    return ""


def instead_of_evicting_unhealthy(need: Need) -> str:
    """Return the advice for a workload whose drain would still be blocked, or unsafe, without its unhealthy pods."""
    is_enough = need.unhealthy >= need.replicas and not need.has_data and not need.manager
    return "" if is_enough else "repair the unhealthy pods. The budget protects those that are left"
