"""What one pod needs of devices in one scheduling cycle, and what each node says to that.

Follows PreFilter, Filter and Score of pkg/scheduler/framework/plugins/dynamicresources of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Final

import msgspec
import numpy as np

from stowplan_scheduler.cache.node_table import Bools, Int64s
from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.devices import cel
from stowplan_scheduler.devices.allocator import AllocationError, Allocator, InvalidPoolsError, OutOfStepsError, Pick
from stowplan_scheduler.devices.claims import ClaimError, claims_of, is_ready
from stowplan_scheduler.devices.extended import claim_for, lacking_on
from stowplan_scheduler.effects import RequestMapping
from stowplan_scheduler.framework.cluster import Cluster
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.gangs import group_key
from stowplan_scheduler.names import is_dra_extended_resource
from stowplan_scheduler.objects import Node
from stowplan_scheduler.objects.devices import ResourceClaim
from stowplan_scheduler.plugins.vectors import any_term_mask
from stowplan_scheduler.quantity import QuantityError
from stowplan_scheduler.selectors import compile_node_selector

NO_DEVICES, INVALID_POOLS, NOT_LISTED, NO_LIBRARY, NOT_WATCHED, NOT_AVAILABLE, STALE_CLAIM = range(1, 8)
FITS: Final = 8
"""A node's answer is one of the numbers above, FITS plus its score, or the negated reason id of an error."""

_MOST_ALTERNATIVES: Final = 8
_MOST_TIMEOUTS: Final = 3
_FEW_STEPS: Final = 100
"""The budget of a node after so many others have used up theirs: one pod must not hold up the scheduler for long."""


