"""Find why a node is not drained."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cluster.eviction import budgets_of, can_ignore_budgets, is_free
from stowplan_autoscaling.cluster.objects.policy import SYNC_FAILED, PodDisruptionBudget
from stowplan_autoscaling.cosim.engine.observers.node_pools import state_of
from stowplan_autoscaling.cosim.engine.observers.pods import PodLife
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Cap
from stowplan_autoscaling.inputs.keys import JOBS, Key
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_autoscaling.supply.karpenter.disruption.budgets import allowed
from stowplan_autoscaling.supply.karpenter.disruption.commands import DRIFTED
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT, TRUE
from stowplan_autoscaling.supply.karpenter.pods import is_disruptable
from stowplan_autoscaling.supply.loops.karpenter_loop import KarpenterLoop
from stowplan_scheduler.objects import key_of

from .launches import Launches

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly

_SLOW_STOP: Final = MINUTE
"""A pod holds a drain up once it has been stopping for this long."""


class Obstacle(NamedTuple):
    """An obstacle blocks the drain of a node. `is_timed` says that it ends by itself, however late."""

    cause: str
    object: str
    workload: str = ""
    is_timed: bool = False
    detail: str = ""


def owner_name(life: PodLife) -> str:
    """Return the pod's workload, or the pod itself if it has no controller."""
    return f"Pod {life.key}" if life.workload is None else life.workload.name


def _has_broken_pods(assembly: Assembly, life: PodLife) -> bool:
    if not assembly.world.simulation.needs.get(owner_name(life), ONE_POD).unhealthy:
        return False
    pods = assembly.server.all("Pod")
    return any(
        each.workload is life.workload and pods[key] in assembly.broken for key, each in assembly.book.lives.items()
    )


def _cannot_count(assembly: Assembly, budget: PodDisruptionBudget, workload: str) -> bool:
    """Return whether the budget of a workload with a scale fails on other pods, whose controller has none."""
    need = assembly.world.simulation.needs.get(workload)
    has_scale = need is not None and need.manager != workload
    return has_scale and any(each.reason == SYNC_FAILED for each in budget.status.conditions)


def drain_obstacles(assembly: Assembly, node: str, lives: Sequence[PodLife]) -> Iterator[Obstacle]:
    """Yield the obstacles that block the drain of a node now. `lives` are the pods that have to leave it."""
    server, now, loop = assembly.server, assembly.kernel.now, assembly.supply
    machine = None if assembly.provider is None else assembly.provider.machines.get(node)
    pool = loop.node_pools[machine.pool.name] if isinstance(loop, KarpenterLoop) and machine is not None else None
    held = loop.state.claim(node) if isinstance(loop, KarpenterLoop) else None
    is_forced = held is not None and held.claim is not None and held.claim.termination_grace_period is not None
    for life in lives:
        pod, owner = server.get("Pod", life.key), owner_name(life)
        if assembly.player.upgrade is not None and owner in assembly.player.upgrade.returned:
            yield Obstacle("tolerates-cordon", owner, owner)
            continue
        if pod.deleted is not None:
            began = pod.deleted - (pod.metadata.deletion_grace_period_seconds or 0) * SECOND
            if began + _SLOW_STOP <= now < pod.deleted:
                yield Obstacle("slow-stop", owner, owner)
        if can_ignore_budgets(pod):
            continue
        attempt = assembly.timeline.pods.attempts.get(life.key)
        will_end = attempt is not None and not attempt.is_service
        if pool is not None and not is_disruptable(pod, now):
            is_task = will_end or Key.parse(owner).kind in JOBS or pod.metadata.annotations[DO_NOT_DISRUPT] != TRUE
            yield Obstacle("task" if is_task else "do-not-disrupt", owner, owner, is_forced)
        budgets = budgets_of(server, pod)
        for budget in budgets:
            name, status = f"PodDisruptionBudget {key_of(budget.metadata)}", budget.status
            if len(budgets) > 1:
                yield Obstacle("pdb-overlap", name, owner, is_forced)
            elif status.disruptions_allowed < 1 and not is_free(pod, budget):
                is_strict = status.desired_healthy >= status.expected_pods
                cause = "pdb" if is_strict else "pdb-waits"
                # A node's own pod here is a guard, of whose peers one is unready or missing.
                if life.is_own or pod in assembly.broken or (not is_strict and _has_broken_pods(assembly, life)):
                    cause = "pdb-unhealthy"
                elif _cannot_count(assembly, budget, owner):
                    cause = "pdb-uncounted"
                yield Obstacle(cause, name, owner, will_end or (is_forced and cause != "pdb-waits"))
    if pool is not None and machine is not None and not machine.is_leaving:
        if server.get("Node", node).metadata.annotations.get(DO_NOT_DISRUPT) == TRUE:
            yield Obstacle("do-not-disrupt", f"Node {node}")
        if not allowed(pool, 1, DRIFTED, now):
            # A schedule that is active at every hour of the coming week never lets the nodes go.
            opens = any(allowed(pool, 1, DRIFTED, now + hour * 3600 * 10**9) for hour in range(1, 169))
            yield Obstacle("disruption-budget", f"NodePool {pool.name}", is_timed=opens)


def pool_obstacles(assembly: Assembly, old: Collection[str], *, has_other_cause: bool) -> Iterator[Obstacle]:
    """Yield the NotReady nodes and the limits for which Karpenter begins to replace none of these nodes.

    A pool at its limit may still have room for the pods, so a limit counts only for want of another cause.
    """
    loop, nodes = assembly.supply, assembly.server.all("Node")
    if not isinstance(loop, KarpenterLoop) or assembly.provider is None:
        return
    machines = {name: machine for name, machine in assembly.provider.machines.items() if name in nodes}
    for pool in sorted({machines[name].pool.name for name in old if name in machines}):
        members = [name for name, machine in machines.items() if machine.pool.name == pool and not machine.is_coming]
        unready = [name for name in members if state_of(nodes[name]) == "NotReady"]
        if 0 < allowed(loop.node_pools[pool], len(members), DRIFTED, assembly.kernel.now) <= len(unready):
            yield from (Obstacle("node-not-ready", f"Node {name}", detail=f"NodePool {pool}") for name in unready)
        elif not has_other_cause:
            yield from _limit_of(assembly, {name for name in members if name in old})


def _limit_of(assembly: Assembly, nodes: Collection[str]) -> Iterator[Obstacle]:
    """Yield the first limit that keeps a pod of these nodes from getting a new one."""
    launches = Launches(assembly)
    samples = {
        owner_name(life): life for life in assembly.book.lives.values() if life.node in nodes and not life.is_own
    }
    for life in samples.values():
        limit = launches.limit(assembly.server.get("Pod", life.key), is_reached=False)
        if isinstance(limit, Cap):
            yield Obstacle("pool-limit", f"NodePool {limit.pool}", detail=limit.bound)
            return
