"""The storage objects of a simulation, completed by the rule of `inputs.storage`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import msgspec

from stowplan_autoscaling.cosim.loading.demand.loads import Load, job_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, job_spec_in
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.spec.demand import Demand
from stowplan_autoscaling.inputs.storage.objects import STORAGE_KINDS, CompleteStorage, complete_storage
from stowplan_autoscaling.supply.pools import Pool
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import DEFAULT_NAMESPACE, ObjectMeta, Pod, PodSpec, claim_keys

from .storage_warnings import not_shareable, out_of_reach


def storage_of(
    objects: Sequence[Manifest], demands: Sequence[Demand], loads: Iterable[Load], pools: Sequence[Pool]
) -> CompleteStorage:
    """Nothing for a simulation without claims, whatever classes it has. The objects have been checked.

    VolumeAttachments are left out: the run makes them from the pods.
    """
    pods = [each for each in objects if each.kind == "Pod" and _claim_volumes(each.value)]
    sets = [
        each
        for each in objects
        if each.traits.has_stable_names and (each.value.get("spec") or {}).get("volumeClaimTemplates")
    ]
    templates = list(_templates(objects, demands, loads))
    if not (pods or templates):
        return CompleteStorage()
    typed_pods = [typed_object(each) for each in pods]
    nodes = [typed_object(each) for each in objects if each.kind == "Node"]
    zones = zones_of(pools)
    found = complete_storage(
        [typed_object(each) for each in objects if each.kind in STORAGE_KINDS and each.kind != "VolumeAttachment"],
        typed_pods,
        nodes,
        [typed_object(each) for each in sets],
        templates=templates,
        zones=zones,
    )
    used = {key for pod in (*typed_pods, *templates) for key in claim_keys(pod)}
    replicated = [each for each in objects if not each.dumped and each.replicas > 1]
    shared = {key for pod in _templates(replicated, (), ()) for key in claim_keys(pod)}
    reached = {*zones, *(node.metadata.labels.get(ZONE_LABEL, "") for node in nodes)}
    doubts = (*out_of_reach(found.objects, used, reached), *not_shareable(found.objects, shared))
    return CompleteStorage(found.objects, (*found.warnings, *doubts))


def zones_of(pools: Sequence[Pool]) -> list[str]:
    """Where the pools can add nodes."""
    return sorted({offer.zone for pool in pools for kind in pool.types for offer in kind.offers} - {""})


def _templates(objects: Sequence[Manifest], demands: Sequence[Demand], loads: Iterable[Load]) -> Iterator[Pod]:
    """A pod with only its claims, for each workload that has any and may make pods.

    A claim template stands there as an ephemeral volume: both make claims of a class.
    """
    values = [(each.namespace, each.value) for each in objects if not _is_old_revision(each)]
    later: list[Any] = [job_of(demand) for demand in demands if demand.jobs is not None]
    later += [each for load in loads if load.trace for event in load.trace.events for each in event.applied]
    values += [(at(each, "metadata").get("namespace") or DEFAULT_NAMESPACE, each) for each in later]
    for namespace, value in values:
        spec = job_spec_in(value)
        made = {at(each, "metadata").get("name"): each for each in spec.get("volumeClaimTemplates") or ()}
        # A claim template replaces the volume of its name.
        volumes = [each for each in _claim_volumes(at(spec, "template")) if each.get("name") not in made]
        volumes += [{"ephemeral": {"volumeClaimTemplate": each}} for each in made.values()]
        if not volumes:
            continue
        try:
            pod_spec = msgspec.convert(without_nulls({"volumes": volumes}), PodSpec)
        except msgspec.ValidationError:
            # An object of a trace: it is reported when it is replayed.
            continue
        yield Pod(metadata=ObjectMeta(namespace=namespace), spec=pod_spec)


def _is_old_revision(manifest: Manifest) -> bool:
    return manifest.kind == "ReplicaSet" and manifest.replicas == 0


def _claim_volumes(pod: Mapping[str, Any]) -> list[dict[str, Any]]:
    volumes = at(pod, "spec").get("volumes") or ()
    return [each for each in volumes if at(each, "persistentVolumeClaim") or at(each, "ephemeral")]
