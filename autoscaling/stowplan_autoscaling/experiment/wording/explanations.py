"""List the rules that held the replicas of workloads and chose the new nodes."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from stowplan_autoscaling.answers.blocks import Listing
from stowplan_autoscaling.experiment.comparison import CandidateReport, ComparisonReport, Finding

_LIMITS: Final = frozenset({"min", "max", "at-max"})


def cluster_explanations(report: ComparisonReport) -> Listing:
    """Return why the workloads of --only have their replicas and nodes. Without those, the list is folded."""
    candidate = report.candidates[0]
    lines = [_sentences(found) for found in candidate.explanations if any(map(report.selects, found.objects))]
    if not report.only or report.asked is not None:
        return Listing("Why these replicas and nodes", lines, is_folded=True)
    return Listing("Why", lines, most=3, least=1)


def change_explanations(candidate: CandidateReport, changed: Collection[str]) -> list[Listing]:
    """Return what holds the replicas of the changed autoscalers. It is folded unless a setting limits them."""
    held = [found for found in candidate.explanations if found.code == "replicas-held" and found.cause != "target"]
    own = [found for found in held if any(name in changed for name in found.objects[1:])]
    limits = [_sentences(found) for found in own if found.cause in _LIMITS]
    others = [_sentences(found) for found in own if found.cause not in _LIMITS]
    return [
        Listing("What would hold the replicas at times", limits, most=1, least=0, is_optional=True),
        Listing("What else would hold the replicas", others, is_folded=True),
    ]


def _sentences(found: Finding) -> str:
    """Return an explanation as whole sentences. Results of earlier releases have only its text."""
    return " ".join([f"{found.title}.", *found.why]) if found.title else found.text
