"""VolumeBinding: a pod goes where its volumes are or can be had, and its claims are bound before it is.

Follows pkg/scheduler/framework/plugins/volumebinding of Kubernetes v1.37.2, with the gate StorageCapacityScoring on.
"""

from __future__ import annotations

from collections.abc import Hashable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, cast

import numpy as np

from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.framework.cluster import Cluster, Stores
from stowplan_scheduler.framework.cluster_event import Action, EventRegistration, Hint, Resource
from stowplan_scheduler.framework.cycle_state import CycleState
from stowplan_scheduler.framework.interface import (
    Inputs,
    PreFilterResult,
    Preparation,
    PreparingPlugin,
    PreScoreResult,
    ReasonIds,
    ReservePlugin,
    ScorePlugin,
    Scores,
)
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.framework.status import SKIP, SUCCESS, Status, unresolvable
from stowplan_scheduler.objects import (
    WAIT_FOR_FIRST_CONSUMER,
    CSIDriver,
    CSINode,
    CSIStorageCapacity,
    PersistentVolumeClaim,
    Pod,
    StorageClass,
    claim_name,
)
from stowplan_scheduler.plugins.changes import queue_if
from stowplan_scheduler.plugins.node_resources.strategies import MAX_UTILIZATION, broken_linear

from .claims import VolumeRule, is_its_claim, not_found, not_owner, on, size
from .matching import Choice, PodVolumes, capacity_of, largest_volume, requested
from .migration import migrated_plugins
from .reservation import Reservation
from .topology import node_at

if TYPE_CHECKING:
    from stowplan_scheduler.config.plugin_args import VolumeBindingArgs

_DEFAULT_SHAPE: Final = ((0, 10), (100, 0))
_DEFAULT_TIMEOUT: Final = 600


@dataclass(frozen=True, slots=True)
class _State:
    volumes: PodVolumes
    cluster: Cluster


