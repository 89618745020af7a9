"""A set of pools in one StaticAutoscaler, the engine of simulations. No IO.

Pools that act share one engine, so a pending pod gets one node and not one from each pool. Pools that recommend share
another, so their advice never stands in for an order. What a NodePool has beyond the Cluster Autoscaler's settings is
expressed in its terms: limits as a group's maximum, budgets as a filter in front of the actuator.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from stowplan_autoscaling.supply.cluster_autoscaler.decisions import LoopResult
from stowplan_autoscaling.supply.cluster_autoscaler.expanders import ExpanderContext
from stowplan_autoscaling.supply.cluster_autoscaler.node_groups import (
    DELETING,
    RUNNING,
    GroupState,
    Instance,
    NodeGroup,
)
from stowplan_autoscaling.supply.cluster_autoscaler.observation import ObservedNode
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions
from stowplan_autoscaling.supply.cluster_autoscaler.pending import NEW_FOR
from stowplan_autoscaling.supply.cluster_autoscaler.readiness import is_ready
from stowplan_autoscaling.supply.cluster_autoscaler.static_autoscaler import StaticAutoscaler
from stowplan_autoscaling.supply.cluster_autoscaler.taints import TaintConfig
from stowplan_autoscaling.supply.cluster_autoscaler.templates import TemplateProvider
from stowplan_autoscaling.supply.loops.pool_rules import EMPTY, UNDERUTILIZED, FilteredActuator, Nodes
from stowplan_operator.worker.settings import COUNTER_BYTES, MEMO_BYTES_PER_PROFILE, REMEMBERED_COUNTER_SHARES
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.objects import Node

from .definition import Definition
from .observing import Observer, Placement
from .providers import Inventory
from .view import Delta, is_protected

_EXPANDERS: Final = ("priority", "least-waste")


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolInput:
    """A pool in one scan. `removals`: how many more nodes may start to leave, by reason. `keep`: nodes that may not."""

    definition: Definition
    inventory: Inventory
    may_grow: bool = True
    removals: Mapping[str, int] = field(default_factory=dict)
    keep: frozenset[str] = frozenset()


def pool_of(group: str) -> str:
    """The name of the pool that a node group belongs to."""
    return group.partition("/")[0]


class Engine:
    """One engine. Unless it `acts`, it withdraws every decision at once, and `removable` has what it would remove.

    `pending`: by pool, the unschedulable pods that would fit on a new node.
    """

    def __init__(self, *, acts: bool) -> None:
        self._acts = acts
        self.observer = Observer()
        self._autoscaler: StaticAutoscaler | None = None
        self._shape: object = None
        self._limits: object = None
        self._pools: dict[str, PoolInput] = {}
        self._sources: dict[str, NodeGroup] = {}
        self._pending_version = -1
        self.pending: Counter[str] = Counter()
        self.removable: list[str] = []

    @property
    def autoscaler(self) -> StaticAutoscaler:
        """Available after the first `run`; replaced when the set of pools changes."""
        assert self._autoscaler is not None
        return self._autoscaler

    def run(
        self, deltas: Iterable[Delta], nodes: Mapping[str, Node], pools: Sequence[PoolInput], now: int
    ) -> LoopResult:
        """One loop. No node may be a member of two of the pools."""
        self._pools = {each.definition.name: each for each in pools}
        vacated = self.observer.take(deltas)
        self._build(now)
        for name in vacated:
            # The pod that kept it may be the one that has gone.
            self.autoscaler.scale_down.planner.recheck(name)
        places: dict[str, Placement] = {}
        for pool in pools:
            self._describe(pool, places)
            self._expect(pool, now)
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
        self._count_pending(now)
        return result

    def has_new_pods(self, now: int) -> bool:
        """Whether an unschedulable pod was too new for the last loop, if only by the API server's clock."""
        waiting = self.observer.observation.waiting.values()
        return any(pod.unschedulable and pod.created + NEW_FOR > now for pod in waiting)

    def _build(self, now: int) -> None:
        """Start over when groups come or go, keeping back-offs and the time for which nodes have been unneeded."""
        definitions = [each.definition for each in self._pools.values()]
        groups = [group for each in definitions for group in each.groups.values()]
        ranks = sorted((each.spec.priority, each.name) for each in definitions)
        startup = tuple(sorted({key for each in definitions for key in each.startup_taints}))
        shape = (sorted(group.id for group in groups), ranks, startup)
        if shape == self._shape:
            return
        options = AutoscalingOptions(
            expander=_EXPANDERS, scale_down_delay_after_add=0, salvo_scale_up=not self._acts, startup_taint=startup
        )
        observation = self.observer.observation
        observation.dirty.update(observation.nodes)
        context = ExpanderContext(priorities=_priorities(ranks))
        new = StaticAutoscaler(options, groups, observation, now=now, expander_context=context)
        new.snapshot.profile.memo.max_bytes = MEMO_BYTES_PER_PROFILE
        counters = new.snapshot.cluster.table.counters
        counters.max_bytes, counters.max_remembered = COUNTER_BYTES, REMEMBERED_COUNTER_SHARES
        new.scale_down.actuator = actuator = FilteredActuator(options, new.table, new.snapshot, observation)
        actuator.admit = self._admit
        if self._autoscaler is not None:
            new.cluster_state.backoff = self._autoscaler.cluster_state.backoff
            new.scale_down.planner.unneeded.by_name = self._autoscaler.scale_down.planner.unneeded.by_name
        self._autoscaler, self._shape, self._sources = new, shape, {}

    def _describe(self, pool: PoolInput, places: dict[str, Placement]) -> None:
        """Tell the engine a pool's instances, and the range in which each of its groups may move."""
        definition, inventory, observation = pool.definition, pool.inventory, self.observer.observation
        instances: dict[str, list[Instance]] = defaultdict(list)
        sizes: Counter[str] = Counter()
        for member in inventory.members:
            name = definition.type_of(member.node).name
            instances[name].append(Instance(member.id, DELETING if member.leaving else RUNNING))
            sizes[name] += not member.leaving
            if member.node is not None:
                places[member.node.metadata.name] = (definition.groups[name].id, not member.leaving)
        sizes[definition.pool.types[0].name] += inventory.size - sizes.total()
        spare = 0 if inventory.keeps else max(0, inventory.size - definition.spec.min)
        groups = self.autoscaler.table.groups
        for kind in definition.pool.types:
            source, size = definition.groups[kind.name], sizes[kind.name]
            least, most = max(0, size - spare), size + (max(0, definition.room(kind, sizes)) if pool.may_grow else 0)
            held = groups[source.id]
            if self._sources.get(source.id) is not source or (held.min_size, held.max_size) != (least, most):
                self._sources[source.id] = source
                groups[source.id] = replace(source, min_size=least, max_size=most)
                observation.version += 1
            observation.set_group(source.id, GroupState(size, tuple(instances[kind.name])))

    def _expect(self, pool: PoolInput, now: int) -> None:
        """The engine only waits for nodes that it has ordered itself. Tell it of those ordered by anyone else.

        That includes the previous operator: without this, a restart would order them again.
        """
        state, definition = self.autoscaler.cluster_state, pool.definition
        startup = definition.startup_taints
        coming = Counter(
            definition.groups[definition.type_of(each.node).name].id
            for each in pool.inventory.members
            if not each.leaving and (each.node is None or _is_starting(each.node, startup))
        )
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
                if taken[name] < pool.removals.get(reason, 0) and not self._must_stay(seen.node.metadata.name, pool):
                    taken[name] += 1
                    admitted[reason].append(seen)
        if self._acts:
            return admitted[EMPTY], admitted[UNDERUTILIZED]
        self.removable = sorted(seen.node.metadata.name for nodes in admitted.values() for seen in nodes)
        return (), ()

    def _must_stay(self, node: str, pool: PoolInput) -> bool:
        """The engine's own rules overlook do-not-disrupt on DaemonSet pods and on pods of very low priority."""
        pods = self.observer.observation.pods_on(node)
        return node in pool.keep or any(is_protected(pod.info.pod.metadata) for pod in pods)

    def _count_pending(self, now: int) -> None:
        observation, autoscaler = self.observer.observation, self.autoscaler
        if observation.version == self._pending_version:
            return
        self._pending_version, self.pending = observation.version, Counter()
        alike: dict[int, list[PodInfo]] = defaultdict(list)
        for pod in observation.waiting.values():
            if pod.unschedulable and pod.deleted is None:
                alike[pod.info.shape.number].append(pod.info)
        if not alike:
            return
        nodes = [seen for _, seen in sorted(observation.nodes.items())]
        provider = TemplateProvider(autoscaler.options, TaintConfig(autoscaler.options))
        snapshot = autoscaler.snapshot
        fitting: set[tuple[str, int]] = set()
        snapshot.fork()
        try:
            for group, template in provider.process(observation, nodes, autoscaler.table.groups, now).items():
                snapshot.add(template.copy())
                fitting.update(
                    (pool_of(group), shape)
                    for shape, pods in alike.items()
                    if (pool_of(group), shape) not in fitting and snapshot.check(pods[0], template.name).is_success
                )
        finally:
            snapshot.revert()
        for name, shape in fitting:
            self.pending[name] += len(alike[shape])


def _is_starting(node: Node, startup_taints: Collection[str]) -> bool:
    return not is_ready(node) or any(taint.key in startup_taints for taint in node.spec.taints)


def _priorities(ranks: Iterable[tuple[int, str]]) -> str:
    """The priority expander's configuration."""
    patterns: dict[int, list[str]] = defaultdict(list)
    for priority, name in ranks:
        patterns[priority].append(f"- ^{re.escape(name)}/\n")
    return "".join(f"{priority}:\n{''.join(lines)}" for priority, lines in patterns.items())
