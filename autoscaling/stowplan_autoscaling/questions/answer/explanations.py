"""List the rules that held the replicas of workloads and chose the new nodes."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from stowplan_autoscaling.base.text.blocks import Listing, Paragraph
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, Finding

_LIMITS: Final = frozenset({"min", "max", "at-max"})
_NOTABLE: Final = 1.1
"""From this factor, a difference in the replicas or in a request needs a reason."""


def cluster_explanations(report: ComparisonReport) -> Listing:
    """Return why the workloads of --only have their replicas and nodes. Without those, the list is folded."""
    candidate = report.candidates[0]
    lines = [_sentences(found) for found in candidate.explanations if any(map(report.selects, found.objects))]
    lines = list(dict.fromkeys(lines))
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


def replicas_for_requests(candidate: CandidateReport) -> Paragraph:
    """Return why a workload with a lower CPU request gets more replicas. The paragraph is empty if none does."""
    on_utilization = {
        found.objects[0]
        for found in candidate.explanations
        if found.evidence.get("metric") == "cpu" and found.evidence.get("metric_unit") == "%"
    }
    for effect in candidate.workloads:
        before, after = effect.before, effect.after
        has_more_replicas = after.replicas > _NOTABLE * before.replicas > 0
        if effect.workload in on_utilization and has_more_replicas:
            if before.cpu / before.replicas > _NOTABLE * after.cpu / after.replicas:
                text = "An HPA's CPU target is a share of the request, so a lower request adds replicas."
                return Paragraph(text, "note")
    return Paragraph("")


def _sentences(found: Finding) -> str:
    """Return an explanation as whole sentences."""
    return found.text if found.is_verbatim else " ".join([f"{found.title}.", *found.why])
