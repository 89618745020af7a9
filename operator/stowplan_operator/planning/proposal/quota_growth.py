"""Count against a quota what a sync adds to, or takes from, the workloads that a change does not resize."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cluster.admission.amounts import Amounts, add, listed, masked, parse_amounts, raise_to, texts
from stowplan_autoscaling.cluster.admission.limit_range import apply_defaults
from stowplan_autoscaling.cluster.admission.pod_usage import PodUsages
from stowplan_autoscaling.cluster.int_or_percent import scaled_value
from stowplan_autoscaling.cluster.objects.quota import (
    UNSYNCED,
    LimitRange,
    ResourceQuota,
    Unsynced,
    UnsyncedWorkload,
    default_limit_range,
)
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.cosim.loading.admission.mutations import Mutation, mutations_of
from stowplan_autoscaling.cosim.loading.admission.sidecars import new_sidecars
from stowplan_autoscaling.cosim.loading.changed_fields import rolls_out
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, controller_in, entries, put, template_in
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import Notices
from stowplan_autoscaling.questions.fitting.snapshot import Object, key_of
from stowplan_scheduler.defaulting import default_pod
from stowplan_scheduler.quantity import QuantityError

from .base import three_way_merged
from .base_index import BaseIndex, live_replicas
from .sizes import CONTAINER_LISTS, REPLICAS, amounts_of, containers_in, in_milli

if TYPE_CHECKING:
    from stowplan_operator.planning.recorded_use import RecordedUse

_KINDS: Final = frozenset({*REPLICATED, "DaemonSet"})
_SIZE_FIELDS: Final = ("name", "resources", "restartPolicy")


class Pods(NamedTuple):
    """The spec of a workload's pods, and their number."""

    spec: Object
    replicas: int


class Growth(NamedTuple):
    """A workload's pods in the snapshot, and after a sync."""

    workload: Key
    before: Pods
    after: Pods
    may_free_room: bool
    """False if an autoscaler may answer smaller pods with more of them, or if `before` is a guess."""
    keeps_pods: bool = False
    """Whether the old pods stay, as in a paused Deployment."""
    strategy: Object | None = None
    """The strategy of a Deployment after the sync."""


def growth_of_others(base: BaseIndex, namespace: str, recorded: RecordedUse) -> Iterator[Growth]:
    """Yield the other workloads of a namespace to which a sync gives another number or size of pods."""
    running = {key: live for key, live in base.live.items() if _is_workload_in(namespace, key)}
    unwritten = [live for key, live in running.items() if key not in base.versions and not controller_in(live)]
    for key, (written, *_) in base.versions.items():
        is_edited = key in base.resized or base.is_deleted(key)
        if not _is_workload_in(namespace, key) or is_edited or not template_in(written):
            continue
        live = running.get(key) or _take_predecessor(written, unwritten)
        present, amounts = amounts_of(live or written), amounts_of(written)
        is_resized = any(in_milli(amounts[name]) != in_milli(present.get(name)) for name in amounts if name != REPLICAS)
        before, after = live_replicas(live), base.synced_replicas(key, recorded)
        if (is_resized or before != after) and base.is_deployed(key):
            old, new = _pod_specs(live or written, written, base.cluster)
            synced = three_way_merged(running.get(key), None, without_nulls(written))
            strategy = at(synced, "spec", "strategy") if key.kind == "Deployment" else None
            may_free_room = key in running and key not in base.scalers
            keeps_pods = not rolls_out(_manifest(synced))
            yield Growth(key, Pods(old, before), Pods(new, after), may_free_room, keeps_pods, strategy)


def _is_workload_in(namespace: str, key: Key) -> bool:
    return key.namespace == namespace and key.simulated.kind in _KINDS


def _take_predecessor(written: Object, unwritten: list[Object]) -> Object | None:
    """Remove and return the cluster's workload that the base has given another kind, if there is one."""
    for live in unwritten:
        if key_of(live).name == key_of(written).name:
            unwritten.remove(live)
            return live
    return None


def _pod_specs(live: Object, written: Object, cluster: Sequence[Object]) -> tuple[Object, Object]:
    """Return the spec of a workload's pods before and after a sync, with what webhooks do to them."""
    old, new = (at(template_in(version), "spec") for version in (live, written))
    old_names, new_names = containers_in(live).keys(), containers_in(written).keys()
    has_renamed_container = bool(old_names - new_names and new_names - old_names)
    if not has_renamed_container:
        new = three_way_merged(old, None, new)
    mutation = _mutation_of(_manifest(live), cluster)
    if mutation is None:
        return old, new
    # What overwrites the requests today, as a VPA does, will overwrite those of Git too.
    return mutation.of(old), mutation.of(old if mutation.resized else new)


def _mutation_of(workload: Manifest, cluster: Sequence[Object]) -> Mutation | None:
    """Return how a workload's pods differ from their template. A new one gets the sidecars of its neighbours."""
    near = [_manifest(value) for value in cluster if key_of(value).namespace in {workload.namespace, ""}]
    owners = Owners(near)
    mutations = mutations_of(near, owners)
    mutations |= new_sidecars([workload], near, owners, mutations, (), Notices([]))
    return mutations.get(workload.described)


