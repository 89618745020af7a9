"""Give a comparison its outcomes and its headline, before it is stored."""

from __future__ import annotations

from msgspec.structs import replace

from .comparison import ComparisonReport
from .judging.candidate_outcome import with_outcomes
from .wording.answer import headline_of
from .wording.cluster_answer import is_about_cluster


def concluded(report: ComparisonReport) -> ComparisonReport:
    """Return a comparison with its outcomes and, for a real cluster, with the headline as its summary.

    Call it again after any edit of the comparison's figures, rulings or gaps.
    """
    report = with_outcomes(report)
    is_about_change = report.review is not None and not report.has_own_goals
    if not is_about_change and not is_about_cluster(report):
        return report
    sentences = headline_of(report)
    return replace(report, verdict=replace(report.verdict, summary=" ".join(sentences), sentences=sentences))
