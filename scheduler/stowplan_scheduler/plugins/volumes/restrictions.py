"""VolumeRestrictions: in-tree disks that two pods of a node cannot share, and ReadWriteOncePod claims.

Follows pkg/scheduler/framework/plugins/volumerestrictions of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import cast

import numpy as np

from stowplan_scheduler.cache.node_info import NodeInfo
from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.framework.cluster import Cluster
from stowplan_scheduler.framework.cluster_event import Action, EventRegistration, Hint, Resource
from stowplan_scheduler.framework.interface import PreFilterResult, ReasonIds
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.framework.status import SKIP, Code, unresolvable
from stowplan_scheduler.objects import PersistentVolumeClaim, Pod, Volume
from stowplan_scheduler.plugins.changes import pods, present, queue_if

from .claims import VolumeRule, is_its_named_claim, named_claims, not_found, on


@dataclass(frozen=True, slots=True)
class _State:
    """`exclusive`: names of the pod's ReadWriteOncePod claims. `users`: how often other pods use them."""

    disks: tuple[Volume, ...]
    exclusive: frozenset[str]
    users: int


class VolumeRestrictions(VolumeRule):
    """See the module."""

    name = "VolumeRestrictions"

    def __init__(self) -> None:
        """Nothing to configure."""
        super().__init__()
        self._disk_taken = self.reasons.id(Code.UNSCHEDULABLE, "node(s) had no available disk")
        self._claim_taken = self.reasons.id(
            Code.UNSCHEDULABLE,
            "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by "
            "another pod",
        )

    @staticmethod
    def concerns(volume: Volume) -> bool:
        return volume.persistent_volume_claim is not None or _is_disk(volume)

    def pre_filter(self, pod: PodInfo, cluster: Cluster) -> PreFilterResult:
        namespace, claims = pod.shape.namespace, cluster.stores.of(PersistentVolumeClaim)
        exclusive = set()
        for name in named_claims(pod.pod):
            claim = claims.get(f"{namespace}/{name}")
            if claim is None:
                return PreFilterResult(unresolvable(not_found("persistentvolumeclaim", name)))
            if "ReadWriteOncePod" in claim.spec.access_modes:
                exclusive.add(name)
        users = sum(cluster.snapshot.is_claim_used(f"{namespace}/{name}") for name in exclusive)
        disks = tuple(filter(_is_disk, pod.pod.spec.volumes))
        if not disks and not users:
            return PreFilterResult(SKIP)
        return PreFilterResult(state=_State(disks, frozenset(exclusive), users))

    def filter(self, state: object, view: NodeView) -> ReasonIds:
        known = cast("_State", state)
        codes = np.full(view.size, self._claim_taken if known.users > 0 else 0, np.int16)
        for index in range(view.size) if known.disks else ():
            info = view.info(index)
            if info.inline_volumes and any(_has_conflict(known.disks, other.pod) for other in info.pods):
                codes[index] = self._disk_taken
        return codes

    def with_pods(
        self, state: object, pod: PodInfo, added: Sequence[PodInfo], removed: Sequence[PodInfo], node: NodeInfo
    ) -> object:
        """As upstream, this goes by the names of claims alone, whatever the other pod's namespace is."""
        known = cast("_State", state)

        def uses(others: Sequence[PodInfo]) -> int:
            return sum(name in known.exclusive for other in others for name in named_claims(other.pod))

        change = uses(added) - uses(removed) if known.exclusive else 0
        return replace(known, users=known.users + change) if change else known

    def events(self) -> tuple[EventRegistration, ...]:
        return (
            on(Resource.ASSIGNED_POD, Action.DELETE, _after_pod_left),
            on(Resource.NODE, Action.ADD),
            on(Resource.PERSISTENT_VOLUME_CLAIM, Action.ADD, is_its_named_claim),
        )


def _after_pod_left(pod: PodInfo, old: object, new: object) -> Hint:
    gone = present(pods(old, new)[0])
    if gone.metadata.namespace != pod.shape.namespace:
        return Hint.SKIP
    shares_claim = not set(named_claims(pod.pod)).isdisjoint(named_claims(gone))
    return queue_if(shares_claim or _has_conflict(pod.pod.spec.volumes, gone))


def _is_disk(volume: Volume) -> bool:
    return bool(volume.gce_persistent_disk or volume.aws_elastic_block_store or volume.rbd or volume.iscsi)


def _has_conflict(disks: Sequence[Volume], other: Pod) -> bool:
    return any(_conflict(disk, held) for disk in disks for held in other.spec.volumes)


def _conflict(one: Volume, other: Volume) -> bool:
    """The same disk, unless both only read it. An EBS volume is never shared."""
    if (a := one.aws_elastic_block_store) and (b := other.aws_elastic_block_store):
        return a.volume_id == b.volume_id
    if (a := one.gce_persistent_disk) and (b := other.gce_persistent_disk):
        is_same = a.pd_name == b.pd_name
    elif (a := one.iscsi) and (b := other.iscsi):
        is_same = a.iqn == b.iqn
    elif (a := one.rbd) and (b := other.rbd):
        is_same = (a.pool, a.image) == (b.pool, b.image) and not set(a.monitors).isdisjoint(b.monitors)
    else:
        return False
    return is_same and not (a.read_only and b.read_only)
