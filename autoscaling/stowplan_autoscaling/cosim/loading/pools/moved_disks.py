"""Find the disks that a change of node groups may bring to a machine series that does not take them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.ecosystem.clouds.azure import STANDARD_CLASSES, lacks_premium_storage
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import SSD_DISKS, disk_class, takes_ssd_disks
from stowplan_autoscaling.inputs.prices.hardware import cloud_of
from stowplan_autoscaling.inputs.shapes import WITHHELD, checksum
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.storage.drivers import AZURE_DISK, GCE_DISK, driver_of
from stowplan_autoscaling.supply.pools import Pool, node_of
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import Node, PodSpec, claim_keys
from stowplan_scheduler.selectors import required_node_affinity_matches
from stowplan_scheduler.tolerations import find_untolerated_taint

from .group_edits import edit_of, is_outdated
from .members import offering_of


def disk_gaps(pools: Sequence[Pool], objects: Sequence[Manifest], spec: SimulationSpec) -> Iterator[Gap]:
    """Yield a gap for each machine type on which a pod may land, and which takes other disks than the pod's node.

    A snapshot does not have the type of a disk. Only its StorageClass or its present node tells what takes it.
    """
    if spec.group_edits is None:
        return
    nodes = {node.name: node for node in objects if node.kind == "Node"}
    launched = [
        (pool, node_of(pool, pool.types[0], offer, pool.name, ready=True))
        for pool in pools
        if pool.spec.max != 0
        for offer in pool.types[0].offers
    ]
    new = [node for pool, node in launched if edit_of(pool.name, spec).instance_type]
    anywhere = [node for _, node in launched] + [typed_object(node) for node in nodes.values() if not is_outdated(node)]
    owners = Owners(objects)
    moved: dict[str, set[str]] = {}
    for pod, has_only_ssds in _pods_with_disks(objects):
        home = nodes.get(at(pod.value, "spec").get("nodeName", ""))
        if home is None:
            continue
        old_type, zone, _ = offering_of(labels_of_node(home))
        workload = owners.objects[owners.top(pod)]
        successor = pod_of({}, at(workload.template or pod.value, "spec")).spec
        for node in anywhere if is_outdated(home) else new:
            new_type = offering_of(node.metadata.labels).instance_type
            takes = "" if has_only_ssds and takes_ssd_disks(new_type) else _disks_of(new_type)
            if takes and takes != _disks_of(old_type) and _may_land(successor, zone, node):
                moved.setdefault(new_type, set()).add(workload.described)
    for new_type, names in sorted(moved.items()):
        reason = f"{new_type} takes {_disks_of(new_type)}, and may not attach the disks of {some_of(sorted(names), 1)}"
        yield new_gap("disks-on-new-type", reason)


def _disks_of(instance_type: str) -> str:
    """Return in words which disks a type takes, or "" if it takes all that its cloud has."""
    if cloud_of(instance_type) == "gcp":
        return disk_class(instance_type)
    return "no Premium SSD" if lacks_premium_storage(instance_type) else ""


def _pods_with_disks(objects: Sequence[Manifest]) -> Iterator[tuple[Manifest, bool]]:
    """Yield each pod with a volume that some type cannot mount, and whether all of those are of the SSD_DISKS."""
    classes = {manifest.name: manifest for manifest in objects if manifest.kind == "StorageClass"}
    others, ssds = set(), set()
    for manifest in objects:
        if manifest.kind != "PersistentVolume":
            continue
        volume, claim = typed_object(manifest), at(manifest.value, "spec", "claimRef")
        key = f"{claim.get('namespace')}/{claim.get('name')}"
        if volume.class_name in SSD_DISKS or _has_made_ssd(classes.get(volume.class_name), manifest):
            ssds.add(key)
        may_be_premium = driver_of(volume) == AZURE_DISK and volume.class_name not in STANDARD_CLASSES
        if driver_of(volume) != GCE_DISK and not may_be_premium:
            others.add(key)
    for pod in objects:
        if pod.kind == "Pod" and (disks := set(claim_keys(typed_object(pod))) - others):
            yield pod, disks <= ssds


def _has_made_ssd(storage_class: Manifest | None, volume: Manifest) -> bool:
    """Return whether a StorageClass is not younger than a volume, and its only parameter is one of the SSD_DISKS."""
    if storage_class is None:
        return False
    created, made = (str(at(found.value, "metadata").get("creationTimestamp")) for found in (storage_class, volume))
    stored = at(storage_class.value, WITHHELD).get("parameters") or checksum([storage_class.value.get("parameters")])
    return created <= made and any(stored == checksum([{"type": disk}]) for disk in SSD_DISKS.values())


def _may_land(pod: PodSpec, zone: str, node: Node) -> bool:
    """Return whether a node is in the zone of a pod's disk, and its taints and labels allow the pod."""
    labels, affinity = node.metadata.labels, pod.affinity.node_affinity if pod.affinity else None
    return (
        labels.get(ZONE_LABEL, zone) == zone
        and find_untolerated_taint(node.spec.taints, pod.tolerations) is None
        and required_node_affinity_matches(pod.node_selector, affinity, labels, node.metadata.name)
    )
