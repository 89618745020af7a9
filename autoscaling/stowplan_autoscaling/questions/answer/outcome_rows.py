"""Make the rows of the outcomes that a change moves."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.amounts import amount
from stowplan_autoscaling.base.text.blocks import Cell, Column, Table
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.inputs.spec.measures import MESSAGE_WAIT, split_metric
from stowplan_autoscaling.questions.judge.verdicts.moved_outcomes import MovedOutcome, moved_outcomes
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject

_PER_KIND: Final = 3
_WIDTH: Final = 80
_HOUR: Final = 3600
_SECONDS_WITH_DECIMALS: Final = 10


class Row(NamedTuple):
    """A title with its figures without a change and with it. `restarted` is the control's, if that is known."""

    title: str
    before: str
    after: str
    restarted: str = ""


def outcome_rows(subject: Subject, shown_workers: Collection[str] = ()) -> tuple[list[Row], list[Row]]:
    """Return the three largest rows of each kind, and the others. `shown_workers` have a table of their queues."""
    shown, others = list[Row](), list[Row]()
    counts: Counter[str] = Counter()
    for outcome in moved_outcomes(subject):
        family, member = split_metric(outcome.metric.name)
        if family == MESSAGE_WAIT and member in shown_workers:
            continue
        if member:
            counts[family] += 1
        (shown if counts[family] <= _PER_KIND or not member else others).append(_row(outcome))
    return shown, others


def outcome_table(title: str, rows: Sequence[Row], *, is_folded: bool = False) -> Table:
    """Return a table of rows without the columns of the control and of the real cluster."""
    columns = [Column("", "name", longest=60), Column("Without", "figure"), Column("With the change", "figure")]
    cells = [[Cell(row.title), Cell(row.before), Cell(row.after)] for row in rows]
    return Table(title, columns, cells, is_plain=True, width=_WIDTH, is_folded=is_folded)


def alternative_outcomes(subjects: Sequence[Subject]) -> list[Table]:
    """Return the rows of several alternatives, each after its name. Those beyond the largest of a kind are folded."""
    shown, others = list[Row](), list[Row]()
    for subject in subjects:
        for rows, own in zip((shown, others), outcome_rows(subject), strict=True):
            rows.extend(row._replace(title=f"{subject.candidate.name}: {row.title}") for row in own)
    return [outcome_table("What else moves", shown), outcome_table("More outcomes", others, is_folded=True)]


def _row(outcome: MovedOutcome) -> Row:
    metric = outcome.metric
    family, member = split_metric(metric.name)
    title = f"too few replicas of {member}" if family == "capacityWait" else metric.title
    # Some titles begin with the name of a demand.
    if not title.startswith(("p95", member or " ")):
        title = title[0].upper() + title[1:]
    figures = (_figure(value, metric.unit) for value in (outcome.before, outcome.after, outcome.restarted))
    return Row(title if member else f"{title}, in all", *figures)


def _figure(value: float, unit: str) -> str:
    if unit == "h":
        value, unit = value * _HOUR, "s"
    return seconds(round(value)) if unit == "s" and value >= _SECONDS_WITH_DECIMALS else amount(value, unit)
