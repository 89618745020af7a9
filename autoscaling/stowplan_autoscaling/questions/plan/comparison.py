"""Read a stored comparison.json of any release.

This is the only module that knows what earlier releases left out of that file. It adds those records and keeps every
stored value, so all other code sees today's record.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.cosim.results.cost_choice import CostChoice
from stowplan_autoscaling.cosim.results.findings.wording import with_title
from stowplan_autoscaling.cosim.results.notes import note
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import with_outcomes
from stowplan_autoscaling.questions.judge.verdicts.needed_checks import checks_of, profile_check
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport

_MONTHLY: Final = "costPerMonth"


def read_comparison(data: bytes) -> ComparisonReport:
    """Return the report in a comparison.json of this or an earlier release. Raises msgspec.ValidationError."""
    document = msgspec.json.decode(data, type=dict[str, Any])
    # Releases before 0.2.0 stored no coverage, and later ones wrote that as null.
    document["coverage"] = document.get("coverage") or {}
    report = msgspec.convert(document, ComparisonReport)
    for migrate in (_with_notes, _with_titles, _with_cost_choices, _with_checks, _with_outcomes):
        report = migrate(report)
    return report


def _with_notes(report: ComparisonReport) -> ComparisonReport:
    """Add the notes, of which releases before 0.9.0 stored only the texts."""
    if report.notes:
        return report
    notes = (note("stored", text, is_decisive=text in report.premises) for text in report.assumptions)
    return replace(report, notes=tuple(notes))


def _with_titles(report: ComparisonReport) -> ComparisonReport:
    """Give each finding a title. Releases before 0.9.0 stored only its message, or only its text."""
    candidates = tuple(
        replace(
            side,
            findings=tuple(with_title(found, found.text) for found in side.findings),
            explanations=tuple(with_title(found, found.text) for found in side.explanations),
        )
        for side in report.candidates
    )
    review = report.review
    if review is not None:
        review = replace(review, findings=tuple(map(with_title, review.findings)))
    return replace(report, candidates=candidates, review=review)


def _with_cost_choices(report: ComparisonReport) -> ComparisonReport:
    """Add the record of each cost, from the fields that releases before 0.13.0 stored."""
    candidates = tuple(
        side if side.cost_choice.rule else replace(side, cost_choice=_cost_choice(Subject(report, side)))
        for side in report.candidates
    )
    return replace(report, candidates=candidates)


def _cost_choice(subject: Subject) -> CostChoice:
    candidate, cost, effect = subject.candidate, subject.difference(_MONTHLY), subject.candidate.after_releases
    control = candidate.control
    against = control.cost_against if control is not None and "nodeHours" in control.metrics else None
    choice = CostChoice(basis=candidate.priced_by, against=against, gated_rise=candidate.gated_rise)
    if cost is None:
        return replace(choice, basis="unknown") if candidate.metrics and not candidate.is_baseline else choice
    if effect is not None and effect.covers_change and (effect.is_clear or cost.outcome == "no difference"):
        return replace(choice, basis="releases", rises=effect.rises if effect.is_clear else ())
    if against in {"control", "neither"}:
        choice = replace(choice, basis="zero" if against == "neither" else "control")
    reference = subject.restarted if against == "control" else subject.baseline
    pairs = zip(reference.metrics[_MONTHLY].values, candidate.metrics[_MONTHLY].values, strict=True)
    return replace(choice, rises=tuple(new - old for old, new in pairs if old is not None and new is not None))


def _with_checks(report: ComparisonReport) -> ComparisonReport:
    """Add the checks that a result shows to have run. Releases before 0.13.0 kept no record of them."""
    review = report.review
    if review is None or review.stage == "diff":
        return report
    for side in report.candidates:
        has_record = side.name in review.checks or (side.outcome is not None and bool(side.outcome.checks))
        if not side.is_baseline and not has_record:
            review = review.with_checks(side.name, *_checks_that_ran(Subject(report, side)))
    return replace(report, review=review)


def _checks_that_ran(subject: Subject) -> Iterator[CheckReport]:
    yield CheckReport(name="cluster")
    if subject.has_run and subject.report.is_complete:
        yield CheckReport(name="replay")
    if subject.has_run and subject.candidate.after_releases is not None:
        yield profile_check(subject.candidate.after_releases)


def _with_outcomes(report: ComparisonReport) -> ComparisonReport:
    """Add the outcomes, which releases before 0.11.0 did not store, or their checks, which came with 0.13.0."""
    if all(side.outcome is None for side in report.candidates):
        return with_outcomes(report)
    return replace(report, candidates=tuple(_with_outcome_checks(Subject(report, side)) for side in report.candidates))


def _with_outcome_checks(subject: Subject) -> CandidateReport:
    side = subject.candidate
    if side.outcome is None or side.outcome.checks:
        return side
    return replace(side, outcome=replace(side.outcome, checks=checks_of(subject)))
