"""The volumes that a pod would get on a node: those that it has, those that are free, and those to be provisioned.

Follows FindPodVolumes of pkg/scheduler/framework/plugins/volumebinding/binder.go and FindMatchingVolume of
staging/src/k8s.io/component-helpers/storage/volume of Kubernetes v1.37.2. Where upstream goes by the order of a map,
this takes the first by name: among free volumes of one size, and among capacities that suffice.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Generic, TypeVar

import numpy as np
from numpy.typing import NDArray

from stowplan_scheduler.cache.node_table import Int64s, Interned
from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.framework.status import SUCCESS, Status, error, unresolvable
from stowplan_scheduler.objects import (
    NO_PROVISIONER,
    SELECTED_NODE,
    CSIDriver,
    CSIStorageCapacity,
    Node,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    key_of,
)
from stowplan_scheduler.plugins.vectors import is_row
from stowplan_scheduler.selectors import IN, LabelQuery, SelectorError

from .claims import size, storage
from .migration import TranslationError, migrated_plugins, migrated_terms, plugin_of, terms_on
from .topology import NodeClasses, Terms, class_terms, matches, node_at, volume_terms

UNREACHABLE: Final = "node(s) didn't match PersistentVolume's node affinity"
NO_VOLUME: Final = "node(s) didn't find available persistent volumes to bind"
NO_SPACE: Final = "node(s) did not have enough free storage"
VOLUME_GONE: Final = "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)"

T = TypeVar("T", PersistentVolume, CSIStorageCapacity)


def requested(claim: PersistentVolumeClaim) -> int:
    """The bytes that a claim asks for."""
    return size(storage(claim.spec.resources.requests))


def capacity_of(volume: PersistentVolume) -> int:
    """The bytes that a volume has."""
    return size(storage(volume.spec.capacity))


def largest_volume(capacity: CSIStorageCapacity) -> int | None:
    """The bytes of the largest volume that can be provisioned; None if the driver does not say."""
    limit = capacity.capacity if capacity.maximum_volume_size is None else capacity.maximum_volume_size
    return None if limit is None else size(limit)


@dataclass(slots=True)
class Choice:
    """What the pod's unbound claims get on one node; it counts only if `status` is success."""

    status: Status = SUCCESS
    matched: list[tuple[PersistentVolumeClaim, PersistentVolume]] = field(default_factory=list)
    provisioned: list[tuple[PersistentVolumeClaim, CSIStorageCapacity | None]] = field(default_factory=list)


class _Offers(Generic[T]):
    """Volumes or capacities in order of preference, found by a node's labels: local storage has some for each node."""

    __slots__ = ("_anywhere", "_by_label", "_offers")

    def __init__(self, offers: list[tuple[T, Terms]], classes: NodeClasses) -> None:
        self._offers: list[tuple[T, Terms]] = offers
        self._by_label: dict[str, dict[str, list[int]]] = {}
        self._anywhere: list[int] = []
        for rank, (_, terms) in enumerate(offers):
            classes.add(terms)
            for term in terms:
                needed = next((requirement for requirement in term if requirement.operator == IN), None)
                if needed is None:
                    self._anywhere.append(rank)
                    continue
                for text in needed.values:
                    self._by_label.setdefault(needed.key, {}).setdefault(text, []).append(rank)

    def first(self, labels: Mapping[str, str], taken: Container[str] = ()) -> T | None:
        """The best one that a node with these labels can reach."""
        best = len(self._offers)
        lists: list[list[int]] = [found.get(labels[key], []) for key, found in self._by_label.items() if key in labels]
        for ranks in (self._anywhere, *lists):
            for rank in ranks:
                item, terms = self._offers[rank]
                if rank < best and item.metadata.name not in taken and matches(terms, labels):
                    best = rank
                if rank >= best:
                    break
        return self._offers[best][0] if best < len(self._offers) else None


class _Unbound:
    """A claim that waits for its first consumer, and what there is for it. Raises SelectorError."""

    __slots__ = ("capacities", "claim", "provisions", "selected", "volumes")

    def __init__(self, claim: PersistentVolumeClaim, stores: Stores, classes: NodeClasses) -> None:
        self.claim = claim
        self.selected = claim.metadata.annotations.get(SELECTED_NODE)
        free = _free_volumes(claim, stores) if self.selected is None else []
        self.volumes = _Offers([(volume, volume_terms(volume)) for volume in free], classes)
        storage_class = stores.of(StorageClass)[claim.class_name]
        self.provisions: Terms = () if storage_class.provisioner in {"", NO_PROVISIONER} else class_terms(storage_class)
        classes.add(self.provisions)
        driver = stores.of(CSIDriver).get(storage_class.provisioner)
        self.capacities: _Offers[CSIStorageCapacity] | None = None
        """None if capacity is not tracked."""
        if driver is not None and driver.spec.storage_capacity and storage(claim.spec.resources.requests) is not None:
            self.capacities = _Offers(list(_capacities(claim, stores)), classes)


