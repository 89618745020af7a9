"""Devices in the virtual cluster: the controller of resource claims, and drivers that publish the slices of nodes."""

from __future__ import annotations

from collections.abc import Container
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.inputs.devices import DEVICE_KINDS, MODEL, DeviceModels, GivenDevices
from stowplan_autoscaling.inputs.resource_claims import ResourceClaims
from stowplan_scheduler.framework.cluster import Stores

from .pods import ENDED

if TYPE_CHECKING:
    from stowplan_autoscaling.base.kernel import Kernel
    from stowplan_scheduler.objects import Node, ResourceClaim
    from stowplan_scheduler.objects.devices import ResourceClaimSpec

    from .api_server import ApiServer
    from .client import Recorder
    from .pods import ClusterPod

_CLAIM: Final = "ResourceClaim"
_SLICE: Final = "ResourceSlice"


class DeviceControllers:
    """The ones of a cluster. They take in what is there; `given` names the nodes that come from the input."""

    def __init__(self, kernel: Kernel, server: ApiServer, given: Container[str], record: Recorder) -> None:
        self._kernel = kernel
        self._server = server
        self._stores = Stores()
        """The device objects of the API server, without the delay of a watch."""
        objects = [each for kind in DEVICE_KINDS for each in server.all(kind).values()]
        nodes = server.all("Node")
        self.models = DeviceModels(GivenDevices(objects), nodes.values())
        self.claims = ResourceClaims(self._stores, self._template, self._store)
        for each in objects:
            self._stores.put(each)
        server.observe(self._mirror, *DEVICE_KINDS)
        for name in [name for name, each in server.all(_SLICE).items() if MODEL in each.metadata.annotations]:
            server.remove(_SLICE, name)
        for name, node in nodes.items():
            self._publish(node, is_new=name not in given)
        for key, uid in [(key, pod.metadata.uid) for key, pod in server.all("Pod").items()]:
            self._generate(key, uid)
            pod = server.get("Pod", key)
            if pod.status.phase in ENDED:
                self.claims.leave(pod)
            elif pod.spec.node_name in nodes and not self.claims.allocate_in_place(pod, nodes[pod.spec.node_name]):
                record("Pod", key, "Warning", "DevicesUnknown", "its node has no devices for it: it runs without")
        server.observe(self._pod_changed, "Pod")
        server.observe(self._node_changed, "Node")

    def _template(self, key: str) -> ResourceClaimSpec | None:
        found = self._server.find("ResourceClaimTemplate", key)
        return None if found is None else found.spec.spec

    def _mirror(self, _: str, old: Any, new: Any) -> None:
        if new is None:
            self._stores.remove(old)
        else:
            self._stores.put(new)

    def _store(self, old: ResourceClaim | None, new: ResourceClaim | None) -> None:
        if old is None:
            self._server.create(_CLAIM, new)
        elif new is None:
            self._server.remove(_CLAIM, old.key)
        else:
            self._server.put(_CLAIM, new)

    def _pod_changed(self, _: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if old is None:
            if new is not None and new.spec.resource_claims:
                # Not within the pod's creation: others have not heard of the pod yet.
                self._kernel.at(self._kernel.now, partial(self._generate, new.key, new.metadata.uid))
        elif (new is None or new.status.phase in ENDED) and old.status.phase not in ENDED:
            self.claims.leave(old)

    def _generate(self, key: str, uid: str) -> None:
        pod: ClusterPod | None = self._server.find("Pod", key)
        if pod is not None and pod.metadata.uid == uid and pod.spec.resource_claims and pod.status.phase not in ENDED:
            statuses = self.claims.generate(pod)
            if statuses != pod.status.resource_claim_statuses:
                self._server.put("Pod", pod, status=replace(pod.status, resource_claim_statuses=statuses))

    def _node_changed(self, _: str, old: Node | None, new: Node | None) -> None:
        if old is None and new is not None:
            self._publish(new, is_new=True)
        elif new is None and old is not None:
            for each in [each for each in self._stores.devices.slices(old) if each.spec.node_name]:
                self._server.remove(_SLICE, each.metadata.name)

    def _publish(self, node: Node, *, is_new: bool) -> None:
        if not any(each.spec.node_name for each in self._stores.devices.slices(node)):
            for each in self.models.slices(node, is_new=is_new):
                self._server.create(_SLICE, each)
