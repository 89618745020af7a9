"""NodeVolumeLimits: how many volumes of each CSI driver a node can attach.

Follows pkg/scheduler/framework/plugins/nodevolumelimits of Kubernetes v1.37.2, with the gate VolumeLimitScaling on.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import cast

import numpy as np

from stowplan_scheduler.cache.node_info import NodeInfo
from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.framework.cluster import Cluster, Stores
from stowplan_scheduler.framework.cluster_event import Action, EventRegistration, Hint, Resource
from stowplan_scheduler.framework.interface import PreFilterResult, ReasonIds
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.framework.status import SKIP, Code, Status, error, unresolvable
from stowplan_scheduler.objects import (
    CSIDriver,
    CSINode,
    PersistentVolume,
    PersistentVolumeClaim,
    Pod,
    StorageClass,
    Volume,
    VolumeAttachment,
    claim_name,
)
from stowplan_scheduler.plugins.changes import has_place, pods, present, queue_if

from .claims import VolumeRule, has_claim, is_its_claim, not_found, not_owner, on
from .migration import COUNTED, UNCOUNTED, TranslationError, handle, is_migratable, plugin_of

Attachable = dict[str, str]
"""The driver of each volume, by a name that is the same for all pods that use the volume."""


class VolumeError(Exception):
    """The volumes of a pod cannot be counted; `status` is the node's verdict."""

    def __init__(self, status: Status) -> None:
        """The status carries the text."""
        super().__init__(status.message)
        self.status = status


def attachable_volumes(pod: Pod, stores: Stores, csi_node: CSINode | None, *, is_new: bool = False) -> Attachable:
    """The volumes of the pod that count against limits. In-tree volumes count only on a node with a CSINode.

    Raises VolumeError; for a missing claim only if the pod `is_new`.
    """
    found: Attachable = {}
    migrates = csi_node is not None
    for volume in pod.spec.volumes:
        name = claim_name(pod, volume)
        if name is None:
            driver, volume_handle = _of_inline(volume) if migrates else ("", "")
        elif not name:
            raise VolumeError(error("PersistentVolumeClaim had no name"))
        else:
            key = f"{pod.metadata.namespace}/{name}"
            claim = stores.of(PersistentVolumeClaim).get(key)
            if claim is None:
                if is_new:
                    raise VolumeError(unresolvable(f"looking up PVC {key}: {not_found('persistentvolumeclaim', name)}"))
                continue
            if volume.persistent_volume_claim is None and not claim.is_owned_by(pod):
                raise VolumeError(error(not_owner(claim, pod)))
            driver, volume_handle = _of_claim(claim, stores, migrates=migrates)
        if driver and (volume_handle or name is None):
            found[f"{driver}/{volume_handle}"] = driver
    return found


def _of_inline(volume: Volume) -> tuple[str, str]:
    plugin = plugin_of(volume)
    if plugin is None:
        return "", ""
    try:
        return plugin.driver, handle(plugin, volume)
    except TranslationError as failure:
        raise VolumeError(error(f"converting volume({volume.name}) from inline to csi: {failure}")) from None


def _of_claim(claim: PersistentVolumeClaim, stores: Stores, *, migrates: bool) -> tuple[str, str]:
    """Driver and handle; empty for a volume that is not counted. Without a volume, the claim stands for it."""
    volume = stores.of(PersistentVolume).get(claim.spec.volume_name)
    if volume is None:
        found = stores.of(StorageClass).get(claim.class_name)
        driver = "" if found is None or found.provisioner in UNCOUNTED else found.provisioner
        if driver in COUNTED:
            driver = COUNTED[driver].driver if migrates else ""
        return driver, f"(claim) {claim.key}"
    if volume.spec.csi is not None:
        return volume.spec.csi.driver, volume.spec.csi.volume_handle
    plugin = plugin_of(volume.spec) if migrates else None
    try:
        return ("", "") if plugin is None else (plugin.driver, handle(plugin, volume))
    except TranslationError:
        return "", ""


@dataclass(frozen=True, slots=True)
class _Need:
    """The pod's volumes on a node with a CSINode, or on one without. `verdict`: not 0 if they cannot be counted.

    `required`: drivers that must be installed on the node.
    """

    volumes: Attachable
    required: tuple[str, ...] = ()
    verdict: int = 0


