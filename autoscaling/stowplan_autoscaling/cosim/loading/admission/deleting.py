"""This module simulates `kubectl delete` for the objects that a candidate names.

A deleted workload stays in the run without pods, because demand, tasks and faults may refer to it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, changed, dig, is_claim_of, target_of
from stowplan_autoscaling.cosim.loading.pool_objects import KARPENTER, POOL, group_of
from stowplan_autoscaling.demand.keda.objects import PAUSE
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import kinds_that
from stowplan_autoscaling.inputs.keys import JOBS
from stowplan_autoscaling.inputs.spec.candidates import PatchTarget
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap

_NO_REPLICAS: Final = (("spec", "replicas"), 0)
_SUSPENDED: Final = (("spec", "suspend"), True)
_STOPPED: Final[Mapping[str, tuple[tuple[str, ...], Any]]] = {
    **dict.fromkeys((*kinds_that(lambda kind: kind.serves_load), "ReplicaSet"), _NO_REPLICAS),
    **dict.fromkeys(JOBS, _SUSPENDED),
    "ScaledJob": (("metadata", "annotations", PAUSE), "true"),
    "DaemonSet": (("spec", "template", "spec", "nodeSelector", "stowplan.io/deleted"), "true"),
}
"""These fields and values leave a workload without pods."""
_AUTOSCALERS: Final = ("HorizontalPodAutoscaler", "ScaledObject")
_REMOVED: Final = frozenset(
    {
        *_AUTOSCALERS,
        "Pod",
        "PodDisruptionBudget",
        "Service",
        "ServiceAccount",
        "ResourceQuota",
        "LimitRange",
        "ValidatingWebhookConfiguration",
    }
)
"""Nothing else needs these kinds."""
_NAMED_IN: Final[Mapping[str, tuple[str, ...]]] = {
    **dict.fromkeys(("EC2NodeClass", "NodeClass", "AKSNodeClass", "GCENodeClass"), ("nodeClassRef",)),
    "DeviceClass": ("deviceClassName",),
    "Namespace": (),
    "PersistentVolume": ("volumeName",),
    "PersistentVolumeClaim": ("claimName",),
    "PriorityClass": ("priorityClassName",),
    "ResourceClaimTemplate": ("resourceClaimTemplateName",),
    "RuntimeClass": ("runtimeClassName",),
    "StorageClass": ("storageClassName",),
    "VerticalPodAutoscaler": (),
}
"""An object of these kinds may be deleted if nothing uses it, which others do through these fields."""


class Deletion(NamedTuple):
    """A Deletion names the deleted objects by `Manifest.described`, and has warnings about those not deleted."""

    names: frozenset[str]
    warnings: list[str]
    gaps: list[Gap]

    def without(self, objects: Sequence[Manifest]) -> list[Manifest]:
        """Returns the objects that remain."""
        return [each for each in objects if each.described not in self.names]

    def stopped(self, objects: Sequence[Manifest]) -> list[Manifest]:
        """Returns the objects for a run, in which deleted workloads have no pods and no autoscalers."""
        if not self.names:
            return list(objects)
        owners, result = Owners(objects), []
        for each in objects:
            if each.described in self.names and each.kind in _STOPPED:
                result.append(changed(each, *_STOPPED[each.kind]))
            elif each.kind in _AUTOSCALERS:
                result += [each] * self.names.isdisjoint((*owners.chain(each), target_of(each)))
            elif each.described not in self.names:
                result.append(each)
        return result


def is_stopped(workload: Manifest) -> bool:
    """Return whether a workload has the value that `Deletion.stopped` gives a deleted one."""
    if workload.kind not in _STOPPED:
        return False
    path, value = _STOPPED[workload.kind]
    return bool(dig(workload.value, *path) == value)


def deletion_of(targets: Sequence[PatchTarget], objects: Sequence[Manifest]) -> Deletion:
    """Finds the targets among the objects. A target's namespace does not matter for a kind that has none."""
    known = {each.described: each for each in objects}
    names, absent, unsimulated = set(), [], []
    for target in targets:
        spellings = (f"{target.kind} {target.namespace or 'default'}/{target.name}", f"{target.kind} {target.name}")
        name = next((each for each in spellings if each in known), None)
        if name is None:
            absent.append(str(target))
        elif target.kind in _STOPPED or target.kind in _REMOVED or _is_karpenter_pool(known[name]):
            names.add(name)
        else:
            unsimulated.append(name)
    users = _users(objects, {*names, *unsimulated}) if unsimulated else []
    # An unused object stays in the run: it does nothing, and the pods that end may need it.
    unused = [name for name in unsimulated if not _is_used(known[name], users)]
    unsimulated = [name for name in unsimulated if name not in unused]
    warnings = [f"{some_of(absent)}: not in the cluster, so the deletion changes nothing"] if absent else []
    if claims := _claims_left([known[name] for name in sorted(names)], objects, set(unused)):
        warnings.append(f"{some_of(claims)}: outlives its deleted StatefulSet, and its disk is still billed")
    return Deletion(frozenset(names), warnings, [not_deleted(unsimulated)] if unsimulated else [])


