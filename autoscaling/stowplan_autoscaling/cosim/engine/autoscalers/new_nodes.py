"""This module creates the static pods of new nodes, and keeps their agents' taints until the agents are ready."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cluster.pods import PENDING, ClusterPod
from stowplan_autoscaling.supply.loops.node_taints import add_taint, remove_taint
from stowplan_autoscaling.supply.machines import INITIAL, Machine
from stowplan_scheduler.objects import ObjectMeta, PodStatus, controller_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.nodes import Node
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.supply.provider import Provider


class NewNodes:
    """This class watches the nodes of a run's pools. It must be created before the first of those nodes."""

    def __init__(self, world: World, provider: Provider) -> None:
        self._world = world
        self._machines = provider.machines
        self._starting: dict[str, set[str]] = {}
        """This maps each node to the DaemonSets whose taint it still has."""
        pools = world.simulation.pools
        if any(pool.static_pods for pool in pools):
            world.server.observe(self._node_changed, "Node")
        if any(pool.agent_taints for pool in pools):
            world.server.observe(self._pod_changed, "Pod")

    def _node_changed(self, _: str, old: Node | None, new: Node | None) -> None:
        machine = None if new is None else self._machines.get(new.metadata.name)
        if old is None and machine is not None and machine.node not in machine.pool.given:
            self._world.kernel.later(self._world.kernel.now, lambda: self._add_static_pods(machine))

    def _add_static_pods(self, machine: Machine) -> None:
        node: Node | None = self._world.server.find("Node", machine.node)
        if node is None:
            return
        for pod in machine.pool.static_pods:
            meta = pod.metadata
            owners = tuple(replace(each, name=machine.node, uid=node.metadata.uid) for each in meta.owner_references)
            mirror = ClusterPod(
                metadata=ObjectMeta(
                    name=f"{meta.name}-{machine.node}",
                    namespace=meta.namespace,
                    labels=meta.labels,
                    annotations=meta.annotations,
                    owner_references=owners,
                ),
                spec=replace(pod.spec, node_name=machine.node, priority=None, preemption_policy=None),
                status=PodStatus(phase=PENDING),
            )
            try:
                self._world.server.create("Pod", mirror)
            except ApiError as failure:
                self._world.event("FailedCreate", f"Pod {mirror.key}", str(failure), kind="Warning")

    def _pod_changed(self, _: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        pod = new or old
        machine = None if pod is None else self._machines.get(pod.spec.node_name)
        if pod is None or machine is None or machine.began == INITIAL or not machine.pool.agent_taints:
            return
        owner = controller_of(pod.metadata)
        agent = f"{pod.metadata.namespace}/{owner.name}" if owner and owner.kind == "DaemonSet" else ""
        starting = self._starting.setdefault(machine.node, set())
        if agent in machine.pool.agent_taints and (agent in starting) != (new is not None and new.ready != "True"):
            starting ^= {agent}
            self._world.kernel.later(self._world.kernel.now, lambda: self._set_taints(machine))

    def _set_taints(self, machine: Machine) -> None:
        for agent, taint in machine.pool.agent_taints.items():
            if agent in self._starting[machine.node]:
                add_taint(self._world.server, machine.node, taint)
            else:
                remove_taint(self._world.server, machine.node, taint.key)
