"""Put the first screen of an answer into the fields of a Simulation's status, in bounded size."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from stowplan_autoscaling.base.text.amounts import money
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.cosim.results.findings.wording import advice_for_need
from stowplan_autoscaling.questions.answer.change_answer import causes_of
from stowplan_autoscaling.questions.answer.changes import change_lines
from stowplan_autoscaling.questions.answer.finding_order import cluster_findings
from stowplan_autoscaling.questions.answer.landing import landing_sentence
from stowplan_autoscaling.questions.answer.predictions import prediction
from stowplan_autoscaling.questions.answer.rests_on import rests_on
from stowplan_autoscaling.questions.answer.side_effects import open_rulings, side_effects
from stowplan_autoscaling.questions.answer.verdict import COST_DOUBTS
from stowplan_autoscaling.questions.answer.waits import wait_sentence
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import candidate_outcome
from stowplan_autoscaling.questions.judge.verdicts.side_effects import is_about_cost
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import (
    CandidateReport,
    ComparisonReport,
    Finding,
    OutcomeWord,
)
from stowplan_operator.planning.gate import HARM, NOT_EVALUATED, statuses_of, tripped
from stowplan_operator.planning.question import Answer
from stowplan_operator.resources.run_status import LONGEST_TEXT, MAX_CANDIDATES, MAX_ITEMS, OUTCOMES

from .messages import COST_INCREASE

_NO_HARM, _NOT_EVALUATED, _HARM = OUTCOMES
_HEADLINES: Final[dict[OutcomeWord, str]] = {
    "No harm found": _NO_HARM,
    "Caution": "Caution",
    "Not evaluated": _NOT_EVALUATED,
    "Harm": _HARM,
}
"""The first word of a headline as a status spells it, the worst last."""
_LONGEST_NAME: Final = 400


def summary_of(answer: Answer, *, has_change: bool, is_live: bool = False) -> dict[str, Any]:
    """Return the fields that only status.lastResult has."""
    report = answer.report.real_names.view(answer.report)
    others = [candidate for candidate in report.candidates if not candidate.is_baseline]
    if others:
        findings = [finding for candidate in others for finding in _objections(report, candidate)]
        # The side effects of a rollback, such as a higher cost, would read as those of the earlier change.
        if report.review is None or report.review.undo is None:
            findings += [finding for candidate in others for finding in _side_effects(report, candidate)]
    else:
        findings = [_finding(finding) for finding in cluster_findings(report)]
    summary: dict[str, Any] = {"findingCount": len(findings), "findings": findings[:MAX_ITEMS]}
    if report.currency:
        summary["currency"] = report.currency
    if others:
        candidates = {side.name: _candidate(Subject(report, side)) for side in others}
        summary["outcome"] = max((candidate["outcome"] for candidate in candidates.values()), key=OUTCOMES.index)
        summary["candidates"] = list(candidates.values())[:MAX_CANDIDATES]
        chosen = [side for side in others if len(others) == 1 or side.name == report.verdict.recommended]
        if not report.has_own_goals:
            words = (candidates[side.name]["headline"] for side in chosen or others)
            summary["headline"] = max(words, key=list(_HEADLINES.values()).index)
        if chosen and (cost := candidate_outcome(Subject(report, chosen[0])).cost) is not None:
            summary["saving"] = money(_saving(cost.monthly), report.currency)
            if cost.monthly and cost.doubt:
                summary["saving"] += " (uncertain)"
        if checked := rests_on(report):
            summary["restsOn"] = _bounded(checked)
        if report.premises:
            summary["assumptions"] = [_bounded(line) for line in report.premises[:MAX_ITEMS]]
    if has_change:
        summary["failedOn"] = [*answer.met, COST_INCREASE] if answer.cost_objections else list(answer.met)
        if is_live and report.review and report.review.unapplied_edits is not None:
            summary["unappliedEdits"] = report.review.unapplied_edits
    return summary


def _candidate(subject: Subject) -> dict[str, Any]:
    report, name = subject.report, subject.candidate.name
    statuses = [*statuses_of(report, name), *subject.candidate.drill_statuses]
    if tripped(statuses, [HARM]):
        outcome = _HARM
    else:
        outcome = _NOT_EVALUATED if tripped(statuses, [NOT_EVALUATED]) else _NO_HARM
    candidate: dict[str, Any] = {"name": name, "outcome": outcome}
    if lines := _changes(report, name):
        candidate["changes"] = [_bounded(line) for line in lines]
    if placement := landing_sentence(subject.candidate.after_releases):
        candidate["placement"] = _bounded(placement)
    if (wait := subject.candidate.wait) is not None and wait.is_clear:
        candidate["wait"] = {
            "message": _bounded(wait_sentence(subject.candidate)),
            "beforeSeconds": round(wait.before.total),
            "afterSeconds": round(wait.after.total),
            "stage": wait.stage,
        }
    decided = candidate_outcome(subject)
    if not report.has_own_goals:
        candidate["headline"] = _HEADLINES[decided.word]
    if decided.cost is not None:
        candidate["savingPerMonth"] = f"{_saving(decided.cost.unrounded):.2f}"
        if decided.cost.monthly and decided.cost.doubt:
            candidate["savingDoubt"] = COST_DOUBTS[decided.cost.doubt]
    return candidate


def _saving(rise: float) -> float:
    """Return the monthly saving, which is never a negative zero."""
    return -rise if rise else 0.0


def _changes(report: ComparisonReport, name: str) -> list[str]:
    """Return a line for each of the first objects that a candidate changes."""
    lines = change_lines(report, name)
    if len(lines) > MAX_ITEMS:
        return [*lines[: MAX_ITEMS - 1], f"and {len(lines) - MAX_ITEMS + 1:,} more"]
    return lines


def _side_effects(report: ComparisonReport, candidate: CandidateReport) -> Iterator[dict[str, Any]]:
    """Yield what gets worse, or may, without counting as harm."""
    subject = Subject(report, candidate)
    for effect in sorted(side_effects(subject), key=lambda effect: not effect.lasts):
        text = (
            effect.text
            if effect.lasts
            else sentence(f"only while pods and nodes are replaced, {effect.clause}", *effect.why)
        )
        yield _entry("side-effect", effect.workload, text, "")
    for ruling in filter(is_about_cost, report.rulings_of(candidate.name, "price")):
        yield _entry("side-effect", "", sentence(prediction(report, ruling)), "")
    for ruling in open_rulings(subject):
        if not ruling.blocks and not subject.is_chance(ruling):
            yield _entry(ruling.kind, ruling.workload, sentence(prediction(report, ruling)), "")


def _objections(report: ComparisonReport, candidate: CandidateReport) -> Iterator[dict[str, Any]]:
    """Yield why a candidate is not harmless: its failed checks, the causes of its harm, the harm, and its gaps."""
    for check in report.review.findings if report.review else ():
        if check.candidate == candidate.name:
            yield _entry(check.check, check.workload, sentence(check.title, *check.why), check.fix)
    yield from map(_finding, causes_of(report, candidate))
    for ruling in report.rulings_of(candidate.name):
        if ruling.blocks and (ruling.metric or not ruling.check):
            yield _entry(ruling.kind, ruling.workload, sentence(prediction(report, ruling)), "")
    for gap in report.coverage.gaps_of(candidate.name):
        yield _entry(gap.code, next(iter(gap.workloads), ""), sentence(gap.reason), gap.remedy)


def _finding(finding: Finding) -> dict[str, Any]:
    # As on a terminal, general advice that no run can try is left out.
    is_shown = finding.action is not None or finding.trial == "failed"
    fix = finding.fix if is_shown else advice_for_need(finding)
    entry = _entry(finding.code, next(iter(finding.objects), ""), finding.message or finding.text, fix)
    settings = [set_argument(edit) for edit in finding.edits]
    # A part of the edits would pass for the fix that was tried.
    if settings and len(settings) <= MAX_ITEMS and max(map(len, settings)) <= LONGEST_TEXT:
        entry["set"] = settings
    if fix:
        entry["trial"] = finding.trial
    if finding.cost.monthly:
        entry["costPerMonth"] = f"{finding.cost.monthly:.2f}"
    return entry


def _entry(code: str, name: str, message: str, fix: str) -> dict[str, Any]:
    entry = {"code": code, "object": name[:_LONGEST_NAME], "message": _bounded(message), "fix": _bounded(fix)}
    return {field: value for field, value in entry.items() if value}


def _bounded(text: str) -> str:
    return one_line(text)[:LONGEST_TEXT]
