"""The sentences about a tuning report that the terminal, Markdown and the HTML report share."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.experiment.wording import amount, seconds
from stowplan_autoscaling.spec.errors import some_of

from .result import Note, TuningReport

TABLE_HEAD: Final = ("object", "change", "reason", "share of the saving")


def table_rows(report: TuningReport) -> list[list[str]]:
    """One for each change."""
    return [[each.subject, each.text, each.reason, f"{each.share:.0%}"] for each in report.changes]


def evidence(report: TuningReport) -> str:
    """What the answer rests on, and what was cut short."""
    sentences = []
    if report.status == "tuned":
        before, after = (amount(each.risk, "share") for each in report.validation)
        sentences.append(
            f"Searched on {seconds(report.searched)}, validated on the last {seconds(report.held_out)} with "
            f"{report.seeds} seed{'s' * (report.seeds > 1)}: CPU use above requests there is {after}, today {before}."
        )
    if report.unfinished:
        steps = f"Cut short: {some_of(report.unfinished)}. " * (report.status != "unconfirmed")
        sentences.append(f"{steps}The same command resumes; a run that did not fit needs a larger --budget.")
    return " ".join(sentences)


def notes(report: TuningReport) -> list[tuple[str, list[str]]]:
    """The lists that are not empty, with their headings."""
    found = (
        ("By hand", [f"{each.subject}: {each.manual}" for each in report.changes if each.manual]),
        ("Dropped", _by_reason(report.dropped)),
        ("Left alone", _by_reason(report.left_alone)),
        ("Caveats", list(report.caveats)),
    )
    return [(heading, items) for heading, items in found if items]


def _by_reason(found: Sequence[Note]) -> list[str]:
    subjects: dict[str, list[str]] = defaultdict(list)
    for each in found:
        subjects[each.reason].append(each.subject)
    return [f"{some_of(names)}: {reason}." for reason, names in subjects.items()]
