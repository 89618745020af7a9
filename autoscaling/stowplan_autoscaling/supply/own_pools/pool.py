"""What the engine remembers about one generation of a pool."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from stowplan_autoscaling.inputs.spec.node_pools import Autoscaling
from stowplan_autoscaling.supply.cluster_autoscaler.node_groups import GroupTable, NodeGroup
from stowplan_autoscaling.supply.cluster_autoscaler.observation import ObservedNode
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions
from stowplan_autoscaling.supply.cluster_autoscaler.taints import TaintConfig
from stowplan_autoscaling.supply.loops.pool_rules import group_options
from stowplan_autoscaling.supply.pools import Pool
from stowplan_scheduler.objects import Node

from .groups import PoolGroups
from .guard import ScaleUpGuard
from .models import NodeModels
from .peers import STARTUP_TAINTS


class PoolState:
    """A pool in the engine. Whoever runs the loops sets `may_grow`, `may_shrink` and `idle_replicas`."""

    def __init__(self, pool: Pool) -> None:
        self.name = pool.name
        self.groups = PoolGroups(pool)
        self.mode = self.groups.operation.mode
        self.autoscaling = pool.spec.autoscaling or Autoscaling()
        startup_taints = (*STARTUP_TAINTS, *(taint.key for taint in pool.spec.startup_taints))
        self._taints = TaintConfig(AutoscalingOptions(startup_taint=startup_taints))
        self.models = NodeModels(self.groups)
        self.guard = ScaleUpGuard()
        self.may_grow = True
        self.may_shrink = True
        self.idle_replicas = 0
        """The replicas of a target that bring no node. They count against max and limits, but are in no group."""
        self.members: Sequence[ObservedNode] = ()
        self.room = 0
        """How many more nodes max and limits allowed when the last loop began, of the type that leaves most."""
        self.zone_bound_pods = 0
        """In mode Scale, the Pending pods that would fit on a new node in only some of the pool's zones."""
        self.unlike_spec = ""
        """In mode Scale, why a node like the peers refuses a Pending pod that the spec's node would take."""
        self.has_too_large_pods = False
        self.unoffered_resources: set[str] = set()
        """The extended resources that Pending pods request, and that no new node of the pool would have."""
        self.has_pods_with_claims = False
        """Whether a Pending pod would fit on a new node but for its ResourceClaims."""
        self.too_large_gangs: list[str] = []
        """The keys of the gangs that it adds no node for, because all pools at their bounds cannot complete them."""
        self._registered: Counter[str | None] = Counter()
        self._used: Counter[str] = Counter()

    def node_groups(self) -> list[NodeGroup]:
        """Return the groups for the engine, without their bounds."""
        pool = self.groups.pool
        return [
            NodeGroup(
                id=group,
                min_size=0,
                max_size=0,
                template=self.models.by_group[group].node,
                template_pods=pool.static_pods,
                price=purchase.offer.price,
                options=group_options(self.autoscaling),
            )
            for group, purchase in self.groups.purchases.items()
        ]

    def has_startup_taint(self, node: Node) -> bool:
        """Return whether a real node has a well-known startup taint, or one of the spec."""
        if not node.spec.taints or self.mode == "Kwok":
            return False
        return any(self._taints.is_startup_taint(taint.key) for taint in node.spec.taints)

    def is_young(self, seen: ObservedNode, now: int) -> bool:
        """Return whether a node still has time to lose its startup taints."""
        return now < seen.created + self.autoscaling.max_node_provision_time

    def stuck_nodes(self, now: int) -> set[str]:
        """Return the names of the nodes that have kept a startup taint for too long."""
        tainted = (seen for seen in self.members if self.has_startup_taint(seen.node))
        return {seen.node.metadata.name for seen in tainted if not self.is_young(seen, now)}

    def set_members(self, members: Sequence[ObservedNode]) -> None:
        """Take in the pool's nodes."""
        if members != self.members:
            self.members = members
            wanted = [seen for seen in members if seen.has_instance]
            self._registered = Counter(seen.group for seen in wanted)
            self._used = self.groups.limited_amounts(seen.node for seen in wanted)

    def bound(self, table: GroupTable) -> int:
        """Give each group all that is left of the pool's min, max and limits, and return the largest room."""
        size = sum(map(table.target, self.groups.purchases))
        per_node = {group: self.groups.limited_amounts([model.node]) for group, model in self.models.by_group.items()}
        used = self._used.copy()
        for group, amounts in per_node.items():
            coming = table.target(group) + self.idle_replicas - self._registered[group]
            used.update({name: coming * amount for name, amount in amounts.items()})
        replicas = size + self.idle_replicas
        rooms = {group: self.groups.room(replicas, used, amounts) for group, amounts in per_node.items()}
        spare = max(0, size - self.groups.pool.spec.min) if self.may_shrink else 0
        for group, room in rooms.items():
            target = table.target(group)
            most = target + max(0, room) if self.may_grow else target
            table.groups[group] = replace(table.groups[group], min_size=max(0, target - spare), max_size=most)
        return max(rooms.values(), default=0)
