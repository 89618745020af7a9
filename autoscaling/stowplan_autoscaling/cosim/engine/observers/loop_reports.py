"""This module describes a run's control loops before it begins: the metric, interval and bounds of each.

All values are human-readable text with units.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of, scaled_object_of
from stowplan_autoscaling.cosim.results.report import LoopReport
from stowplan_autoscaling.demand.hpa.defaults import default_hpa
from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscaler, MetricSpec, MetricTarget
from stowplan_autoscaling.demand.keda.objects import ScaledObject
from stowplan_autoscaling.inputs.spec.node_starts import providers_of
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.supply import ClusterAutoscalerSpec, KarpenterSpec
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_autoscaling.supply.loops.autoscaler_setup import node_group_of
from stowplan_autoscaling.supply.loops.base import INTERRUPTION
from stowplan_autoscaling.supply.pools import SPOT

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.supply.pools import Pool


def loop_reports(loaded: LoadedSimulation) -> tuple[LoopReport, ...]:
    """Return the reports of the pod autoscalers, followed by those of node autoscaling."""
    spec = loaded.spec
    hpas = [_hpa_loop(autoscaler_of(each), spec) for each in loaded.of("HorizontalPodAutoscaler")]
    scaled = [_keda_loop(scaled_object_of(each)) for each in loaded.of("ScaledObject")]
    return (*hpas, *scaled, *_supply_loops(loaded), *_interruption_loops(spec, loaded.pools))


# ---- demand --------------------------------------------------------------------------------------------------------


def _hpa_loop(hpa: HorizontalPodAutoscaler, spec: SimulationSpec) -> LoopReport:
    hpa = default_hpa(hpa)
    metrics = [_metric(each) for each in hpa.spec.metrics]
    window = format_duration(spec.controllers.hpa.downscale_stabilization)
    return LoopReport(
        loop=hpa.key,
        metric=", ".join(name for name, _ in metrics),
        target=", ".join(target for _, target in metrics),
        interval=format_duration(spec.controllers.hpa.sync_period),
        delay=f"samples every {format_duration(spec.metrics.server.resolution)}; scales down after {window} unless "
        "its behavior says otherwise",
        minimum=f"{1 if hpa.spec.min_replicas is None else hpa.spec.min_replicas} pods",
        maximum=f"{hpa.spec.max_replicas} pods",
    )


def _metric(spec: MetricSpec) -> tuple[str, str]:
    """Return a description of a metric and of its target."""
    if spec.resource is not None:
        return f"{spec.resource.name} of the pods", _target(spec.resource.target)
    if spec.container_resource is not None:
        about = spec.container_resource
        return f"{about.name} of container {about.container}", _target(about.target)
    for name in ("pods", "object", "external"):
        part = getattr(spec, name)
        if part is not None:
            return f"{name} metric {part.metric.name}", _target(part.target)
    return spec.type, ""


def _target(target: MetricTarget) -> str:
    if target.average_utilization is not None:
        return f"{target.average_utilization} % of requests"
    if target.average_value is not None:
        return f"{target.average_value} per pod"
    return str(target.value)


def _keda_loop(scaled: ScaledObject) -> LoopReport:
    return LoopReport(
        loop=scaled.key,
        metric=", ".join(trigger.type for trigger in scaled.spec.triggers),
        target="as the triggers say",
        interval=f"{scaled.polling_interval}s between zero and one, else that of its HPA",
        delay=f"down to zero after {scaled.cooldown_period}s without activity",
        minimum=f"{scaled.min_replicas} pods",
        maximum=f"{scaled.max_replicas} pods",
    )


# ---- supply --------------------------------------------------------------------------------------------------------


def _supply_loops(loaded: LoadedSimulation) -> tuple[LoopReport, ...]:
    spec, pools = loaded.spec, loaded.pools
    minimum = f"{sum(pool.spec.min for pool in pools)} nodes"
    if spec.supply.cluster_autoscaler is not None:
        autoscaler = spec.supply.cluster_autoscaler
        maximum = _most_of_groups(pools, autoscaler.max_nodes_total, others=len(loaded.of("Node")))
        return _autoscaler_loops(autoscaler, spec, (minimum, maximum))
    if spec.supply.karpenter is not None:
        return _karpenter_loops(spec.supply.karpenter, spec, pools, (minimum, _most_within_limits(pools)))
    return ()


def _most_of_groups(pools: Sequence[Pool], total: int, *, others: int) -> str:
    """Describe the sum of the pools' maximums, or --max-nodes-total (all nodes; 0 is no limit) if that binds first."""
    most = sum(node_group_of(pool).max_size for pool in pools)
    if not 0 < total < most + others:
        return f"{most} nodes"
    those = f", {others} of them of no pool" if others else ""
    return f"{total} nodes (maxNodesTotal{those})"


