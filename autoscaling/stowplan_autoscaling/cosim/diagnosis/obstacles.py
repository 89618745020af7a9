"""This module finds what blocks a drill: why a workload lacks replicas or capacity, and why a node is not drained."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.cluster.eviction import budgets_of, can_ignore_budgets, is_free
from stowplan_autoscaling.cluster.objects.policy import SYNC_FAILED, PodDisruptionBudget
from stowplan_autoscaling.cosim.observers.pods import PENDING, STARTING, TERMINATING, PodLife
from stowplan_autoscaling.inputs.keys import JOBS, Key
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_autoscaling.loading.freezing import KEPT
from stowplan_autoscaling.results.findings.causes.constraint import Evidence
from stowplan_autoscaling.results.findings.wording import reason_clause
from stowplan_autoscaling.supply.karpenter.disruption.budgets import allowed
from stowplan_autoscaling.supply.karpenter.disruption.commands import DRIFTED
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT, TRUE
from stowplan_autoscaling.supply.karpenter.pods import is_disruptable
from stowplan_autoscaling.supply.loops.karpenter_loop import KarpenterLoop
from stowplan_scheduler.objects import key_of

from .constraints import POD_RULES, binding_constraint
from .launches import pinning

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.assembly import Assembly

_OVER_QUOTA: Final = "exceeded quota"
POOL_LIMIT: Final = (
    "limits for nodepool",
    "limits have been exhausted",
    "max node group size",
    "is reached",
    _OVER_QUOTA,
)
"""Karpenter and the Cluster Autoscaler use these phrases to say that a pool may not grow."""
_BY_RULE: Final = {
    "volume": "volume",
    "max-pods": "max-pods",
    **dict.fromkeys(("no-room", "too-large", "no-resource"), "no-room"),
    **dict.fromkeys(sorted(POD_RULES), "constraints"),
}
"""The cause of a drill's finding, by the scheduler's rule that binds. For any other rule it is no-node."""


class Obstacle(NamedTuple):
    """An obstacle blocks the drain of a node. `is_timed` says that it ends by itself, however late."""

    cause: str
    object: str
    workload: str = ""
    is_timed: bool = False


def owner_name(life: PodLife) -> str:
    """Return the pod's workload, or the pod itself if it has no controller."""
    return f"Pod {life.key}" if life.workload is None else life.workload.name


def shortage_of(assembly: Assembly, name: str, lives: Sequence[PodLife]) -> tuple[str, str]:
    """Return the cause that holds a workload back now, and its detail. `lives` are its pods."""
    clues, pods = assembly.world.recorder.clues, assembly.server.all("Pod")
    if Key.parse(name).kind == "Pod":
        return "no-controller", ""
    for life in lives:
        if life.node and not assembly.faults.is_alive(life.node):
            is_operated = KEPT in pods[life.key].metadata.annotations
            if is_operated and not assembly.world.simulation.needs.get(name, ONE_POD).is_understood:
                return "frozen", ""
            if life.state != TERMINATING:
                is_any_left = any(map(assembly.faults.is_alive, assembly.server.all("Node")))
                return "not-evicted" if is_any_left else "no-node-left", ""
            if is_operated or Key.parse(name).kind == "StatefulSet":
                return "stuck-terminating", ""
    if found := assembly.components.shortage_of(name, lives):
        return found
    if pending := next((life for life in lives if life.state == PENDING), None):
        return preemption_of(assembly, name) or why_pending(assembly, pending)
    if starting := next((life for life in lives if life.state == STARTING), None):
        warning = clues.warning_of(starting.key)
        return ("pod-ips", "") if "no IP addresses" in warning else ("pod-start-up", "")
    workload = assembly.book.workloads[name]
    if workload.active < (workload.replicas or 0) and (refusal := clues.refusal_of(name)):
        return "quota" if _OVER_QUOTA in refusal else "not-created", refusal
    return _why_overloaded(assembly, name, workload.replicas or 0)


def preemption_of(assembly: Assembly, name: str) -> tuple[str, str] | None:
    """Return the cause and its detail if pods of a workload were preempted since the first fault."""
    world = assembly.world
    for each in world.recorder.clues.preempted.get(name, ()):
        if any(world.start + fault.at <= world.time_of(each.seconds) for fault in world.spec.faults):
            return "preempted", each.by
    return None


def waits_for_node(assembly: Assembly, life: PodLife) -> bool:
    """Return whether a Pending pod may get one of the nodes that are on their way."""
    machines = () if assembly.provider is None else assembly.provider.machines.values()
    is_refused = assembly.world.recorder.clues.unhelped.get(life.key)
    return not is_refused and any(machine.is_coming for machine in machines)


def why_pending(assembly: Assembly, life: PodLife) -> tuple[str, str]:
    """Return the cause that keeps a pod Pending, and its detail."""
    if waits_for_node(assembly, life):
        return "node-start-up", ""
    clues = assembly.world.recorder.clues
    autoscaler = clues.unhelped.get(life.key, "")
    if any(text in autoscaler for text in POOL_LIMIT):
        return "pool-limit", autoscaler
    constraint = binding_constraint(assembly.scheduler, assembly.server.get("Pod", life.key))
    if constraint is None:
        return "no-room" if assembly.server.all("Node") else "no-node", clues.warning_of(life.key)
    return _BY_RULE.get(constraint.rule, "no-node"), reason_clause(constraint.evidence)


def pod_rule_of(assembly: Assembly, lives: Sequence[PodLife]) -> Evidence:
    """Return the evidence of the rule in its own spec that keeps the first of these pods Pending."""
    pending = next((life for life in lives if life.state == PENDING), None)
    if pending is None:
        return {}
    pod = assembly.server.get("Pod", pending.key)
    left = [node for name, node in assembly.server.all("Node").items() if assembly.faults.is_alive(name)]
    if pinned := pinning(pod, left):
        return pinned.evidence
    constraint = binding_constraint(assembly.scheduler, pod)
    return constraint.evidence if constraint is not None and constraint.rule in POD_RULES else {}


def _why_overloaded(assembly: Assembly, name: str, replicas: int) -> tuple[str, str]:
    group = assembly.loads.groups.get(name)
    for model in (entry.model for entry in group.entries) if group else ():
        if model.bound.useful_by or model.bound.rate < model.load.at(assembly.world.seconds):
            return "downstream", model.bound.useful_by or model.bound.rate_by
    for hpa in assembly.server.all("HorizontalPodAutoscaler").values():
        target = hpa.spec.scale_target_ref
        if f"{target.kind} {hpa.metadata.namespace}/{target.name}" == name:
            return ("max-replicas", str(replicas)) if replicas >= hpa.spec.max_replicas else ("hpa-lag", "")
    return "fixed-replicas", ""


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
    is_forced = pool is not None and pool.termination_grace_period is not None
    for life in lives:
        pod, owner = server.get("Pod", life.key), owner_name(life)
        if assembly.player.upgrade is not None and owner in assembly.player.upgrade.returned:
            yield Obstacle("tolerates-cordon", owner, owner)
            continue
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
                if pod in assembly.broken or (not is_strict and _has_broken_pods(assembly, life)):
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
