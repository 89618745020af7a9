"""What the volume plugins share beyond the stores: look-ups, and the writes that were reserved but not seen yet.

Follows pkg/scheduler/framework/plugins/volumebinding/passive_assume_cache.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar, cast

from stowplan_scheduler.objects import (
    CSINode,
    Node,
    PersistentVolume,
    PersistentVolumeClaim,
    VolumeAttachment,
    key_of,
)

Assumable = TypeVar("Assumable", PersistentVolume, PersistentVolumeClaim)
_T = TypeVar("_T", PersistentVolume, VolumeAttachment)
_K = TypeVar("_K")


class StorageIndex:
    """Kept up to date by `Stores`."""

    __slots__ = ("_assumed", "attachments", "template_csi_node", "volumes")

    def __init__(self) -> None:
        """Nothing is known yet."""
        self.attachments: dict[str, dict[str, VolumeAttachment]] = {}
        """By node, then by name."""
        self.volumes: dict[tuple[str, str], dict[str, PersistentVolume]] = {}
        """By class and by the key of the claim that they refer to ("" for none), then by name."""
        self.template_csi_node: Callable[[Node], CSINode | None] | None = None
        """Asked about nodes without a CSINode. Node autoscalers set it for nodes that do not exist yet."""
        self._assumed: dict[tuple[bool, str], PersistentVolume | PersistentVolumeClaim] = {}

    def changed(self, old: object, new: object) -> None:
        """An object was added (`old` is None), replaced or deleted (`new` is None)."""
        if isinstance(old, VolumeAttachment):
            _drop(self.attachments, old.spec.node_name, old)
        elif isinstance(old, PersistentVolume):
            _drop(self.volumes, _shelf(old), old)
        if isinstance(new, VolumeAttachment):
            self.attachments.setdefault(new.spec.node_name, {})[new.metadata.name] = new
        elif isinstance(new, PersistentVolume):
            self.volumes.setdefault(_shelf(new), {})[new.metadata.name] = new
        if self._assumed and isinstance(old, (PersistentVolume, PersistentVolumeClaim)) and not same_version(old, new):
            self._assumed.pop(_slot(old), None)

    def assume(self, changed: Assumable) -> None:
        """Show `changed` in place of the stored object until another version of that arrives."""
        self._assumed[_slot(changed)] = changed

    def restore(self, changed: Assumable) -> None:
        """Undo `assume`, if it still holds."""
        if self._assumed.get(_slot(changed)) is changed:
            del self._assumed[_slot(changed)]

    def assumed(self, stored: Assumable) -> Assumable:
        """The object with the write that is reserved for it, if there is one."""
        return cast("Assumable", self._assumed.get(_slot(stored), stored)) if self._assumed else stored


def same_version(one: PersistentVolume | PersistentVolumeClaim, other: object) -> bool:
    """Whether `other` is the same version of the object. Objects without a resource version are compared."""
    if not isinstance(other, (PersistentVolume, PersistentVolumeClaim)):
        return False
    version = one.metadata.resource_version
    return version == other.metadata.resource_version if version else one == other


def _slot(item: PersistentVolume | PersistentVolumeClaim) -> tuple[bool, str]:
    return isinstance(item, PersistentVolume), key_of(item.metadata)


def _shelf(volume: PersistentVolume) -> tuple[str, str]:
    ref = volume.spec.claim_ref
    return volume.class_name, "" if ref is None else f"{ref.namespace}/{ref.name}"


def _drop(index: dict[_K, dict[str, _T]], key: _K, item: _T) -> None:
    held = index[key]
    del held[item.metadata.name]
    if not held:
        del index[key]
