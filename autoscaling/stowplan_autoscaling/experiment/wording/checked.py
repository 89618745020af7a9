"""List what the verdict on a change rests on: its runs, their backtest, the rebuilt cluster and the assumptions."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.answers.blocks import Listing
from stowplan_autoscaling.experiment.comparison import ComparisonReport

from . import counted, parts, seconds
from .effect import rebuilt_sentences, rollout_lines, saving_source, why_no_effect
from .sizes import size_doubts
from .small_changes import is_priced_by_requests, scope_sentence
from .subject import Subject
from .transitions import transition_lines
from .verdict import FEW_SEEDS, cost_doubt, cost_of

_PREMISES: Final = 4


def checked_blocks(report: ComparisonReport, subjects: Sequence[Subject], told: Sequence[str]) -> list[Listing]:
    """Return the list "Checked", without what the headline has `told`. Beside harm, most of it is folded."""
    own = {subject.candidate.name: _of_change(subject, is_alone=len(subjects) == 1) for subject in subjects}
    notes = [note for note in parts.notes_of(report) if note.is_decisive]
    warnings = [note.sentences for note in notes if note.code == "input-warning"]
    premises = [note.sentences for note in notes if note.code != "input-warning"]
    of_runs = [_runs(report, subjects), _backtest(report)] if report.seeds else []
    lines = [line for line in (*of_runs, *parts.by_candidate(own)) if line and line not in told]
    scope = [scope_sentence(report)] if report.seeds and scope_sentence(report) else []
    if all(report.rulings_of(subject.candidate.name, "harm") for subject in subjects):
        shown = [*warnings, *(() if report.scope.is_whole_cluster else scope)]
    else:
        shown = [*lines, *warnings, *premises[:_PREMISES], *scope]
    rest = [line for line in (*lines, *premises, *scope) if line not in shown]
    if premises[_PREMISES:] and premises[0] in shown:
        shown.append(f"The details list {counted(len(premises) - _PREMISES, 'more assumption')}.")
    if report.seeds and report.coverage and (elsewhere := [gap for gap in report.coverage.gaps if not gap.candidates]):
        shown.append(f"The details list {counted(len(elsewhere), 'gap')} elsewhere in the cluster.")
    return [Listing("Checked", shown), Listing("Also checked", rest, is_folded=True)]


def _runs(report: ComparisonReport, subjects: Sequence[Subject]) -> str:
    """Say what ran and, for one change, how much its effect on the cost varies."""
    count = len(report.seeds)
    if report.backtest is None:
        runs = f"{counted(count, 'run')} of {seconds(report.duration)} at the present load"
        remarks = ["Without history, there is no backtest."]
    else:
        runs = f"{counted(count, 'replay')} of {seconds(report.backtest.duration)} from {report.start[:10]}"
        remarks = []
    has_doubt = any(_cost_doubt(subject) for subject in subjects)
    if (
        count == 1
        and not has_doubt
        and not all(subject.candidate.metrics == subject.baseline.metrics for subject in subjects)
    ):
        remarks.append("With one seed, any difference may be chance.")
    spread = parts.cost_range(report, subjects[0].candidate.name, runs) if len(subjects) == 1 else ""
    return " ".join([spread or f"The figures are from {runs}.", *remarks])


def _backtest(report: ComparisonReport) -> str:
    # The changed workloads have their own doubts and gaps, and the error of the others does not matter here.
    if report.backtest is None:
        return ""
    return parts.backtest_sentence(replace(report.backtest, workloads=()))


def _of_change(subject: Subject, *, is_alone: bool) -> list[str]:
    report, candidate = subject.report, subject.candidate
    lines = [why_no_effect(subject) if report.seeds else ""]
    if cost := cost_of(report, candidate):
        if is_priced_by_requests(candidate, cost):
            lines.append("The change is priced by its requests, and not by whole nodes.")
        lines.append(_cost_doubt(subject))
        if cost.outcome == "better":
            lines.append(saving_source(subject, cost))
        if not is_alone:
            lines.append(parts.cost_range(report, candidate.name))
    # A run that left out a part of the change would only reassure.
    is_evaluated = not (report.coverage and report.coverage.gaps_of(candidate.name))
    if report.seeds and is_evaluated:
        lines += transition_lines(report, candidate)
    if report.seeds:
        lines += size_doubts(report, candidate)
    lines += rollout_lines(report, candidate.name)
    if is_evaluated:
        lines.append(rebuilt_sentences(report, candidate.name))
    return list(filter(None, lines))


def _cost_doubt(subject: Subject) -> str:
    """Return why a difference in the cost of the nodes may not be real, or "" if there is no doubt."""
    cost = cost_of(subject.report, subject.candidate)
    if not cost or not cost.median or parts.is_negligible(cost) or is_priced_by_requests(subject.candidate, cost):
        return ""
    doubt = cost_doubt(subject.report, cost)
    if doubt == FEW_SEEDS:
        return "Runs differ by chance, and there were too few seeds to be sure of the amount. --seeds 4 adds runs."
    return f"The difference in cost is uncertain: {doubt}." if doubt else ""
