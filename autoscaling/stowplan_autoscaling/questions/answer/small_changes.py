"""Say how a small change was priced, and which workloads ran for it."""

from __future__ import annotations

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, Difference


def is_priced_by_requests(candidate: CandidateReport, cost: Difference) -> bool:
    """Return whether a candidate's difference in cost is the price of its requests, and is not noise."""
    return candidate.cost_choice.basis == "requests" and bool(cost.median) and not cost.is_noise


def awaits_cost(report: ComparisonReport) -> bool:
    """Return whether this is the early answer of a small run that left the price to the whole cluster."""
    return not report.scope.is_whole_cluster and bool(report.scope.reason)


def scope_sentence(report: ComparisonReport) -> str:
    """Say which workloads a small run had, or why the whole cluster ran in its place."""
    scope = report.scope
    if scope.is_whole_cluster:
        return sentence(f"the whole cluster ran, because {scope.reason}") if scope.reason else ""
    ran = f"Only {some_of([Key.parse(name).path for name in scope.workloads])} ran"
    if awaits_cost(report):
        return f"{ran}. That gives no cost, because {scope.reason}."
    if any("cost" in found.unknown_metrics and report.rulings_of(found.name, "harm") for found in report.candidates):
        return f"{ran}, which shows the harm but not the cost."
    return f"{ran}, since the other workloads do not matter."
