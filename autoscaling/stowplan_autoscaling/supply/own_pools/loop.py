"""The operator's pools as a controller of the virtual cluster."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.inputs.spec.cluster import Taint
from stowplan_autoscaling.supply.cluster_autoscaler.decisions import Decision, DeleteNode, IncreaseSize
from stowplan_autoscaling.supply.cluster_autoscaler.expanders import ExpanderContext
from stowplan_autoscaling.supply.cluster_autoscaler.node_groups import NodeGroup
from stowplan_autoscaling.supply.cluster_autoscaler.observation import ObservedNode
from stowplan_autoscaling.supply.loops.autoscaler_loop import AutoscalerLoop
from stowplan_autoscaling.supply.loops.pool_rules import Nodes
from stowplan_autoscaling.supply.pools import Offer, Pool

from .autoscaler import PoolAutoscaler
from .groups import kind_of
from .pool import PoolState

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod


class OwnPoolLoop(AutoscalerLoop):
    """The loop of a run that has a NodePool in mode Scale or Kwok."""

    autoscaler: PoolAutoscaler

    def _new_autoscaler(self, groups: Sequence[NodeGroup], context: ExpanderContext) -> PoolAutoscaler:
        self._states = {name: PoolState(pool) for name, pool in self._pools.items() if pool.operation is not None}
        for name, state in self._states.items():
            del self._pool_of[name]
            self._pool_of.update(dict.fromkeys(state.groups.purchases, self._pools[name]))
        others = [group for group in groups if group.id not in self._states]
        return PoolAutoscaler(
            self._options,
            list(self._states.values()),
            self._observation,
            now=self._kernel.now,
            # The operator breaks no tie by chance.
            expander_context=context if others else replace(context, rng=None),
            find_owner=self._informers.get,
            other_groups=others,
        )

    def group_of(self, pool: str, zone: str) -> str:
        """Return the id of the group that has a pool's nodes in a zone."""
        if pool not in self._states:
            return super().group_of(pool, zone)
        return self._states[pool].groups.group_of(None, zone)

    def _created_before_the_run(self, name: str) -> int:
        """Return a time long ago that keeps the order of age, because the newest peer decides a tie."""
        machine = self._provider.machines.get(name)
        return -machine.first_age if machine is not None and machine.pool.name in self._states else 0

    def _pod_changed(self, old: ClusterPod | None, new: ClusterPod | None) -> None:
        super()._pod_changed(old, new)
        has_left = new is None or new.is_terminal
        if old is not None and has_left and self.autoscaler.drains.pool_of_node(old.spec.node_name):
            self.autoscaler.scale_down.planner.recheck(old.spec.node_name)

    def _admit(self, empty: Nodes, drain: Nodes) -> tuple[Nodes, Nodes]:
        """Return the nodes that may go, within the minimum that the groups of a pool share."""
        autoscaler = self.autoscaler
        leaving = autoscaler.scale_down.actuator.status().per_group
        sizes: Counter[str] = Counter()
        for group, pool in self._pool_of.items():
            sizes[pool.name] += autoscaler.table.target(group) - leaving.get(group, 0)

        def may_go(seen: ObservedNode) -> bool:
            pool = self._pool_of[seen.group or ""]
            if autoscaler.drains.must_stay(seen) or sizes[pool.name] <= pool.spec.min:
                return False
            sizes[pool.name] -= 1
            return True

        return super()._admit(list(filter(may_go, empty)), list(filter(may_go, drain)))

    def _carry_out(self, decision: Decision) -> None:
        if isinstance(decision, IncreaseSize | DeleteNode):
            pool = self._pool_of[decision.group]
            state = self._states.get(pool.name)
            if state is not None and isinstance(decision, DeleteNode):
                # The operator leaves the pods of DaemonSets to end with their node.
                decision = replace(decision, evict_daemons=())
            elif state is not None and state.mode == "Kwok" and isinstance(decision, IncreaseSize):
                self._grow(pool, decision.amount, [state.groups.purchases[decision.group].offer])
                return
        super()._carry_out(decision)

    def _as_launched(self, pool: Pool, offer: Offer) -> tuple[Pool, Offer]:
        """Return the pool as its target launches nodes: like those that it has, unless a change describes others."""
        if pool.operation is None or not pool.operation.launches_peers:
            return pool, offer
        models = self._states[pool.name].models
        node = models.in_zone(models.by_group[pool.name], offer.zone).node
        kind = kind_of(node)
        for machine, bought in pool.given.values():
            if (machine.name, bought.capacity_type) == (kind.instance_type, kind.capacity_type):
                taints = tuple(Taint.model_validate(msgspec.to_builtins(taint)) for taint in node.spec.taints)
                spec = pool.spec.model_copy(update={"labels": node.metadata.labels, "taints": taints})
                capacity = {name: str(amount) for name, amount in node.status.capacity.items()}
                allocatable = {name: str(amount) for name, amount in node.status.allocatable.items()}
                launched = replace(machine, capacity=capacity or allocatable, allocatable=allocatable)
                return replace(pool, spec=spec, types=(launched,)), bought._replace(zone=offer.zone)
        return pool, offer
