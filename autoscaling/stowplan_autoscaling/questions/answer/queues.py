"""Show the wait and the backlog of the queue workers that a change affects."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from stowplan_autoscaling.base.text.blocks import Cell, Column, Table
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.measures import BACKLOG, MESSAGE_WAIT
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport

QUEUE_COLUMNS: Final = (Column("p95 wait", "figure"), Column("Backlog", "figure"))


def workers_among(report: ComparisonReport, workloads: Iterable[str]) -> list[str]:
    """Return the workloads that have a queue, by their names in metrics."""
    metrics = {metric.name for metric in report.metrics}
    names = (name for key in map(Key.parse, workloads) for name in (key.path, key.full_path))
    return [name for name in names if f"{MESSAGE_WAIT}.{name}" in metrics]


def queue_cells(candidate: CandidateReport, workers: Sequence[str]) -> list[Cell]:
    """Return the longest p95 wait and the largest backlog of some workers."""
    if any(f"{MESSAGE_WAIT}.{name}" not in candidate.metrics for name in workers):
        return [Cell("-"), Cell("-")]
    wait = max(candidate.metrics[f"{MESSAGE_WAIT}.{name}"].median for name in workers)
    backlog = max(candidate.metrics[f"{BACKLOG}.{name}"].median for name in workers)
    return [Cell(seconds(round(wait))), Cell(f"{backlog:,.0f}")]


def shorter_wait_sentence(subject: Subject) -> str:
    """Return the sentence on the first changed worker whose messages clearly wait less, or "" if there is none."""
    for name in workers_among(subject.report, subject.objects):
        difference = subject.difference(f"{MESSAGE_WAIT}.{name}")
        if difference is not None and difference.outcome == "better":
            before, after = (queue_cells(side, [name])[0].text for side in (subject.baseline, subject.candidate))
            return f"Messages of {name} would wait {after}, instead of {before}."
    return ""


def queue_table(report: ComparisonReport, candidate: CandidateReport, workloads: Iterable[str]) -> Table:
    """Return a row for each worker among the workloads, before and after one change."""
    baseline = next(other for other in report.candidates if other.is_baseline)
    rows = []
    for name in workers_among(report, workloads):
        pairs = zip(queue_cells(baseline, [name]), queue_cells(candidate, [name]), strict=True)
        rows.append([Cell(name), *(old if old == new else Cell(f"{old.text} → {new.text}") for old, new in pairs)])
    columns = [Column("Queue of", "name"), Column("p95 wait", "figure"), Column("Largest backlog", "figure")]
    return Table("", columns, rows, is_plain=True)
