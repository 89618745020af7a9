"""This module words a tuning report for the terminal, Markdown and the HTML report."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.base.text.amounts import amount, counted, percent
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.answer.parts import coverage_lines

from .changes import Change
from .result import Note, TuningReport, edits_text
from .rules import ARM64, BALANCED, SPOT
from .trials import Run

BY_HAND: Final = "By hand"
ELSEWHERE: Final = "Outside the Kustomize component"
COVERAGE: Final = "Coverage"
LEFT_ALONE: Final = "Left alone"
NOT_PATCHED: Final = "Values that are not patched"

_NAMED_FIRST: Final = 2
_MOST_NAMED: Final = 15
_WEEK: Final = 7 * 86_400


def churn(before: Run, after: Run) -> str:
    """Say in a clause how many nodes were launched and pods evicted in two runs."""
    counts = (("nodesStarted", "node launches"), ("evictions", "evictions"))
    return (
        ", ".join(
            f"{title} {before.measures.values.get(name, 0):,.0f} -> {after.measures.values.get(name, 0):,.0f}"
            for name, title in counts
        )
        + f" in {seconds(after.loaded.spec.duration / 1e9)}"
    )


def effect(change: Change, before: Run, after: Run, harms: Sequence[str], doubt: str) -> str:
    """Say what a change that is not advised did in a trial, and what it assumes."""
    if change.opportunity in {SPOT, ARM64} and after.searched.cost == before.searched.cost:
        return (
            f"no figure, as no cheaper {change.opportunity} node was launched. The catalog must have one that the "
            "pool's other requirements allow"
        )
    cost = percent(after.searched.cost / before.searched.cost - 1) if before.searched.cost else "unknown"
    clauses = [*harms[:1], change.manual]
    if doubt:
        clauses.append(f"It is not advised, as {doubt}")
    elif change.opportunity != BALANCED:
        clauses.append(f"{Term.INCLUDE} {change.opportunity} patches it if it harms nothing")
    return f"cost {cost}, {churn(before, after)}. {sentence(*clauses)}".strip()


def evidence(report: TuningReport) -> str:
    """Say what the advice rests on."""
    before, after = (amount(each.risk, "share") for each in report.peak or report.validation)
    length = f"{report.history / 86_400:.0f} days" if report.history > _WEEK / 2 else seconds(report.history)
    held_out = f"the last {seconds(report.held_out)}"
    if report.peak:
        held_out += " of that day and the most demanding day"
    smoothing = ""
    if report.risk_resolution:
        smoothing = f" That is in means over {seconds(report.risk_resolution)}. Shorter bursts add to both."
    if report.is_quick:
        runs = "No workload needed a run"
        if report.seeds:
            runs = f"Workloads that scale ran with {counted(report.seeds, 'seed')}"
        return (
            f"Sized from {length}. {runs}. CPU use above requests in {held_out} is {after}, today {before}.{smoothing}"
        )
    return (
        f"Sized from {length}, searched on {seconds(report.searched)}, validated on {held_out} with "
        f"{counted(report.seeds, 'seed')}: CPU use above requests there is {after}, today {before}.{smoothing}"
    )


def how_to_resume(report: TuningReport) -> str:
    """Say how to finish a search that was cut short."""
    if not report.unfinished:
        return ""
    if report.status == "tuned" and not report.unchecked:
        return (
            f"Next: this advice is fully checked. To search for more, run the same command with a larger {Term.BUDGET}."
        )
    return f"Next: run the same command again, which resumes. A run that did not fit needs a larger {Term.BUDGET}."


def notes(report: TuningReport) -> list[tuple[str, list[str]]]:
    """Return the report's lists of notes that are not empty, with their headings."""
    withheld = [each for each in (*report.left_out, *report.dropped) if each.edits]
    found = (
        (BY_HAND, [sentence(f"{each.subject}: {each.manual}") for each in report.changes if each.manual]),
        (ELSEWHERE, [sentence(f"{each.subject}: {each.reason}") for each in report.by_hand]),
        ("Opportunities", _by_reason(report.opportunities)),
        ("Left out", _by_reason(report.left_out)),
        ("Dropped", _by_reason(report.dropped)),
        (NOT_PATCHED, [f"{Key.parse(each.workload).path}: {edits_text(each.edits)}." for each in withheld]),
        (LEFT_ALONE, _by_reason(report.left_alone)),
        (COVERAGE, coverage_lines(report.coverage)),
    )
    return [(heading, items) for heading, items in found if items]


def _without_kind(subject: str) -> str:
    """Return "shop/web" for "Deployment shop/web", and a longer phrase as it is."""
    return Key.parse(subject).path if subject.count(" ") == 1 else subject


def _by_reason(found: Sequence[Note]) -> list[str]:
    subjects: dict[str, list[str]] = defaultdict(list)
    for each in found:
        subjects[each.reason].append(each.subject)
    lines = []
    for reason, names in subjects.items():
        first, others = names[:_NAMED_FIRST], list(map(_without_kind, names[_NAMED_FIRST:]))
        also = f" The same holds for {some_of(others, _MOST_NAMED)}." if others else ""
        lines.append(sentence(f"{', '.join(first)}: {reason}") + also)
    return lines
