"""Devices in the autoscaler's snapshot: pods that it places in thought take devices too, also on template nodes.

Upstream forks the claims with its snapshot. Here a node's devices follow from its pods: the real allocations, and then
those of the pods that were put on it, in order. So nothing has to be undone when a fork is reverted. Devices that
several nodes can reach are counted for each node separately.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Final, cast

from msgspec.structs import replace

from stowplan_autoscaling.inputs.resource_claims import STEPS
from stowplan_scheduler.cache.node_info import NodeInfo
from stowplan_scheduler.devices import cel
from stowplan_scheduler.devices.allocator import AllocationError, Allocator, InvalidPoolsError, OutOfStepsError
from stowplan_scheduler.devices.claims import ClaimError
from stowplan_scheduler.devices.extended import claim_for, lacking_on
from stowplan_scheduler.devices.index import DeviceIndex
from stowplan_scheduler.devices.pools import Pool
from stowplan_scheduler.devices.results import allocation_of
from stowplan_scheduler.framework.cluster import Cluster, Stores
from stowplan_scheduler.framework.interface import PerNodeFilter, PreFilterResult
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.framework.status import SKIP, SUCCESS, Status, unresolvable
from stowplan_scheduler.objects import Node, ObjectMeta
from stowplan_scheduler.objects.devices import ResourceClaim, ResourceClaimStatus
from stowplan_scheduler.plugins.dynamic_resources.plugin import served_requests
from stowplan_scheduler.selectors import node_selector_matches

from .templates import TEMPLATE_LABEL

_SKIPPED: Final = PreFilterResult(SKIP)
_NO_DEVICES: Final = unresolvable("cannot allocate all claims")
_ELSEWHERE: Final = unresolvable("resourceclaim not available on the node")
_MOST_NODES: Final = 10_000


class _NodeDevices(DeviceIndex):
    """The devices of one node, with the allocations of `placed`, the pods that are on it only in thought."""

    def __init__(self, real: DeviceIndex, node: Node) -> None:
        super().__init__()
        self.node = node
        self.placed: list[PodInfo] = []
        self._all = real.pools(node)
        if TEMPLATE_LABEL in node.metadata.labels and real.new_nodes is not None:
            self._all = [*real.new_nodes.pools(node), *self._all]
        for offer in (offer for pool in self._all for offer in (*pool.offers, *pool.elsewhere)):
            if offer.id in real.taken:
                self.taken[offer.id] = 1
            if offer.id in real.shares:
                self.shares[offer.id] = 1
                self.consumed |= {(offer.id, n): real.consumed.get((offer.id, n), 0) for n in offer.device.capacity}

    def pools(self, node: Node) -> list[Pool]:
        return self._all


class SnapshotDevices(PerNodeFilter):
    """Takes the place of DynamicResources in the autoscaler's profile."""

    name = "DynamicResources"

    def __init__(self, stores: Stores) -> None:
        super().__init__()
        self._stores = stores
        self._version = stores.version
        self._known: dict[str, _NodeDevices] = {}

    def pre_filter(self, pod: PodInfo, cluster: Cluster) -> PreFilterResult:
        if not self._needs_devices(pod):
            return _SKIPPED
        try:
            return PreFilterResult(state=(pod, self._claims(pod)))
        except ClaimError as failure:
            return PreFilterResult(unresolvable(str(failure)))

    def filter_node(self, state: object, node: NodeInfo) -> Status:
        pod, claims = cast("tuple[PodInfo, list[ResourceClaim]]", state)
        assert node.node is not None
        meta = node.node.metadata
        for selector in (claim.status.allocation.node_selector for claim in claims if claim.status.allocation):
            if selector is not None and not node_selector_matches(selector, meta.labels, meta.name):
                return _ELSEWHERE
        return _NO_DEVICES if self._allocated(pod, claims, self._devices_of(node.node, node.pods)) is None else SUCCESS

    def _needs_devices(self, pod: PodInfo) -> bool:
        request, served = pod.shape.fit, self._stores.served
        return bool(pod.pod.spec.resource_claims or (request.scalar and served and served_requests(request, served)))

    def _claims(self, info: PodInfo) -> list[ResourceClaim]:
        """The pod's claims as they would be if it had no node. Raises ClaimError."""
        pod, stores = info.pod, self._stores
        namespace, models = pod.metadata.namespace, stores.devices.new_nodes
        generated = {each.name: each.resource_claim_name for each in pod.status.resource_claim_statuses}
        found = {}
        for entry in pod.spec.resource_claims:
            claim = stores.of(ResourceClaim).get(
                f"{namespace}/{entry.resource_claim_name or generated.get(entry.name)}"
            )
            if claim is None:
                # The pod of a DaemonSet on a template node has no claims of its own.
                spec = None if models is None else models.template(f"{namespace}/{entry.resource_claim_template_name}")
                if spec is None:
                    raise ClaimError(f'pod "{pod.key}": ResourceClaim not created yet')
                claim = ResourceClaim(metadata=ObjectMeta(name=f"{pod.key}/{entry.name}"), spec=spec)
            elif all(each.uid == pod.metadata.uid for each in claim.status.reserved_for):
                claim = replace(claim, status=ResourceClaimStatus())
            found[claim.key] = claim
        return list(found.values())

    def _devices_of(self, node: Node, pods: Sequence[PodInfo]) -> _NodeDevices:
        if self._version != self._stores.version or len(self._known) > _MOST_NODES:
            self._version, self._known = self._stores.version, {}
        name, is_template = node.metadata.name, TEMPLATE_LABEL in node.metadata.labels
        placed = [pod for pod in pods if (is_template or pod.pod.spec.node_name != name) and self._needs_devices(pod)]
        devices = self._known.get(name)
        if devices is None or devices.node is not node or devices.placed != placed[: len(devices.placed)]:
            devices = self._known[name] = _NodeDevices(self._stores.devices, node)
        for pod in placed[len(devices.placed) :]:
            devices.placed.append(pod)
            with suppress(ClaimError):
                for claim in self._allocated(pod, self._claims(pod), devices) or ():
                    devices.hold(claim)
        return devices

    def _allocated(
        self, pod: PodInfo, claims: list[ResourceClaim], devices: _NodeDevices
    ) -> list[ResourceClaim] | None:
        """The claims that the pod would get allocated on the node; None if there are no devices for them."""
        stores, node = self._stores, devices.node
        wanted = [claim for claim in claims if claim.status.allocation is None and claim.key not in devices.holds]
        if lacking := lacking_on(node, served_requests(pod.shape.fit, stores.served), stores.served):
            wanted.append(claim_for(pod.pod, lacking)[0])
        try:
            picks = Allocator(devices, stores.device_classes, node, wanted, STEPS).run()
        except (AllocationError, InvalidPoolsError, OutOfStepsError, cel.MissingLibraryError):
            return None
        if picks is None:
            return None
        return [
            replace(claim, status=ResourceClaimStatus(allocation=allocation_of(claim, chosen, node.key)))
            for claim, chosen in zip(wanted, picks, strict=True)
        ]


def device_utilization(index: DeviceIndex, node: Node) -> float | None:
    """The allocated share of the node's fullest local pool; None for a node without devices of its own."""
    local = [pool.offers for pool in index.pools(node) if pool.offers and pool.offers[0].spec.node_name]
    return max((sum(index.is_allocated(offer.id) for offer in offers) / len(offers) for offers in local), default=None)