def _free_volumes(claim: PersistentVolumeClaim, stores: Stores) -> list[PersistentVolume]:
    """The volumes that the claim may get, the smallest first. One that is set aside for it is the only one."""
    index, spec, wanted = stores.storage, claim.spec, requested(claim)
    query = None if spec.selector is None else LabelQuery.of(spec.selector)
    found = []
    for shelf in (claim.key, ""):
        for stored in index.volumes.get((claim.class_name, shelf), {}).values():
            volume = index.assumed(stored)
            if (
                capacity_of(volume) < wanted
                or volume.spec.volume_mode != spec.volume_mode
                or (volume.spec.volume_attributes_class_name or "") != (spec.volume_attributes_class_name or "")
                or volume.metadata.deletion_timestamp is not None
            ):
                continue
            if volume.is_bound_to(claim):
                return [volume]
            if (
                volume.spec.claim_ref is None
                and volume.status.phase == "Available"
                and (query is None or query.matches(volume.metadata.labels))
                and all(mode in volume.spec.access_modes for mode in spec.access_modes)
            ):
                found.append(volume)
    return sorted(found, key=lambda volume: (capacity_of(volume), volume.metadata.name))


def _capacities(claim: PersistentVolumeClaim, stores: Stores) -> Iterator[tuple[CSIStorageCapacity, Terms]]:
    class_name, wanted = claim.class_name, requested(claim)
    of_class = (each for each in stores.of(CSIStorageCapacity).values() if each.storage_class_name == class_name)
    for capacity in sorted(of_class, key=lambda each: key_of(each.metadata)):
        largest = largest_volume(capacity)
        if capacity.node_topology is None or largest is None or largest < wanted:
            continue
        try:
            yield capacity, (LabelQuery.of(capacity.node_topology).requirements,)
        except SelectorError:
            continue


class PodVolumes:
    """The claims of one pod against the storage as it is now."""

    __slots__ = ("_bound", "_broken", "_classes", "_has_in_tree", "_unbound", "stores")

    def __init__(
        self, bound: Sequence[PersistentVolumeClaim], unbound: Sequence[PersistentVolumeClaim], stores: Stores
    ) -> None:
        """`unbound`: claims of WaitForFirstConsumer classes."""
        self.stores = stores
        self._classes = NodeClasses()
        self._bound = [stores.of(PersistentVolume).get(claim.spec.volume_name) for claim in bound]
        self._has_in_tree = False
        for volume in filter(None, self._bound):
            self._classes.add(volume_terms(volume))
            plugin = plugin_of(volume.spec)
            if plugin is not None:
                self._has_in_tree = True
                self._classes.add(migrated_terms(plugin, volume))
        self._broken: Status | None = None
        self._unbound: list[_Unbound] = []
        for claim in unbound:
            try:
                self._unbound.append(_Unbound(claim, stores, self._classes))
            except SelectorError as failure:
                self._broken = error(f"error creating internal label selector for claim: {claim.key}: {failure}")
        # Those with a selected node first, the others by size.
        self._unbound.sort(key=lambda each: -1 if each.selected is not None else requested(each.claim))

    @property
    def all_bound(self) -> bool:
        """Whether nothing is left to choose."""
        return not self._unbound

    def ask(self, view: NodeView, question: Callable[[Choice], int]) -> Int64s:
        """Something about the choice on each row."""
        more: list[NDArray[Any]] = [is_row(view, each.selected) for each in self._unbound if each.selected]
        if self._has_in_tree:
            texts: Interned[str] = Interned()
            nodes = (node_at(view, index) for index in range(view.size))
            more.append(np.array([texts.code(migrated_plugins(self.stores.csi_node(n))) for n in nodes], np.int64))
        return self._classes.ask(view, lambda node: question(self.on(node)), more)

    def on(self, node: Node) -> Choice:
        """The choice on one node."""
        choice = Choice()
        try:
            of_bound = self._against_bound(node)
        except TranslationError as failure:
            return Choice(error(f"could not translate pv: {failure}"))
        found = {of_bound, self._choose(node, choice)}
        reasons = [reason for reason in (UNREACHABLE, NO_VOLUME, NO_SPACE, VOLUME_GONE) if reason in found]
        choice.status = self._broken or (unresolvable(*reasons) if reasons else SUCCESS)
        return choice

    def _against_bound(self, node: Node) -> str:
        csi_node = self.stores.csi_node(node) if self._has_in_tree else None
        for volume in self._bound:
            if volume is None:
                return VOLUME_GONE
            if not matches(terms_on(volume, csi_node), node.metadata.labels):
                return UNREACHABLE
        return ""

    def _choose(self, node: Node, choice: Choice) -> str:
        """Fill in the choice; returns why the node is out, or ""."""
        labels = node.metadata.labels
        taken: set[str] = set()
        left: list[_Unbound] = []
        for each in self._unbound:
            if each.selected not in {None, node.metadata.name}:
                return NO_VOLUME
            volume = each.volumes.first(labels, taken)
            if volume is None:
                left.append(each)
            else:
                taken.add(volume.metadata.name)
                choice.matched.append((each.claim, volume))
        for each in left:
            if not matches(each.provisions, labels):
                return NO_VOLUME
            capacity = None if each.capacities is None else each.capacities.first(labels)
            if capacity is None and each.capacities is not None:
                return NO_SPACE
            choice.provisioned.append((each.claim, capacity))
        return ""
