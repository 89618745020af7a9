"""Warnings about claims that the API server accepts but that keep pods from ever starting."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.storage.drivers import terms_of
from stowplan_autoscaling.inputs.storage.objects import StorageObject
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import NodeSelectorTerm, PersistentVolume, PersistentVolumeClaim


def out_of_reach(objects: Iterable[StorageObject], used: Collection[str], zones: Collection[str]) -> Iterator[str]:
    """About the `used` claims, by key, whose volumes are in none of the `zones` of nodes and pools."""
    stranded = sorted(
        key
        for each in objects
        if isinstance(each, PersistentVolume) and (ref := each.spec.claim_ref) is not None
        if (key := f"{ref.namespace}/{ref.name}") in used
        if terms_of(each) and all(_is_elsewhere(term, zones) for term in terms_of(each))
    )
    if stranded:
        yield (
            f"the volumes of PersistentVolumeClaim {some_of(stranded)} are in a zone that no node or node pool is in: "
            "their pods stay pending"
        )


def _is_elsewhere(term: NodeSelectorTerm, zones: Collection[str]) -> bool:
    wanted = (each.values for each in term.match_expressions if each.key == ZONE_LABEL and each.operator == "In")
    return any(all(zone not in zones for zone in values) for values in wanted)


def not_shareable(objects: Iterable[StorageObject], shared: Collection[str]) -> Iterator[str]:
    """About the claims, by key, that are `shared` by the replicas of a workload and serve one node only."""
    keys = sorted(
        each.key
        for each in objects
        if isinstance(each, PersistentVolumeClaim) and each.spec.access_modes == ("ReadWriteOnce",)
        if each.key in shared
    )
    if keys:
        yield (
            f"several replicas share the ReadWriteOnce PersistentVolumeClaim {some_of(keys)}: a disk is attached to "
            "one node at a time, so replicas on other nodes do not start. Use volumeClaimTemplates or ReadWriteMany"
        )
