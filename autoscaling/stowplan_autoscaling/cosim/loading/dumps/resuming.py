"""This module prepares objects that were read from a cluster for a run that resumes where the cluster was.

A dump holds finished objects, and lacks what `kubectl get` was not asked for. Controllers that restart on it would run
finished Jobs again, and roll out all pods whose ControllerRevisions they do not know.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cluster.admission import Admission
from stowplan_autoscaling.cluster.controllers.deployment.revisions import REVISION
from stowplan_autoscaling.cluster.objects.batch import COMPLETE, FAILED
from stowplan_autoscaling.cluster.pods import ENDED
from stowplan_autoscaling.cosim.loading.dumps.workers import with_workers_apart
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, changed, entries
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.decode import explain, without_nulls
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.workloads import REVISION_HASH_LABEL, template_hash
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL
from stowplan_scheduler.objects import ObjectMeta, PodStatus
from stowplan_scheduler.quantity import parse_quantity
from stowplan_scheduler.timestamps import TimestampError, parse_time

_CREATED: Final = "metadata.creationTimestamp"
_SUPERSEDED: Final = "stowplan.io/superseded"
_HPA: Final = "HorizontalPodAutoscaler"


class _Outline(msgspec.Struct):
    """An outline has the fields read from objects of any kind, whose conditions are like those of a pod."""

    metadata: ObjectMeta
    status: PodStatus = PodStatus()


def resumed(objects: Sequence[Manifest]) -> tuple[list[Manifest], list[str]]:
    """Return the unfinished objects with the priority classes that pods show, and warnings. Raises InputError."""
    left = _with_current_revisions(_with_unique_uids([each for each in objects if not _is_over(each)]))
    left = list(map(_cordoned_if_deleted, _with_workers_apart(left)))
    for each in left:
        if each.kind in {"Pod", "Node"}:
            _times(each)
    unready = [each for each in left if each.dumped and each.kind == "Node" and is_unready(each)]
    warning = f"snapshot: nodes that are not ready stay so, {some_of(sorted(node.described for node in unready))}"
    if any(KARPENTER_POOL_LABEL in at(node.value, "metadata", "labels") for node in unready):
        warning += ": they use up Karpenter's disruption budgets"
    warnings = [warning] if unready else []
    short = {each.name: raised for each in left if each.dumped and each.kind == "Node" and (raised := _raised(each))}
    if short:
        warnings.append(
            f"snapshot: {some_of(sorted(short))}: capacity is below allocatable, so the allocatable amounts are used"
        )
        left = [short.get(each.name, each) if each.kind == "Node" else each for each in left]
    return [*left, *_priority_classes(left)], warnings


def _with_workers_apart(objects: list[Manifest]) -> Iterator[Manifest]:
    given = [{**manifest.value, "kind": manifest.kind} for manifest in objects]
    for manifest, old, new in zip(objects, given, with_workers_apart(given), strict=True):
        yield replace(manifest, value=new) if manifest.dumped and new is not old else manifest


def _cordoned_if_deleted(manifest: Manifest) -> Manifest:
    """Return a node that is being deleted as cordoned. Its taint would not last, as a run has no such deletion."""
    if manifest.dumped and manifest.kind == "Node" and manifest.value["metadata"].get("deletionTimestamp"):
        return changed(manifest, ("spec", "unschedulable"), True)
    return manifest


def _with_unique_uids(objects: list[Manifest]) -> list[Manifest]:
    """Add the object's name to each duplicate UID, also in references. Scrubbing a dump can make UIDs equal."""
    counts = Counter(str(uid) for each in objects if (uid := each.value["metadata"].get("uid")))
    shared = {uid for uid, count in counts.items() if count > 1}
    if not shared:
        return objects

    def named(reference: dict[str, Any], kind: object, namespace: object) -> dict[str, Any]:
        uid = str(reference.get("uid"))
        unique = f"{uid}/{kind}/{namespace if kind != 'Node' else ''}/{reference.get('name')}"
        return {**reference, "uid": unique} if uid in shared else reference

    def repaired(manifest: Manifest) -> Manifest:
        meta = named(manifest.value["metadata"], manifest.kind, manifest.namespace)
        owners = [named(each, each.get("kind"), manifest.namespace) for each in entries(meta, "ownerReferences")]
        manifest = changed(manifest, ("metadata",), {**meta, "ownerReferences": owners} if owners else meta)
        if claim := at(manifest.value, "spec", "claimRef"):
            return changed(
                manifest, ("spec", "claimRef"), named(claim, "PersistentVolumeClaim", claim.get("namespace"))
            )
        return manifest

    return [repaired(each) for each in objects]


def _with_current_revisions(objects: Sequence[Manifest]) -> list[Manifest]:
    """Marks the templates of a Deployment's older ReplicaSets, so that only its newest revision can be current.

    They may differ from it only in what no controller here reads, such as the value of an environment variable.
    """
    sets: dict[str, list[Manifest]] = defaultdict(list)
    for each in objects:
        if each.kind == "ReplicaSet" and Key.parse(owner := each.owner).kind == "Deployment":
            sets[owner].append(each)
    older = {each.key for own in sets.values() for each in sorted(own, key=_recency)[:-1]}
    return [
        changed(each, ("spec", "template", "metadata", "annotations", _SUPERSEDED), each.name)
        if each.kind == "ReplicaSet" and each.key in older
        else each
        for each in objects
    ]


