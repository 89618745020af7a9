"""Replace or remove the outdated nodes of changed node groups, as the provider's rolling upgrade does."""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.inputs.spec.faults import Upgrade
from stowplan_autoscaling.supply.loops.node_taints import set_unschedulable

from .upgrade import NodeUpgrade, Steps

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.nodes import Node
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_autoscaling.supply.pools import MachineType, Offer


class GroupUpdate(NodeUpgrade):
    """An upgrade of the outdated nodes alone, to what their group asks for now."""

    def begin(self) -> None:
        """Cordon the groups that are removed, so that no pod moves twice, and begin to roll."""
        machines = {name: machine for name, machine in self._machines.items() if name in machine.pool.drifted}
        self.old = dict.fromkeys(sorted(machines))
        for name in self.old:
            if machines[name].pool.spec.max == 0:
                set_unschedulable(self._world.server, name, unschedulable=True)
        self.start(Upgrade.model_validate({"maxSurge": "1"}), None)

    def _launch(self, node: Node, machine: Machine | None) -> Steps:
        if machine is None:
            return
        pool = machine.pool
        members = [other for other in self._machines.values() if other.pool.name == pool.name]
        staying = sum(other.node not in self.old and not other.is_leaving for other in members)
        if pool.spec.max is None or staying < pool.spec.max:
            yield from super()._launch(node, machine)

    def _successor(self, machine: Machine) -> tuple[MachineType, Offer]:
        kind = machine.pool.types[0]
        return kind, next((offer for offer in kind.offers if offer.zone == machine.offer.zone), kind.offers[0])
