"""This module finds what blocks each node autoscaler from removing a node, whether or not its pods fit elsewhere."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from stowplan_autoscaling.cosim.engine.observers.node_pools import pool_name
from stowplan_autoscaling.cosim.results.findings.causes.nodes import USUAL_TIMER
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import cause_has
from stowplan_autoscaling.cosim.results.survey import NodeBlocker
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_autoscaling.supply.cluster_autoscaler.decisions import DOWN_IN_COOLDOWN
from stowplan_autoscaling.supply.cluster_autoscaler.node_groups import GroupConfig, NodeGroup
from stowplan_autoscaling.supply.cluster_autoscaler.pods import gpu_resource
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down import RemainingBudgets, drain_rules
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down.eligibility import is_disabled
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down.utilization import UtilizationRule
from stowplan_autoscaling.supply.karpenter.disruption.budgets import allowed
from stowplan_autoscaling.supply.karpenter.disruption.candidates import Candidate, CandidateFinder
from stowplan_autoscaling.supply.karpenter.disruption.commands import EMPTY, UNDERUTILIZED
from stowplan_autoscaling.supply.karpenter.disruption.consolidation import MIN_TYPES_FOR_SPOT_TO_SPOT, may_consolidate
from stowplan_autoscaling.supply.karpenter.disruption.simulation import Scene
from stowplan_autoscaling.supply.karpenter.labels import CAPACITY_TYPE, DO_NOT_DISRUPT, INITIALIZED, TRUE
from stowplan_autoscaling.supply.karpenter.node_pools import WHEN_EMPTY
from stowplan_autoscaling.supply.karpenter.pods import is_disruptable, is_evictable
from stowplan_autoscaling.supply.karpenter.requirement import one_of
from stowplan_autoscaling.supply.loops.autoscaler_loop import AutoscalerLoop
from stowplan_autoscaling.supply.loops.hindrances import LASTING
from stowplan_autoscaling.supply.loops.karpenter_loop import KarpenterLoop
from stowplan_autoscaling.supply.own_pools.drains import KEPT_BY_PROFILE, PROTECTED
from stowplan_autoscaling.supply.pools import SPOT
from stowplan_scheduler.objects import key_of
from stowplan_scheduler.selectors import LabelQuery

from .soft_rules import hardened

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.policy import PodDisruptionBudget
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.supply.karpenter.claims import Claim
    from stowplan_autoscaling.supply.karpenter.instance_types import Mask
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.framework.pod_info import PodInfo, PodShape

    from .what_if import WhatIf


_BY_DRAIN_RULE: Final = {
    drain_rules.LOCAL_STORAGE: "local-storage",
    drain_rules.NOT_SAFE_TO_EVICT: "safe-to-evict",
    drain_rules.SYSTEM_POD: "kube-system-pod",
    drain_rules.NOT_REPLICATED: "no-controller",
    drain_rules.CONTROLLER_NOT_FOUND: "no-controller",
    drain_rules.MIN_REPLICAS_REACHED: "min-replica-count",
    KEPT_BY_PROFILE: "scheduler-profile",
    PROTECTED: "do-not-disrupt",
}


class Blocker(NamedTuple):
    """A blocker is a cause of node-kept and the object to change. `is_passing` says it will likely end soon."""

    cause: str
    object: str
    detail: str = ""
    is_passing: bool = False

    @property
    def stored(self) -> NodeBlocker:
        """Return it as results have it."""
        return NodeBlocker(cause=self.cause, object=self.object, detail=self.detail)


WELL_USED: Final = Blocker("", "")
"""The node is above the utilization threshold, and too full for a higher threshold to be good advice."""
_WELL_USED: Final = 0.65


class Rules(Protocol):
    """This protocol gives the scale-down rules of one node autoscaler at one moment."""

    heeds_preferences: bool

    def blockers(self, machine: Machine) -> Iterator[Blocker]:
        """Yield every blocker that keeps the node."""

    def minimum(self, machine: Machine) -> int:
        """Return the minimum number of nodes of the instance's pool."""

    def longest_wait(self, machine: Machine) -> int:
        """Return for how many nanoseconds the timers can keep a node that is not needed."""

    def may_replace(self, machine: Machine) -> bool:
        """Return whether the autoscaler would replace the node with a cheaper one."""

    def outweighed(self, machine: Machine) -> list[Pool]:
        """Return the pools that the autoscaler tries only after that of the node, because of their weight."""

    def preferred(self, machine: Machine) -> list[Pool]:
        """Return the pools that the autoscaler tries before that of the node, because of their weight."""

    def refused_replacement(self, machine: Machine) -> tuple[float, list[Blocker]]:
        """Return what a cheaper node would save per hour, and the rules by which the autoscaler does not launch it."""