class Demand:
    """The state that PreFilter hands to Filter, Score and Reserve."""

    def __init__(
        self, pod: PodInfo, served: tuple[str, ...], cluster: Cluster, steps: int, on_error: Callable[[str], int]
    ) -> None:
        """`served`: the pod's extended resources that have a device class. Raises ClaimError."""
        stores = cluster.stores
        self.pod, self.cluster = pod.pod, cluster
        self.claims = claims_of(pod.pod, stores.of(ResourceClaim))
        self.allocated = [claim for claim in self.claims if claim.status.allocation is not None]
        self.gang = group_key(pod.pod)
        holds = [stores.devices.holds.get(claim.key) for claim in self.claims] if self.gang else ()
        self.joined = {hold.claim.key: hold for hold in holds if hold and hold.gang == self.gang and hold.users}
        """Unwritten allocations that other members of its gang chose."""
        self.open = [claim for claim in self.claims if claim.status.allocation is None and claim.key not in self.joined]
        self.stale = stores.devices.extended_claims.get(pod.pod.metadata.uid) if served else None
        """A claim for the extended resources that an earlier attempt left behind."""
        self._served = served
        scalar = pod.shape.fit.scalar if served else {}
        self._others = tuple(n for n in sorted(scalar) if scalar[n] and n not in served and is_dra_extended_resource(n))
        self._steps, self._on_error, self._timeouts = steps, on_error, 0
        self._extended: dict[tuple[str, ...], tuple[ResourceClaim, tuple[RequestMapping, ...]]] = {}
        for claim in self.open:
            self._check(claim)
        self._question: Hashable = (
            msgspec.json.encode([claim.spec for claim in self.open]),
            served,
            served and msgspec.json.encode(self._extended_claim(served)[0].spec),
            self._others,
            stores.devices.unavailable,
        )

    def _check(self, claim: ResourceClaim) -> None:
        stores = self.cluster.stores
        if claim.key in stores.devices.holds:
            raise ClaimError(f"resource claim {claim.key} is in the process of being allocated")
        for request in claim.spec.devices.requests:
            if not request.options:
                raise ClaimError(f"resource claim {claim.key}, request {request.name}: unknown request type")
            for name, option in request.options:
                if option.device_class_name not in stores.device_classes:
                    raise ClaimError(f"request {name}: device class {option.device_class_name} does not exist")

    def is_current(self) -> bool:
        """Whether the open claims are still open, and the joined ones still held."""
        if not all(map(self.cluster.stores.devices.is_held, self.joined.values())):
            return False
        stored = self.cluster.stores.of(ResourceClaim)
        return all((now := stored.get(claim.key)) and now.status.allocation is None for claim in self.open)

    # ---- many nodes ------------------------------------------------------------------------------

    def answers(self, view: NodeView) -> Int64s:
        """The answer of each row; see FITS."""
        if self.stale is not None:
            return np.full(view.size, STALE_CLAIM, np.int64)
        if self.open or self._served:
            answers = self.cluster.stores.devices.answers(self._question).at(view, self._answer)
        else:
            answers = np.full(view.size, FITS, np.int64)
        for claim in (*self.allocated, *(hold.claim for hold in self.joined.values())):
            answers[(answers >= FITS) & ~self.is_available(claim, view)] = NOT_AVAILABLE
        return answers

    def is_available(self, claim: ResourceClaim, view: NodeView) -> Bools:
        """Where an allocated claim can be used: nowhere if its devices failed to become ready."""
        try:
            is_usable = is_ready(claim) or claim.key not in self.cluster.stores.devices.timed_out
        except ClaimError:
            is_usable = False
        selector = None if claim.status.allocation is None else claim.status.allocation.node_selector
        if selector is None or not is_usable:
            return np.full(view.size, is_usable, np.bool_)
        return any_term_mask(compile_node_selector(selector), view)

    def scores(self, view: NodeView) -> Int64s:
        """More for earlier entries of firstAvailable; 0 for all where nothing is left to allocate."""
        if not (self.open or self._served) or not any(
            request.first_available for claim in self.claims for request in claim.spec.devices.requests
        ):
            return np.zeros(view.size, np.int64)
        answers = self.answers(view)
        return np.where(answers >= FITS, answers - FITS + sum(map(_score_of_allocated, self.allocated)), 0)

    # ---- one node --------------------------------------------------------------------------------

    def _answer(self, node: Node) -> int:
        if any(name not in node.status.allocatable for name in self._others):
            return NOT_LISTED
        try:
            picks = self.allocate(node)
        except InvalidPoolsError:
            return INVALID_POOLS
        except cel.MissingLibraryError:
            return NO_LIBRARY
        except ClaimError:
            return NOT_WATCHED
        except OutOfStepsError:
            self._timeouts += 1
            return -self._on_error(f"node {node.metadata.name}: timed out trying to allocate devices")
        except (AllocationError, QuantityError) as failure:
            return -self._on_error(str(failure))
        if picks is None:
            return NO_DEVICES
        ranks = {(p.option.claim, p.option.name): p.option.rank for of_claim in picks for p in of_claim}
        return FITS + sum(_MOST_ALTERNATIVES - rank for rank in ranks.values() if rank is not None)

    def allocate(self, node: Node) -> list[list[Pick]] | None:
        """The devices of the open claims, then those of `extended_on`. Raises as `Allocator.run`, or ClaimError."""
        stores, extended = self.cluster.stores, self.extended_on(node)
        claims = self.open if extended is None else [*self.open, extended[0]]
        if not claims:
            return []
        if stores.devices.unavailable:
            raise ClaimError(stores.devices.unavailable)
        steps = self._steps if self._timeouts < _MOST_TIMEOUTS else _FEW_STEPS
        return Allocator(stores.devices, stores.device_classes, node, claims, steps).run()

    def extended_on(self, node: Node) -> tuple[ResourceClaim, tuple[RequestMapping, ...]] | None:
        """The claim for those extended resources that no device plugin of the node provides, if there are any."""
        if not self._served:
            return None
        found = self._extended_claim(tuple(lacking_on(node, self._served, self.cluster.stores.served)))
        return found if found[1] else None

    def _extended_claim(self, resources: tuple[str, ...]) -> tuple[ResourceClaim, tuple[RequestMapping, ...]]:
        found = self._extended.get(resources)
        if found is None:
            served = self.cluster.stores.served
            classes = {name: served.class_of(name).metadata.name for name in resources}
            found = self._extended[resources] = claim_for(self.pod, classes)
        return found


def _score_of_allocated(claim: ResourceClaim) -> int:
    allocation = claim.status.allocation
    chosen = {result.request for result in allocation.devices.results} if allocation else set()
    return sum(
        _MOST_ALTERNATIVES - rank
        for request in claim.spec.devices.requests
        if request.exactly is None
        for rank, (name, _) in enumerate(request.options)
        if name in chosen
    )
