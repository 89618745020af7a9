"""Describe a cluster without replaying its history: recorded figures, and the findings of a short run of today."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.ecosystem.clouds import is_serverless
from stowplan_autoscaling.loading.checks.known import labels_of_node
from stowplan_autoscaling.results import RunReport, UnfinishedError
from stowplan_autoscaling.results.findings.causes.traits import Trait
from stowplan_autoscaling.results.findings.edits import Fixes
from stowplan_autoscaling.results.findings.wording import has_trait
from stowplan_autoscaling.results.levels import rounded
from stowplan_autoscaling.results.node_map import read_node_map
from stowplan_autoscaling.results.survey import read_survey, read_symptoms, summed, surveyed_pools

from .assembling import report_of
from .comparison import ComparisonReport, Scope
from .measuring import SCHEMA, Measures
from .pricing.placement import Placement
from .pricing.recorded import RecordedCluster
from .recorded_costs import Capacity, RecordedCosts
from .runner import RunFailedError
from .spare_replicas import spare_replica_findings
from .today.findings import NODE_KEPT

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.results.report import Finding

    from .plan import Plan
    from .short_runs import ShortRuns


def describe_cluster(plan: Plan, runs: ShortRuns, capacities: Mapping[str, Capacity]) -> ComparisonReport:
    """Return the comparison of a plan's baseline alone, which is incomplete if the run was stopped.

    Raises InputError, RunFailedError.
    """
    plan = replace(plan, seeds=plan.seeds[:1], cells=plan.cells[:1])
    try:
        today = runs.unedited(plan.baseline)
    except UnfinishedError as error:
        raise RunFailedError(f"the run of today's state: {error}") from None
    short = today.report
    found = {plan.cells[0]: _measures(plan.first, today.loaded, short, capacities)} if short.complete else {}
    report = report_of(plan, found)
    if not short.complete:
        return report
    # No run is stored, since its figures would pass for those of the history.
    candidate = msgspec.structs.replace(report.candidates[0], runs=())
    metrics = tuple(metric for metric in report.metrics if metric.name in candidate.metrics)
    goals = tuple(goal for goal in report.goals if goal.metric in candidate.metrics)
    return msgspec.structs.replace(
        report, candidates=(candidate,), metrics=metrics, goals=goals, scope=Scope(is_replayed=False)
    )


def _without_inventions(findings: Sequence[Finding], whole: LoadedSimulation) -> list[Finding]:
    """Return a short run's findings without its own kept nodes, and without harm to pods that are really Ready."""
    node_map = read_node_map(Path(whole.source).parent)
    if node_map is None:
        return list(findings)
    troubled = {pod.owner for pod in node_map.pods if not pod.node}
    troubled.update(name for symptom in read_symptoms(whole.source) for name in symptom.objects)
    troubled.update(incident.workload for incident in (whole.spec.recording.incidents if whole.spec.recording else ()))
    healthy = {pod.owner for pod in node_map.pods} - troubled

    def is_invented(found: Finding) -> bool:
        is_preempted = found.code == "pods-preempted" or found.evidence.get("reason") == "preempted"
        ends_pods = is_preempted or found.cost.outage_seconds > 0 or has_trait(found, Trait.LACKS_MEMORY)
        return ends_pods and healthy.issuperset(found.objects)

    return [found for found in findings if found.code != NODE_KEPT and not is_invented(found)]


def _with_survey(metrics: Mapping[str, float], whole: LoadedSimulation) -> dict[str, float]:
    """Return the metrics with the node-hours of each pool, and without a history with the shares of the survey."""
    values, nodes = dict(metrics), read_survey(whole.source)
    # The recording counts only all nodes together, so each pool has its share of today's.
    for pool in surveyed_pools(nodes):
        if pool.name:
            values[f"nodeHours.{pool.name}"] = rounded(values["nodeHours"] * pool.nodes / len(nodes))
    serverless = {node.name for node in whole.of("Node") if is_serverless(labels_of_node(node))}
    machines = [node for node in nodes if node.name not in serverless]
    if machines and whole.recording is None:
        cluster = summed("", machines)
        values |= {"requested.cpu": rounded(cluster.cpu), "requested.memory": rounded(cluster.memory)}
    return values


def _placed_beside_pending(whole: LoadedSimulation) -> dict[str, int]:
    """Return how many pods have a node, for each workload with pods stuck in Pending. A run may place them all."""
    stuck = [symptom.objects[0] for symptom in read_symptoms(whole.source) if symptom.cause == "pending"]
    node_map = read_node_map(Path(whole.source).parent) if stuck else None
    if node_map is None:
        return {}
    placed = Counter(pod.owner for pod in node_map.pods if pod.node)
    return {name: placed[name] for name in stuck}


def _measures(
    whole: LoadedSimulation, today: LoadedSimulation, short: RunReport, capacities: Mapping[str, Capacity]
) -> Measures:
    cluster = RecordedCluster(Placement(whole))
    # Within minutes, it is chance which pods lose their node. Such findings are left to the replay.
    findings = [found for found in short.finding_details if not has_trait(found, Trait.CHURN)]
    findings = _without_inventions(findings, whole)
    # Replicas that are Pending or refused pay for no node.
    unplaced = (found for found in findings if has_trait(found, Trait.LACKS_NODE | Trait.REFUSED))
    lacking = {name for found in unplaced for name in found.objects}
    hosts = Placement(today).hosts
    placed = {name: hosts[name].total() for name in lacking}
    if whole.recording is None:
        placed |= _placed_beside_pending(whole)
    costs = RecordedCosts(cluster, capacities, placed)
    down = {str(symptom.evidence.get("down")) for symptom in read_symptoms(whole.source)}
    findings += map(Fixes(today).added_to, spare_replica_findings(today, lacking | down))
    return Measures(
        schema=SCHEMA,
        version=short.inputs.version,
        kubernetes=short.inputs.kubernetes,
        digest=whole.digest,
        seed=whole.spec.seed,
        currency=short.cost.currency if short.cost else "",
        values=_with_survey(costs.metrics(), whole),
        curves=(),
        findings=(),
        finding_details=tuple(findings),
        warnings=short.warnings,
        is_estimate=short.cost is not None and short.cost.estimated,
        footprints=costs.footprints(),
        namespace_costs=costs.namespace_costs(),
        explanations=short.explanations,
    )
