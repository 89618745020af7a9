"""The volumes of a pod from Reserve until its claims are bound: what to write, and whether it has worked out.

Follows AssumePodVolumes, BindPodVolumes and checkBindings of pkg/scheduler/framework/plugins/volumebinding/binder.go of
Kubernetes v1.37.2.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from stowplan_scheduler.effects import PreBind
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.framework.interface import Preparation
from stowplan_scheduler.framework.status import SUCCESS, Code, Status, error
from stowplan_scheduler.framework.storage_index import same_version
from stowplan_scheduler.objects import SELECTED_NODE, Node, PersistentVolume, PersistentVolumeClaim

from .claims import not_found
from .matching import Choice
from .migration import TranslationError, terms_on
from .topology import matches

_NOT_YET: Final = Status(Code.WAIT)


class Reservation(Preparation):
    """Making one reserves the chosen volumes: other pods see them taken until it is released or they are written."""

    activity = "binding volumes"

    def __init__(self, choice: Choice, node_name: str, stores: Stores, timeout_seconds: int) -> None:
        """Reserve what was chosen on that node."""
        self.timeout_seconds = timeout_seconds
        self._stores = stores
        volumes, claims = stores.of(PersistentVolume), stores.of(PersistentVolumeClaim)
        self._matched = [(claim, volumes[pv.metadata.name], pv.bound_to(claim)) for claim, pv in choice.matched]
        """Each claim with its volume as stored and as it is to be."""
        self._provisioned = {claim.key: (claims[claim.key], _for(claim, node_name)) for claim, _ in choice.provisioned}
        """Claims as stored and as they are to be."""
        # As upstream, what needs no change is written too: that fails if it is no longer as it was seen.
        self._volumes = tuple(new for _, _, new in self._matched)
        self._claims = tuple(new for _, new in self._provisioned.values())
        for volume in self._volumes:
            stores.storage.assume(volume)
        for claim in self._claims:
            stores.storage.assume(claim)

    def release(self) -> None:
        """Give the volumes back. What was written stays."""
        for volume in self._volumes:
            self._stores.storage.restore(volume)
        for claim in self._claims:
            self._stores.storage.restore(claim)

    def effect(self, bare: PreBind) -> PreBind:
        return replace(bare, volumes=self._volumes, claims=self._claims)

    def check(self, node: Node) -> Status:
        for claim, before, wanted in self._matched:
            status = self._check_matched(claim, before, wanted, node)
            if not status.is_success:
                return status
        for stored, annotated in self._provisioned.values():
            status = self._check_provisioned(stored, annotated, node)
            if not status.is_success:
                return status
        return SUCCESS

    def _check_matched(
        self, chosen: PersistentVolumeClaim, before: PersistentVolume, wanted: PersistentVolume, node: Node
    ) -> Status:
        name = before.metadata.name
        volume = self._stores.of(PersistentVolume).get(name)
        claim = self._stores.of(PersistentVolumeClaim).get(chosen.key)
        if volume is None:
            return error(f"failed to check binding: {not_found('persistentvolumes', name)}")
        if claim is None:
            return error(f"failed to check binding: {not_found('persistentvolumeclaims', chosen.key)}")
        if wanted is not before and same_version(before, volume):
            return _NOT_YET  # the watch has not shown the write yet
        status = self._check_reach(volume, node)
        if not status.is_success:
            return status
        if volume.spec.claim_ref is None or (chosen.metadata.uid and not volume.spec.claim_ref.uid):
            return error(f'ClaimRef got reset for pv "{name}"')
        return SUCCESS if claim.is_bound else _NOT_YET

    def _check_provisioned(self, before: PersistentVolumeClaim, wanted: PersistentVolumeClaim, node: Node) -> Status:
        claim = self._stores.of(PersistentVolumeClaim).get(before.key)
        if claim is None:
            return error(f"failed to check provisioning pvc: {not_found('persistentvolumeclaims', before.key)}")
        if wanted is not before and same_version(before, claim):
            return _NOT_YET
        meta = claim.metadata
        if not meta.annotations:
            return error(f'selectedNode annotation reset for PVC "{meta.name}"')
        if meta.annotations.get(SELECTED_NODE) != node.metadata.name:
            # The provisioner removes the annotation to ask for another node.
            return error(f'provisioning failed for PVC "{meta.name}"')
        volume = self._stores.of(PersistentVolume).get(claim.spec.volume_name)
        status = _NOT_YET if volume is None else self._check_reach(volume, node)
        return _NOT_YET if status.is_success and not claim.is_bound else status

    def _check_reach(self, volume: PersistentVolume, node: Node) -> Status:
        try:
            if matches(terms_on(volume, self._stores.csi_node(node)), node.metadata.labels):
                return SUCCESS
        except TranslationError as failure:
            return error(f"could not translate pv: {failure}")
        names = f'pv "{volume.metadata.name}" node affinity doesn\'t match node "{node.metadata.name}"'
        return error(f"{names}: no matching NodeSelectorTerms")


def _for(claim: PersistentVolumeClaim, node_name: str) -> PersistentVolumeClaim:
    """The claim with the node selected; the very same object if it has that already."""
    meta = claim.metadata
    if meta.annotations.get(SELECTED_NODE) == node_name:
        return claim
    return replace(claim, metadata=replace(meta, annotations={**meta.annotations, SELECTED_NODE: node_name}))
