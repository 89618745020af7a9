"""Count against a quota what a sync adds to the workloads that a change does not resize."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import msgspec

from stowplan_autoscaling.cluster.admission.amounts import Amounts, add, listed, masked, texts
from stowplan_autoscaling.cluster.admission.limit_range import apply_defaults
from stowplan_autoscaling.cluster.admission.pod_usage import PodUsages
from stowplan_autoscaling.cluster.objects.quota import (
    UNSYNCED,
    LimitRange,
    ResourceQuota,
    Unsynced,
    default_limit_range,
)
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.fitting.snapshot import Object, key_of
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.loading.owners import put
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.text.terms import Term
from stowplan_scheduler.defaulting import default_pod
from stowplan_scheduler.quantity import QuantityError


class Pods(NamedTuple):
    """The spec of a workload's pods, and their number."""

    spec: Object
    replicas: int


class Growth(NamedTuple):
    """A workload's pods in the snapshot, and after a sync."""

    workload: Key
    before: Pods
    after: Pods
    needs_no_surge: bool
    """Whether only its new replicas let a rollout finish without room for one more pod."""


def with_growth(
    quota: Object, growth: Sequence[Growth], cluster: Sequence[Object], warnings: list[str]
) -> Object | None:
    """Return a quota that notes how much more of it the workloads use, or None if they use no more."""
    key, grown, shrunk, easier = key_of(quota), [], [], []
    ranges = [value for value in cluster if value["kind"] == "LimitRange" and key_of(value).namespace == key.namespace]
    total: Amounts = {}
    for workload, before, after, needs_no_surge in growth:
        try:
            old, new = (_charge(pods.spec, quota, ranges) for pods in (before, after))
        except (msgspec.ValidationError, QuantityError):
            # The loader reports a malformed object of the snapshot, with its file and field.
            return None
        added: Amounts = {}
        add(added, new, after.replicas)
        add(added, old, -before.replicas)
        add(total, added)
        if any(amount.nanos > 0 for amount in added.values()):
            grown.append(str(workload))
        elif any(amount.nanos < 0 for amount in added.values()):
            shrunk.append(str(workload))
        differences = [new[resource].nanos - old[resource].nanos for resource in old if resource in new]
        has_smaller_pods = any(differences) and max(differences) <= 0
        if needs_no_surge or has_smaller_pods:
            easier.append(str(workload.simulated))
    total = {resource: amount for resource, amount in total.items() if amount.nanos > 0}
    if not total:
        if shrunk:
            freed = f"{Term.BASE} frees room of {key} by shrinking {some_of(shrunk)}"
            warnings.append(f"{freed}. That counts only once a new snapshot shows it")
        return None
    lacking = f"the snapshot lacks what {Term.BASE} adds to {some_of(grown)} ({listed(total)})"
    warnings.append(f"{lacking}, so that counts as used of {key}")
    unsynced = Unsynced(used=texts(total), easier_rollouts=tuple(easier))
    noted: Object = put(quota, ("metadata", "annotations", UNSYNCED), msgspec.json.encode(unsynced).decode())
    return noted


def _charge(pod_spec: Object, quota: Object, ranges: Sequence[Object]) -> Amounts:
    """Return what one pod uses of a quota, once the LimitRanges have given it its defaults."""
    bounds = msgspec.convert(without_nulls(quota), ResourceQuota).spec
    defaults = [default_limit_range(msgspec.convert(without_nulls(value), LimitRange)) for value in ranges]
    pod = msgspec.convert(without_nulls({"spec": pod_spec}), ClusterPod)
    spec, _ = apply_defaults(default_pod(pod).spec, defaults)
    usage = PodUsages(1).of(ClusterPod(spec=spec))
    return masked(dict(usage.amounts), bounds.hard) if all(map(usage.matches, bounds.requirements)) else {}
