"""The persistent volume controller and the provisioners of all classes: they bind claims, and reclaim volumes.

| a claim without a volume | what happens |
|---|---|
| a volume refers to it: the scheduler chose a static one | bound at once |
| the scheduler selected a node | after the provisioning time, a volume that the node reaches |
| its class is WaitForFirstConsumer | nothing yet |
| otherwise | the best available volume at once, or a new one in a zone that the claim's name picks |

Follows pkg/controller/volume/persistentvolume/pv_controller.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import count
from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.cluster.errors import ConflictError
from stowplan_autoscaling.inputs.storage.claims import best_match, bound
from stowplan_autoscaling.inputs.storage.drivers import Provisioner, immediate_place
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import (
    NO_PROVISIONER,
    SELECTED_NODE,
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeStatus,
    StorageClass,
)

from .kinds import CLAIM, CLASS, VOLUME

if TYPE_CHECKING:
    from stowplan_autoscaling.base.kernel import Kernel
    from stowplan_autoscaling.base.streams import Streams
    from stowplan_autoscaling.cluster.api_server import ApiServer
    from stowplan_autoscaling.cluster.kubelet.delays import Delay


class VolumeController:
    """The one of a cluster. `zones`: where nodes can be added; they count while no node has a zone."""

    def __init__(
        self, kernel: Kernel, server: ApiServer, streams: Streams, provision: Delay, zones: Sequence[str] = ()
    ) -> None:
        self._kernel = kernel
        self._server = server
        self._streams = streams
        self._delay = provision
        self._zones = zones
        self._provisioner = Provisioner(server.all(VOLUME).values())
        self._available = {name: each for name, each in server.all(VOLUME).items() if each.status.phase == "Available"}
        self._numbers = count(1)
        self._provisioning: set[str] = set()
        """Claims, by uid, whose volume is being made."""
        server.observe(self._claim_changed, CLAIM)
        server.observe(self._volume_changed, VOLUME)

    def _volume_changed(self, _: str, old: PersistentVolume | None, new: PersistentVolume | None) -> None:
        if old is not None:
            self._available.pop(old.metadata.name, None)
        if new is not None and new.status.phase == "Available":
            self._available[new.metadata.name] = new
        ref = None if new is None else new.spec.claim_ref
        if new is not None and ref is not None and old is not None and old.spec.claim_ref != ref:
            claim = self._server.find(CLAIM, f"{ref.namespace}/{ref.name}")
            if claim is not None and not claim.is_bound:
                self._bind(claim, new)

    def _claim_changed(self, _: str, old: PersistentVolumeClaim | None, new: PersistentVolumeClaim | None) -> None:
        if new is None:
            if old is not None:
                self._reclaim(old)
        elif not new.is_bound and new.metadata.uid not in self._provisioning:
            self._serve(new, is_new=old is None)

    def _serve(self, claim: PersistentVolumeClaim, *, is_new: bool) -> None:
        found: StorageClass | None = self._server.find(CLASS, claim.class_name)
        waits = found is not None and found.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
        if is_new:
            volumes = self._available.values()
            volume = next((each for each in volumes if _is_meant_for(each, claim)), None)
            if volume is None and not waits and not claim.spec.volume_name:
                volume = best_match(claim, volumes)
            if volume is not None:
                self._bind(claim, volume)
                return
        if found is None or found.provisioner == NO_PROVISIONER or claim.spec.volume_name:
            return
        if not waits or SELECTED_NODE in claim.metadata.annotations:
            key, uid = claim.key, claim.metadata.uid
            self._provisioning.add(uid)
            delay = self._delay.of(self._streams.uniform("volumes/provision", key))
            self._kernel.later(self._kernel.now + delay, lambda: self._provision(key, uid, found))

    def _provision(self, key: str, uid: str, storage_class: StorageClass) -> None:
        self._provisioning.discard(uid)
        claim: PersistentVolumeClaim | None = self._server.find(CLAIM, key)
        if claim is None or claim.metadata.uid != uid or claim.is_bound:
            return
        annotations = dict(claim.metadata.annotations)
        selected = annotations.pop(SELECTED_NODE, None)
        if selected is None:
            zones = {node.metadata.labels.get(ZONE_LABEL, "") for node in self._server.all("Node").values()} - {""}
            place = immediate_place(claim, storage_class, sorted(zones) or self._zones)
        elif (node := self._server.find("Node", selected)) is not None:
            place = node.metadata.labels
        else:
            # Taking the annotation away tells the scheduler to choose again.
            self._server.put(CLAIM, replace(claim, metadata=replace(claim.metadata, annotations=annotations)))
            return
        name = f"pvc-{next(self._numbers)}.{claim.metadata.namespace}.{claim.metadata.name}"
        claim, volume = bound(claim, self._provisioner.volume(name, claim, storage_class, place))
        self._server.create(VOLUME, volume)
        self._server.put(CLAIM, claim)

    def _bind(self, claim: PersistentVolumeClaim, volume: PersistentVolume) -> None:
        claim, volume = bound(claim, volume)
        self._server.put(VOLUME, volume)
        self._server.put(CLAIM, claim)

    def _reclaim(self, claim: PersistentVolumeClaim) -> None:
        volume: PersistentVolume | None = self._server.find(VOLUME, claim.spec.volume_name)
        if volume is None or not volume.is_bound_to(claim):
            return
        if volume.spec.persistent_volume_reclaim_policy == "Delete":
            self._server.remove(VOLUME, volume.metadata.name)
        else:
            self._server.put(VOLUME, replace(volume, status=PersistentVolumeStatus(phase="Released")))


def _is_meant_for(volume: PersistentVolume, claim: PersistentVolumeClaim) -> bool:
    """Whether one of the two names the other, and the volume is not another claim's."""
    if volume.spec.claim_ref is None:
        return claim.spec.volume_name == volume.metadata.name
    return volume.is_bound_to(claim) and claim.spec.volume_name in {"", volume.metadata.name}


def write_bindings(
    server: ApiServer, volumes: Iterable[PersistentVolume], claims: Iterable[PersistentVolumeClaim]
) -> None:
    """Write what the scheduler decided in PreBind: the claim of each volume, the node of each claim.

    Raises NotFoundError, and ConflictError for an object that was bound otherwise since the scheduler saw it.
    """
    for volume in volumes:
        held: PersistentVolume = server.get(VOLUME, volume.metadata.name)
        ref = held.spec.claim_ref
        if ref is None or not ref.uid:
            server.put(VOLUME, volume)
        elif volume.spec.claim_ref is None or ref.uid != volume.spec.claim_ref.uid:
            raise ConflictError(f'{VOLUME} "{volume.metadata.name}" is bound to another claim')
    for claim in claims:
        stored: PersistentVolumeClaim = server.get(CLAIM, claim.key)
        if stored.metadata.uid != claim.metadata.uid or stored.is_bound:
            raise ConflictError(f'{CLAIM} "{claim.key}" has been modified')
        server.put(CLAIM, claim)
