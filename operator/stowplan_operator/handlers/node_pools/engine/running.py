"""One NodePool as the controller holds it: its definition, provider, and what the last scan found."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final, Protocol

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.supply.cluster_autoscaler.readiness import is_ready
from stowplan_autoscaling.supply.loops.pool_rules import EMPTY, UNDERUTILIZED
from stowplan_autoscaling.supply.own_pools.groups import NodeKind
from stowplan_autoscaling.supply.own_pools.pool import PoolState
from stowplan_scheduler.objects import Node

from .definition import Definition
from .drain import Drain
from .engine import PoolInput
from .providers import Inventory, Member, Provider
from .report import Figures, PoolError

RETRY_DRAIN_AFTER: Final = 5 * MINUTE
REMOVAL_TIME: Final = 10 * MINUTE
"""How long a released node may take to disappear before its pool is Degraded."""


class PoolObject(Protocol):
    """A NodePool as the API server has it."""

    @property
    def name(self) -> str: ...
    @property
    def uid(self) -> str: ...
    @property
    def generation(self) -> int: ...
    @property
    def spec(self) -> Mapping[str, Any]: ...


@dataclass(slots=True, kw_only=True, eq=False)
class RunningPool:
    """Nothing here needs to survive a restart.

    `refusal`: why there is no definition. `stopped`, `trouble`: as in PoolReport. `inventory`: the last one read.
    """

    name: str
    uid: str
    generation: int = 0
    definition: Definition | None = None
    provider: Provider | None = None
    refusal: PoolError | None = None
    stopped: PoolError | None = None
    trouble: PoolError | None = None
    leftover: PoolError | None = None
    """The cordons and taints that the last clean-up could not remove."""
    inventory: Inventory | None = None
    has_rights: bool = False
    grew_at: int | None = None
    overdue: int = 0
    """Instances that have exceeded the start-up timeout."""
    drains: dict[str, Drain] = field(default_factory=dict)
    failed_drains: dict[str, int] = field(default_factory=dict)
    """When, by node."""
    released: dict[str, int] = field(default_factory=dict)
    """When each node that is still there was first seen as released."""
    advice: Figures = field(default_factory=Figures)
    """What the last events recommended."""
    node_kinds: set[NodeKind] = field(default_factory=set)
    """The nodes that the definition or the refusal of a pool without a provider rests on."""
    note: str = ""

    @property
    def state(self) -> PoolState:
        """Return what the engine has learnt about a valid pool."""
        assert self.definition is not None
        return self.definition.state

    @property
    def nodes(self) -> list[Node]:
        """Its registered nodes."""
        return [each.node for each in self.inventory.members if each.node is not None] if self.inventory else []

    @property
    def leaving(self) -> set[str]:
        """Names of the nodes that are being drained or deleted."""
        members = self.inventory.members if self.inventory else ()
        return {each.node.metadata.name for each in members if each.leaving and each.node} | self.drains.keys()

    def staying(self, now: int) -> list[str]:
        """Notes which nodes are released, and returns those that should have gone by now."""
        self.released = {name: self.released.get(name, now) for name in self.leaving - self.drains.keys()}
        return sorted(name for name, since in self.released.items() if since + REMOVAL_TIME <= now)

    def late_members(self, now: int) -> list[Member]:
        """Return the replicas that have been without a node for too long."""
        members = self.inventory.members if self.inventory and not self.inventory.is_stale else ()
        return [member for member in members if member.node is None and member.is_overdue(now)]

    def to_give_up(self, now: int) -> list[Member]:
        """Return the late replicas that may be removed now."""
        late = self.late_members(now)
        if not late or self.stopped or self.definition is None or self.inventory is None or self.inventory.keeps:
            return []
        if not self.nodes:
            # If all Node objects are absent, as after a restore of etcd, the machines may well be running.
            late = [member for member in late if member.is_terminated or not member.is_lost]
        staying = sum(not member.leaving for member in self.inventory.members) - len(self.drains)
        return late[: max(0, staying - self.definition.spec.min)]

    def input(self, now: int, *, may_shrink: bool) -> PoolInput:
        """What the engine is told. A stopped pool keeps its size, but its starting nodes still count."""
        definition, inventory = self.definition, self.inventory
        assert definition is not None
        assert inventory is not None
        if self.stopped is not None or inventory.is_duplicate:
            return PoolInput(definition=definition, inventory=replace(inventory, keeps="stopped"), may_grow=False)
        # Instances that never started are given up all the same; `removals` still keeps every node.
        if not definition.allows(EMPTY) and not self.overdue:
            inventory = replace(inventory, keeps="consolidateAfter is Never")
        spare = inventory.size - definition.spec.min - len(self.drains)
        reasons = (EMPTY, UNDERUTILIZED)
        if not definition.acts:
            removals = {reason: spare for reason in reasons if definition.allows(reason)}
            return PoolInput(definition=definition, inventory=inventory, removals=removals)
        delay = definition.spec.autoscaling.scale_down_delay_after_add
        may_shrink = may_shrink and inventory.owns and (self.grew_at is None or self.grew_at + delay <= now)
        leaving, nodes = self.leaving, len(self.nodes)
        self.failed_drains = {name: at for name, at in self.failed_drains.items() if at + RETRY_DRAIN_AFTER > now}
        return PoolInput(
            definition=definition,
            inventory=inventory,
            # Replicas that bring no node cannot be taken back from a target whose instances we do not know.
            may_grow=inventory.owns or not self.overdue,
            removals={
                reason: min(spare, definition.budget(reason, nodes, now) - len(leaving))
                for reason in reasons
                if may_shrink
            },
            keep=frozenset(leaving | self.failed_drains.keys()),
        )

    def figures(self, pending: int, added: Mapping[str, int], removable: Collection[str]) -> Figures:
        """`added`: nodes by group that the scan has added, or would add. `removable`: nodes that it would remove."""
        definition, inventory = self.definition, self.inventory
        assert definition is not None
        assert inventory is not None
        leaving, nodes, room = self.leaving, self.nodes, self.state.room
        ready = sum(is_ready(node) and node.metadata.name not in leaving for node in nodes)
        purchases = self.state.groups.purchases
        prices = [offer.price for group, (_, offer) in purchases.items() for _ in range(added.get(group, 0))]
        costs = definition.prices.by_node(nodes, self.state.groups)
        unregistered = [each for each in inventory.members if each.node is None and not each.leaving]
        starting_cost = sum(purchases[self.state.groups.group_of(None, each.zone)][1].price for each in unregistered)
        figures = Figures(
            ready=ready,
            starting=sum(not each.leaving for each in inventory.members) - ready - len(self.drains),
            leaving=len(leaving),
            desired=inventory.size + len(prices),
            most=inventory.size + room,
            pending=pending,
            cost=sum(costs.values()) + starting_cost,
        )
        if definition.acts or inventory.is_duplicate:
            return replace(figures, starting=max(0, figures.starting))
        cheapest = min((offer.price for _, offer in purchases.values()), default=0.0)
        prices = [*prices, *[cheapest] * (definition.spec.min - inventory.size - len(prices))][: max(0, room)]
        gone = [node for node in nodes if node.metadata.name in removable]
        return replace(
            figures,
            desired=inventory.size + len(prices) - len(gone),
            add=len(prices),
            remove=tuple(sorted(node.metadata.name for node in gone)),
            savings=sum(costs[node.metadata.name] for node in gone) - sum(prices),
        )
