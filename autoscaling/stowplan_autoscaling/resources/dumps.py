"""Objects that were read from a cluster, made fit for a run that goes on where the cluster was.

A dump holds what is over, and lacks what `kubectl get` was not asked for. Controllers that start anew on it would run
finished Jobs again, and roll out all pods whose ControllerRevisions they do not know.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

from stowplan_autoscaling.cluster.admission import Admission
from stowplan_autoscaling.cluster.objects.batch import COMPLETE, FAILED
from stowplan_autoscaling.cluster.pods import ENDED
from stowplan_autoscaling.inputs.workloads import REVISION_HASH_LABEL, template_hash

from .manifests import Manifest
from .merging import merged
from .typed import typed_object

_WITH_REVISIONS: Final = ("DaemonSet", "StatefulSet")
_OWNERS: Final = (*_WITH_REVISIONS, "ReplicaSet", "ReplicationController", "Job")


def resumed(objects: Sequence[Manifest]) -> list[Manifest]:
    """The objects without what is over, with the priority classes that pods show, and with pods that are up to date.

    Raises InputError.
    """
    left = [each for each in objects if not (each.dumped and _is_over(each))]
    revisions = {each.described: _revision(each) for each in left if each.dumped and each.kind in _WITH_REVISIONS}
    for index, each in enumerate(left):
        revision = revisions.get(_owner(each))
        if revision is not None:
            patch = {"metadata": {"labels": {REVISION_HASH_LABEL: revision}}}
            left[index] = replace(each, value=merged(each.value, patch))
    return [*left, *_priority_classes(left)]


def without_owners(objects: Sequence[Manifest]) -> Iterator[str]:
    """A warning if controllers of dumped pods are not among the objects."""
    missing = sorted(set(map(_owner, objects)) - {"", *(each.described for each in objects)})
    if missing:
        more = f" and {len(missing) - 1:,} more" if len(missing) > 1 else ""
        yield (
            f"the dump has pods without their controller, {missing[0]}{more}: nobody replaces them, and a Deployment "
            "makes others beside them; dump replicasets, statefulsets, daemonsets and jobs, too"
        )


def _is_over(manifest: Manifest) -> bool:
    if manifest.kind not in {"Pod", "Job"}:
        return False
    status = manifest.value.get("status") or {}
    if manifest.kind == "Pod":
        return status.get("phase") in ENDED or bool(manifest.value["metadata"].get("deletionTimestamp"))
    conditions = status.get("conditions") or ()
    return any(each.get("type") in {COMPLETE, FAILED} and each.get("status") == "True" for each in conditions)


def _owner(manifest: Manifest) -> str:
    """The controller of a dumped pod, as `Manifest.described` says it; "" if it is none that is simulated."""
    if manifest.dumped and manifest.kind == "Pod":
        for owner in manifest.value["metadata"].get("ownerReferences") or ():
            if owner.get("controller") and owner.get("kind") in _OWNERS:
                return f"{owner['kind']} {manifest.namespace}/{owner.get('name')}"
    return ""


def _revision(manifest: Manifest) -> str:
    """The label that its controller will give to pods of the present template."""
    digest = template_hash(Admission().default(typed_object(manifest)).spec.template, 0)
    return digest if manifest.kind == "DaemonSet" else f"{manifest.name}-{digest}"


def _priority_classes(objects: Sequence[Manifest]) -> Iterator[Manifest]:
    """Those that are missing, as admission has written them into pods. Every cluster has the system's."""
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