def rules_of(assembly: Assembly, what_if: WhatIf) -> Rules | None:
    """Return the current rules of a run's node autoscaler, or None if it has none."""
    if isinstance(assembly.supply, KarpenterLoop):
        return KarpenterRules(assembly.world, what_if, assembly.supply)
    if isinstance(assembly.supply, AutoscalerLoop):
        return AutoscalerRules(assembly.world, what_if, assembly.supply)
    return None


def _annotated(machine: Machine) -> str:
    """Return the object that has a node's annotation. A node that the run launched got it from its pool."""
    return f"Node {machine.node}" if machine.node in machine.pool.given else f"NodePool {machine.pool.name}"


class _Budgets:
    """This class holds the current PodDisruptionBudgets."""

    def __init__(self, world: World, what_if: WhatIf) -> None:
        self._now = world.kernel.now
        self._what_if = what_if
        self._by_namespace: dict[str, list[tuple[LabelQuery, PodDisruptionBudget]]] = {}
        self._matching: dict[PodShape, list[PodDisruptionBudget]] = {}
        for budget in world.server.all("PodDisruptionBudget").values():
            query = LabelQuery.of(budget.spec.selector)
            self._by_namespace.setdefault(budget.metadata.namespace, []).append((query, budget))

    def blockers(self, pod: PodInfo, *, with_overlaps: bool) -> Iterator[Blocker]:
        """Yield the budgets that block the pod's eviction. The API server evicts no pod that two budgets select."""
        shape = pod.shape
        matching = self._matching.get(shape)
        if matching is None:
            near = self._by_namespace.get(shape.namespace, ())
            matching = self._matching[shape] = [budget for query, budget in near if query.matches(shape.labels)]
        for budget in matching:
            name, status = f"PodDisruptionBudget {key_of(budget.metadata)}", budget.status
            if with_overlaps and len(matching) > 1:
                yield Blocker("pdb-overlap", name, self._what_if.owner(pod))
            elif status.disruptions_allowed < 1:
                since = max((each.last_transition_time for each in status.conditions), default=self._now)
                is_passing = status.current_healthy < status.expected_pods and self._now - since < LASTING
                yield Blocker("pdb", name, self._what_if.owner(pod), is_passing)


