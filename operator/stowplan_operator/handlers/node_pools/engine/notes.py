"""What the conditions of a running pool say after a scan."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.cluster_autoscaler.cluster_state import TIMEOUT
from stowplan_autoscaling.supply.cluster_autoscaler.decisions import LoopResult
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down.reasons import BLOCKED_BY_POD, RECENTLY_UNREMOVABLE
from stowplan_operator.resources.node_pool import KWOK

from . import report as words
from .engine import Engine
from .report import Figures, PoolError, node_count, pod_count
from .running import REMOVAL_TIME, RunningPool
from .workers import LONGEST_WAIT


def trouble_of(pool: RunningPool, engine: Engine, result: LoopResult, now: int) -> PoolError | None:
    """Return what keeps a running pool from growing or shrinking."""
    assert pool.definition is not None
    staying = pool.staying(now)
    if not result.healthy:
        return PoolError(words.CLUSTER_UNHEALTHY, "over 45% of the cluster's nodes are not ready: scaling waits")
    groups, backoffs = pool.state.groups.purchases, engine.autoscaler.cluster_state.backoff
    late = pool.late_members(now)
    pool.overdue = len(late) + sum(result.groups[group].long_unregistered for group in groups)
    unhelped = pool.state.guard.unhelped
    if unhelped is not None and unhelped.is_stopped:
        message = (
            f"the pool adds no more nodes for pods like {unhelped.pod.key}, because the nodes of {unhelped.scale_ups} "
            f"scale-ups in a row would not take it ({unhelped.reason}). Correct the pod or the target's machines; "
            "any edit of the pool's spec makes it try again"
        )
        return PoolError(words.USELESS_SCALE_UPS, message)
    backoff = next(filter(None, (backoffs.status(group, now) for group in groups)), None)
    if backoff is not None and backoff.error.code != TIMEOUT:
        return PoolError(words.SCALE_UP_FAILED, f"backing off: {backoff.error.message}")
    if pool.trouble is not None and pool.trouble.reason == words.NODES_LOST:
        return pool.trouble
    if lost := sum(member.is_lost for member in late):
        message = f"{node_count(lost)} vanished over maxNodeProvisionTime ago: repair or delete their Machines"
        return PoolError(words.STARTUP_TIMEOUT, message)
    if pool.definition.acts and (backoff is not None or pool.overdue):
        hint = "is the kwok controller running?" if pool.definition.spec.mode == KWOK else "check the target"
        return PoolError(words.STARTUP_TIMEOUT, f"nodes did not start within maxNodeProvisionTime: {hint}")
    if staying and pool.definition.acts:
        message = f"released over {REMOVAL_TIME // MINUTE} min ago and still there: {some_of(staying)}"
        return PoolError(words.NODE_NOT_REMOVED, f"{message}; check that the target's controller deletes instances")
    return None


def note_of(pool: RunningPool, figures: Figures, engine: Engine, result: LoopResult, *, drains_wait: bool) -> str:
    """Return the limitations that a reader of the figures should know about."""
    definition, inventory = pool.definition, pool.inventory
    assert definition is not None
    assert inventory is not None
    notes = [inventory.note, *_about_growing(pool, figures), *_about_kept_nodes(pool, engine, result)]
    if inventory.keeps:
        notes.insert(0, f"no scale-down: {inventory.keeps}")
    if drains_wait and definition.acts and any(node.key in result.scale_down.unneeded for node in pool.nodes):
        notes.append(f"drains wait up to {LONGEST_WAIT // MINUTE} min for pods that a worker has not tried yet")
    if definition.prices.estimated:
        names = some_of(sorted(name or "nodes without a type" for name in definition.prices.estimated))
        basis = "scaled to the prices in spec.machines" if definition.prices.is_scaled else "in USD"
        notes.append(f"prices for {names} are estimates from the built-in rates, {basis}")
    if inventory.is_duplicate:
        notes.append("it gives no advice, because an older pool has all of its nodes")
    elif not definition.acts and not inventory.members:
        notes.append("no node matches the pool (see spec.nodeSelector)")
    return "; ".join(filter(None, notes))


def at_maximum(figures: Figures) -> str:
    """Return the sentence about the pods for which the pool has no room."""
    return f"its maximum of {node_count(figures.most)} (spec.max, spec.limits) leaves {pod_count(figures.unhelped)}"


def _about_growing(pool: RunningPool, figures: Figures) -> Iterator[str]:
    if figures.unhelped:
        yield f"pods stay Pending at its maximum of {node_count(figures.most)} (spec.max, spec.limits)"
    if pool.state.unlike_spec:
        yield (
            f"some pods get no node, because most nodes of the target differ from the spec ({pool.state.unlike_spec}): "
            "correct the spec, or correct the target and replace its nodes"
        )
    elif pool.state.has_too_large_pods:
        yield "some Pending pods are too large for its instance types (see spec.machines)"
    if unoffered := pool.state.unoffered_resources:
        yield f"some Pending pods request {some_of(sorted(unoffered))}, which none of its instance types offers"
    if gangs := pool.state.too_large_gangs:
        yield (
            f"it adds no node for the gang of PodGroup {some_of(gangs)}, which the present nodes and all NodePools "
            "at their maximum (spec.max, spec.limits) cannot complete"
        )
    if pool.state.has_pods_with_claims:
        yield "Pending pods with ResourceClaims get no node, because the devices of a new node are not known"
    if pool.state.zone_bound_pods:
        yield "pods wait for a node in a certain zone, which mode Scale cannot choose: use a pool for each zone"
    unhelped = pool.state.guard.unhelped
    if unhelped is not None and not unhelped.is_stopped:
        yield f"the last new nodes would not take pod {unhelped.pod.key} ({unhelped.reason})"


def _about_kept_nodes(pool: RunningPool, engine: Engine, result: LoopResult) -> Iterator[str]:
    drains, unremovable = engine.autoscaler.drains, result.scale_down.unremovable
    blocked = [name for name, why in unremovable.items() if why.reason in {BLOCKED_BY_POD, RECENTLY_UNREMOVABLE}]
    own = [name for name in (*blocked, *result.scale_down.unneeded) if drains.pool_of_node(name) is pool.state]
    for reason, count in sorted(Counter(filter(None, map(drains.why_profiles_keep, own))).items()):
        yield f"it keeps {node_count(count)} because {reason}"