class VolumeBinding(VolumeRule, ScorePlugin, ReservePlugin, PreparingPlugin):
    """See the module. It takes part in scoring for every pod: without unbound claims with 0."""

    name = "VolumeBinding"
    score_inputs = Inputs.NODE
    score_reads_requests = False

    def __init__(self, args: VolumeBindingArgs | None = None) -> None:
        """`args`: the shape of the score, and how long to wait for claims to be bound; None for the defaults."""
        super().__init__()
        self._timeout = _DEFAULT_TIMEOUT if args is None else args.bind_timeout_seconds
        points = () if args is None else tuple((point.utilization, point.score) for point in args.shape)
        self._shape = points or _DEFAULT_SHAPE

    # ---- filter ------------------------------------------------------------------------------

    def pre_filter(self, pod: PodInfo, cluster: Cluster) -> PreFilterResult:
        found = _volumes_of(pod.pod, cluster.stores)
        return PreFilterResult(found) if isinstance(found, Status) else PreFilterResult(state=_State(found, cluster))

    def filter(self, state: object, view: NodeView) -> ReasonIds:
        return cast("_State", state).volumes.ask(view, lambda choice: self.reasons.of(choice.status)).astype(np.int16)

    # ---- score -------------------------------------------------------------------------------

    def score_key(self, pod: PodInfo) -> Hashable:
        return None

    def pre_score(self, pod: PodInfo, cluster: Cluster, feasible: NodeView) -> PreScoreResult:
        """Take part for every pod if the release scores storage capacity, and else for none."""
        if not (self.scores_as or cluster.stores.kubernetes).scores_storage_capacity:
            return PreScoreResult(SKIP)
        found = _volumes_of(pod.pod, cluster.stores)
        return PreScoreResult(state=None if isinstance(found, Status) or found.all_bound else found)

    def score(self, state: object, view: NodeView) -> Scores:
        if state is None:
            return np.zeros(view.size, np.int64)
        return cast("PodVolumes", state).ask(view, self._score)

    def _score(self, choice: Choice) -> int:
        """The mean over classes, by how full the free volumes would be; without any, the provisioner's capacity."""
        classes: dict[str, tuple[int, int]] = {}
        for claim, volume in choice.matched:
            asked, has = classes.get(volume.spec.storage_class_name, (0, 0))
            classes[volume.spec.storage_class_name] = asked + requested(claim), has + capacity_of(volume)
        for claim, capacity in () if choice.matched else choice.provisioned:
            if capacity is not None:
                asked, _ = classes.get(claim.class_name, (0, 0))
                classes[claim.class_name] = asked + requested(claim), size(capacity.capacity)
        if not classes or not choice.status.is_success:
            return 0
        total = sum(
            broken_linear(self._shape, asked * MAX_UTILIZATION // has if 0 < has >= asked else MAX_UTILIZATION)
            for asked, has in classes.values()
        )
        return (2 * total + len(classes)) // (2 * len(classes))

    # ---- Reserve, PreBind --------------------------------------------------------------------

    def reserve(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        known = cast("_State | None", state.filters.get(self.name))
        if known is None or known.volumes.all_bound:
            return SUCCESS
        table = known.cluster.table
        row = table.row_of[node_name]
        choice = known.volumes.on(node_at(NodeView(table, slice(row, row + 1)), 0))
        # The choice fails only in a profile without this plugin's Filter; upstream then binds no claim either.
        if choice.status.is_success:
            state.data[self.name] = Reservation(choice, node_name, known.cluster.stores, self._timeout)
        return SUCCESS

    def unreserve(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        reservation = cast("Reservation | None", state.data.pop(self.name, None))
        if reservation is not None:
            reservation.release()

    def pre_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        return SUCCESS if self.name in state.data else SKIP

    def preparation(self, state: CycleState) -> Preparation:
        return cast("Reservation", state.data[self.name])

    # ---- events ------------------------------------------------------------------------------

    def events(self) -> tuple[EventRegistration, ...]:
        change = Action.ADD | Action.UPDATE
        return (
            on(Resource.STORAGE_CLASS, change, _after_class_change),
            on(Resource.PERSISTENT_VOLUME_CLAIM, change, is_its_claim),
            on(Resource.PERSISTENT_VOLUME, change),
            on(Resource.NODE, Action.ADD | Action.UPDATE_NODE_LABEL),
            on(Resource.CSI_NODE, change, _after_csi_node_change),
            on(Resource.CSI_DRIVER, Action.UPDATE, _after_driver_change),
            on(Resource.CSI_STORAGE_CAPACITY, change, _after_capacity_change),
        )


def _volumes_of(pod: Pod, stores: Stores) -> PodVolumes | Status:
    """The pod's claims, sorted out; Skip without any, or why no node will do."""
    claims = []
    for volume in pod.spec.volumes:
        name = claim_name(pod, volume)
        if name is None:
            continue
        claim = stores.of(PersistentVolumeClaim).get(f"{pod.metadata.namespace}/{name}")
        is_ephemeral = volume.persistent_volume_claim is None
        if claim is None:
            waiting = f'waiting for ephemeral volume controller to create the persistentvolumeclaim "{name}"'
            return unresolvable(waiting if is_ephemeral else not_found("persistentvolumeclaim", name))
        if objection := _objection(claim):
            return unresolvable(f'persistentvolumeclaim "{name}" {objection}')
        if is_ephemeral and not claim.is_owned_by(pod):
            return unresolvable(not_owner(claim, pod))
        claims.append(stores.storage.assumed(claim))
    unbound = [claim for claim in claims if not claim.is_bound]
    if not all(_waits_for_a_pod(claim, stores) for claim in unbound):
        return unresolvable("pod has unbound immediate PersistentVolumeClaims")
    return PodVolumes([claim for claim in claims if claim.is_bound], unbound, stores) if claims else SKIP


def _objection(claim: PersistentVolumeClaim) -> str:
    if claim.status.phase == "Lost":
        return f'bound to non-existent persistentvolume "{claim.spec.volume_name}"'
    return "" if claim.metadata.deletion_timestamp is None else "is being deleted"


def _waits_for_a_pod(claim: PersistentVolumeClaim, stores: Stores) -> bool:
    found = stores.of(StorageClass).get(claim.class_name)
    return found is not None and found.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER and not claim.spec.volume_name


def _after_class_change(pod: PodInfo, old: object, new: object) -> Hint:
    before, after = cast("StorageClass | None", old), cast("StorageClass", new)
    return queue_if(before is None or before.allowed_topologies != after.allowed_topologies)


def _after_csi_node_change(pod: PodInfo, old: object, new: object) -> Hint:
    return queue_if(old is None or migrated_plugins(cast("CSINode", old)) != migrated_plugins(cast("CSINode", new)))


def _after_driver_change(pod: PodInfo, old: object, new: object) -> Hint:
    """As upstream, this looks at inline CSI volumes, not at the drivers of the pod's claims."""
    before, after = cast("CSIDriver", old), cast("CSIDriver", new)
    uses_it = any(v.csi is not None and v.csi.driver == after.metadata.name for v in pod.pod.spec.volumes)
    return queue_if(uses_it and before.spec.storage_capacity and not after.spec.storage_capacity)


def _after_capacity_change(pod: PodInfo, old: object, new: object) -> Hint:
    if old is None:
        return Hint.QUEUE
    before, after = largest_volume(cast("CSIStorageCapacity", old)), largest_volume(cast("CSIStorageCapacity", new))
    return queue_if(after is not None and (before is None or after > before))