class KarpenterRules:
    """This class implements `Rules` for Karpenter."""

    def __init__(self, world: World, what_if: WhatIf, loop: KarpenterLoop) -> None:
        self._now = world.kernel.now
        self._what_if = what_if
        self._loop = loop
        self._pools = world.simulation.pools
        self._budgets = _Budgets(world, what_if)
        self.heeds_preferences = not loop.engine.options.ignore_preferences
        self._sizes = Counter[str]()
        self._unready: dict[str, list[str]] = {}
        """By pool, these nodes were not ready in the snapshot. They stay so, and count against its budgets."""
        dumped = {node.name for node in world.simulation.of("Node") if node.dumped}
        for name, node in sorted(world.server.all("Node").items()):
            pool = pool_name(node.metadata.labels)
            self._sizes[pool] += 1
            if name in dumped and name not in what_if.nodes and node.metadata.labels.get(INITIALIZED) == TRUE:
                self._unready.setdefault(pool, []).append(name)

    def blockers(self, machine: Machine) -> Iterator[Blocker]:
        """See Rules."""
        what_if, now, name = self._what_if, self._now, machine.node
        for pod in what_if.info(name).pods:
            if not is_disruptable(pod.pod, now):
                yield Blocker("do-not-disrupt", what_if.owner(pod))
            found = list(self._budgets.blockers(pod, with_overlaps=True))
            if found and is_evictable(pod.pod, now):
                yield from found
        if not machine.is_leaving and not machine.pool.is_deleted:
            if what_if.nodes[name].metadata.annotations.get(DO_NOT_DISRUPT) == TRUE:
                yield Blocker("do-not-disrupt", _annotated(machine))
            yield from self._of_pool(machine, is_empty=not what_if.movable[name])

    def _of_pool(self, machine: Machine, *, is_empty: bool) -> Iterator[Blocker]:
        pool = self._loop.node_pools[machine.pool.name]
        name, after = f"NodePool {pool.name}", pool.disruption.consolidate_after
        state = self._loop.state.claim(machine.node)
        since = None if state is None or state.claim is None else state.claim.consolidatable
        if pool.replicas is not None:
            yield Blocker("static-pool", name, str(pool.replicas))
            return
        if after is None:
            yield Blocker("consolidation-disabled", name)
        elif pool.disruption.policy == WHEN_EMPTY and not is_empty:
            yield Blocker("when-empty", name)
        elif since is None:
            yield Blocker("consolidate-after", name, format_duration(after), is_passing=after <= USUAL_TIMER)
        unready = self._unready.get(pool.name, [])
        at_once = allowed(pool, max(self._sizes[pool.name], 1), EMPTY if is_empty else UNDERUTILIZED, self._now)
        if not at_once:
            yield Blocker("disruption-budget", name)
        elif at_once <= len(unready):
            yield Blocker("budget-used-up", name, some_of([f"Node {node}" for node in unready], 2))

    def minimum(self, machine: Machine) -> int:
        """See Rules."""
        return 0

    def longest_wait(self, machine: Machine) -> int:
        """See Rules."""
        return self._loop.node_pools[machine.pool.name].disruption.consolidate_after or 0

    def may_replace(self, machine: Machine) -> bool:
        """See Rules. Spot nodes are left out: their replacement has conditions of its own."""
        return machine.offer.capacity_type != SPOT

    def outweighed(self, machine: Machine) -> list[Pool]:
        """See Rules."""
        own = self._loop.node_pools[machine.pool.name]
        lower = {
            pool.name for pool in self._loop.node_pools.values() if pool.weight < own.weight and pool.replicas is None
        }
        return [pool for pool in self._pools if pool.name in lower]

    def preferred(self, machine: Machine) -> list[Pool]:
        """See Rules."""
        own = self._loop.node_pools[machine.pool.name]
        pools = self._loop.node_pools.values()
        higher = {pool.name for pool in pools if pool.weight > own.weight and pool.replicas is None}
        return [pool for pool in self._pools if pool.name in higher]

    def refused_replacement(self, machine: Machine) -> tuple[float, list[Blocker]]:
        """See Rules. Karpenter's own scheduler finds the replacement."""
        if machine.type.name in machine.pool.last_resort:
            return 0.0, []
        is_spot = machine.offer.capacity_type == SPOT
        if (apart := self._kept_apart(machine.node)) and (saving := self._saving_by_several(machine.node)) > 0:
            return saving, apart
        if not is_spot and all(each.min_values is None for each in machine.pool.requirements):
            return 0.0, []
        scene, candidates = self._consolidatable
        candidate = candidates.get(machine.node)
        results = None if candidate is None else scene.without([candidate], self._now, consolidating=True)
        if candidate is None or results is None or not results.all_bound_pods_placed or len(results.claims) != 1:
            return 0.0, []
        claim, found = results.claims[0], []
        pool, table = f"NodePool {claim.pool}", claim.template.table
        if is_spot := is_spot and claim.requirements.get(CAPACITY_TYPE).has(SPOT):
            claim.pin(one_of(CAPACITY_TYPE, SPOT))
        cheaper = claim.mask & (table.worst_launch(claim.requirements) < candidate.price)
        if not cheaper.any():
            return 0.0, []
        if is_spot and not scene.engine.options.spot_to_spot:
            found.append(Blocker("spot-to-spot-off", pool))
        if is_spot and cheaper.sum() < MIN_TYPES_FOR_SPOT_TO_SPOT:
            found.append(Blocker("spot-too-few-types", pool, str(cheaper.sum())))
        if not claim.narrow(cheaper):
            found.append(Blocker("min-values", pool))
        return candidate.price - self._launch_price(claim, cheaper), found

    def _launch_price(self, claim: Claim, allowed: Mask) -> float:
        """Return the hourly price of the type that a claim would get, without the factor of a last resort."""
        table = claim.template.table
        name = table.in_order(allowed, claim.requirements)[0].name
        pool = next(pool for pool in self._pools if pool.name == claim.pool)
        return float(table.cheapest(claim.requirements)[table.rows[name]]) / pool.last_resort.get(name, 1)

    def _saving_by_several(self, node: str) -> float:
        """Return the hourly saving if the node's pods need several new nodes, which consolidation never launches."""
        scene, candidates = self._consolidatable
        results = scene.without([candidates[node]], self._now, consolidating=False) if node in candidates else None
        if results is None or not results.all_bound_pods_placed or len(results.claims) < 2:
            return 0.0
        prices = (self._launch_price(claim, claim.mask) for claim in results.claims)
        return candidates[node].price - sum(prices)

    def _kept_apart(self, node: str) -> list[Blocker]:
        """Return the preferences for which Karpenter may put the replicas that share a node on several new ones."""
        if not self.heeds_preferences:
            return []
        replicas = Counter(
            Blocker(cause, self._what_if.owner(pod))
            for pod in self._what_if.movable.get(node, ())
            for cause, _ in hardened(pod.pod.spec)
            if cause_has("node-kept", cause, Trait.KEEPS_APART)
        )
        return [blocker for blocker, count in replicas.items() if count > 1]

    @cached_property
    def _consolidatable(self) -> tuple[Scene, dict[str, Candidate]]:
        scene = self._loop.scene()
        found, _ = CandidateFinder().find(
            scene.snapshot, scene.catalogue, may_consolidate, self._now, (), eventual=False
        )
        return scene, {each.name: each for each in found}