def _manifest(value: Object) -> Manifest:
    key = key_of(value)
    return Manifest(
        kind=value["kind"], api_version=str(value.get("apiVersion")), namespace=key.namespace, name=key.name,
        value=value, place="", dumped=True,
    )  # fmt: skip


def with_growth(
    quota: Object, growth: Sequence[Growth], cluster: Sequence[Object], warnings: list[str]
) -> Object | None:
    """Return a quota that notes how much more or less of it the workloads use, or None if their use stays."""
    key, names, workloads = key_of(quota), [], {}
    ranges = [value for value in cluster if value["kind"] == "LimitRange" and key_of(value).namespace == key.namespace]
    total: Amounts = {}
    for grown in growth:
        workload, before, after = grown.workload, grown.before, grown.after
        try:
            old, new = (_charge(pods.spec, quota, ranges) for pods in (before, after))
            is_stuck = grown.keeps_pods or (_must_surge(grown) and not _has_room(quota, new, cluster, ranges))
        except (msgspec.ValidationError, QuantityError, ValueError):
            # The loader reports a malformed object of the snapshot, with its file and field.
            return None
        if is_stuck and any(amount.nanos < old.get(resource, amount).nanos for resource, amount in new.items()):
            warnings.append(f"the smaller pods that {Term.BASE} has for {workload} cannot roll out, and free no room")
            raise_to(new, old)
        added: Amounts = {}
        add(added, new, after.replicas)
        add(added, old, -before.replicas)
        if not grown.may_free_room and any(amount.nanos < 0 for amount in added.values()):
            freed = f"{Term.BASE} may free room of {key} by shrinking {workload}"
            warnings.append(f"{freed}. That counts only once a new snapshot shows it")
            added = {resource: amount for resource, amount in added.items() if amount.nanos > 0}
        added = {resource: amount for resource, amount in added.items() if amount.nanos}
        has_larger_pods = any(amount.nanos > old.get(resource, amount).nanos for resource, amount in new.items())
        if added or has_larger_pods:
            add(total, added)
            names.append(str(workload))
            workloads[str(workload.simulated)] = UnsyncedWorkload(
                replicas=after.replicas, containers=_sizes_in(after.spec), added=texts(added), strategy=grown.strategy
            )
    if not workloads:
        return None
    lacking = f"the snapshot lacks what {Term.BASE} has for {some_of(names)}"
    effect = f"the use of {key} changes by {listed(total)}" if total else f"rollouts need more room of {key}"
    warnings.append(f"{lacking}, so {effect}")
    unsynced = Unsynced(used=texts(total), workloads=workloads)
    noted: Object = put(quota, ("metadata", "annotations", UNSYNCED), msgspec.json.encode(unsynced).decode())
    return noted


def _must_surge(grown: Growth) -> bool:
    """Return whether a Deployment must start a new pod before any old one stops."""
    strategy, replicas = grown.strategy, grown.after.replicas
    if strategy is None or strategy.get("type") == "Recreate" or replicas < grown.before.replicas:
        return False
    limits = {"maxSurge": "25%", "maxUnavailable": "25%"} | without_nulls(at(strategy, "rollingUpdate"))
    surge = scaled_value(limits["maxSurge"], replicas, round_up=True)
    return surge > 0 and scaled_value(limits["maxUnavailable"], replicas, round_up=False) == 0


def _has_room(quota: Object, pod: Amounts, cluster: Sequence[Object], ranges: Sequence[Object]) -> bool:
    """Return whether a quota admits one more pod beside what its status counts, or else beside its workloads."""
    hard, used = parse_amounts(at(quota, "spec", "hard")), parse_amounts(at(quota, "status", "used"))
    if not used:
        for value in cluster:
            is_revision = value["kind"] == "ReplicaSet" and controller_in(value)
            if _is_workload_in(key_of(quota).namespace, key_of(value)) and not is_revision:
                add(used, _charge(at(template_in(value), "spec"), quota, ranges), live_replicas(value))
    add(used, pod)
    return all(used[resource].nanos <= hard[resource].nanos for resource in pod)


def _sizes_in(pod_spec: Object) -> dict[str, list[Object]]:
    """Return what a quota counts of a pod's containers. Their other fields may hold secrets."""
    return {
        part: [{field: container.get(field) for field in _SIZE_FIELDS} for container in entries(pod_spec, part)]
        for part in CONTAINER_LISTS
    }


def _charge(pod_spec: Object, quota: Object, ranges: Sequence[Object]) -> Amounts:
    """Return what one pod uses of a quota, once the LimitRanges have given it its defaults."""
    bounds = msgspec.convert(without_nulls(quota), ResourceQuota).spec
    defaults = [default_limit_range(msgspec.convert(without_nulls(value), LimitRange)) for value in ranges]
    pod = msgspec.convert(without_nulls({"spec": pod_spec}), ClusterPod)
    spec, _ = apply_defaults(default_pod(pod).spec, defaults)
    usage = PodUsages(1).of(ClusterPod(spec=spec))
    return masked(dict(usage.amounts), bounds.hard) if all(map(usage.matches, bounds.requirements)) else {}
