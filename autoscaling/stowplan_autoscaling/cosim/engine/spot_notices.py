"""Decides who acts on the interruption notice of a spot node: its usual drain, a handler, the kubelet, or nobody."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property
from typing import TYPE_CHECKING, Any

from stowplan_autoscaling.cluster.drain import Drain
from stowplan_autoscaling.cosim.loading.components import workloads_running
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.pools.karpenter_flags import is_karpenter, lacks_interruption_queue
from stowplan_autoscaling.inputs.ecosystem.clouds import CLOUDS, cloud_of_id, group_of, service_of
from stowplan_autoscaling.inputs.ecosystem.clouds.other import UNMANAGED
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL, POOL_LABEL

from .components import is_ready

if TYPE_CHECKING:
    from .assembly import Assembly


def _is_termination_handler(container: Mapping[str, Any]) -> bool:
    return any("termination-handler" in str(container.get(field)) for field in ("name", "image"))


class SpotNotices:
    """Handles the notices that neither Karpenter nor a managed node group answers with a drain."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        self._loaded = assembly.world.simulation

    def intercept(self, name: str) -> bool:
        """Play a node's notice and return True, or return False if the node gets its usual drain."""
        assembly = self._assembly
        node = assembly.server.find("Node", name)
        if node is None or not (cause := self._why_not_drained(node.metadata.labels)):
            return False
        clues = assembly.world.recorder.clues
        clues.drained_for[name] = "spot-interruption"
        grace = service_of(node.metadata.labels).spot_shutdown
        if grace is None and self._has_handler(name):
            Drain(assembly.kernel, assembly.server, name).start()
            return True
        lives = [life for life in assembly.book.lives.values() if life.node == name and not life.is_own]
        clues.undrained |= {life.workload.name: cause for life in lives if life.workload is not None}
        if grace is not None:
            # The cordon stands for the kubelet, which admits no pod during its shutdown.
            assembly.faults.cordon(name)
            for life in lives:
                assembly.kubelets.evict(life.key, grace=grace, message="The node is shutting down")
        return True

    def _why_not_drained(self, labels: Mapping[str, str]) -> str:
        supply, loop, service = self._loaded.spec.supply, self._assembly.supply, service_of(labels)
        if supply.cluster_autoscaler and "termination_handler" in supply.cluster_autoscaler.model_fields_set:
            return ""
        if service.spot_shutdown is not None:
            return "spot-shutdown"
        if not self._needs_handler:
            return ""
        if KARPENTER_POOL_LABEL in labels:
            if self._lacks_queue:
                return "no-interruption-queue"
            return "no-spot-handler" if loop is not None and not loop.is_up() else ""
        is_hand_written = POOL_LABEL in labels and not group_of(labels)
        return "no-spot-handler" if service is UNMANAGED and not is_hand_written else ""

    def _has_handler(self, node: str) -> bool:
        """Return whether a termination handler is ready: a DaemonSet's pod on this node, or a Deployment's anywhere."""
        return any(
            is_ready(self._assembly, life)
            for life in self._assembly.book.lives.values()
            if life.workload is not None and life.workload.name in self._handlers
            if life.node == node or not life.is_own
        )

    @cached_property
    def _handlers(self) -> set[str]:
        return {each.described for each in workloads_running(self._loaded, _is_termination_handler)}

    @cached_property
    def _lacks_queue(self) -> bool:
        return any(map(lacks_interruption_queue, workloads_running(self._loaded, is_karpenter)))

    @cached_property
    def _needs_handler(self) -> bool:
        ids = (str(at(each.value, "spec").get("providerID")) for each in self._loaded.of("Node"))
        clouds = list(map(cloud_of_id, ids))
        kinds = {manifest.kind for manifest in self._loaded.pool_objects}
        clouds += [cloud for cloud in CLOUDS if cloud.karpenter and cloud.karpenter.node_class.name in kinds]
        return any(cloud.needs_spot_handler for cloud in clouds)
