"""Count against a quota what a sync adds to the workloads that a change does not resize."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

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
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.loading.owners import at, image_names, put, template_in
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.text.terms import Term
from stowplan_scheduler.defaulting import default_pod
from stowplan_scheduler.quantity import QuantityError

from .base import three_way_merged
from .base_index import BaseIndex, base_key, live_replicas
from .sizes import REPLICAS, amounts_of, in_milli

if TYPE_CHECKING:
    from stowplan_operator.planning.recorded_use import RecordedUse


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


def growth_of_others(base: BaseIndex, namespace: str, recorded: RecordedUse) -> Iterator[Growth]:
    """Yield the other workloads of a namespace to which a sync gives more pods, or pods of another size."""
    for key, (written, *_) in base.versions.items():
        is_neighbour = key.namespace == namespace and key.simulated.kind in {*REPLICATED, "DaemonSet"}
        if not is_neighbour or key in base.resized or base.is_deleted(key) or not template_in(written):
            continue
        live = base.live.get(key) or _predecessor(base, written)
        present, amounts = amounts_of(live or written), amounts_of(written)
        is_resized = any(in_milli(amounts[name]) != in_milli(present.get(name)) for name in amounts if name != REPLICAS)
        before, after = live_replicas(live), base.synced_replicas(key, recorded)
        if (is_resized or before != after) and base.is_deployed(key):
            old, new = (at(template_in(version), "spec") for version in (live or written, written))
            needs_no_surge = _may_stop_a_pod(written, after) and not _may_stop_a_pod(written, before)
            yield Growth(key, Pods(old, before), Pods(three_way_merged(old, None, new), after), needs_no_surge)


def _predecessor(base: BaseIndex, written: Object) -> Object | None:
    """Return the cluster's workload that the base has renamed to this one, if there is one."""
    for key, live in base.live.items():
        is_gone = (key.kind, key.namespace) == base_key(written)[:2] and key not in base.versions
        if is_gone and image_names(template_in(live)) == image_names(template_in(written)):
            return live
    return None


def _may_stop_a_pod(workload: Object, replicas: int) -> bool:
    """Return whether a rollout may stop an old pod first. A percentage of maxUnavailable is rounded down."""
    allowed = str(at(workload, "spec", "strategy", "rollingUpdate").get("maxUnavailable", "25%"))
    percentage = re.fullmatch(r"(\d+)%", allowed)
    return int(percentage[1]) * replicas >= 100 if percentage else allowed != "0"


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
