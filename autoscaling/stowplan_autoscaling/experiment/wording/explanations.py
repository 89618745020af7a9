"""List the rules that held the replicas of workloads and chose the new nodes."""

from __future__ import annotations

from collections.abc import Collection

from stowplan_autoscaling.answers.blocks import Listing
from stowplan_autoscaling.experiment.comparison import CandidateReport, ComparisonReport, Finding


def cluster_explanations(report: ComparisonReport) -> Listing:
    """Return why the workloads of --only have their replicas and nodes. Without those, the list is folded."""
    candidate = report.candidates[0]
    lines = [_sentences(found) for found in candidate.explanations if any(map(report.selects, found.objects))]
    if not report.only or report.asked is not None:
        return Listing("Why these replicas and nodes", lines, is_folded=True)
    return Listing("Why", lines, most=3, least=2)


def change_explanations(candidate: CandidateReport, changed: Collection[str]) -> Listing:
    """Return what holds the replicas of the workloads whose autoscalers a candidate changes."""
    held = [found for found in candidate.explanations if found.code == "replicas-held" and found.cause != "target"]
    lines = [_sentences(found) for found in held if any(name in changed for name in found.objects[1:])]
    return Listing("Why, with the change", lines, most=1, least=0, is_optional=True)


def _sentences(found: Finding) -> str:
    """Return an explanation as whole sentences. Results of earlier releases have only its text."""
    return " ".join([f"{found.title}.", *found.why]) if found.title else found.text