def _recency(replica_set: Manifest) -> tuple[int, bool, str]:
    meta = replica_set.value["metadata"]
    text = str(at(meta, "annotations").get(REVISION))
    revision = int(text) if text.isdecimal() and len(text) < 19 else 0
    return revision, bool(at(replica_set.value, "spec").get("replicas")), str(meta.get("creationTimestamp"))


def _raised(node: Manifest) -> Manifest | None:
    """Return the node with its capacity raised to what is allocatable, or None if it is not lower.

    No kubelet reports less. Karpenter's kwok provider does: it writes the requests of the node's first pods there.
    """
    status = typed_object(node).status
    larger = {
        name: amount
        for name, amount in status.allocatable.items()
        if name in status.capacity and parse_quantity(amount) > parse_quantity(status.capacity[name])
    }
    if not larger:
        return None
    return replace(node, value={**node.value, "status": {**node.value["status"], "capacity": status.capacity | larger}})


def without_generated(objects: Sequence[Manifest]) -> list[Manifest]:
    """Return the objects without the HPAs of their ScaledObjects, which KEDA recreates."""
    scaled = {each.described for each in objects if each.kind == "ScaledObject"}
    return [each for each in objects if each.kind != _HPA or each.owner not in scaled]


def with_revisions(objects: Sequence[Manifest], running: Iterable[Manifest]) -> list[Manifest]:
    """Return the objects, with the pods of the `running` StatefulSets and DaemonSets marked as up to date."""
    revisions = {each.described: _revision(each) for each in running if each.dumped}
    return [
        changed(each, ("metadata", "labels", REVISION_HASH_LABEL), revisions[owner])
        if each.kind == "Pod" and (owner := each.owner) in revisions
        else each
        for each in objects
    ]


def ages_of(nodes: Iterable[Manifest]) -> dict[str, int]:
    """Return the known ages of nodes at the latest time that any node shows. Kubelets post every five minutes."""
    times = {each.name: _times(each) for each in nodes}
    taken = max((time for each in times.values() for time in each.values()), default=0)
    return {name: taken - each[_CREATED] for name, each in times.items() if _CREATED in each}


def _outline(manifest: Manifest) -> _Outline:
    value = without_nulls({part: manifest.value.get(part) for part in ("metadata", "status")})
    try:
        return msgspec.convert(value, _Outline)
    except msgspec.ValidationError as error:
        raise InputError.of(manifest.place, manifest.described, explain(error, value)) from None


def _is_over(manifest: Manifest) -> bool:
    if not manifest.dumped or manifest.kind not in {"Pod", "Job"}:
        return False
    found = _outline(manifest)
    if manifest.kind == "Pod":
        return found.status.phase in ENDED or bool(found.metadata.deletion_timestamp)
    return any(each.type in {COMPLETE, FAILED} and each.status == "True" for each in found.status.conditions)


def _times(manifest: Manifest) -> dict[str, int]:
    """Return the timestamps of a pod or node, by field. Raises InputError."""
    texts = {_CREATED: manifest.value["metadata"].get("creationTimestamp")}
    for index, each in enumerate((manifest.value.get("status") or {}).get("conditions") or ()):
        for name in ("lastTransitionTime", "lastHeartbeatTime"):
            texts[f"status.conditions[{index}].{name}"] = each.get(name)
    times: dict[str, int] = {}
    for field, text in texts.items():
        try:
            if isinstance(text, str) and text:
                times[field] = parse_time(text)
        except TimestampError:
            raise manifest.error(field, f"{shown(text)}: must be a time such as 2026-01-05T00:00:00Z") from None
    return times


def _revision(manifest: Manifest) -> str:
    """Return the revision label that the workload's controller will give to pods of the present template."""
    digest = template_hash(Admission().default(typed_object(manifest)).spec.template, 0)
    return digest if manifest.kind == "DaemonSet" else f"{manifest.name}-{digest}"


def _priority_classes(objects: Sequence[Manifest]) -> Iterator[Manifest]:
    """Yield the missing PriorityClasses, as admission wrote them into pods. Every cluster has the system ones."""
    known = {each.name for each in objects if each.kind == "PriorityClass"}
    for pod in objects:
        spec: dict[str, Any] = (pod.value.get("spec") or {}) if pod.dumped and pod.kind == "Pod" else {}
        name = spec.get("priorityClassName")
        if name and name not in known and not name.startswith("system-"):
            known.add(name)
            value = {"value": spec.get("priority"), "preemptionPolicy": spec.get("preemptionPolicy")}
            yield replace(
                pod,
                kind="PriorityClass",
                api_version="scheduling.k8s.io/v1",
                namespace="",
                name=name,
                value={"metadata": {"name": name}, **value},
            )


def is_unready(node: Manifest) -> bool:
    """Return whether a node's condition Ready is False or Unknown."""
    return any(each.type == "Ready" and each.status != "True" for each in _outline(node).status.conditions)
