"""What CSI drivers do that no object says: where their volumes can be reached, and how many a node can attach."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final
from zlib import crc32

from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import (
    NO_PROVISIONER,
    CSINode,
    NodeSelector,
    NodeSelectorRequirement,
    NodeSelectorTerm,
    ObjectMeta,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeSpec,
    StorageClass,
    VolumeNodeAffinity,
    VolumeSource,
)

HOSTNAME_LABEL: Final = "kubernetes.io/hostname"
ASSUMED_DRIVER: Final = "assumed.csi.stowplan.io"
"""The provisioner of a class that is not given, where the input names no disk driver."""
ASSUMED_FILE_DRIVER: Final = "assumed-nfs.csi.stowplan.io"
"""The same for a class of ReadWriteMany claims."""

EBS: Final = "ebs.csi.aws.com"
GCE_DISK: Final = "pd.csi.storage.gke.io"
AZURE_DISK: Final = "disk.csi.azure.com"

ATTACH_LIMITS: Final[Mapping[str, int]] = {EBS: 25, GCE_DISK: 127, AZURE_DISK: 16, ASSUMED_DRIVER: 25}
"""Volumes per node where no CSINode says it (kubernetes.io/docs/concepts/storage/storage-limits). Others: no limit."""

_IN_TREE: Final = {
    "kubernetes.io/aws-ebs": EBS,
    "kubernetes.io/gce-pd": GCE_DISK,
    "kubernetes.io/azure-disk": AZURE_DISK,
    "kubernetes.io/azure-file": "file.csi.azure.com",
    "kubernetes.io/cinder": "cinder.csi.openstack.org",
    "kubernetes.io/vsphere-volume": "csi.vsphere.vmware.com",
    "kubernetes.io/portworx-volume": "pxd.portworx.com",
}
_FILE_DRIVERS: Final = (
    "efs.csi.",
    "fsx.",
    "s3.csi.",
    "file.csi.",
    "blob.csi.",
    "filestore.",
    "gcsfuse.",
    "nfs",
    "smb.",
)
"""Parts of the names of drivers whose volumes are mounted over the network: from any zone, without an attachment."""
_LOCAL_DRIVERS: Final = (NO_PROVISIONER, "local-path", "topolvm", "openebs.io/local", "local.csi.", "hostpath")
"""Parts of the names of drivers whose volumes are on one node."""
_SHARED_MODES: Final = frozenset({"ReadWriteMany", "ReadOnlyMany"})


def csi_name(provisioner: str) -> str:
    """The CSI driver behind a provisioner, which may be an in-tree plugin."""
    return _IN_TREE.get(provisioner, provisioner)


def driver_of(volume: PersistentVolume) -> str:
    """The CSI driver of a volume, or the one that its in-tree disk has migrated to; "" for others."""
    spec = volume.spec
    if spec.csi is not None:
        return spec.csi.driver
    disks = ((spec.aws_elastic_block_store, EBS), (spec.gce_persistent_disk, GCE_DISK), (spec.azure_disk, AZURE_DISK))
    return next((driver for source, driver in disks if source is not None), "")


def is_attached(driver: str) -> bool:
    """Whether a driver attaches its volumes to a node, as far as its name tells."""
    return bool(driver) and not any(part in driver for part in (*_FILE_DRIVERS, *_LOCAL_DRIVERS))


def is_exclusive(volume: PersistentVolume) -> bool:
    """Whether it is attached to one node at a time (IsMultiAttachAllowed of pkg/volume/util, v1.37.2)."""
    return bool(volume.spec.access_modes) and _SHARED_MODES.isdisjoint(volume.spec.access_modes)


def limits_of(csi_node: CSINode) -> dict[str, int | None]:
    """The attach limit of each driver on a node; None for a driver without one."""
    return {**dict.fromkeys(each.name for each in csi_node.spec.drivers or ()), **csi_node.limits}


def terms_of(volume: PersistentVolume) -> tuple[NodeSelectorTerm, ...]:
    """The terms of its node affinity; none if every node reaches it."""
    affinity = volume.spec.node_affinity
    return () if affinity is None or affinity.required is None else affinity.required.node_selector_terms


def is_file_share(claim: PersistentVolumeClaim) -> bool:
    """Whether the claim asks for what no disk can be: a file system that many nodes write to."""
    return "ReadWriteMany" in claim.spec.access_modes and claim.spec.volume_mode != "Block"


class Provisioner:
    """Makes the volumes of claims. The `known` volumes show whether those of their class are zonal or on one node."""

    def __init__(self, known: Iterable[PersistentVolume]) -> None:
        self._scopes: dict[str, str] = {}
        for volume in known:
            keys = {each.key for term in terms_of(volume) for each in term.match_expressions}
            is_zonal = HOSTNAME_LABEL not in keys and any(key.endswith("/zone") for key in keys)
            if keys and volume.class_name not in self._scopes:
                self._scopes[volume.class_name] = ZONE_LABEL if is_zonal else HOSTNAME_LABEL
            elif not keys and volume.spec.csi is not None:
                self._scopes.setdefault(volume.class_name, "")

    def scope(self, claim: PersistentVolumeClaim, storage_class: StorageClass) -> str:
        """The node label that a new volume is tied to; "" if every node will reach it."""
        driver = csi_name(storage_class.provisioner)
        if storage_class.metadata.name in self._scopes:
            return self._scopes[storage_class.metadata.name]
        if any(part in driver for part in _LOCAL_DRIVERS):
            return HOSTNAME_LABEL
        return "" if is_file_share(claim) or not is_attached(driver) else ZONE_LABEL

    def volume(
        self, name: str, claim: PersistentVolumeClaim, storage_class: StorageClass, node: Mapping[str, str]
    ) -> PersistentVolume:
        """A volume that a node with these labels reaches. Without the label of its scope, every node does."""
        key, affinity = self.scope(claim, storage_class), None
        if key in node:
            here = NodeSelectorRequirement(key=key, operator="In", values=(node[key],))
            terms = (NodeSelectorTerm(match_expressions=(here,)),)
            affinity = VolumeNodeAffinity(required=NodeSelector(node_selector_terms=terms))
        spec = PersistentVolumeSpec(
            capacity=claim.spec.resources.requests,
            access_modes=claim.spec.access_modes,
            storage_class_name=storage_class.metadata.name,
            volume_mode=claim.spec.volume_mode,
            node_affinity=affinity,
            persistent_volume_reclaim_policy=storage_class.reclaim_policy,
            csi=VolumeSource(driver=csi_name(storage_class.provisioner), volume_handle=name),
        )
        return PersistentVolume(metadata=ObjectMeta(name=name), spec=spec)


def immediate_place(claim: PersistentVolumeClaim, storage_class: StorageClass, zones: Sequence[str]) -> dict[str, str]:
    """The labels of where an Immediate class puts a volume: in one of the cluster's `zones` that the class allows.

    No pod has a say. The claim's name picks the zone, and the claims of a StatefulSet take the zones in turn.
    """
    allowed = {
        zone
        for term in storage_class.allowed_topologies
        for each in term.match_label_expressions
        if each.key == ZONE_LABEL
        for zone in each.values
    }
    choice = sorted(allowed.intersection(zones) or allowed or set(zones))
    if not choice:
        return {}
    name, _, ordinal = claim.metadata.name.rpartition("-")
    if ordinal.isascii() and ordinal.isdigit():
        # All claims of one pod go to one zone: only the last part of the set's name counts.
        turn = crc32(name.rpartition("-")[2].encode()) + int(ordinal)
    else:
        turn = crc32(claim.metadata.name.encode())
    return {ZONE_LABEL: choice[turn % len(choice)]}
