"""DynamicResources: a pod goes where its resource claims can be allocated, and they are allocated before it is bound.

Follows pkg/scheduler/framework/plugins/dynamicresources of Kubernetes v1.37.2 with its default feature gates.
"""

from __future__ import annotations

from collections.abc import Container, Hashable
from typing import TYPE_CHECKING, Final, cast

import numpy as np

from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.devices.cel import MISSING_LIBRARY
from stowplan_scheduler.devices.claims import ClaimError, claim_names, claims_of, is_owned_by
from stowplan_scheduler.effects import ReleaseClaim
from stowplan_scheduler.framework.cluster import Cluster, Stores
from stowplan_scheduler.framework.cluster_event import Action, EventRegistration, Hint, Resource
from stowplan_scheduler.framework.cycle_state import CycleState, Release
from stowplan_scheduler.framework.diagnosis import Diagnosis
from stowplan_scheduler.framework.interface import (
    FilterPlugin,
    Inputs,
    PostFilterPlugin,
    PostFilterResult,
    PreEnqueuePlugin,
    PreFilterResult,
    Preparation,
    PreparingPlugin,
    PreScoreResult,
    ReasonIds,
    ReservePlugin,
    ScorePlugin,
    Scores,
    default_normalize,
)
from stowplan_scheduler.framework.memo import REASON_BITS
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.framework.search import Search
from stowplan_scheduler.framework.selection import Rng
from stowplan_scheduler.framework.status import SKIP, SUCCESS, Code, Status, error, unresolvable, unschedulable
from stowplan_scheduler.names import is_dra_extended_resource
from stowplan_scheduler.objects.devices import ResourceClaim
from stowplan_scheduler.plugins.changes import queue_if
from stowplan_scheduler.plugins.volumes.claims import on
from stowplan_scheduler.resources import Resource as Amounts

from . import demand as answer
from .demand import FITS, Demand
from .reservation import Reservation

if TYPE_CHECKING:
    from stowplan_scheduler.config.plugin_args import DynamicResourcesArgs
    from stowplan_scheduler.objects import Pod

_SECOND: Final = 1_000_000_000
_STEP: Final = 100_000
"""Nanoseconds of filterTimeout for each device that the allocator may try on a node."""
_FEWEST_STEPS, _MOST_STEPS = 1_000, 1_000_000
_MOST_ERRORS: Final = 16_384

_REASONS: Final = {
    answer.NO_DEVICES: "cannot allocate all claims",
    answer.INVALID_POOLS: "invalid resource pools were encountered",
    answer.NOT_LISTED: "cannot fit resource",
    answer.NO_LIBRARY: MISSING_LIBRARY,
    answer.NOT_WATCHED: "the scheduler has no access to resource claims",
    answer.NOT_AVAILABLE: "resourceclaim not available on the node",
    answer.STALE_CLAIM: "cannot schedule extended resource claim",
}


def served_requests(request: Amounts, served: Container[str]) -> tuple[str, ...]:
    """The requested extended resources that device classes serve; DynamicResources has to do with such a pod."""
    scalar = request.scalar
    return tuple(name for name in sorted(scalar) if scalar[name] and name in served and is_dra_extended_resource(name))


