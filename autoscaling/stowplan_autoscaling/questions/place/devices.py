"""The resource claims of a static run: they are made, allocated and freed without delay."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from stowplan_autoscaling.inputs.cluster_input import ClusterInput
from stowplan_autoscaling.inputs.devices import GivenDevices
from stowplan_autoscaling.inputs.resource_claims import ResourceClaims
from stowplan_scheduler.events import Event, ObjectDeleted, ObjectUpdated
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.objects import Pod, ResourceClaim


class StaticDevices:
    """Reads the scheduler's stores, which must have the input's devices already. `tell` hands it an event."""

    def __init__(self, cluster: ClusterInput, stores: Stores, tell: Callable[[Event], None]) -> None:
        self._given = GivenDevices((*cluster.device_classes, *cluster.resource_slices, *cluster.device_claims))
        self._nodes = {node.key: node for node in cluster.nodes}
        self._tell = tell
        self.claims = ResourceClaims(stores, self._given.templates.get, self._changed)

    def is_tied(self, pod: Pod) -> bool:
        """Whether the input lacks what it takes to allocate the pod's claims again."""
        return bool(self._given.problem_of(pod.metadata.namespace, pod.spec.resource_claims))

    def with_claims(self, pod: Pod) -> Pod:
        """The pod with the claims of its templates. If it has a node, it gets its devices there."""
        if pod.spec.resource_claims:
            pod = replace(pod, status=replace(pod.status, resource_claim_statuses=self.claims.generate(pod)))
        if (pod.spec.resource_claims or self._given.served) and pod.spec.node_name in self._nodes:
            self.claims.allocate_in_place(pod, self._nodes[pod.spec.node_name])
        return pod

    def _changed(self, old: ResourceClaim | None, new: ResourceClaim | None) -> None:
        if new is not None:
            self._tell(ObjectUpdated(new))
        elif old is not None:
            self._tell(ObjectDeleted(old))
