"""Say how a small change was priced, and which workloads ran for it."""

from __future__ import annotations

from stowplan_autoscaling.experiment.comparison import CandidateReport, ComparisonReport, Difference
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.spec.errors import some_of


def is_priced_rise(candidate: CandidateReport, cost: Difference) -> bool:
    """Return whether a candidate is known to cost more, however little that is of the cluster's cost."""
    return candidate.priced_by == "requests" and cost.median > 0 and not cost.is_noise


def pricing_remark(candidate: CandidateReport, cost: Difference) -> str:
    """Return a few words on how a candidate was priced, or "" if its nodes were counted or its price is noise."""
    return "priced by its requests" if candidate.priced_by == "requests" and not cost.is_noise else ""


def scope_sentence(report: ComparisonReport) -> str:
    """Say which workloads a small run had, or why the whole cluster ran in its place."""
    scope = report.scope
    if scope.is_whole_cluster:
        return f"The whole cluster ran, because {scope.reason}." if scope.reason else ""
    ran = f"Only {some_of([Key.parse(name).path for name in scope.workloads])} ran"
    if any("cost" in found.unknown_metrics and report.rulings_of(found.name, "harm") for found in report.candidates):
        return f"{ran}, which shows the harm but not the cost."
    return f"{ran}; the other workloads do not matter."