def _is_karpenter_pool(manifest: Manifest) -> bool:
    return manifest.kind == POOL and group_of(manifest) == KARPENTER


def _claims_left(deleted: Sequence[Manifest], objects: Sequence[Manifest], gone: Collection[str]) -> list[str]:
    """Return the claims that deleted StatefulSets leave behind. Those that are `gone` are deleted too."""
    sets = [
        manifest
        for manifest in deleted
        if manifest.traits.has_stable_names
        and at(manifest.value, "spec", "persistentVolumeClaimRetentionPolicy").get("whenDeleted") != "Delete"
    ]
    claims = (claim for claim in objects if claim.kind == "PersistentVolumeClaim" and claim.described not in gone)
    return [
        claim.described
        for claim in claims
        if any(claim.namespace == own.namespace and is_claim_of(claim.name, own.value) for own in sets)
    ]


def _users(objects: Sequence[Manifest], deleted: set[str]) -> list[Manifest]:
    """Return the objects that stay. A template speaks for its pods, but a StatefulSet's does not name their claims."""
    owners, users = Owners(objects), []
    for each in objects:
        top = owners.objects[owners.top(each)]
        if top.described not in deleted and (top.described == each.described or top.traits.has_stable_names):
            users.append(each)
    return users


def _is_used(deleted: Manifest, users: Sequence[Manifest]) -> bool:
    spec, annotations = at(deleted.value, "spec"), at(deleted.value, "metadata", "annotations")
    if deleted.kind not in _NAMED_IN or deleted.value.get("globalDefault") or spec.get("extendedResourceName"):
        return True
    if annotations.get("storageclass.kubernetes.io/is-default-class") == "true":
        return True
    if deleted.kind == "Namespace":
        return any(
            each.namespace == deleted.name and each.kind in {*_STOPPED, "Pod", "PersistentVolumeClaim"}
            for each in users
        )
    if deleted.kind == "VerticalPodAutoscaler":
        is_on = at(spec, "updatePolicy").get("updateMode") != "Off"
        return is_on and any(each.described == target_of(deleted) for each in users)
    near = [each.value for each in users if deleted.namespace in {"", each.namespace}]
    return deleted.name in _references(near, _NAMED_IN[deleted.kind])


def _references(value: Any, fields: Sequence[str]) -> Iterator[object]:
    """Yield the names in these fields, at any depth."""
    if isinstance(value, dict):
        yield from (at(value, field).get("name") or value[field] for field in fields if field in value)
        value = list(value.values())
    for each in value if isinstance(value, list) else ():
        yield from _references(each, fields)


def not_deleted(names: Sequence[str]) -> Gap:
    """Return the gap for objects whose deletion is not simulated."""
    return new_gap("deletion-not-simulated", f"the deletion of {some_of(names, 2)} is not simulated")
