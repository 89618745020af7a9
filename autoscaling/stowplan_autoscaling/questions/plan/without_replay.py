"""Describe a cluster without replaying its history: recorded figures, its survey, and the causes that a run finds."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.results.ledger import read_ledger
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.recorder import UnfinishedError
from stowplan_autoscaling.cosim.results.survey import read_survey, surveyed_pools
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.judge.today.short_run import Suspects, as_prediction
from stowplan_autoscaling.questions.runs.executors.runner import RunFailedError
from stowplan_autoscaling.questions.runs.measuring import SCHEMA, Measures
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Scope
from stowplan_scheduler import __version__

from .reporting import report_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.judge.plan import Plan

    from .short_runs import ShortRun, ShortRuns


def describe_cluster(plan: Plan, suspects: Suspects, runs: ShortRuns | None) -> ComparisonReport:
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
    report = report_of(plan, {plan.cells[0]: _measures(plan.first, suspects, short)})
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


def _metrics(whole: LoadedSimulation) -> Mapping[str, float]:
    """Return the cost, the nodes, and the shares of the nodes that pods request and use."""
    cluster, ledger, hours = RecordedCluster(Placement(whole)), read_ledger(whole.source), whole.spec.duration / 3600e9
    mean, nodes = cluster.mean_nodes, read_survey(whole.source)
    values = {"nodes.mean": mean, "nodes.peak": cluster.node_counts.values.max(), "nodeHours": mean * hours}
    if whole.has_prices:
        values |= {"cost": cluster.hourly * hours, "costPerMonth": cluster.hourly * HOURS_PER_MONTH}
    # The recording counts only all nodes together, so each pool has its share of today's.
    pools = (pool for pool in surveyed_pools(nodes) if pool.name)
    values |= {f"nodeHours.{pool.name}": mean * hours * pool.nodes / len(nodes) for pool in pools}
    return {name: rounded(float(value)) for name, value in (values | (ledger.fullness if ledger else {})).items()}


def _measures(whole: LoadedSimulation, suspects: Suspects, short: ShortRun | None) -> Measures:
    started = suspects.started
    findings = suspects.explained_by(short.report.finding_details) if short else []
    explanations = short.report.explanations if short else ()
    return Measures(
        schema=SCHEMA,
        version=__version__,
        kubernetes=whole.spec.kubernetes.tag,
        digest=whole.digest,
        seed=whole.spec.seed,
        currency=whole.prices.currency if whole.has_prices else "",
        values=dict(_metrics(whole)),
        curves=(),
        findings=(),
        finding_details=(*findings, *started.spare_replicas),
        warnings=whole.warnings,
        is_estimate=started.is_estimate,
        explanations=tuple(as_prediction(explanation, started.readings) for explanation in explanations),
    )
