"""This module plays the node faults in spec.faults. A traffic fault is part of the loads and only gets an event."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cluster.drain import Drain
from stowplan_autoscaling.cluster.errors import NotFoundError
from stowplan_autoscaling.cosim.loading.checks.faults import fault_nodes
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.inputs.ecosystem.clouds import cloud_of_id, group_of
from stowplan_autoscaling.inputs.ecosystem.clouds.other import UNKNOWN
from stowplan_autoscaling.supply.machines import INITIAL
from stowplan_autoscaling.supply.pools import POOL_LABEL, SPOT
from stowplan_scheduler.names import ZONE_LABEL

from .group_update import GroupUpdate
from .node_drain import NodeDrain
from .observers.pods import DONE
from .upgrade import NodeUpgrade, add_replacement, start_up

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
    from stowplan_autoscaling.cluster.node_faults import NodeFaults
    from stowplan_autoscaling.inputs.spec.faults import Fault
    from stowplan_autoscaling.supply.loops.base import SupplyLoop
    from stowplan_autoscaling.supply.provider import Provider

    from .load.engine import LoadEngine
    from .observers.pods import PodBook
    from .world import World

NODE_LOST: Final = "NodeLost"


class FaultPlayer:
    """This class plays the faults of a run. A failed node is down for its kubelet, its metrics and its pods alike."""

    def __init__(
        self,
        world: World,
        book: PodBook,
        faults: NodeFaults,
        kubelets: Kubelets,
        loads: LoadEngine,
    ) -> None:
        self._world = world
        self._book = book
        self._faults = faults
        self._kubelets = kubelets
        self._loads = loads
        self._silent: dict[str, int] = {}
        self._cordoned: dict[str, int] = {}
        self._provider: Provider | None = None
        self._loop: SupplyLoop | None = None
        self.intercept_notice: Callable[[str], bool] = lambda _: False
        self.upgrade: NodeUpgrade | None = None
        """This is the most recent upgrade or drain."""
        self.ended = 0
        """This counts the lost nodes whose instance was terminated."""

    def start(self, provider: Provider | None = None, loop: SupplyLoop | None = None) -> None:
        """Prepare for the faults. `provider` and `loop` belong to the node pools, if there are any."""
        self._provider, self._loop = provider, loop
        if self._world.spec.drill is not None and provider is not None:
            self._remove_surplus(provider)
        has_groups = self._world.spec.supply.cluster_autoscaler or self._world.spec.group_edits
        if has_groups and any(pool.drifted for pool in self._world.simulation.pools):
            GroupUpdate(self._world, self._book, self._kubelets, provider).begin()

    def _remove_surplus(self, provider: Provider) -> None:
        """Remove the empty nodes that were launched while the cluster settled, which would pass for spare capacity.

        A drill's pods come all at once, for which Karpenter launches more nodes than the scheduler then uses.
        """
        for name, machine in list(provider.machines.items()):
            count = self._book.nodes.get(name)
            if machine.began != INITIAL and machine.ready is not None and (count is None or count.pods == count.own):
                self._faults.cordon(name)
                provider.terminate(name, "Empty")

    def play(self, fault: Fault) -> None:
        """Begin a fault now."""
        if fault.drain is not None:
            self.upgrade = drain = NodeDrain(self._world, self._book, self._kubelets, self._provider)
            drain.begin(self._nodes(fault))
            return
        if fault.upgrade is not None:
            self.upgrade = NodeUpgrade(self._world, self._book, self._kubelets, self._provider)
            self.upgrade.start(fault.upgrade, self._loop)
        elif fault.spot_lost is not None:
            self._reclaim_spot()
        elif fault.traffic is not None:
            self._world.event("TrafficRises", "Cluster", f"All load is multiplied by {fault.traffic.factor:g}")
        names = self._nodes(fault)
        if fault.duration is not None:
            end = self._world.start + fault.at + fault.duration
            self._world.kernel.later(end, lambda: self._end(fault, names))
        for name in names:
            try:
                self._cordon(name) if fault.cordon is not None else self.silence(name)
                if self._world.spec.drill is not None and fault.cordon is None and fault.duration is None:
                    self._end_instance(name, can_launch=fault.zone_lost is None)
            except NotFoundError:
                self._world.event("FaultSkipped", f"Node {name}", "the node is gone", kind="Warning")

    def _nodes(self, fault: Fault) -> list[str]:
        """Return the nodes that a fault affects. Nodes of pools are chosen from those that exist now."""
        names = fault_nodes(fault, self._world.spec, self._world.simulation.objects)
        nodes = self._world.server.all("Node").items()
        part = fault.node_lost or fault.cordon or fault.drain
        if fault.zone_lost is not None:
            zone = fault.zone_lost.zone
            come = [
                name
                for name, node in nodes
                if POOL_LABEL in node.metadata.labels and node.metadata.labels.get(ZONE_LABEL) == zone
            ]
            return [*names, *(name for name in come if name not in names)]
        if part is not None and part.node_pool:
            of_pool = [name for name, node in nodes if node.metadata.labels.get(POOL_LABEL) == part.node_pool]
            return [name for name in of_pool if self._faults.is_alive(name)][: part.count]
        return names

    def _end(self, fault: Fault, names: list[str]) -> None:
        for name in names:
            try:
                self._uncordon(name) if fault.cordon is not None else self.recover(name)
            except NotFoundError:
                self._world.event("FaultSkipped", f"Node {name}", "the node is gone", kind="Warning")

    # ---- node failures -----------------------------------------------------------------------

    def silence(self, name: str) -> None:
        """Make a node unresponsive. If several faults do so, it recovers only when all of them are over."""
        self._silent[name] = self._silent.get(name, 0) + 1
        if self._silent[name] > 1:
            return
        self._faults.fail_node(name)
        self._loads.look()
        for key in self._kubelets.pods_on(name):
            life = self._book.lives.get(key)
            if life is not None and life.state != DONE:
                life.end = life.end or NODE_LOST
        self._kubelets.stop_node(name)
        self._loads.node_works(name, works=False)
        self._world.recorder.count("nodes_lost")
        self._world.event("NodeLost", f"Node {name}", "The node stopped responding", kind="Warning")

    def recover(self, name: str) -> None:
        """End one fault of an unresponsive node, and recover the node if that was its last."""
        self._silent[name] -= 1
        if self._silent[name]:
            return
        self._faults.recover_node(name)
        for life in self._book.lives.values():
            if life.node == name and life.end == NODE_LOST and self._world.server.get("Pod", life.key).deleted is None:
                life.end = ""
        self._kubelets.start_node(name)
        self._loads.node_works(name, works=True)
        self._world.event("NodeRecovered", f"Node {name}", "The node is responding again")

    def _end_instance(self, name: str, *, can_launch: bool) -> None:
        """Terminate the instance of a failed cloud node. Outside a cloud, the Node stays until it is removed by hand.

        A node group replaces the instance even without a node autoscaler.
        """
        world, node = self._world, self._world.server.get("Node", name)
        if self._provider is not None and name in self._provider.machines:
            self._provider.lose(self._provider.machines[name])
        elif cloud_of_id(node.spec.provider_id) is not UNKNOWN:
            self._delete_later(name)
            if can_launch and group_of(node.metadata.labels):
                delay = world.spec.controllers.node_lifecycle.monitor_grace_period + start_up(world)
                world.kernel.later(world.kernel.now + delay, partial(add_replacement, world, node))
        else:
            return
        self.ended += 1

    def _delete_later(self, name: str) -> None:
        """Stop paying for a node outside the pools. The cloud's node controller deletes it once it is NotReady."""
        world = self._world

        def remove() -> None:
            with suppress(NotFoundError):
                world.server.remove("Node", name)

        world.recorder.no_longer_paid(name, world.seconds)
        world.kernel.later(world.kernel.now + world.spec.controllers.node_lifecycle.monitor_grace_period, remove)

    # ---- spot --------------------------------------------------------------------------------

    def _reclaim_spot(self) -> None:
        """Reclaim all spot nodes. The provider tells the node autoscaler about its own; the others are handled here."""
        world, provider = self._world, self._provider
        machines = {} if provider is None else dict(provider.machines)
        for name, node in list(world.server.all("Node").items()):
            if offering_of(node.metadata.labels).capacity_type == SPOT:
                if (name not in machines or self._loop is None) and not self.intercept_notice(name):
                    Drain(world.kernel, world.server, name).start()
                if name not in machines:
                    world.kernel.later(world.kernel.now + world.spec.provider.spot.notice, partial(self._take, name))
        for machine in machines.values():
            if provider is not None and machine.offer.capacity_type == SPOT:
                provider.reclaim(machine)

    def _take(self, name: str) -> None:
        """Stop a spot node outside the pools."""
        with suppress(NotFoundError):
            self.silence(name)
            self._delete_later(name)

    # ---- cordons -----------------------------------------------------------------------------

    def _cordon(self, name: str) -> None:
        self._cordoned[name] = self._cordoned.get(name, 0) + 1
        self._faults.cordon(name)
        self._world.event("NodeCordoned", f"Node {name}", "The node is unschedulable from now on")

    def _uncordon(self, name: str) -> None:
        self._cordoned[name] -= 1
        if not self._cordoned[name]:
            self._faults.uncordon(name)
            self._world.event("NodeUncordoned", f"Node {name}", "The node is schedulable again")