def _most_within_limits(pools: Sequence[Pool]) -> str:
    """Describe the pools' limits in nodes and in resources, and name the pools that have none."""
    endless = [pool.name for pool in pools if pool.spec.max is None and not pool.spec.limits]
    if len(endless) == len(pools) > 0:
        return "no limit"
    texts = []
    if all(pool.spec.max is not None for pool in pools):
        texts.append(f"{sum(pool.spec.max or 0 for pool in pools)} nodes")
    elif len(pools) > 1:
        texts += [f"{pool.spec.max} nodes of {pool.name}" for pool in pools if pool.spec.max is not None]
    for pool in pools:
        if pool.spec.limits:
            amounts = ", ".join(f"{resource} {amount}" for resource, amount in pool.spec.limits.items())
            texts.append(f"limits of {pool.name}: {amounts}")
    texts += [f"no limit of {name}" for name in endless]
    return "; ".join(texts)


def _budgets(pools: Sequence[Pool], *reasons: str) -> str:
    """Describe the disruption budgets that apply to any of these reasons."""
    found = {
        budget.nodes
        for pool in pools
        for budget in pool.spec.disruption.budgets
        if not budget.reasons or not set(reasons).isdisjoint(budget.reasons)
    }
    return ", ".join(sorted(found)) or "none"


def _interruption_loops(spec: SimulationSpec, pools: Sequence[Pool]) -> tuple[LoopReport, ...]:
    """Return the report of the interruption handler, if spot instances can be reclaimed."""
    spot = spec.provider.spot
    has_spot = any(offer.capacity_type == SPOT for pool in pools for type in pool.all_types for offer in type.offers)
    if spec.supply.none is not None or not has_spot or not spot.interruptions_per_hour:
        return ()
    return (
        LoopReport(
            loop=INTERRUPTION,
            metric="spot instances that the provider reclaims",
            target="no pods on an instance when it is terminated",
            interval="at each notice",
            delay=f"the instance is terminated {format_duration(spot.notice)} after the notice",
            minimum=f"{sum(pool.spec.min for pool in pools)} nodes",
            maximum="all at once",
        ),
    )


def _machine_delay(spec: SimulationSpec) -> str:
    times = {each.request + each.boot.median + each.initialization for each in providers_of(spec).values()}
    return f"provisioning takes {' or '.join(map(format_duration, sorted(times)))} (median)"


def _autoscaler_loops(
    spec: ClusterAutoscalerSpec, simulation: SimulationSpec, bounds: tuple[str, str]
) -> tuple[LoopReport, ...]:
    up = LoopReport(
        loop="ScaleUp",
        metric="unschedulable pods that fit no existing or upcoming node",
        target="0",
        interval=f"{format_duration(spec.scan_interval)}, at once for a new unschedulable pod",
        delay=f"pods must be {format_duration(max(spec.new_pod_scale_up_delay, 2 * SECOND))} old; "
        f"{_machine_delay(simulation)}",
        minimum=bounds[0],
        maximum=bounds[1],
    )
    if not spec.scale_down_enabled:
        return (up,)
    down = LoopReport(
        loop="ScaleDown",
        metric="pod requests as a share of node allocatable; whether the pods fit elsewhere",
        target=f"at most {spec.scale_down_utilization_threshold:.0%}",
        interval=format_duration(spec.scan_interval),
        delay=f"unneeded for {format_duration(spec.scale_down_unneeded_time)}, "
        f"{format_duration(spec.scale_down_delay_after_add)} after the last new node",
        minimum=bounds[0],
        maximum=f"{spec.max_scale_down_parallelism} nodes at once, {spec.max_drain_parallelism} with pods",
    )
    return up, down


def _karpenter_loops(
    spec: KarpenterSpec, simulation: SimulationSpec, pools: Sequence[Pool], bounds: tuple[str, str]
) -> tuple[LoopReport, ...]:
    after = sorted({pool.spec.disruption.consolidate_after for pool in pools})
    budgets = _budgets(pools, "Empty", "Underutilized")
    expiry = sorted({pool.spec.disruption.expire_after for pool in pools})
    provisioning = LoopReport(
        loop="Provisioning",
        metric="unschedulable pods",
        target="0",
        interval=f"a batch closes {format_duration(spec.batch_idle_duration)} after its last pod, at most "
        f"{format_duration(spec.batch_max_duration)} after its first",
        delay=_machine_delay(simulation),
        minimum=bounds[0],
        maximum=bounds[1],
    )
    consolidation = LoopReport(
        loop="Consolidation",
        metric="price of nodes, and of what could replace them",
        target="lowest",
        interval="10s, at once after a decision",
        delay=f"consolidateAfter {', '.join(after)}; 15s until a decision is validated",
        minimum=bounds[0],
        maximum=f"budgets of {budgets}",
    )
    drift = LoopReport(
        loop="Drift",
        metric="nodes that have drifted from their pool",
        target="0",
        interval="when the pool changes; every 10s for waiting nodes, immediately after a decision",
        delay=f"none before a replacement is requested; {_machine_delay(simulation)}",
        minimum=bounds[0],
        maximum=f"one node per decision, budgets of {_budgets(pools, 'Drifted')}",
    )
    expiration = LoopReport(
        loop="Expiration",
        metric="age of nodes",
        target=f"at most {', '.join(expiry)}",
        interval="immediately",
        delay="none",
        minimum=bounds[0],
        maximum="all at once",
    )
    return provisioning, consolidation, drift, expiration
