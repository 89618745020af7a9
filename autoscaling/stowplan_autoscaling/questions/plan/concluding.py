"""Give a comparison its outcomes and its headline, before it is stored."""

from __future__ import annotations

from msgspec.structs import replace

from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.answer.change_answer import headline_of
from stowplan_autoscaling.questions.answer.cluster_answer import is_about_cluster
from stowplan_autoscaling.questions.judge.confidence.coverage import report_of
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import with_outcomes
from stowplan_autoscaling.questions.judge.verdicts.needed_checks import checks_of, is_skipped
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport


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


def with_skipped_checks(report: ComparisonReport) -> ComparisonReport:
    """Return the last answer to a question, with a gap for each needed check that was skipped without a reason."""
    if not report.is_complete:
        return report
    gaps = list(report.coverage.gaps)
    for candidate in report.candidates:
        for check in () if candidate.is_baseline else filter(is_skipped, checks_of(Subject(report, candidate))):
            gaps.append(report_of(new_gap("check-skipped", f'the check "{check.name}" did not run'), [candidate.name]))
    return replace(report, coverage=replace(report.coverage, gaps=tuple(gaps)))
