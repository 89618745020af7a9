"""The storage controllers of a static run: claims are bound, and volumes provisioned and detached, without delay."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from stowplan_autoscaling.inputs.storage.claims import bound, unbound
from stowplan_autoscaling.inputs.storage.drivers import Provisioner
from stowplan_scheduler.effects import PreBind
from stowplan_scheduler.events import Event, ObjectAdded, ObjectDeleted, ObjectUpdated
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.framework.storage_index import Assumable
from stowplan_scheduler.objects import (
    NO_PROVISIONER,
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    Pod,
    StorageClass,
    claim_keys,
    claim_name,
)
from stowplan_scheduler.plugins.volumes.migration import plugin_of


class StaticVolumes:
    """Reads the scheduler's stores, which must have the input's storage already, and says what changes in them."""

    def __init__(self, stores: Stores) -> None:
        self._stores = stores
        self._provisioner = Provisioner(stores.of(PersistentVolume).values())

    def is_tied(self, pod: Pod) -> bool:
        """Whether nothing says where the pod's volumes are: it names a cloud disk directly, or an unknown claim."""
        claims = self._stores.of(PersistentVolumeClaim)
        return any(key not in claims for key in claim_keys(pod)) or any(map(plugin_of, pod.spec.volumes))

    def prepare(self, effect: PreBind, labels: Mapping[str, str]) -> Iterator[Event]:
        """The claims of a pod are bound. `labels`: of its node."""
        for volume in effect.volumes:
            ref = volume.spec.claim_ref
            assert ref is not None
            yield from _changes(self._stores.of(PersistentVolumeClaim)[f"{ref.namespace}/{ref.name}"], volume)
        for claim in effect.claims:
            storage_class = self._stores.of(StorageClass)[claim.class_name]
            name = f"pvc.{claim.metadata.namespace}.{claim.metadata.name}"
            yield from _changes(claim, self._provisioner.volume(name, claim, storage_class, labels))

    def leave(self, pod: Pod) -> Iterator[Event]:
        """The pod leaves its node: its volumes are detached, and its generic ephemeral volumes will be recreated."""
        for volume in pod.spec.volumes:
            name = claim_name(pod, volume)
            claim = name and self._stores.of(PersistentVolumeClaim).get(f"{pod.metadata.namespace}/{name}")
            if not claim:
                continue
            for attachment in list(self._stores.storage.attachments.get(pod.spec.node_name, {}).values()):
                if attachment.spec.source.persistent_volume_name == claim.spec.volume_name:
                    yield ObjectDeleted(attachment)
            held = self._stores.of(PersistentVolume).get(claim.spec.volume_name)
            if volume.ephemeral is not None and held is not None and self._follows_its_pod(claim):
                yield ObjectDeleted(held)
                yield ObjectUpdated(unbound(claim))

    def _follows_its_pod(self, claim: PersistentVolumeClaim) -> bool:
        found = self._stores.of(StorageClass).get(claim.class_name)
        if found is None or found.provisioner == NO_PROVISIONER:
            return False
        return found.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER


def _changes(claim: PersistentVolumeClaim, volume: PersistentVolume) -> Sequence[Event]:
    claim, volume = bound(claim, volume)
    return ObjectAdded(_changed(volume)), ObjectUpdated(_changed(claim))


def _changed(item: Assumable) -> Assumable:
    """Without the resource version of the dump, which no longer tells it from the object before."""
    return replace(item, metadata=replace(item.metadata, resource_version=""))