class NodeVolumeLimits(VolumeRule):
    """See the module."""

    name = "NodeVolumeLimits"

    def __init__(self) -> None:
        """Nothing to configure."""
        super().__init__()
        self._full = self.reasons.id(Code.UNSCHEDULABLE, "node(s) exceed max volume count")

    @staticmethod
    def concerns(volume: Volume) -> bool:
        return has_claim(volume) or is_migratable(volume)

    def pre_filter(self, pod: PodInfo, cluster: Cluster) -> PreFilterResult:
        if not self.reads_cluster(pod):
            return PreFilterResult(SKIP)
        return PreFilterResult(state=(cluster.stores, pod.pod))

    def filter(self, state: object, view: NodeView) -> ReasonIds:
        stores, pod = cast("tuple[Stores, Pod]", state)
        with_csi_node, without = self._need(pod, stores, CSINode()), self._need(pod, stores, None)
        bare = without.verdict or self._missing_driver(without, CSINode())
        codes = np.full(view.size, bare, np.int16)
        if not stores.of(CSINode) and stores.storage.template_csi_node is None:
            return codes
        for index in range(view.size):
            info = view.info(index)
            csi_node = None if info.node is None else stores.csi_node(info.node)
            if csi_node is not None:
                codes[index] = self._verdict(with_csi_node, info, csi_node, stores)
        return codes

    def _need(self, pod: Pod, stores: Stores, csi_node: CSINode | None) -> _Need:
        try:
            volumes = attachable_volumes(pod, stores, csi_node, is_new=True)
        except VolumeError as failure:
            return _Need({}, verdict=self.reasons.of(failure.status))
        drivers = (stores.of(CSIDriver).get(name) for name in dict.fromkeys(volumes.values()))
        return _Need(volumes, tuple(d.metadata.name for d in drivers if d and d.spec.prevent_pod_scheduling_if_missing))

    def _missing_driver(self, need: _Need, csi_node: CSINode) -> int:
        for name in need.required:
            if all(driver.name != name for driver in csi_node.spec.drivers or ()):
                return self.reasons.id(Code.UNSCHEDULABLE, f"{name} CSI driver is not installed on the node")
        return 0

    def _verdict(self, need: _Need, info: NodeInfo, csi_node: CSINode, stores: Stores) -> int:
        verdict = need.verdict or self._missing_driver(need, csi_node)
        limits = csi_node.limits
        if verdict or not need.volumes or not limits:
            return verdict
        attachments = stores.storage.attachments.get(info.name, {})
        at_most = len(need.volumes) + len(info.pvc_ref_counts or ()) + len(attachments)
        if not info.inline_volumes and all(at_most <= limits.get(name, at_most) for name in need.volumes.values()):
            return 0
        held: Attachable = {}
        try:
            for other in info.pods:
                held.update(attachable_volumes(other.pod, stores, csi_node))
        except VolumeError as failure:
            return self.reasons.of(failure.status)
        new = Counter(driver for name, driver in need.volumes.items() if name not in held)
        # As upstream: a volume of the pod that is still attached, and that no pod of the node uses, counts twice.
        for attachment in attachments.values():
            volume = stores.of(PersistentVolume).get(attachment.spec.source.persistent_volume_name or "")
            if volume is not None and volume.spec.csi is not None:
                held[f"{attachment.spec.attacher}/{volume.spec.csi.volume_handle}"] = attachment.spec.attacher
        used = Counter(held.values())
        return self._full if any(name in limits and used[name] + new[name] > limits[name] for name in new) else 0

    def events(self) -> tuple[EventRegistration, ...]:
        return (
            on(Resource.CSI_NODE, Action.ADD),
            on(Resource.CSI_NODE, Action.UPDATE, _after_limits_change),
            on(Resource.ASSIGNED_POD, Action.DELETE, _after_pod_left),
            on(Resource.PERSISTENT_VOLUME_CLAIM, Action.ADD, is_its_claim),
            on(Resource.VOLUME_ATTACHMENT, Action.DELETE, _after_detach),
        )


def _after_limits_change(pod: PodInfo, old: object, new: object) -> Hint:
    before = cast("CSINode", old).limits
    return queue_if(any(limit > before.get(name, 0) for name, limit in cast("CSINode", new).limits.items()))


def _after_pod_left(pod: PodInfo, old: object, new: object) -> Hint:
    gone = present(pods(old, new)[0])
    return queue_if(has_place(gone) and any(map(NodeVolumeLimits.concerns, gone.spec.volumes)))


def _after_detach(pod: PodInfo, old: object, new: object) -> Hint:
    attacher = cast("VolumeAttachment", old).spec.attacher
    return queue_if(
        any(v.persistent_volume_claim is not None or _of_inline(v)[0] == attacher for v in pod.pod.spec.volumes)
    )