class DynamicResources(FilterPlugin, PostFilterPlugin, ScorePlugin, PreEnqueuePlugin, ReservePlugin, PreparingPlugin):
    """See the module. It takes part in scoring for every pod: without claims with 0."""

    name = "DynamicResources"
    filter_inputs = Inputs.CLUSTER
    score_inputs = Inputs.NODE
    score_reads_requests = False
    normalizes = True
    in_range = True

    def __init__(self, args: DynamicResourcesArgs | None = None, stores: Stores | None = None) -> None:
        """`args`: the two time limits, None for the defaults. `stores`: where PreEnqueue and the hints find claims."""
        super().__init__()
        self._stores = Stores() if stores is None else stores
        timeout = 10 * _SECOND if args is None or args.filter_timeout is None else args.filter_timeout
        self._steps = min(max(timeout // _STEP, _FEWEST_STEPS), _MOST_STEPS) if timeout else _MOST_STEPS
        self._binding_seconds = -(-((args and args.binding_timeout) or 600 * _SECOND) // _SECOND)
        ids = [self.reasons.id(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, _REASONS[code]) for code in range(1, FITS)]
        assert ids == list(range(1, FITS))  # a node's answer is its reason id
        self._errors = 0
        self._latest: Demand | None = None

    def reads_cluster(self, pod: PodInfo) -> bool:
        return bool(pod.pod.spec.resource_claims)

    def pre_enqueue(self, pod: PodInfo) -> Status:
        """The claims must exist. Where they cannot be watched the pod gets in, so that its status says why it waits."""
        if pod.pod.spec.resource_claims and not self._stores.devices.unavailable:
            try:
                claims_of(pod.pod, self._stores.of(ResourceClaim))
            except ClaimError as failure:
                return unresolvable(str(failure))
        return SUCCESS

    # ---- filter ------------------------------------------------------------------------------

    def pre_filter(self, pod: PodInfo, cluster: Cluster) -> PreFilterResult:
        if not (pod.pod.spec.resource_claims or pod.shape.fit.scalar):
            return _SKIP_FILTER
        stores, request, has_claims = cluster.stores, pod.shape.fit, pod.pod.spec.resource_claims
        served = served_requests(request, stores.served) if request.scalar and stores.served else ()
        if not (has_claims or served):
            return _SKIP_FILTER
        self._latest = None
        if has_claims and stores.devices.unavailable:
            return PreFilterResult(unresolvable(stores.devices.unavailable))
        try:
            demand = self._latest = Demand(pod, served, cluster, self._steps, self._error_id)
        except ClaimError as failure:
            return PreFilterResult(unresolvable(str(failure)))
        return PreFilterResult(state=demand) if demand.claims or served else _SKIP_FILTER

    def filter(self, state: object, view: NodeView) -> ReasonIds:
        answers = cast("Demand", state).answers(view)
        return np.where(answers < FITS, np.abs(answers), 0).astype(np.int16)

    def _error_id(self, text: str) -> int:
        """Errors name claims and devices, so there is no end of them: their ids are reused in turn."""
        statuses, number = self.reasons.statuses, FITS + self._errors % _MOST_ERRORS
        statuses[number : number + 1] = [error(text).of(self.name)]
        self.reasons.has_errors = True
        self._errors += 1
        return number

    def post_filter(self, pod: PodInfo, search: Search, diagnosis: Diagnosis, rng: Rng) -> PostFilterResult:
        """Give up one allocation that is in the way and that no other pod uses. Preemption runs afterwards.

        Where an earlier PreFilter ended the loop, upstream misses the state that its own PreFilter would have written
        and fails; preemption then does not run.
        """
        state = search.state
        if self.name in state.not_asked:
            return PostFilterResult(error("not found"))
        demand = cast("Demand | None", state.filters.get(self.name))
        claim = None if demand is None else demand.stale or self._in_the_way(demand, search, diagnosis)
        if demand is None or claim is None:
            return _NO_REASON
        meta, delete = claim.metadata, claim is demand.stale
        effect = ReleaseClaim(id=0, namespace=meta.namespace, name=meta.name, pod_uid=pod.uid, delete=delete)
        state.releases += (Release(effect),)
        return PostFilterResult(unschedulable(f"{'deletion' if delete else 'deallocation'} of ResourceClaim completed"))

    def _in_the_way(self, demand: Demand, search: Search, diagnosis: Diagnosis) -> ResourceClaim | None:
        uid = demand.pod.metadata.uid
        unused = [claim for claim in demand.allocated if all(each.uid == uid for each in claim.status.reserved_for)]
        slot = next((slot for slot, plugin in search.filters if plugin is self), None)
        if not unused or slot is None:
            return None
        rows = diagnosis.rows[search.verdicts(diagnosis.rows) == slot << REASON_BITS | answer.NOT_AVAILABLE]
        view = NodeView(search.cluster.table, rows)
        return next((claim for claim in unused if not demand.is_available(claim, view).all()), None)

    # ---- score -------------------------------------------------------------------------------

    def score_key(self, pod: PodInfo) -> Hashable:
        return None

    def pre_score(self, pod: PodInfo, cluster: Cluster, feasible: NodeView) -> PreScoreResult:
        """What PreFilter has just worked out for this pod."""
        demand = self._latest
        is_its = pod.pod.spec.resource_claims and demand is not None and demand.pod is pod.pod
        return PreScoreResult(state=demand if is_its else None)

    def score(self, state: object, view: NodeView) -> Scores:
        return np.zeros(view.size, np.int64) if state is None else cast("Demand", state).scores(view)

    def normalize(self, state: object, scores: Scores, view: NodeView | None) -> Scores:
        return default_normalize(scores, reverse=False)

    # ---- Reserve, PreBind --------------------------------------------------------------------

    def reserve(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        if not state.filters or self.name not in state.filters:
            return SUCCESS
        demand = cast("Demand", state.filters[self.name])
        table = demand.cluster.table
        row = table.row_of[node_name]
        node = table.infos[row].node
        # The devices may have gone while an extender was asked, and a profile may lack this plugin's Filter.
        fits = demand.answers(NodeView(table, slice(row, row + 1)))[0] >= FITS
        picks = demand.allocate(node) if fits and node is not None and demand.is_current() else None
        if picks is None or node is None:
            return error("claim allocation not found for node")
        if picks or demand.claims:
            state.data[self.name] = Reservation(demand, node, picks, self._binding_seconds)
        return SUCCESS

    def unreserve(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        reservation = cast("Reservation | None", state.data.pop(self.name, None))
        if reservation is not None:
            state.releases += tuple(reservation.undo())

    def pre_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        return SUCCESS if state.data and self.name in state.data else SKIP

    def preparation(self, state: CycleState) -> Preparation:
        return cast("Reservation", state.data[self.name])

    # ---- events ------------------------------------------------------------------------------

    def events(self) -> tuple[EventRegistration, ...]:
        change = Action.ADD | Action.UPDATE
        return (
            on(Resource.NODE, Action.ADD | Action.UPDATE_NODE_LABEL | Action.UPDATE_NODE_ALLOCATABLE),
            on(Resource.RESOURCE_CLAIM, change | Action.DELETE, self._after_claim_change),
            on(Resource.TARGET_POD, Action.UPDATE_POD_GENERATED_RESOURCE_CLAIM, self._after_pod_change),
            on(Resource.DEVICE_CLASS, change),
            on(Resource.RESOURCE_SLICE, change),
        )

    def _after_claim_change(self, pod: PodInfo, old: object, new: object) -> Hint:
        before, after = cast("ResourceClaim | None", old), cast("ResourceClaim | None", new)
        was_allocated = before is not None and before.status.allocation is not None
        if after is None:
            # Unlike upstream, a pod whose stale claim is deleted before it was allocated does not wait for the flush.
            return queue_if(was_allocated or (before is not None and is_owned_by(before, pod.pod)))
        is_freed = was_allocated and after.status.allocation is None
        if not is_freed and after.metadata.name not in claim_names(pod.pod):
            return Hint.SKIP
        try:
            claims = claims_of(pod.pod, self._stores.of(ResourceClaim))
        except ClaimError:
            return Hint.SKIP
        is_its = any(claim.key == after.key for claim in claims)
        return queue_if(is_freed or (is_its and (before is None or before.status != after.status)))

    def _after_pod_change(self, pod: PodInfo, old: object, new: object) -> Hint:
        try:
            claims_of(cast("Pod", new), self._stores.of(ResourceClaim))
        except ClaimError:
            return Hint.SKIP
        return Hint.QUEUE


_SKIP_FILTER = PreFilterResult(SKIP)
_NO_REASON = PostFilterResult(Status(Code.UNSCHEDULABLE, (), DynamicResources.name))
