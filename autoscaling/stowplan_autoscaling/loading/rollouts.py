"""Turns the Argo Rollouts of a simulation into Deployments, with their ReplicaSets and autoscalers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from stowplan_autoscaling.inputs.cluster_input import Place
from stowplan_autoscaling.inputs.collect import Collector
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.rollouts import (
    ROLLOUT,
    ROLLOUT_HASH_LABEL,
    TWIN_SUFFIX,
    check_rollout,
    deployment_of,
    workload_ref,
)

from .manifests import Manifest
from .owners import at, changed, controller_ref, owner_of, put, target_of, template_of, with_template
from .rebuilding import replicas_of


def as_deployments(objects: Sequence[Manifest], live: Sequence[Manifest]) -> list[Manifest]:
    """The objects with a Deployment for each Rollout. `live`: the objects before a candidate changed them.

    A dumped Rollout whose template is not in the dump is left out, which freezes its ReplicaSets. Raises InputError.
    """
    rollouts = [each for each in objects if each.kind == ROLLOUT]
    if not rollouts:
        return list(objects)
    known, before = ({each.described: each for each in some} for some in (objects, live))
    stable = _stable_sets(live)
    new: dict[str, Manifest | None] = {}
    names: dict[str, str] = {}
    """The name of the Deployment that stands for an object from now on."""
    for rollout in rollouts:
        made = new[rollout.described] = _converted(rollout, known, strict=before.get(rollout.described) is not rollout)
        if made is None:
            continue
        names[rollout.described] = rollout.name
        current, was = stable.get(rollout.described), before.get(rollout.described)
        if current is not None and was is not None and (running := _converted(was, before, strict=False)) is not None:
            # The ReplicaSet's template has defaults and labels that the Rollout's lacks, which would start a rollout.
            new[current.described] = with_template(current, _hashed(running, current))
            new[rollout.described] = with_template(made, _hashed(made, current))
        ref, source = workload_ref(rollout.value), referenced(rollout, known)
        if ref is not None and source is not None and ref.scales_down:
            new[source.described] = changed(source, ("spec", "replicas"), 0)
    for name in list(names):
        twin = known.get(name.replace(ROLLOUT, "Deployment", 1))
        if twin is not None:
            twin = new.get(twin.described) or twin
            names[twin.described] = other = twin.name + TWIN_SUFFIX
            new[twin.described] = replace(changed(twin, ("metadata", "name"), other), name=other)
    kept = (new.get(each.described, each) for each in objects)
    return [_redirected(each, names) for each in kept if each is not None]


def referenced(rollout: Manifest, known: Mapping[str, Manifest]) -> Manifest | None:
    """The object that holds the template of a Rollout with a workloadRef. Raises FieldError."""
    ref = workload_ref(rollout.value)
    return None if ref is None else known.get(f"{ref.kind} {rollout.namespace}/{ref.name}")


def _converted(rollout: Manifest, known: Mapping[str, Manifest], *, strict: bool) -> Manifest | None:
    """`strict`: a candidate has changed it, so a fault is an error even if it is dumped."""
    try:
        if not rollout.dumped or strict:
            check_rollout(rollout.value)
        source = referenced(rollout, known)
        value = deployment_of(rollout.value, None if source is None else source.value)
        # Its CRD takes much that a Deployment would not, so a dumped one is checked, too.
        Collector().add({**value, "metadata": {"name": rollout.name, "namespace": rollout.namespace}}, Place(""))
    except (FieldError, InputError) as error:
        if rollout.dumped and not strict:
            return None
        raise rollout.error(error.field, error.message) from None
    return replace(rollout, kind="Deployment", api_version="apps/v1", value=value, is_rollout=True)


def _stable_sets(objects: Sequence[Manifest]) -> dict[str, Manifest]:
    """By owner, the ReplicaSet with the most replicas: a Rollout that is under way is taken to rest on it."""
    sets = sorted((each for each in objects if each.kind == "ReplicaSet"), key=replicas_of)
    return {owner_of(each): each for each in sets}


def _hashed(deployment: Manifest, current: Manifest) -> dict[str, Any]:
    """Its template with the label that the selectors of the ReplicaSet and of the Rollout's Services ask for."""
    template, digest = template_of(deployment), at(template_of(current), "metadata", "labels").get(ROLLOUT_HASH_LABEL)
    labels = {**at(template, "metadata", "labels"), **({ROLLOUT_HASH_LABEL: digest} if digest else {})}
    hashed: dict[str, Any] = put(template, ("metadata", "labels"), labels)
    return hashed


def _redirected(manifest: Manifest, names: Mapping[str, str]) -> Manifest:
    """The object with its references to Rollouts and renamed Deployments brought up to date."""
    kind = {"apiVersion": "apps/v1", "kind": "Deployment"}
    if manifest.kind == "ReplicaSet" and (name := names.get(owner_of(manifest))):
        return changed(manifest, ("metadata", "ownerReferences"), [{**controller_ref(manifest), **kind, "name": name}])
    if manifest.kind in {"HorizontalPodAutoscaler", "ScaledObject"} and (name := names.get(target_of(manifest))):
        target = at(manifest.value, "spec", "scaleTargetRef")
        return changed(manifest, ("spec", "scaleTargetRef"), {**target, **kind, "name": name})
    return manifest
