"""Narrow the findings and cost tables of an answer to the workloads of --only. Harm is never narrowed."""

from __future__ import annotations

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import money
from stowplan_autoscaling.cosim.results.allocation import UNALLOCATED
from stowplan_autoscaling.cosim.results.findings import chains
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.judge.idle_requests import IDLE_REQUESTS, idle_findings
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, Finding


def narrowed(report: ComparisonReport) -> ComparisonReport:
    """Return the report with one finding for each cause, and without what involves no selected workload."""
    return replace(report, candidates=tuple(_narrowed(report, candidate) for candidate in report.candidates))


def _narrowed(report: ComparisonReport, candidate: CandidateReport) -> CandidateReport:
    if not report.only:
        return replace(candidate, findings=tuple(chains(candidate.findings)))
    selected = [found for found in candidate.findings if found.code != IDLE_REQUESTS and _is_selected(report, found)]
    findings = tuple(chains(selected))
    allocation = candidate.allocation
    if allocation is not None:
        shares = [share for share in allocation.by_workload if share.name == UNALLOCATED or report.selects(share.name)]
        allocation = replace(allocation, by_namespace=(), by_workload=tuple(shares))
        if len(report.candidates) == 1 and report.asked is None:
            findings += tuple(idle_findings(report, [share for share in shares if share.name != UNALLOCATED]))
    return replace(candidate, findings=findings, allocation=allocation)


def _is_selected(report: ComparisonReport, found: Finding) -> bool:
    """Return whether a finding is about a selected object. For a node, that includes the causes that keep it."""
    asked = {node.name for node in report.asked.nodes} if report.asked else set()
    causes = {blocker.cause for node in report.nodes if node.name in asked for blocker in node.blockers}
    if found.code == "node-kept" and found.cause in causes:
        return True
    return any(map(report.selects, (*found.objects, *found.involved)))


def selection_sentence(report: ComparisonReport) -> str:
    """Return what the selected workloads of the unchanged cluster cost, or "" without a selection or prices."""
    allocation = next(candidate.allocation for candidate in report.candidates if candidate.is_baseline)
    if not report.only or report.asked is not None or not report.currency or allocation is None:
        return ""
    return f"The share of {some_of(report.only)} is {money(selected_cost(report), report.currency)}."


def selected_cost(report: ComparisonReport) -> float:
    """Return what the selected workloads of the unchanged cluster cost a month, in whole cents like a bill."""
    allocation = next(candidate.allocation for candidate in report.candidates if candidate.is_baseline)
    shares = allocation.by_workload if allocation else ()
    return round(sum(share.monthly for share in shares if report.selects(share.name)), 2)
