"""Replaces the usual fix of a finding where it goes against what a workload needs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.inputs.needs import MIN_READY, ONE_POD, Need
from stowplan_autoscaling.loading.operators import OPERATORS
from stowplan_autoscaling.results.report import Finding
from stowplan_autoscaling.spec.errors import some_of

from . import merged
from .wording import usual_fix

_ABOUT_DOWNTIME: Final = ("no-ready-pod", "single-replica-moved", "drill-down")
_WITH_NEED: Final = (*_ABOUT_DOWNTIME, "drill-not-recovered")
_NOT_BY_REPLICAS: Final = (
    "preemption",
    "preempted",
    "node-pressure",
    "oom",
    "probe",
    "unschedulable",
    "not-created",
    "not-started",
)
"""More replicas or a budget are the usual fix for every other cause of downtime."""
_BY_EVICTION: Final = (
    "",
    "expiry",
    "consolidation",
    "drift",
    "upgrade",
    "scale-down",
    "static-pool",
    "drained-together",
    "single-replica",
)
"""The usual fix for these causes of downtime adds a budget."""
_BY_LOAD: Final = (
    "fixed-replicas",
    "too-few-left",
    "hpa-lag",
    "pod-start-up",
    "node-start-up",
    "overloaded",
    "throttled",
)
_BY_BUDGET: Final = ("pdb", "pdb-waits", "pdb-unhealthy")
_ONLY_ONE: Final = {
    "strategy": "its update strategy says that two pods must not run at once",
    "disk": "its ReadWriteOnce volume serves one node",
}


def respecting(found: Finding, needs: Mapping[str, Need]) -> Finding:
    """Return the finding with the need of its workloads, and with a fix that suits each of them."""
    evidence = dict(found.evidence)
    if found.code in _WITH_NEED and found.objects:
        first, *others = (needs.get(name, ONE_POD) for name in found.objects)
        if (needed := max(each.ready for each in (first, *others))) > 1:
            evidence["needed"] = needed
        if first.ready > 1 or first.singleton or first.unhealthy or first.manager:
            evidence["need"] = f"{found.objects[0] if others else 'it'} {first.text}"
    groups = by_advice(found, needs)
    if len(groups) > 1:
        evidence["advice"] = ". ".join(
            f"{some_of(names)}: {text or usual_fix(found)}" for text, names in groups.items()
        )
    elif any(groups):
        [evidence["advice"]] = groups
    return found if evidence == found.evidence else merged([replace(found, evidence=evidence)])


def by_advice(found: Finding, needs: Mapping[str, Need]) -> dict[str, list[str]]:
    """Group the objects of a finding by the advice that replaces its usual fix. It is "" where that fix is right."""
    groups: dict[str, list[str]] = defaultdict(list)
    for name in found.objects:
        need, text = needs.get(name, ONE_POD), ""
        if found.cause in _BY_BUDGET:
            texts = (_for_budget(found.cause, each) for each in needs.values() if name in each.budgets)
            text = next(filter(None, texts), "")
        elif found.code in {"drill-down", "drill-not-recovered"} and need.unhealthy:
            text = "repair its unhealthy pods, which have used up its redundancy"
        elif found.code in _ABOUT_DOWNTIME and found.cause not in _NOT_BY_REPLICAS:
            text = _for_downtime(found.cause, need)
        elif (found.cause == "volume" and need.replicas > 1) or (found.cause == "no-node" and need.peers):
            text = "keep enough members in other zones, and rebuild a lost one on a new volume"
        elif found.code == "upgrade-blocked" and found.cause == "do-not-disrupt" and _cannot_spare_a_pod(need):
            text = "an eviction may take it down, so keep the annotation and delete its pods in a maintenance window"
        elif found.cause in _BY_LOAD and need.singleton:
            text = f"give its pod more CPU; {_ONLY_ONE[need.singleton]}"
        groups[text].append(name)
    return groups


def _cannot_spare_a_pod(need: Need) -> bool:
    """Return whether an eviction means downtime that another replica would not simply cure."""
    return need.ready > 0 and (bool(need.singleton) or (need.has_data and need.ready >= need.replicas))


def _for_budget(cause: str, need: Need) -> str:
    if cause == "pdb-unhealthy":
        is_enough = need.unhealthy >= need.replicas and not need.has_data and not need.manager
        return "" if is_enough else "repair the unhealthy pods; the budget protects those that are left"
    if cause == "pdb" and need.operator:
        if need.unhealthy and OPERATORS[need.operator].role_labels:
            return f"repair the unhealthy instance; until then {need.operator} does not switch over"
        return OPERATORS[need.operator].unblock
    if cause == "pdb-waits":
        is_guard = need.has_data or need.ready > 1
        return "keep this budget, which guards data, and get the replacement pods ready sooner" if is_guard else ""
    if need.manager:
        return f"allow for maintenance in {need.manager}; its operator would undo an edit"
    if _cannot_spare_a_pod(need):
        return "no pod can go without downtime, so keep the budget and delete the pod by hand in a maintenance window"
    if need.has_data:
        return "this budget guards data: move the pods by hand, one at a time, and let the data catch up in between"
    return "add a replica beyond those that it needs" if need.ready >= max(need.replicas, 2) else ""


def _for_downtime(cause: str, need: Need) -> str:
    if need.singleton and not need.peers:
        accept = f'accept the downtime with the annotation {MIN_READY}: "0"'
        return f"{accept}; {_ONLY_ONE[need.singleton]}"
    if need.operator and cause in {*_BY_EVICTION, "not-spread", "node-lost"}:
        return OPERATORS[need.operator].protect
    if need.has_data and need.replicas <= 1:
        where = need.manager or "its configuration"
        return f"turn on replication in {where}; more pods alone do not share its state"
    if need.ready >= max(need.replicas, 2):
        return "add a replica beyond those that it needs"
    if need.has_data and cause in {"not-spread", "node-lost"}:
        return "spread the members over nodes and zones; one that changes its zone needs a new volume"
    if need.budgets and cause in _BY_EVICTION and cause != "single-replica":
        if need.replicas <= 1:
            return "" if need.is_plain else "run at least 2 replicas, so that its PodDisruptionBudget can keep one"
        return f"have {some_of(need.budgets)} keep {need.ready} available, and check the readiness probe"
    return ""
