"""Persistent volumes, their claims, and what CSI drivers publish, as far as scheduling and autoscaling read them.

Types follow staging/src/k8s.io/api (core/v1, storage/v1) of Kubernetes v1.37.2; the helpers follow
staging/src/k8s.io/component-helpers/storage.
"""

from __future__ import annotations

from typing import Final

import msgspec

from .meta import ApiStruct, LabelSelector, ObjectMeta, controller_of
from .pod import NodeSelector, PersistentVolumeClaimSpec, Pod, Quantity, ResourceMap, Volume, VolumeSource

SELECTED_NODE: Final = "volume.kubernetes.io/selected-node"
"""Annotation of a claim: the node that the scheduler chose. A provisioner makes a volume that this node can reach."""
BIND_COMPLETED: Final = "pv.kubernetes.io/bind-completed"
"""Annotation of a claim: the volume controller has bound it. Without it the scheduler takes the claim for unbound."""
BOUND_BY_CONTROLLER: Final = "pv.kubernetes.io/bound-by-controller"
NO_PROVISIONER: Final = "kubernetes.io/no-provisioner"
WAIT_FOR_FIRST_CONSUMER: Final = "WaitForFirstConsumer"
IMMEDIATE: Final = "Immediate"
_CLASS_ANNOTATION: Final = "volume.beta.kubernetes.io/storage-class"


class PersistentVolumeClaimStatus(ApiStruct, frozen=True, kw_only=True):
    """status of a claim: Pending, Bound or Lost."""

    phase: str = "Pending"


class PersistentVolumeClaim(ApiStruct, frozen=True, kw_only=True):
    """A claim, or the template of one."""

    metadata: ObjectMeta = ObjectMeta()
    spec: PersistentVolumeClaimSpec = PersistentVolumeClaimSpec()
    status: PersistentVolumeClaimStatus = PersistentVolumeClaimStatus()

    @property
    def key(self) -> str:
        """namespace/name."""
        return f"{self.metadata.namespace}/{self.metadata.name}"

    @property
    def class_name(self) -> str:
        """The name of its storage class, "" if it has none. The old annotation wins over the field."""
        return self.metadata.annotations.get(_CLASS_ANNOTATION, self.spec.storage_class_name or "")

    @property
    def is_bound(self) -> bool:
        """Whether the scheduler takes it for bound."""
        return bool(self.spec.volume_name) and BIND_COMPLETED in self.metadata.annotations

    def is_owned_by(self, pod: Pod) -> bool:
        """Whether it was made for a generic ephemeral volume of that pod."""
        owner = controller_of(self.metadata)
        return owner is not None and owner.uid == pod.metadata.uid


class ClaimReference(ApiStruct, frozen=True, kw_only=True):
    """spec.claimRef of a volume. Without a UID the volume is set aside for any claim of that name."""

    namespace: str = ""
    name: str = ""
    uid: str = ""
    resource_version: str = ""


class VolumeNodeAffinity(ApiStruct, frozen=True, kw_only=True):
    """The nodes that can reach a volume."""

    required: NodeSelector | None = None


class PersistentVolumeSpec(ApiStruct, frozen=True, kw_only=True):
    """spec of a volume. Of its sources, only CSI, those that migrate to CSI and those on a node are read."""

    capacity: ResourceMap | None = None
    access_modes: tuple[str, ...] = ()
    claim_ref: ClaimReference | None = None
    storage_class_name: str = ""
    volume_mode: str = "Filesystem"
    volume_attributes_class_name: str | None = None
    node_affinity: VolumeNodeAffinity | None = None
    persistent_volume_reclaim_policy: str = "Retain"
    csi: VolumeSource | None = None
    local: VolumeSource | None = None
    host_path: VolumeSource | None = None
    gce_persistent_disk: VolumeSource | None = None
    aws_elastic_block_store: VolumeSource | None = None
    azure_disk: VolumeSource | None = None
    azure_file: VolumeSource | None = None
    cinder: VolumeSource | None = None
    vsphere_volume: VolumeSource | None = None
    portworx_volume: VolumeSource | None = None


class PersistentVolumeStatus(ApiStruct, frozen=True, kw_only=True):
    """status of a volume: Pending, Available, Bound, Released or Failed."""

    phase: str = "Pending"


class PersistentVolume(ApiStruct, frozen=True, kw_only=True):
    """A persistent volume."""

    metadata: ObjectMeta = ObjectMeta()
    spec: PersistentVolumeSpec = PersistentVolumeSpec()
    status: PersistentVolumeStatus = PersistentVolumeStatus()

    @property
    def class_name(self) -> str:
        """The name of its storage class, "" if it has none. The old annotation wins over the field."""
        return self.metadata.annotations.get(_CLASS_ANNOTATION, self.spec.storage_class_name)

    def is_bound_to(self, claim: PersistentVolumeClaim) -> bool:
        """Whether it is bound to the claim, or set aside for it."""
        ref, meta = self.spec.claim_ref, claim.metadata
        return (
            ref is not None and (ref.namespace, ref.name) == (meta.namespace, meta.name) and ref.uid in {"", meta.uid}
        )

    def bound_to(self, claim: PersistentVolumeClaim) -> PersistentVolume:
        """The volume with a reference to the claim; the very same object if it has that already."""
        ref, meta, own = self.spec.claim_ref, claim.metadata, self.metadata
        if not self.is_bound_to(claim):
            own = msgspec.structs.replace(own, annotations={BOUND_BY_CONTROLLER: "yes", **own.annotations})
        elif ref is not None and ref.uid == meta.uid:
            return self
        ref = ClaimReference(
            namespace=meta.namespace, name=meta.name, uid=meta.uid, resource_version=meta.resource_version
        )
        return msgspec.structs.replace(self, metadata=own, spec=msgspec.structs.replace(self.spec, claim_ref=ref))


