"""What a rule may ask about the cluster: the snapshot, its node table, and the small stores of other objects."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, TypeVar

from stowplan_scheduler.cache.node_table import NodeTable
from stowplan_scheduler.cache.snapshot import Snapshot
from stowplan_scheduler.devices.index import DEVICE_KINDS, DeviceIndex
from stowplan_scheduler.extended_resources import ServedResources
from stowplan_scheduler.kinds import KINDS, ApiObject, kind_of
from stowplan_scheduler.objects import (
    CSINode,
    DeviceClass,
    Namespace,
    Node,
    Pod,
    PodDisruptionBudget,
    ReplicaSet,
    ReplicationController,
    ResourceSlice,
    Service,
    StatefulSet,
    key_of,
)
from stowplan_scheduler.versions import DEFAULT_VERSION, KubernetesVersion

from .storage_index import StorageIndex

T = TypeVar("T", bound=ApiObject)

_STORED: Final = tuple(kind.type for kind in KINDS if kind.type not in {Node, Pod})
"""Nodes and pods are in the cache."""


@dataclass(slots=True)
class Stores:
    """Objects by key ("namespace/name", or the name): `of(TheType)` for any watched kind, some also as attributes.

    `version` moves with every change of any of them, `namespace_version` with changes of namespaces. `served` follows
    the device classes, `storage` the storage kinds, `devices` those of dynamic resource allocation. Change them with
    `put` and `remove`.
    """

    namespaces: dict[str, Namespace] = field(default_factory=dict)
    services: dict[str, Service] = field(default_factory=dict)
    replication_controllers: dict[str, ReplicationController] = field(default_factory=dict)
    replica_sets: dict[str, ReplicaSet] = field(default_factory=dict)
    stateful_sets: dict[str, StatefulSet] = field(default_factory=dict)
    pod_disruption_budgets: dict[str, PodDisruptionBudget] = field(default_factory=dict)
    device_classes: dict[str, DeviceClass] = field(default_factory=dict)
    resource_slices: dict[str, ResourceSlice] = field(default_factory=dict)
    served: ServedResources = field(default_factory=ServedResources)
    version: int = 0
    namespace_version: int = 0
    storage: StorageIndex = field(default_factory=StorageIndex)
    devices: DeviceIndex = field(default_factory=DeviceIndex)
    kubernetes: KubernetesVersion = DEFAULT_VERSION
    """The release whose rules the plugins follow."""
    has_native_groups: bool = False
    """Whether the PodGroups of scheduling.k8s.io are watched. If not, their pods are scheduled like any other."""
    _by_type: dict[type, dict[str, Any]] = field(init=False, repr=False)

    def __post_init__(self) -> None:
        """A store for each kind."""
        self._by_type = {kind: {} for kind in _STORED}
        self._by_type.update(
            {
                Namespace: self.namespaces,
                Service: self.services,
                ReplicationController: self.replication_controllers,
                ReplicaSet: self.replica_sets,
                StatefulSet: self.stateful_sets,
                PodDisruptionBudget: self.pod_disruption_budgets,
                DeviceClass: self.device_classes,
                ResourceSlice: self.resource_slices,
            }
        )

    def of(self, kind: type[T]) -> Mapping[str, T]:
        """The objects of a kind by key, in order of their arrival."""
        return self._by_type[kind]

    def put(self, new: T) -> T | None:
        """Add or replace an object; returns the one that it replaces. Kinds without a store are ignored."""
        store = self._store_of(new)
        if store is None:
            return None
        key = key_of(new.metadata)
        old: T | None = store.get(key)
        store[key] = new
        if isinstance(new, DeviceClass):
            self.served.put(new, old if isinstance(old, DeviceClass) else None)
        self._changed(old, new)
        return old

    def remove(self, last: T) -> T | None:
        """Remove the object with the key of `last`; returns it, or None if there is none."""
        store = self._store_of(last)
        gone: T | None = None if store is None else store.pop(key_of(last.metadata), None)
        if isinstance(gone, DeviceClass):
            self.served.remove(gone)
        if gone is not None:
            self._changed(gone, None)
        return gone

    def _store_of(self, item: ApiObject) -> dict[str, Any] | None:
        kind = kind_of(type(item))
        return None if kind is None else self._by_type.get(kind.type)

    def _changed(self, old: object, new: object) -> None:
        self.version += 1
        if isinstance(old or new, Namespace):
            self.namespace_version += 1
        if isinstance(old or new, DEVICE_KINDS):
            self.devices.changed(old, new)
        else:
            self.storage.changed(old, new)

    def csi_node(self, node: Node) -> CSINode | None:
        """The CSINode of a node, or the one that it would have if it existed."""
        found = self.of(CSINode).get(node.metadata.name)
        template = self.storage.template_csi_node
        return template(node) if found is None and template is not None else found

    def namespace_labels(self, name: str) -> Mapping[str, str] | None:
        """The labels of a namespace, None if it is not known."""
        found = self.namespaces.get(name)
        return None if found is None else found.metadata.labels


class Cluster:
    """The state that one scheduling cycle sees. The snapshot stays as it is during a cycle; the stores are live."""

    __slots__ = ("snapshot", "stores", "table")

    def __init__(self, stores: Stores | None = None) -> None:
        """An empty cluster."""
        self.snapshot = Snapshot()
        self.table = NodeTable()
        self.stores = Stores() if stores is None else stores
