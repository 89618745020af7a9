"""Say in one line which checks an answer rests on."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.cosim.results.usual_peak import ReplayedPeak, day_and_time, history_length
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import candidate_outcome
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from .predictions import in_words
from .verdict import is_open

_MOST_REASONS: Final = 3


def rests_on(report: ComparisonReport, told: Collection[str] = ()) -> str:
    """Return what the passing changes were checked with, or "" if none passes. `told` has the headline's clauses."""
    changes = (side for side in report.candidates if not side.is_baseline)
    passing = [Subject(report, side) for side in changes if not is_open(report, side.name)]
    checks = [check for subject in passing for check in candidate_outcome(subject).checks]
    if not passing:
        return ""
    if not passing[0].has_run:
        return _without_run(report, checks)
    if not checks:
        return ""
    sentences = [_window(report), _other_days(passing)]
    if report.backtest is None:
        # The first sentence says that already.
        checks = [check for check in checks if check.name != "peak"]
    for check in checks:
        if check.left_out:
            sentences.append(f"Only {check.checked} of {check.checked + check.left_out:,} rollouts were rehearsed.")
    untold = list(dict.fromkeys(check.reason for check in checks if check.is_caution and check.reason not in told))
    sentences += map(sentence, untold[:_MOST_REASONS])
    if len(untold) > _MOST_REASONS:
        sentences.append(f"-o json lists {counted(len(untold) - _MOST_REASONS, 'more open check')}.")
    return " ".join(filter(None, dict.fromkeys(sentences)))


def _without_run(report: ComparisonReport, checks: Sequence[CheckReport]) -> str:
    sentences = [sentence(check.reason or "it was checked against the cluster's objects") for check in checks[:1]]
    diff = report.review.diff_of(report.candidates[-1].name) if report.review else ()
    if any(change.bearing == "release" for change in diff):
        sentences.append("Its rollout was not rehearsed.")
    return " ".join(sentences)


def _window(report: ComparisonReport) -> str:
    if report.usual_peak is not None and report.usual_peak.is_checked:
        return f"This rests on the {in_words(report.duration)} from {day_and_time(report.usual_peak.window_start)}."
    if report.backtest is None:
        return "There is no history, so no peak was checked."
    return f"This rests on {in_words(report.duration)} of history. No other day was checked."


def _other_days(subjects: Sequence[Subject]) -> str:
    summary = subjects[0].report.usual_peak
    if summary is None or not summary.is_checked:
        return ""
    peaks = [subject.candidate.peak for subject in subjects if subject.candidate.peak is not None]
    if any(peak.not_run for peak in peaks):
        return "No other day was checked."
    history = f"{history_length(min(peak.hours for peak in peaks))} of history" if peaks else "the history"
    replayed = [run for peak in peaks for run in peak.replayed] if peaks else summary.replayed
    if not replayed:
        codes = {note.code for note in subjects[0].report.notes}
        if "peak-not-lent" in codes:
            return f"In {history}, a busier time could not be replayed."
        if "single-peak" in codes:
            return f"In {history}, a busier time was not replayed, because it is not usual."
        return f"In {history}, there was no busier time to replay for this change."
    if usual := [peak for peak in replayed if peak.is_usual]:
        return f"From {history}, the usual peak of {_places(usual)} was checked too."
    return f"From {history}, an earlier peak of {_places(replayed)} was checked too."


def _places(replayed: Sequence[ReplayedPeak]) -> str:
    own = {peak.workload: peak.at for peak in replayed}
    if "" in own:
        return f"the cluster ({day_and_time(own[''])})"
    if len(own) > 1:
        return f"each of {counted(len(own), 'workload')}"
    ((workload, at),) = own.items()
    return f"{Key.parse(workload).path} ({day_and_time(at)})"