class AutoscalerRules:
    """This class implements `Rules` for the Cluster Autoscaler."""

    heeds_preferences = False

    def __init__(self, world: World, what_if: WhatIf, loop: AutoscalerLoop) -> None:
        self._now = world.kernel.now
        self._what_if = what_if
        self._loop = loop
        self._result = loop.result
        self._autoscaler = autoscaler = loop.autoscaler
        self._config = GroupConfig(autoscaler.options)
        self._budgets = _Budgets(world, what_if)
        self._remaining = RemainingBudgets(autoscaler.observation.budgets)
        ignores = autoscaler.options.ignore_mirror_pods_utilization
        self._utilization = UtilizationRule(autoscaler.observation, ignore_mirrors=ignores)

    def blockers(self, machine: Machine) -> Iterator[Blocker]:
        """See Rules."""
        what_if, name, pool = self._what_if, machine.node, f"NodePool {machine.pool.name}"
        if not self._autoscaler.options.scale_down_enabled:
            yield Blocker("scale-down-off", pool)
            return
        if is_disabled(what_if.nodes[name]):
            yield Blocker("scale-down-disabled", _annotated(machine))
        for pod in what_if.movable[name]:
            yield from self._of_pod(pod)
        group = self._group(machine)
        used = self._utilization.of(
            what_if.info(name), self._now, ignore_daemons=self._config.ignores_daemon_sets(group)
        )
        threshold = self._config.utilization_threshold(group, gpu=gpu_resource(what_if.nodes[name]) is not None)
        if used is not None and used > threshold:
            yield WELL_USED if used > _WELL_USED else Blocker("utilization-threshold", pool, f"{threshold:g}")
        yield from self._timer(name, pool)

    def _of_pod(self, pod: PodInfo) -> Iterator[Blocker]:
        moves = self._autoscaler.scale_down.rules.pods_to_move((pod,), self._remaining, self._now)
        if moves.on_completion:
            yield Blocker("safe-to-evict", self._what_if.owner(pod))
        elif moves.reason == drain_rules.NOT_ENOUGH_BUDGET:
            yield from self._budgets.blockers(pod, with_overlaps=False)
        elif moves.reason:
            yield Blocker(_BY_DRAIN_RULE[moves.reason], self._what_if.owner(pod))

    def _group(self, machine: Machine) -> NodeGroup:
        return self._autoscaler.table.groups[self._loop.group_of(machine.pool.name, machine.offer.zone)]

    def _timer(self, name: str, pool: str) -> Iterator[Blocker]:
        unneeded = self._autoscaler.scale_down.planner.unneeded.by_name.get(name)
        if unneeded is None:
            return
        if unneeded.since + unneeded.threshold >= self._now:
            cause, length = "unneeded-time", unneeded.threshold
        elif self._result is not None and self._result.scale_down.result == DOWN_IN_COOLDOWN:
            cause, length = "scale-down-delay", self._autoscaler.options.scale_down_delay_after_add
        else:
            return
        yield Blocker(cause, pool, format_duration(length), is_passing=length <= USUAL_TIMER)

    def minimum(self, machine: Machine) -> int:
        """See Rules."""
        return machine.pool.spec.min

    def longest_wait(self, machine: Machine) -> int:
        """See Rules."""
        unneeded = self._config.removal_time(self._group(machine), ready=True)
        return max(unneeded, self._autoscaler.options.scale_down_delay_after_add)

    def may_replace(self, machine: Machine) -> bool:
        """See Rules."""
        return False

    def outweighed(self, machine: Machine) -> list[Pool]:
        """See Rules."""
        return []

    def preferred(self, machine: Machine) -> list[Pool]:
        """See Rules."""
        return []

    def refused_replacement(self, machine: Machine) -> tuple[float, list[Blocker]]:
        """See Rules."""
        return 0.0, []
