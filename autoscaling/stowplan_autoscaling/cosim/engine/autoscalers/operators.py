"""Acts for the known operators when a node is cordoned or lost. `frozen_pods` recreates their pods."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.eviction import budgets_of
from stowplan_autoscaling.cluster.pods import RUNNING
from stowplan_autoscaling.cosim.loading.dumps.operators import OPERATORS
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_scheduler.objects import key_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.world import World

_REACTION: Final = 10 * SECOND
"""An operator is assumed to take this long to act."""
_DRAIN_TAINTS: Final = ("karpenter.sh/disrupted", "ToBeDeletedByClusterAutoscaler")


class Operators:
    """Promotes replicas and deletes the budgets of per-node pods, as the rows of `OPERATORS` say."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._needs = world.simulation.needs
        self._pods: dict[str, list[str]] = defaultdict(list)
        for each in world.simulation.of("Pod"):
            if self._needs.get(each.owner, ONE_POD).operator:
                self._pods[each.owner].append(each.key)
        self._keys = {key for keys in self._pods.values() for key in keys}
        self._is_due = False
        if self._pods:
            world.server.observe(self._changed, "Node", "Pod")

    def _changed(self, kind: str, old: Any, new: Any) -> None:
        if not self._is_due and (kind == "Node" or (new or old).key in self._keys):
            self._is_due = True
            self._world.kernel.later(self._world.kernel.now + _REACTION, self._reconcile)

    def _reconcile(self) -> None:
        self._is_due = False
        for name, keys in self._pods.items():
            operator = OPERATORS[self._needs[name].operator]
            pods = [pod for key in keys if (pod := self._world.server.find("Pod", key)) is not None]
            if operator.role_labels:
                self._switch_over(pods, operator.role_labels)
            if operator.is_per_node:
                for pod in pods:
                    self._release(pod)

    def _release(self, pod: ClusterPod) -> None:
        server = self._world.server
        node = server.find("Node", pod.spec.node_name)
        if node is not None and node.spec.unschedulable:
            for budget in budgets_of(server, pod):
                server.remove("PodDisruptionBudget", key_of(budget.metadata))

    def _may_lead(self, pod: ClusterPod) -> bool:
        node = self._world.server.find("Node", pod.spec.node_name)
        if node is None or node.spec.unschedulable or not pod.is_ready or pod.deleted is not None:
            return False
        return all(each.key not in _DRAIN_TAINTS for each in node.spec.taints)

    def _awaits_replica(self, pods: list[ClusterPod]) -> bool:
        """Return whether a planned switchover waits for an unready instance. A Pending one ends that wait."""
        are_running = all(pod.status.phase == RUNNING for pod in pods)
        return are_running and not all(pod.is_ready for pod in pods)

    def _switch_over(self, pods: list[ClusterPod], labels: tuple[str, ...]) -> None:
        primary = next((each for each in pods if "primary" in map(each.metadata.labels.get, labels)), None)
        successor = next(filter(self._may_lead, pods), None)
        if primary is None or successor is None or self._may_lead(primary):
            return
        if primary.is_ready and primary.deleted is None and self._awaits_replica(pods):
            return
        for pod, role in ((successor, "primary"), (primary, "replica")):
            roles = {key: role for key in labels if key in primary.metadata.labels}
            self._world.server.put("Pod", pod, metadata=replace(pod.metadata, labels={**pod.metadata.labels, **roles}))
        self._world.event("SwitchingOver", f"Pod {primary.key}", f"{successor.metadata.name} is the primary now")
