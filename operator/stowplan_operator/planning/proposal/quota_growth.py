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


def with_growth(
    quota: Object, growth: Sequence[Growth], cluster: Sequence[Object], warnings: list[str]
) -> Object | None:
    """Return a quota that notes how much more of it the workloads use, or None if they use no more."""
    key, names = key_of(quota), []
    ranges = [value for value in cluster if value["kind"] == "LimitRange" and key_of(value).namespace == key.namespace]
    total: Amounts = {}
    for workload, before, after in growth:
        try:
            added = _charge(after, quota, ranges)
            add(added, _charge(before, quota, ranges), -1)
        except (msgspec.ValidationError, QuantityError):
            # The loader reports a malformed object of the snapshot, with its file and field.
            return None
        add(total, added)
        if any(amount.nanos > 0 for amount in added.values()):
            names.append(workload)
    total = {resource: amount for resource, amount in total.items() if amount.nanos > 0}
    if not total:
        return None
    lacking = f"the snapshot lacks what {Term.BASE} adds to {some_of(list(map(str, names)))} ({listed(total)})"
    warnings.append(f"{lacking}, so that counts as used of {key}")
    unsynced = Unsynced(used=texts(total), workloads=tuple(str(name.simulated) for name in names))
    noted: Object = put(quota, ("metadata", "annotations", UNSYNCED), msgspec.json.encode(unsynced).decode())
    return noted


def _charge(pods: Pods, quota: Object, ranges: Sequence[Object]) -> Amounts:
    """Return what some pods use of a quota, once the LimitRanges have given them their defaults."""
    bounds = msgspec.convert(without_nulls(quota), ResourceQuota).spec
    defaults = [default_limit_range(msgspec.convert(without_nulls(value), LimitRange)) for value in ranges]
    pod = msgspec.convert(without_nulls({"spec": pods.spec}), ClusterPod)
    spec, _ = apply_defaults(default_pod(pod).spec, defaults)
    usage = PodUsages(1).of(ClusterPod(spec=spec))
    charge: Amounts = {}
    if all(map(usage.matches, bounds.requirements)):
        add(charge, masked(dict(usage.amounts), bounds.hard), pods.replicas)
    return charge
