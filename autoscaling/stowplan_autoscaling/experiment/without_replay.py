"""Describe a cluster without replaying its history: recorded figures, its survey, and the causes that a run finds."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.ecosystem.clouds import is_serverless
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.loading.known import labels_of_node
from stowplan_autoscaling.results import UnfinishedError
from stowplan_autoscaling.results.findings.causes.traits import Trait
from stowplan_autoscaling.results.findings.wording import has_trait
from stowplan_autoscaling.results.levels import rounded
from stowplan_autoscaling.results.node_map import read_node_map
from stowplan_autoscaling.results.survey import read_survey, read_symptoms, summed, surveyed_pools
from stowplan_scheduler import __version__

from .aggregation.assembling import report_of
from .amounts import counted, money
from .comparison import ComparisonReport, Scope
from .executors.runner import RunFailedError
from .measuring import SCHEMA, Measures
from .pricing.placement import Placement
from .pricing.recorded import RecordedCluster
from .today.recorded_costs import Capacity, RecordedCosts
from .today.short_run import Suspects, as_prediction

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.results.report import Finding

    from .plan import Plan
    from .short_runs import ShortRun, ShortRuns


def describe_cluster(
    plan: Plan, suspects: Suspects, runs: ShortRuns | None, capacities: Mapping[str, Capacity]
) -> ComparisonReport:
    """Return the comparison of a plan's baseline alone, which is incomplete if the run was stopped.

    Without `runs`, nothing is simulated. Raises InputError, RunFailedError.
    """
    plan = replace(plan, seeds=plan.seeds[:1], cells=plan.cells[:1])
    try:
        short = None if runs is None else runs.unedited(plan.baseline)
    except UnfinishedError as error:
        raise RunFailedError(f"the run of today's state: {error}") from None
    if short is not None and not short.report.complete:
        return report_of(plan, {})
    report = report_of(plan, {plan.cells[0]: _measures(plan.first, suspects, short, capacities)})
    # No run is stored, since its figures would pass for those of the history.
    candidate = msgspec.structs.replace(report.candidates[0], runs=())
    metrics = tuple(metric for metric in report.metrics if metric.name in candidate.metrics)
    goals = tuple(goal for goal in report.goals if goal.metric in candidate.metrics)
    return msgspec.structs.replace(
        report, candidates=(candidate,), metrics=metrics, goals=goals, scope=Scope(is_replayed=False)
    )


def running_sentence(whole: LoadedSimulation, suspects: Suspects) -> str:
    """Return the line of progress for the short run, with what is known before it ends."""
    facts = []
    if whole.has_prices:
        monthly = RecordedCluster(Placement(whole)).hourly * HOURS_PER_MONTH
        facts.append(f"{money(monthly, whole.prices.currency)} a month")
    facts.append(counted(suspects.broken_workloads, "broken workload"))
    return f"simulating some minutes of today's state ({', '.join(facts)})"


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


def _placed_pods(whole: LoadedSimulation, findings: Sequence[Finding]) -> dict[str, int]:
    """Return how many pods have a node, for each workload that lacks some. The other replicas pay for no node."""
    unplaced = (found for found in findings if has_trait(found, Trait.LACKS_NODE | Trait.REFUSED))
    lacking = {name for found in unplaced for name in found.objects}
    if whole.recording is None:
        lacking.update(symptom.objects[0] for symptom in read_symptoms(whole.source) if symptom.cause == "pending")
    node_map = read_node_map(Path(whole.source).parent) if lacking else None
    if node_map is None:
        return {}
    placed = Counter(pod.owner for pod in node_map.pods if pod.node)
    return {name: placed[name] for name in lacking}


def _measures(
    whole: LoadedSimulation, suspects: Suspects, short: ShortRun | None, capacities: Mapping[str, Capacity]
) -> Measures:
    started = suspects.started
    findings = suspects.explained_by(short.report.finding_details) if short else []
    explanations = short.report.explanations if short else ()
    costs = RecordedCosts(RecordedCluster(Placement(whole)), capacities, _placed_pods(whole, findings))
    return Measures(
        schema=SCHEMA,
        version=__version__,
        kubernetes=whole.spec.kubernetes.tag,
        digest=whole.digest,
        seed=whole.spec.seed,
        currency=whole.prices.currency if whole.has_prices else "",
        values=_with_survey(costs.metrics(), whole),
        curves=(),
        findings=(),
        finding_details=(*findings, *started.spare_replicas),
        warnings=whole.warnings,
        is_estimate=started.is_estimate,
        footprints=costs.footprints(),
        namespace_costs=costs.namespace_costs(),
        explanations=tuple(as_prediction(explanation, started.readings) for explanation in explanations),
    )
