"""The kinds that a scheduler watches, each declared once.

The stores, the event handlers, the scenario and manifest decoders, the live worker's watches and its list of required
permissions all follow from `KINDS`. To watch one more kind, give it a type in `objects/`, then add it to `ApiObject`
and `KINDS` here. Plugins read it with `stores.of(TheType)`. A test says what to add to the worker's ClusterRole.
"""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass
from functools import cache
from typing import Final

from stowplan_scheduler import objects as api
from stowplan_scheduler.framework.cluster_event import Resource
from stowplan_scheduler.objects.pod_group import NativePodGroup

ApiObject = (
    api.Pod
    | api.Node
    | api.Namespace
    | api.Service
    | api.ReplicationController
    | api.ReplicaSet
    | api.StatefulSet
    | api.PodDisruptionBudget
    | api.StorageClass
    | api.CSIDriver
    | api.CSINode
    | api.CSIStorageCapacity
    | api.VolumeAttachment
    | api.PersistentVolume
    | api.PersistentVolumeClaim
    | api.DeviceClass
    | api.ResourceSlice
    | api.DeviceTaintRule
    | api.ResourceClaim
    | api.PodGroup
    | NativePodGroup
    | api.PriorityClass
)
"""What a scheduler can be told of. Priority classes are resolved by admission; they are accepted and ignored."""


@dataclass(frozen=True, slots=True)
class WatchedKind:
    """One kind. `plural` is in camel case, as scenarios name their lists; the API server has it in lower case.

    `versions`: those whose fields are the same, the one to watch first. `resource`: under which name plugins hear of
    its changes; None if no change of it wakes a pod. `optional`: a cluster may not serve it.
    `live_only`: only workers watch it, and `name` is not the kind of its manifests.
    """

    type: type[ApiObject]
    plural: str
    group: str = ""
    _: KW_ONLY
    versions: tuple[str, ...] = ("v1",)
    namespaced: bool = False
    resource: Resource | None = None
    optional: bool = False
    live_only: bool = False

    @property
    def name(self) -> str:
        """The kind as manifests name it."""
        return self.type.__name__


_STORAGE: Final = "storage.k8s.io"
_DEVICES: Final = "resource.k8s.io"

KINDS: Final = (
    WatchedKind(api.Namespace, "namespaces"),
    WatchedKind(api.Service, "services", namespaced=True),
    WatchedKind(api.ReplicationController, "replicationControllers", namespaced=True),
    WatchedKind(api.ReplicaSet, "replicaSets", "apps", namespaced=True),
    WatchedKind(api.StatefulSet, "statefulSets", "apps", namespaced=True),
    WatchedKind(api.PodDisruptionBudget, "podDisruptionBudgets", "policy", namespaced=True),
    WatchedKind(api.StorageClass, "storageClasses", _STORAGE, resource=Resource.STORAGE_CLASS),
    WatchedKind(api.CSIDriver, "csiDrivers", _STORAGE, resource=Resource.CSI_DRIVER),
    WatchedKind(api.CSINode, "csiNodes", _STORAGE, resource=Resource.CSI_NODE),
    WatchedKind(
        api.CSIStorageCapacity,
        "csiStorageCapacities",
        _STORAGE,
        namespaced=True,
        resource=Resource.CSI_STORAGE_CAPACITY,
    ),
    WatchedKind(api.VolumeAttachment, "volumeAttachments", _STORAGE, resource=Resource.VOLUME_ATTACHMENT),
    WatchedKind(api.PersistentVolume, "persistentVolumes", resource=Resource.PERSISTENT_VOLUME),
    WatchedKind(
        api.PersistentVolumeClaim, "persistentVolumeClaims", namespaced=True, resource=Resource.PERSISTENT_VOLUME_CLAIM
    ),
    WatchedKind(api.DeviceClass, "deviceClasses", _DEVICES, versions=("v1", "v1beta2"), resource=Resource.DEVICE_CLASS),
    WatchedKind(
        api.ResourceSlice,
        "resourceSlices",
        _DEVICES,
        versions=("v1", "v1beta2", "v1beta1"),
        resource=Resource.RESOURCE_SLICE,
    ),
    WatchedKind(
        api.PodGroup,
        "podGroups",
        "scheduling.x-k8s.io",
        versions=("v1alpha1",),
        namespaced=True,
        resource=Resource.POD_GROUP,
        optional=True,
    ),
    WatchedKind(
        NativePodGroup,
        "podGroups",
        "scheduling.k8s.io",
        versions=("v1beta1",),
        namespaced=True,
        resource=Resource.NATIVE_POD_GROUP,
        optional=True,
        live_only=True,
    ),
    WatchedKind(
        api.DeviceTaintRule,
        "deviceTaintRules",
        _DEVICES,
        versions=("v1", "v1beta2", "v1alpha3"),
        resource=Resource.RESOURCE_SLICE,
    ),
    WatchedKind(
        api.ResourceClaim,
        "resourceClaims",
        _DEVICES,
        versions=("v1", "v1beta2"),
        namespaced=True,
        resource=Resource.RESOURCE_CLAIM,
    ),
    WatchedKind(api.Node, "nodes"),
    WatchedKind(api.Pod, "pods", namespaced=True),
)
"""In the order in which a scheduler is told of what is there at the start: pods come last."""

BY_NAME: Final = {kind.name: kind for kind in KINDS}


@cache
def kind_of(cls: type) -> WatchedKind | None:
    """The kind of the objects of a class, which may extend the scheduler's; None if it is not watched."""
    return next((kind for kind in KINDS if issubclass(cls, kind.type)), None)
