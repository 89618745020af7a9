"""The claims of pods that shadows will decide about, as they were before the other scheduler chose a node.

A scheduler has a WaitForFirstConsumer claim bound before it binds the pod. A shadow that decides when the pod is bound
would find the volume in the chosen node's zone, and could hardly disagree. So it is shown the claim unbound. The same
goes for resource claims, which are allocated before their pod is bound.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from msgspec.structs import replace

from stowplan_scheduler.devices.claims import claim_names
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.objects import (
    SELECTED_NODE,
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    Pod,
    StorageClass,
    claim_keys,
)
from stowplan_scheduler.objects.devices import ResourceClaim, ResourceClaimStatus


class EarlierClaims:
    """Those of the pending pods that it is told of."""

    def __init__(self, stores: Stores) -> None:
        """Nothing remembered."""
        self._stores = stores
        self._claims: dict[str, PersistentVolumeClaim | None] = {}
        """By key, for each claim of a pending pod: its last version without a node and a volume, once it has either."""
        self._volumes: dict[str, dict[str, PersistentVolume | None]] = {}
        """By the key of the claim that got them, then by name: as they were when free; None if made for it."""

    def expect(self, pod: Pod) -> None:
        """The pod waits for a node."""
        for key in claim_keys(pod):
            self._claims.setdefault(key, None)

    def forget(self, pod: Pod) -> None:
        """The pod is bound or gone."""
        for key in claim_keys(pod) if self._claims else ():
            self._claims.pop(key, None)
            self._volumes.pop(key, None)

    def changed(self, old: object, new: object) -> None:
        """An object was added (`old` is None) or changed."""
        if isinstance(new, PersistentVolume) and (ref := new.spec.claim_ref) is not None:
            key, before = f"{ref.namespace}/{ref.name}", old if isinstance(old, PersistentVolume) else None
            if key in self._claims and self._is_delayed(new) and (before is None or before.spec.claim_ref is None):
                self._volumes.setdefault(key, {})[new.metadata.name] = before
        elif isinstance(old, PersistentVolumeClaim) and isinstance(new, PersistentVolumeClaim):
            if old.key in self._claims and self._is_delayed(old) and _is_open(old):
                self._claims[old.key] = None if _is_open(new) else old

    @contextmanager
    def rewound(self, pod: Pod) -> Iterator[None]:
        """Within this, the stores show the pod's claims and their volumes as they were."""
        stores = self._stores
        present: list[PersistentVolume | PersistentVolumeClaim | ResourceClaim | None] = []
        for key in dict.fromkeys(claim_keys(pod)):
            claim = self._claims.get(key)
            if claim is not None and key in stores.of(PersistentVolumeClaim):
                present.append(stores.put(claim))
            for name, before in self._volumes.get(key, {}).items():
                volume = stores.of(PersistentVolume).get(name)
                if volume is not None:
                    present.append(stores.remove(volume) if before is None else stores.put(before))
        for name in claim_names(pod):
            used = stores.of(ResourceClaim).get(f"{pod.metadata.namespace}/{name}")
            if used is not None and [each.uid for each in used.status.reserved_for] == [pod.metadata.uid]:
                present.append(stores.put(replace(used, status=ResourceClaimStatus())))
        if (extended := stores.devices.extended_claims.get(pod.metadata.uid)) is not None:
            present.append(stores.remove(extended))
        try:
            yield
        finally:
            for item in present:
                if item is not None:
                    stores.put(item)

    def _is_delayed(self, item: PersistentVolume | PersistentVolumeClaim) -> bool:
        found = self._stores.of(StorageClass).get(item.class_name)
        return found is not None and found.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER


def _is_open(claim: PersistentVolumeClaim) -> bool:
    return not claim.spec.volume_name and SELECTED_NODE not in claim.metadata.annotations
