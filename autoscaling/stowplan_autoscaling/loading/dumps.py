"""Objects that were read from a cluster, made fit for a run that goes on where the cluster was.

A dump holds what is over, and lacks what `kubectl get` was not asked for. Controllers that start anew on it would run
finished Jobs again, and roll out all pods whose ControllerRevisions they do not know.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cluster.admission import Admission
from stowplan_autoscaling.cluster.objects.batch import COMPLETE, FAILED
from stowplan_autoscaling.cluster.pods import ENDED
from stowplan_autoscaling.inputs.decode import explain, without_nulls
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.workloads import REVISION_HASH_LABEL, template_hash
from stowplan_autoscaling.loading.checks.autoscalers import autoscaler_of, scaled_object_of
from stowplan_autoscaling.loading.checks.known import SCALABLE
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.spec.merging import merged
from stowplan_scheduler.objects import ObjectMeta, PodStatus, controller_of
from stowplan_scheduler.timestamps import TimestampError, parse_time

from .manifests import Manifest
from .typed import OWN_READERS, typed_object

_WITH_REVISIONS: Final = ("DaemonSet", "StatefulSet")
_CREATED: Final = "metadata.creationTimestamp"
_HPA: Final = "HorizontalPodAutoscaler"


class _Outline(msgspec.Struct):
    """What is read here of objects of any kind: their conditions are like those of a pod."""

    metadata: ObjectMeta
    status: PodStatus = PodStatus()


def resumed(objects: Sequence[Manifest]) -> tuple[list[Manifest], list[str]]:
    """The objects without what is over, with the priority classes that pods show and with pods that are up to date;
    and warnings about what a run cannot carry on. Raises InputError.
    """
    scaled = {each.described for each in objects if each.kind == "ScaledObject"}
    foreign = [each.described for each in objects if _scales_another_kind(each)]
    left = [
        each
        for each in objects
        # KEDA makes its HPAs anew.
        if not (_is_over(each) or each.described in foreign or (each.kind == _HPA and owner_of(each) in scaled))
    ]
    revisions = {each.described: _revision(each) for each in left if each.dumped and each.kind in _WITH_REVISIONS}
    pods: list[tuple[Manifest, str]] = []
    for index, each in enumerate(left):
        if each.kind in {"Pod", "Node"}:
            _times(each)
        if each.kind == "Pod":
            pods.append((each, owner := owner_of(each)))
            if owner in revisions:
                patch = {"metadata": {"labels": {REVISION_HASH_LABEL: revisions[owner]}}}
                left[index] = replace(each, value=merged(each.value, patch))
    warnings = [*_about(foreign, "autoscalers of kinds that are not simulated are left out, {}"), *_doubts(left, pods)]
    return [*left, *_priority_classes(left)], warnings


def owner_of(manifest: Manifest) -> str:
    """The controller of a dumped object, as `Manifest.described` says it; "" for none, or a node. Raises InputError."""
    owner = controller_of(_outline(manifest).metadata) if manifest.dumped else None
    return "" if owner is None or owner.kind == "Node" else f"{owner.kind} {manifest.namespace}/{owner.name}"


def ages_of(nodes: Iterable[Manifest]) -> dict[str, int]:
    """How old the nodes that say it were at the last time that any of them shows: kubelets post every five minutes."""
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


def _scales_another_kind(manifest: Manifest) -> bool:
    if not manifest.dumped or manifest.kind not in OWN_READERS:
        return False
    scaler = autoscaler_of(manifest) if manifest.kind == _HPA else scaled_object_of(manifest)
    return scaler.spec.scale_target_ref.kind not in SCALABLE


def _times(manifest: Manifest) -> dict[str, int]:
    """Those that a pod or node has, by field. Raises InputError."""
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


# ---- warnings ------------------------------------------------------------------------------------------------------


def _doubts(objects: Sequence[Manifest], pods: Sequence[tuple[Manifest, str]]) -> Iterator[str]:
    """`pods`: each with its owner. What gets lost at an eviction would look like a saving."""
    templates = {each.described: (each.value.get("spec") or {}).get("template") or {} for each in objects}
    yield from _about(
        (owner for _, owner in pods if owner and owner not in templates),
        "pods without their controller, {}: nobody replaces one that is evicted, and a Deployment without its "
        "ReplicaSets makes others beside them",
    )
    yield from _about(
        (owner for pod, owner in pods if owner in templates and _containers(pod.value) - _containers(templates[owner])),
        "pods of {} have containers that their template lacks: no webhook gives them to new pods here",
    )
    yield from _about(
        (each.described for each in objects if each.dumped and each.kind == "Node" and _is_unready(each)),
        "nodes that are not ready stay so, {}: they use up Karpenter's budgets of disruption",
    )


def _about(names: Iterable[str], text: str) -> Iterator[str]:
    found = sorted(set(names))
    if found:
        yield f"the dump: {text.format(some_of(found))}"


def _containers(pod: dict[str, Any]) -> set[str]:
    spec = pod.get("spec") or {}
    return {each.get("name") for part in ("initContainers", "containers") for each in spec.get(part) or ()}


def _is_unready(node: Manifest) -> bool:
    return any(each.type == "Ready" and each.status != "True" for each in _outline(node).status.conditions)
