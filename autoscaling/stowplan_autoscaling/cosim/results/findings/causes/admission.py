"""Causes for which the API server refuses a pod: quotas, LimitRanges and PriorityClasses."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from difflib import get_close_matches
from typing import Final

from stowplan_autoscaling.cluster.admission.limit_range import apply_defaults, complaint
from stowplan_autoscaling.cluster.objects.quota import CONTAINER, LimitRange, ResourceQuota
from stowplan_autoscaling.cosim.edits.remedy import Problem, Remedy, Setting
from stowplan_scheduler.objects import Pod, PodSpec, key_of
from stowplan_scheduler.quantity import parse_quantity

from .cause import Cause, Fix
from .constraint import Constraint, Evidence, Shortfall
from .room import quantity
from .traits import Trait

_NEW_QUOTA: Final = "hard."
"""Evidence whose key is this prefix and a resource has the amount that a quota needs."""
_NEW_MAXIMUM: Final = "limits["
"""Evidence whose key is such a path in a LimitRange has the maximum that the pods need."""


def quota_evidence(
    quota: ResourceQuota,
    total: Mapping[str, int],
    per_pod: Mapping[str, int],
    used: Mapping[str, int],
    extra: Mapping[str, int] | None = None,
) -> Evidence:
    """Return why a quota refuses a workload's pods, or nothing if it has room for them.

    The amounts are in nanos: the `total` of the namespace once the workload has all replicas, and what is `used` now.
    The new quota has room for `extra` beyond that total, or else for one more pod, which a rollout needs.
    """
    extra = extra or per_pod
    evidence: Evidence = {}
    for resource, hard in (quota.spec.hard or {}).items():
        if not extra.get(resource):
            continue
        needed = max(total[resource], used.get(resource, 0) + per_pod.get(resource, 0))
        enough = max(needed, total[resource] + extra[resource])
        if enough > parse_quantity(hard):
            evidence[_NEW_QUOTA + resource] = quantity(resource, enough)
        if per_pod.get(resource) and needed > parse_quantity(hard):
            name, asked = f"ResourceQuota {key_of(quota.metadata)}", quantity(resource, needed)
            evidence |= Shortfall("quota", by=name, resource=resource, asked=asked, room=str(hard)).evidence
    return evidence if "reason" in evidence else {}


def _higher_bounds(problem: Problem) -> Remedy:
    rule = Constraint.of(problem.evidence).by
    amounts = {key: amount for key, amount in problem.evidence.items() if key.startswith((_NEW_QUOTA, _NEW_MAXIMUM))}
    return Remedy(settings=[Setting(rule, f"spec.{key}", str(amount)) for key, amount in amounts.items()])


def refusal_evidence(
    pod: Pod, priority_classes: Collection[str], limit_ranges: Iterable[LimitRange], message: str
) -> Evidence:
    """Return why admission refuses a pod with this message, before any quota is asked."""
    name = pod.spec.priority_class_name
    if name and name not in priority_classes and not name.startswith("system-"):
        similar = get_close_matches(name, priority_classes, n=1)
        return Constraint("priority-class", said=name, meant=next(iter(similar), "")).evidence
    own = [bounds for bounds in limit_ranges if bounds.metadata.namespace == pod.metadata.namespace]
    spec, _ = apply_defaults(pod.spec, own)
    said = message.rpartition("is forbidden: ")[2]
    for bounds in own:
        if complaint(spec, bounds):
            found = Constraint("limit-range", by=f"LimitRange {key_of(bounds.metadata)}", said=said)
            return found.evidence | _needed_maxima(spec, bounds)
    return Constraint("refused", said=said).evidence


def _needed_maxima(spec: PodSpec, bounds: LimitRange) -> Evidence:
    """Return the largest limit of a container for each maximum that it exceeds."""
    needed: Evidence = {}
    limits = [container.resources.limits or {} for container in (*spec.containers, *spec.init_containers)]
    for index, item in enumerate(bounds.spec.limits):
        for resource, most in item.max.items():
            largest = max((amounts.get(resource, 0) for amounts in limits), key=parse_quantity)
            if item.type == CONTAINER and parse_quantity(largest) > parse_quantity(most):
                needed[f"{_NEW_MAXIMUM}{index}].max.{resource}"] = str(largest)
    return needed


_RAISE_QUOTA: Final = Fix("raise the ResourceQuota", _higher_bounds)

REASONS: Final = {
    "quota": Cause("{by} allows {room} of {resource}, and {asked} is needed", _RAISE_QUOTA),
    "priority-class": Cause(
        "the PriorityClass {said} does not exist{meant: (the cluster has %)}", "add the PriorityClass {said}"
    ),
    "limit-range": Cause("{by} refuses them ({said})", Fix("raise the maximum of {by}", _higher_bounds)),
    "refused": Cause("the API server refuses them ({said})"),
}

SHORTAGES: Final = {
    "quota": Cause("a ResourceQuota refuses more pods{detail: (%)}", _RAISE_QUOTA, traits=Trait.REFUSED),
    "not-created": Cause("no pod can be created{detail: (%)}", traits=Trait.REFUSED),
}
