"""Describe a cluster without replaying its history: recorded figures, and the findings of a short run of today."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.cosim import run
from stowplan_autoscaling.hpa.defaults import default_hpa
from stowplan_autoscaling.kernel import SECOND
from stowplan_autoscaling.loading.checks.autoscalers import autoscaler_of
from stowplan_autoscaling.loading.owners import target_of
from stowplan_autoscaling.results import NullSink, RunReport, UnfinishedError
from stowplan_autoscaling.results.findings import finding
from stowplan_autoscaling.results.findings.edits import Fixes
from stowplan_autoscaling.results.report import Finding

from .assembling import report_of
from .comparison import ComparisonReport, Scope
from .measuring import SCHEMA, Measures
from .pricing.placement import CPU, Placement
from .pricing.recorded import RecordedCluster
from .recorded_costs import Capacity, RecordedCosts
from .recorded_usage import RecordedUsage
from .runner import RunFailedError
from .spare_replicas import without_spare_replica

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation

    from .plan import Plan

SHORT_RUN: Final = 600
"""The seconds of today's state that are simulated. An HPA at its maximum is a finding after 300."""

_LONG_AT_MAXIMUM: Final = 300
_HPA_TOLERANCE: Final = 1.1
_UNPLACED: Final = frozenset({"pods-pending", "no-pool-fits", "replicas-not-created", "unschedulable", "not-created"})
_CHURN_CODES: Final = frozenset({"single-replica-moved", "pods-killed", "node-churn", "hpa-inflated"})
_CHURN_CAUSES: Final = frozenset({"consolidation", "scale-down", "drift", "expiry", "spot-interruption"})
"""Within minutes, it is chance which pods lose their node. Such findings are left to the replay."""


def describe_cluster(
    plan: Plan, today: LoadedSimulation, capacities: Mapping[str, Capacity], stop: Callable[[], bool]
) -> ComparisonReport:
    """Return the comparison of a plan's baseline alone, which is incomplete if `stop` returned true.

    `today` is the same cluster at the end of its history. Raises RunFailedError.
    """
    plan = replace(plan, seeds=plan.seeds[:1], cells=plan.cells[:1])
    try:
        short = run(_short_run(today, plan.first), stop=stop, sink=NullSink())
    except UnfinishedError as error:
        raise RunFailedError(f"the run of today's state: {error}") from None
    found = {plan.cells[0]: _measures(plan.first, today, short, capacities)} if short.complete else {}
    report = report_of(plan, found)
    if not short.complete:
        return report
    # No run is stored, since its figures would pass for those of the history.
    candidate = msgspec.structs.replace(report.candidates[0], runs=())
    return msgspec.structs.replace(report, candidates=(candidate,), scope=Scope(is_replayed=False))


def _short_run(today: LoadedSimulation, whole: LoadedSimulation) -> LoadedSimulation:
    """Return today's first minutes, with the incidents of the whole history and without random interruptions."""
    spec = today.spec
    spot = spec.provider.spot.model_copy(update={"interruptions_per_hour": 0.0})
    update = {
        "duration": min(spec.duration, SHORT_RUN * SECOND),
        "recording": whole.spec.recording,
        "provider": spec.provider.model_copy(update={"spot": spot}),
    }
    return replace(today, simulation=today.simulation.model_copy(update={"spec": spec.model_copy(update=update)}))


def _measures(
    whole: LoadedSimulation, today: LoadedSimulation, short: RunReport, capacities: Mapping[str, Capacity]
) -> Measures:
    cluster = RecordedCluster(Placement(whole))
    findings = [
        found for found in short.finding_details if found.code not in _CHURN_CODES and found.cause not in _CHURN_CAUSES
    ]
    # Replicas that are Pending or refused pay for no node.
    lacking = {name for found in findings if {found.code, found.cause} & _UNPLACED for name in found.objects}
    hosts = Placement(today).hosts
    costs = RecordedCosts(cluster, capacities, {name: hosts[name].total() for name in lacking})
    still_there = {name for found in findings if found.code == "hpa-at-max" for name in found.objects}
    findings += [found for found in _recorded_maximums(cluster) if still_there.isdisjoint(found.objects)]
    if single := without_spare_replica(today):
        findings.append(finding("no-spare-replica", single, workloads=len(single)))
    return Measures(
        schema=SCHEMA,
        version=short.inputs.version,
        kubernetes=short.inputs.kubernetes,
        digest=whole.digest,
        seed=whole.spec.seed,
        currency=short.cost.currency if short.cost else "",
        values=costs.metrics(),
        curves=(),
        findings=(),
        finding_details=tuple(findings),
        warnings=short.warnings,
        is_estimate=short.cost is not None and short.cost.estimated,
        footprints=costs.footprints(),
        explanations=short.explanations,
    )


def _recorded_maximums(cluster: RecordedCluster) -> Iterator[Finding]:
    """Yield a finding for each HPA whose recorded CPU usage asked for more replicas than its maximum."""
    loaded = cluster.placement.loaded
    if loaded.recording is None:
        return
    usage, fixes = RecordedUsage(cluster), Fixes(loaded)
    for hpa in loaded.of("HorizontalPodAutoscaler"):
        spec, workload = default_hpa(autoscaler_of(hpa)).spec, target_of(hpa)
        on_cpu = (metric.resource for metric in spec.metrics if metric.resource and metric.resource.name == "cpu")
        target = next((resource.target.average_utilization for resource in on_cpu), None)
        if not target or workload not in cluster.requested or not (request := cluster.requested[workload].pod[CPU]):
            continue
        series = usage.of(workload)
        percents = 100 * series.cpu[series.pods == spec.max_replicas] / (spec.max_replicas * request)
        seconds = int((percents > _HPA_TOLERANCE * target).sum()) * loaded.spec.sampling.period / SECOND
        if seconds >= _LONG_AT_MAXIMUM:
            peak, replicas = float(percents.max()), spec.max_replicas
            found = finding(
                "hpa-at-max", [hpa.described, workload], cause="load", metric="cpu", value=round(peak), target=target,
                unit="%", metric_unit="%", replicas=replicas, useful=replicas, seconds=seconds,
                wanted=math.ceil(replicas * peak / target),
            )  # fmt: skip
            yield fixes.added_to(found)