class TopologySelectorLabelRequirement(ApiStruct, frozen=True, kw_only=True):
    """A node label and the values that it may have."""

    key: str = ""
    values: tuple[str, ...] = ()


class TopologySelectorTerm(ApiStruct, frozen=True, kw_only=True):
    """Requirements that must all hold."""

    match_label_expressions: tuple[TopologySelectorLabelRequirement, ...] = ()


class StorageClass(ApiStruct, frozen=True, kw_only=True):
    """A storage class. Volumes are provisioned where one of `allowed_topologies` holds; anywhere if it has none."""

    metadata: ObjectMeta = ObjectMeta()
    provisioner: str = ""
    volume_binding_mode: str = IMMEDIATE
    allowed_topologies: tuple[TopologySelectorTerm, ...] = ()
    reclaim_policy: str = "Delete"


class VolumeNodeResources(ApiStruct, frozen=True, kw_only=True):
    """How many volumes of a driver can be attached to a node; None is no limit."""

    count: int | None = None


class CSINodeDriver(ApiStruct, frozen=True, kw_only=True):
    """A driver that is installed on a node."""

    name: str = ""
    topology_keys: tuple[str, ...] | None = None
    allocatable: VolumeNodeResources | None = None


class CSINodeSpec(ApiStruct, frozen=True, kw_only=True):
    """spec of a CSINode."""

    drivers: tuple[CSINodeDriver, ...] | None = None


class CSINode(ApiStruct, frozen=True, kw_only=True):
    """The CSI drivers of the node of the same name."""

    metadata: ObjectMeta = ObjectMeta()
    spec: CSINodeSpec = CSINodeSpec()

    @property
    def limits(self) -> dict[str, int]:
        """The attach limits by driver, of the drivers that have one."""
        return {
            driver.name: driver.allocatable.count
            for driver in self.spec.drivers or ()
            if driver.allocatable is not None and driver.allocatable.count is not None
        }


class CSIDriverSpec(ApiStruct, frozen=True, kw_only=True):
    """spec of a CSIDriver."""

    attach_required: bool = True
    storage_capacity: bool = False
    prevent_pod_scheduling_if_missing: bool = False


class CSIDriver(ApiStruct, frozen=True, kw_only=True):
    """What a CSI driver asks of Kubernetes."""

    metadata: ObjectMeta = ObjectMeta()
    spec: CSIDriverSpec = CSIDriverSpec()


class CSIStorageCapacity(ApiStruct, frozen=True, kw_only=True):
    """How much storage of a class is left for the nodes that `node_topology` selects."""

    metadata: ObjectMeta = ObjectMeta()
    node_topology: LabelSelector | None = None
    storage_class_name: str = ""
    capacity: Quantity | None = None
    maximum_volume_size: Quantity | None = None


class VolumeAttachmentSource(ApiStruct, frozen=True, kw_only=True):
    """The volume that is attached."""

    persistent_volume_name: str | None = None


class VolumeAttachmentSpec(ApiStruct, frozen=True, kw_only=True):
    """spec of a VolumeAttachment; `attacher` is the driver."""

    attacher: str = ""
    source: VolumeAttachmentSource = VolumeAttachmentSource()
    node_name: str = ""


class VolumeAttachmentStatus(ApiStruct, frozen=True, kw_only=True):
    """status of a VolumeAttachment."""

    attached: bool = False


class VolumeAttachment(ApiStruct, frozen=True, kw_only=True):
    """A volume on a node. It counts against the node's limit for as long as it exists, with or without a pod."""

    metadata: ObjectMeta = ObjectMeta()
    spec: VolumeAttachmentSpec = VolumeAttachmentSpec()
    status: VolumeAttachmentStatus = VolumeAttachmentStatus()


def claim_name(pod: Pod, volume: Volume) -> str | None:
    """The name of the claim behind a volume of the pod, generic ephemeral volumes included; None if it has none."""
    if volume.persistent_volume_claim is not None:
        return volume.persistent_volume_claim.claim_name
    return None if volume.ephemeral is None else f"{pod.metadata.name}-{volume.name}"


def claim_keys(pod: Pod) -> list[str]:
    """The keys ("namespace/name") of all claims of the pod, in the order of its volumes."""
    names = (claim_name(pod, volume) for volume in pod.spec.volumes)
    return [f"{pod.metadata.namespace}/{name}" for name in names if name is not None]
