"""The objects that a placement starts from, and where each was read."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from stowplan_scheduler.objects import (
    DeviceClass,
    DeviceTaintRule,
    Namespace,
    Node,
    Pod,
    PodDisruptionBudget,
    PodGroup,
    PriorityClass,
    ReplicaSet,
    ReplicationController,
    ResourceClaim,
    ResourceClaimTemplate,
    ResourceSlice,
    Service,
    StatefulSet,
)

from .storage.objects import StorageObject


class Place(NamedTuple):
    """Where an object was read. `unit` is "document", "item" or "line"; `item` counts inside a list in a document."""

    source: str
    unit: str = ""
    number: int = 0
    item: int = 0

    def __str__(self) -> str:
        text = f"{self.source}: {self.unit} {self.number}" if self.unit else self.source
        return f"{text}, item {self.item}" if self.item else text


class Origins(Mapping[tuple[str, str], str]):
    """Where each object was read: (kind, key) -> "web.yaml: document 3". The texts are made when asked for."""

    def __init__(self) -> None:
        self._places: dict[tuple[str, str], Place] = {}

    def __getitem__(self, key: tuple[str, str]) -> str:
        return str(self._places[key])

    def __iter__(self) -> Iterator[tuple[str, str]]:
        return iter(self._places)

    def __len__(self) -> int:
        return len(self._places)

    def note(self, kind: str, key: str, place: Place) -> Place | None:
        """Notes a place; returns the earlier one, and keeps it, where the object has been seen before."""
        known = self._places.setdefault((kind, key), place)
        return None if known is place else known


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterInput:
    """What a scheduler would find in the cluster that the inputs describe.

    Pods stand in the order of the input, those that have a node already (`spec.node_name`) among them; pods that have
    finished are left out. `origin` maps (kind, key), such as ("Pod", "default/web"), to the place it was read from; a
    pod made from a workload has the workload's. `storage` has every claim of the pods, with the volumes and classes
    that are given or assumed (see storage.py). `warnings` are single lines.
    """

    nodes: tuple[Node, ...]
    pods: tuple[Pod, ...]
    namespaces: tuple[Namespace, ...] = ()
    priority_classes: tuple[PriorityClass, ...] = ()
    services: tuple[Service, ...] = ()
    replication_controllers: tuple[ReplicationController, ...] = ()
    replica_sets: tuple[ReplicaSet, ...] = ()
    stateful_sets: tuple[StatefulSet, ...] = ()
    pod_disruption_budgets: tuple[PodDisruptionBudget, ...] = ()
    device_classes: tuple[DeviceClass, ...] = ()
    resource_slices: tuple[ResourceSlice, ...] = ()
    storage: tuple[StorageObject, ...] = ()
    device_claims: tuple[DeviceTaintRule | ResourceClaim | ResourceClaimTemplate, ...] = ()
    """The other objects of dynamic resource allocation."""
    pod_groups: tuple[PodGroup, ...] = ()
    warnings: tuple[str, ...] = ()
    origin: Mapping[tuple[str, str], str]
