"""A set of pools in one PoolAutoscaler, the engine of simulations. No IO.

Pools that act share one engine, so a pending pod gets one node and not one from each pool. Pools that recommend share
another, so their advice never stands in for an order. What a NodePool has beyond the Cluster Autoscaler's settings is
expressed in its terms: limits as a group's maximum, budgets as a filter in front of the actuator.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from stowplan_autoscaling.supply.cluster_autoscaler.cluster_state import TIMEOUT
from stowplan_autoscaling.supply.cluster_autoscaler.decisions import LoopResult
from stowplan_autoscaling.supply.cluster_autoscaler.expanders import ExpanderContext
from stowplan_autoscaling.supply.cluster_autoscaler.node_groups import (
    DELETING,
    RUNNING,
    GroupState,
    Instance,
    InstanceError,
)
from stowplan_autoscaling.supply.cluster_autoscaler.observation import ObservedNode
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions
from stowplan_autoscaling.supply.cluster_autoscaler.pending import NEW_FOR
from stowplan_autoscaling.supply.cluster_autoscaler.readiness import is_ready
from stowplan_autoscaling.supply.loops.autoscaler_setup import priorities_of
from stowplan_autoscaling.supply.loops.pool_rules import EMPTY, UNDERUTILIZED, FilteredActuator, Nodes
from stowplan_autoscaling.supply.own_pools.autoscaler import PoolAutoscaler
from stowplan_autoscaling.supply.own_pools.groups import pool_of
from stowplan_autoscaling.supply.own_pools.pool import PoolState
from stowplan_autoscaling.supply.own_pools.profiles import FindOwner, Profiles
from stowplan_operator.worker.settings import COUNTER_BYTES, MEMO_BYTES_PER_PROFILE, REMEMBERED_COUNTER_SHARES
from stowplan_scheduler.objects import Node

from .definition import Definition
from .observing import Observer, Placement
from .providers import Inventory
from .view import Delta

_EXPANDERS: Final = ("priority", "least-waste")


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolInput:
    """A pool in one scan. `removals`: how many more nodes may start to leave, by reason. `keep`: nodes that may not."""

    definition: Definition
    inventory: Inventory
    may_grow: bool = True
    removals: Mapping[str, int] = field(default_factory=dict)
    keep: frozenset[str] = frozenset()


class Engine:
    """One engine. Unless it `acts`, it withdraws every decision at once, and `removable` has what it would remove.

    `pending`: by pool, the UIDs of the unschedulable pods that would fit on a new node.
    """

    def __init__(self, find_owner: FindOwner, *, acts: bool) -> None:
        self._find_owner = find_owner
        self._acts = acts
        self.observer = Observer()
        self._autoscaler: PoolAutoscaler | None = None
        self._shape: object = None
        self._limits: object = None
        self._pools: dict[str, PoolInput] = {}
        self._pending_version = -1
        self._ran_at = 0
        self.pending: Mapping[str, set[str]] = {}
        self.removable: list[str] = []

    @property
    def autoscaler(self) -> PoolAutoscaler:
        """Available after the first `run`; replaced when the set of pools changes."""
        assert self._autoscaler is not None
        return self._autoscaler

    def run(
        self,
        deltas: Iterable[Delta],
        nodes: Mapping[str, Node],
        pools: Sequence[PoolInput],
        profiles: Profiles,
        now: int,
    ) -> LoopResult:
        """One loop. No node may be a member of two of the pools."""
        self._pools = {each.definition.name: each for each in pools}
        vacated = self.observer.take(deltas)
        self._build(now)
        self.autoscaler.set_pools([pool.definition.state for pool in pools])
        self.autoscaler.set_profiles(profiles)
        for name in vacated:
            # The pod that kept it may be the one that has gone.
            self.autoscaler.scale_down.planner.recheck(name)
        places: dict[str, Placement] = {}
        for pool in pools:
            if pool.definition.pool.types:
                self._describe(pool, places, now)
                self._expect(pool, now)
        self._ran_at = now
        self.observer.place(nodes, places)
        limits = [(each.removals, each.keep) for each in pools]
        if limits != self._limits:
            # The engine skips a loop whose inputs are unchanged, and does not know about these.
            self._limits = limits
            self.observer.observation.version += 1
        result = self.autoscaler.run_once(now)
        if not self._acts:
            self.autoscaler.cluster_state.requests.clear()
            self.removable = [name for name in self.removable if name in result.scale_down.unneeded]
        if self._pending_version != self.observer.observation.version:
            self._pending_version, self.pending = self.observer.observation.version, self.autoscaler.pending_pods()
        return result

    def has_new_pods(self, now: int) -> bool:
        """Whether an unschedulable pod was too new for the last loop, if only by the API server's clock."""
        waiting = self.observer.observation.waiting.values()
        return any(pod.unschedulable and pod.created + NEW_FOR > now for pod in waiting)

    def forget_scale_ups(self, pool: PoolState) -> None:
        """Drop the timers of a pool's scale-ups. The next run starts new ones for the replicas that are not overdue."""
        for group in pool.groups.purchases:
            self.autoscaler.cluster_state.requests.pop(group, None)

    def _build(self, now: int) -> None:
        """Start over when groups come or go, keeping back-offs, drains and the time that nodes have been unneeded."""
        definitions = [each.definition for each in self._pools.values()]
        states = [definition.state for definition in definitions]
        priorities = priorities_of([definition.pool for definition in definitions])
        startup = tuple(sorted({key for each in definitions for key in each.startup_taints}))
        shape = (sorted(group for state in states for group in state.groups.purchases), priorities, startup)
        if shape == self._shape:
            return
        options = AutoscalingOptions(expander=_EXPANDERS, scale_down_delay_after_add=0, startup_taint=startup)
        observation = self.observer.observation
        observation.dirty.update(observation.nodes)
        context = ExpanderContext(priorities=priorities)
        new = PoolAutoscaler(
            options, states, observation, now=now, find_owner=self._find_owner, expander_context=context
        )
        new.snapshot.profile.memo.max_bytes = MEMO_BYTES_PER_PROFILE
        counters = new.snapshot.cluster.table.counters
        counters.max_bytes, counters.max_remembered = COUNTER_BYTES, REMEMBERED_COUNTER_SHARES
        new.scale_down.actuator = actuator = FilteredActuator(options, new.table, new.snapshot, observation)
        actuator.admit = self._admit
        if self._autoscaler is not None:
            new.cluster_state.backoff = self._autoscaler.cluster_state.backoff
            new.scale_down.planner.unneeded.by_name = self._autoscaler.scale_down.planner.unneeded.by_name
            actuator.take_over(self._autoscaler.scale_down.actuator)
        self._autoscaler, self._shape = new, shape

    def _describe(self, pool: PoolInput, places: dict[str, Placement], now: int) -> None:
        """Tell the engine a pool's instances, and whether it may grow and shrink."""
        state, inventory = pool.definition.state, pool.inventory
        state.may_grow, state.may_shrink = pool.may_grow, not inventory.keeps
        instances: dict[str, list[Instance]] = defaultdict(list)
        sizes: Counter[str] = Counter()
        for member in inventory.members:
            if member.node is None and (member.is_lost or member.is_overdue(now)):
                continue
            group = state.groups.group_of(member.node, member.zone)
            # The engine times an instance by its id, so a deadline that has moved needs another id.
            instance = member.id if member.deadline is None else f"{member.id}/{member.deadline}"
            instances[group].append(Instance(instance, DELETING if member.leaving else RUNNING))
            sizes[group] += not member.leaving
            if member.node is not None:
                places[member.node.metadata.name] = (group, not member.leaving)
        state.idle_replicas = max(0, inventory.size - sizes.total())
        sizes[state.groups.group_of(None)] += inventory.size - state.idle_replicas - sizes.total()
        for group in state.groups.purchases:
            self.observer.observation.set_group(group, GroupState(sizes[group], tuple(instances[group])))

    def _expect(self, pool: PoolInput, now: int) -> None:
        """The engine only waits for nodes that it has ordered itself. Tell it of those ordered by anyone else.

        That includes the previous operator: without this, a restart would order them again. A replica that has
        just become overdue makes the pool back off, unless the target cannot be read.
        """
        state, definition = self.autoscaler.cluster_state, pool.definition
        starting = [
            member
            for member in pool.inventory.members
            if not (member.leaving or member.is_lost)
            and (member.node is None or _is_starting(member.node, definition.state))
        ]
        coming: Counter[str] = Counter()
        for member in starting:
            group = definition.state.groups.group_of(member.node, member.zone)
            if not member.is_overdue(now):
                coming[group] += 1
            elif not (member.is_overdue(self._ran_at) or pool.inventory.is_stale):
                state.register_failed_scale_up(group, 1, InstanceError(code=TIMEOUT), now)
        for group, count in coming.items():
            if group not in state.requests and state.backoff.status(group, now) is None:
                state.register_scale_up(self.autoscaler.table.groups[group], count, now)

    def _admit(self, empty: Nodes, drain: Nodes) -> tuple[Nodes, Nodes]:
        taken: Counter[str] = Counter()
        admitted: dict[str, list[ObservedNode]] = {EMPTY: [], UNDERUTILIZED: []}
        for reason, nodes in ((EMPTY, empty), (UNDERUTILIZED, drain)):
            for seen in nodes:
                name = pool_of(seen.group or "")
                pool = self._pools[name]
                must_stay = seen.node.metadata.name in pool.keep or self.autoscaler.drains.must_stay(seen)
                if taken[name] < pool.removals.get(reason, 0) and not must_stay:
                    taken[name] += 1
                    admitted[reason].append(seen)
        if self._acts:
            return admitted[EMPTY], admitted[UNDERUTILIZED]
        self.removable = sorted(seen.node.metadata.name for nodes in admitted.values() for seen in nodes)
        return (), ()


def _is_starting(node: Node, pool: PoolState) -> bool:
    return not is_ready(node) or pool.has_startup_taint(node)
