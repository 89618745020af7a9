"""Turn the workloads of converted kinds into Deployments, with their ReplicaSets and autoscalers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import (
    at,
    changed,
    put,
    target_of,
    with_template,
)
from stowplan_autoscaling.inputs.cluster_input import Place
from stowplan_autoscaling.inputs.collect import Collector
from stowplan_autoscaling.inputs.converters import CONVERTERS
from stowplan_autoscaling.inputs.converters.converter import TWIN_SUFFIX
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.keys import Key

from .paused import previews_of


def as_deployments(objects: Sequence[Manifest], live: Sequence[Manifest]) -> list[Manifest]:
    """Return the objects with a Deployment for each such workload. `live` are those before a candidate's changes.

    A dumped one whose template is not in the dump is left out, which freezes its ReplicaSets. Raises InputError.
    """
    workloads = [each for each in objects if each.kind in CONVERTERS]
    if not workloads:
        return list(objects)
    known, before = ({each.described: each for each in some} for some in (objects, live))
    previews = {str(preview.replica_set): str(preview.workload) for preview in previews_of(live)}
    stable = _stable_sets([manifest for manifest in live if manifest.described not in previews])
    new: dict[str, Manifest | None] = {}
    names: dict[str, str] = {}
    """The name of the Deployment that stands for an object from now on."""
    for workload in workloads:
        made = new[workload.described] = _converted(
            workload, known, strict=before.get(workload.described) is not workload
        )
        if made is None:
            continue
        names[workload.described] = workload.name
        current, was = stable.get(workload.described), before.get(workload.described)
        if current is not None and was is not None and (running := _converted(was, before, strict=False)) is not None:
            # The ReplicaSet's template has defaults and labels that its owner's lacks, which would start a rollout.
            label = workload.traits.revision_label
            new[current.described] = with_template(current, _hashed(running, current, label))
            new[workload.described] = with_template(made, _hashed(made, current, label))
            # A new template replaces the preview. Until then, it runs apart, or the Deployment would scale it down.
            for name, owner in previews.items():
                if owner == workload.described and name in known and made.template == running.template:
                    new[name] = changed(known[name], ("metadata", "ownerReferences"), [])
        ref, source = CONVERTERS[workload.kind].template_ref(workload.value), referenced(workload, known)
        if ref is not None and source is not None and ref.is_scaled_down:
            new[source.described] = changed(source, ("spec", "replicas"), 0)
    for name in list(names):
        twin = known.get(str(Key.parse(name).simulated))
        if twin is not None:
            twin = new.get(twin.described) or twin
            names[twin.described] = other = twin.name + TWIN_SUFFIX
            new[twin.described] = replace(changed(twin, ("metadata", "name"), other), name=other)
    kept = (new.get(each.described, each) for each in objects)
    return [_redirected(each, names) for each in kept if each is not None]


def referenced(workload: Manifest, known: Mapping[str, Manifest]) -> Manifest | None:
    """Return the object that holds the pod template of a workload without its own. Raises FieldError."""
    ref = CONVERTERS[workload.kind].template_ref(workload.value) if workload.kind in CONVERTERS else None
    return None if ref is None else known.get(f"{ref.kind} {workload.namespace}/{ref.name}")


def _converted(workload: Manifest, known: Mapping[str, Manifest], *, strict: bool) -> Manifest | None:
    """`strict`: a candidate has changed it, so a fault is an error even if it is dumped."""
    converter = CONVERTERS[workload.kind]
    try:
        if not workload.dumped or strict:
            converter.check(workload.value)
        source = referenced(workload, known)
        value = converter.deployment_of(workload.value, None if source is None else source.value)
        # Its CRD takes much that a Deployment would not, so a dumped one is checked, too.
        Collector().add({**value, "metadata": {"name": workload.name, "namespace": workload.namespace}}, Place(""))
    except (FieldError, InputError) as error:
        if workload.dumped and not strict:
            return None
        raise workload.error(error.field, error.message) from None
    return replace(workload, kind="Deployment", api_version="apps/v1", value=value, is_rollout=True)


def _stable_sets(objects: Sequence[Manifest]) -> dict[str, Manifest]:
    """By owner, the ReplicaSet with the most replicas: a rollout that is under way is taken to rest on it."""
    sets = sorted((each for each in objects if each.kind == "ReplicaSet"), key=lambda each: each.replicas)
    return {each.owner: each for each in sets}


def _hashed(deployment: Manifest, current: Manifest, label: str) -> dict[str, Any]:
    """Its template with the label that the selectors of the ReplicaSet and of the workload's Services ask for."""
    template, digest = deployment.template, current.pod_labels.get(label)
    labels = {**at(template, "metadata", "labels"), **({label: digest} if digest else {})}
    hashed: dict[str, Any] = put(template, ("metadata", "labels"), labels)
    return hashed


def _redirected(manifest: Manifest, names: Mapping[str, str]) -> Manifest:
    """The object with its references to converted workloads and renamed Deployments brought up to date."""
    kind = {"apiVersion": "apps/v1", "kind": "Deployment"}
    if manifest.kind == "ReplicaSet" and (name := names.get(manifest.owner)):
        return changed(manifest, ("metadata", "ownerReferences"), [{**manifest.controller, **kind, "name": name}])
    if manifest.kind in {"HorizontalPodAutoscaler", "ScaledObject"} and (name := names.get(target_of(manifest))):
        target = at(manifest.value, "spec", "scaleTargetRef")
        return changed(manifest, ("spec", "scaleTargetRef"), {**target, **kind, "name": name})
    return manifest
