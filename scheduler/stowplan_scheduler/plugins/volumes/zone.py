"""VolumeZone: the zone and region labels of bound volumes against those of nodes.

Follows pkg/scheduler/framework/plugins/volumezone of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, cast

import numpy as np

from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.framework.cluster import Cluster, Stores
from stowplan_scheduler.framework.cluster_event import Action, EventRegistration, Hint, Resource
from stowplan_scheduler.framework.interface import PreFilterResult, ReasonIds
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.framework.status import SKIP, Code, unresolvable
from stowplan_scheduler.objects import (
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    Volume,
)
from stowplan_scheduler.plugins.changes import queue_if
from stowplan_scheduler.selectors import EXISTS, IN, Requirement

from .claims import VolumeRule, is_its_named_claim, named_claims, not_found, on
from .topology import BETA_REGION, BETA_ZONE, REGION, ZONE, ZONE_SEPARATOR, NodeClasses

_CURRENT: Final = {BETA_ZONE: ZONE, BETA_REGION: REGION, ZONE: ZONE, REGION: REGION}
"""The labels that are read, each with the one that stands in for it on a node that lacks it."""

Places = list[tuple[str, tuple[str, ...]]]
"""Labels of volumes with the values that a node may have."""


class VolumeZone(VolumeRule):
    """See the module. A node without any zone or region label passes."""

    name = "VolumeZone"

    def __init__(self) -> None:
        """Nothing to configure."""
        super().__init__()
        self._elsewhere = self.reasons.id(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, "node(s) had no available volume zone")

    @staticmethod
    def concerns(volume: Volume) -> bool:
        return volume.persistent_volume_claim is not None

    def pre_filter(self, pod: PodInfo, cluster: Cluster) -> PreFilterResult:
        places: Places = []
        for name in named_claims(pod.pod):
            found = _places_of_claim(pod.shape.namespace, name, cluster.stores)
            if isinstance(found, str):
                return PreFilterResult(unresolvable(found))
            places += found
        return PreFilterResult(state=places) if places else PreFilterResult(SKIP)

    def filter(self, state: object, view: NodeView) -> ReasonIds:
        places = cast("Places", state)
        classes = NodeClasses()
        classes.add([[Requirement(key, EXISTS, ()) for key in _CURRENT]])
        classes.add([Requirement(key, IN, values), Requirement(_CURRENT[key], IN, values)] for key, values in places)
        codes = classes.ask(view, lambda node: 0 if _is_there(places, node.metadata.labels) else self._elsewhere)
        return codes.astype(np.int16)

    def events(self) -> tuple[EventRegistration, ...]:
        return (
            on(Resource.STORAGE_CLASS, Action.ADD, _after_new_class),
            on(Resource.NODE, Action.ADD | Action.UPDATE_NODE_LABEL),
            on(Resource.PERSISTENT_VOLUME_CLAIM, Action.ADD | Action.UPDATE, is_its_named_claim),
            on(Resource.PERSISTENT_VOLUME, Action.ADD | Action.UPDATE, _after_volume_change),
        )


def _is_there(places: Places, labels: Mapping[str, str]) -> bool:
    if not any(key in labels for key in _CURRENT):
        return True
    return all(labels.get(key, labels.get(_CURRENT[key])) in values for key, values in places)


def _places_of_claim(namespace: str, name: str, stores: Stores) -> Places | str:
    """The labels of the claim's volume, or why the pod cannot be scheduled."""
    claim = stores.of(PersistentVolumeClaim).get(f"{namespace}/{name}")
    if claim is None:
        return not_found("persistentvolumeclaim", name) if name else "PersistentVolumeClaim had no name"
    if claim.spec.volume_name:
        volume = stores.of(PersistentVolume).get(claim.spec.volume_name)
        return not_found("persistentvolume", claim.spec.volume_name) if volume is None else _places(volume)
    if not claim.class_name:
        return "PersistentVolumeClaim had no pv name and storageClass name"
    found = stores.of(StorageClass).get(claim.class_name)
    if found is None:
        return not_found("storageclass.storage.k8s.io", claim.class_name)
    return [] if found.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER else "PersistentVolume had no name"


def _places(volume: PersistentVolume) -> Places:
    """A label that lists an empty zone is ignored."""
    labels = volume.metadata.labels
    listed = ((key, {part.strip() for part in labels[key].split(ZONE_SEPARATOR)}) for key in _CURRENT if key in labels)
    return [(key, tuple(sorted(values))) for key, values in listed if "" not in values]


def _after_new_class(pod: PodInfo, old: object, new: object) -> Hint:
    return queue_if(cast("StorageClass", new).volume_binding_mode == WAIT_FOR_FIRST_CONSUMER)


def _after_volume_change(pod: PodInfo, old: object, new: object) -> Hint:
    return queue_if(old is None or _places(cast("PersistentVolume", old)) != _places(cast("PersistentVolume", new)))
