"""Causes for which the API server refuses a pod: quotas, LimitRanges and PriorityClasses."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from difflib import get_close_matches
from typing import Final

from stowplan_autoscaling.cluster.objects.quota import ResourceQuota
from stowplan_autoscaling.edits.edit import Object
from stowplan_autoscaling.edits.remedy import Problem, Remedy, Setting, Values, on_pods
from stowplan_scheduler.objects import Pod, key_of
from stowplan_scheduler.quantity import parse_quantity

from .cause import Cause, Fix
from .constraint import Constraint, Evidence
from .room import quantity

_NEW_QUOTA: Final = "hard."
"""Evidence whose key is this prefix and a resource has the amount that a quota needs."""


def quota_evidence(
    quota: ResourceQuota, total: Mapping[str, int], per_pod: Mapping[str, int], used: Mapping[str, int]
) -> Evidence:
    """Return why a quota refuses a workload's pods, or nothing if it has room for them.

    The amounts are in nanos: the `total` of the namespace once all replicas exist, and what is `used` now. The new
    quota has room for one more pod, which a rollout needs.
    """
    evidence: Evidence = {}
    for resource, hard in (quota.spec.hard or {}).items():
        if not per_pod.get(resource):
            continue
        needed = max(total[resource], used.get(resource, 0) + per_pod[resource])
        enough = max(needed, total[resource] + per_pod[resource])
        if enough > parse_quantity(hard):
            evidence[_NEW_QUOTA + resource] = quantity(resource, enough)
        if needed > parse_quantity(hard):
            name, asked = f"ResourceQuota {key_of(quota.metadata)}", quantity(resource, needed)
            evidence |= Constraint("quota", by=name, resource=resource, asked=asked, room=str(hard)).evidence
    return evidence if "reason" in evidence else {}


def _higher_quota(problem: Problem) -> Remedy:
    quota = Constraint.of(problem.evidence).by
    amounts = {key: amount for key, amount in problem.evidence.items() if key.startswith(_NEW_QUOTA)}
    return Remedy(settings=[Setting(quota, f"spec.{key}", str(amount)) for key, amount in amounts.items()])


def refusal_evidence(pod: Pod, priority_classes: Collection[str], message: str) -> Evidence:
    """Return why admission refuses a pod with this message, before any quota is asked."""
    name = pod.spec.priority_class_name
    if name and name not in priority_classes and not name.startswith("system-"):
        typos = get_close_matches(name, priority_classes, n=1)
        return Constraint("priority-class", said=name, meant=next(iter(typos), "")).evidence
    return Constraint("refused", said=message.rpartition("is forbidden: ")[2]).evidence


def _meant_class(problem: Problem, _: Object) -> Values:
    meant = Constraint.of(problem.evidence).meant
    return {"priorityClassName": meant} if meant else {}


_RAISE_QUOTA: Final = Fix("raise the ResourceQuota", _higher_quota)

REASONS: Final = {
    "quota": Cause("{by} allows {room} of {resource}, and {asked} is needed", _RAISE_QUOTA),
    "priority-class": Cause(
        "the PriorityClass {said} does not exist", Fix("add the PriorityClass {said}", on_pods(_meant_class))
    ),
    "refused": Cause("the API server refuses them ({said})", "make the pods meet that rule"),
}

SHORTAGES: Final = {"quota": Cause("a ResourceQuota refuses more pods{detail: (%)}", _RAISE_QUOTA)}
