"""Say how many of the pods that run once waited for a node, for how long, and how many were killed."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.blocks import Cell, Column, Table
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.inputs.spec.measures import NOTABLE_WAIT
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport

_EVENTS: Final = ("podsWaited", "podsKilled", "podsRetried")


def job_table(candidates: Sequence[CandidateReport], *, is_relevant: bool = True) -> Table:
    """Return a row for each candidate, or one for many alike. It is folded unless it is relevant and has an event."""
    if not any(_median(candidate, "jobPods") for candidate in candidates):
        return Table("", [], [])
    titles = ["pods", f"waited >{NOTABLE_WAIT}s", "mean", "longest", "killed"]
    if any(_median(candidate, "podsRetried") for candidate in candidates):
        titles.append("retried")
    columns = [Column("jobs", "name"), *(Column(title, "figure") for title in titles)]
    rows = [_row(candidate)[: len(columns)] for candidate in candidates if candidate.metrics]
    if len(rows) > 2 and all(row[1:] == rows[0][1:] for row in rows):
        rows = [[Cell("all"), *rows[0][1:]]]
    is_eventful = any(_median(candidate, metric) for candidate in candidates for metric in _EVENTS)
    is_folded = not (is_eventful and is_relevant)
    return Table("Waits of job pods" if is_folded else "", columns, rows, keeps_columns=True, is_folded=is_folded)


def job_sentence(candidate: CandidateReport) -> str:
    """Return the same figures of one candidate as a sentence, or "" if it has no such pods."""
    pods, waited = round(_median(candidate, "jobPods")), round(_median(candidate, "podsWaited"))
    if not pods:
        return ""
    text = f"Of {counted(pods, 'simulated job pod')}, {waited:,} would wait over {NOTABLE_WAIT} s for a node"
    if waited:
        text += f" (mean {_wait(candidate, 'meanWait')}, longest {_wait(candidate, 'longestWait')})"
    if killed := round(_median(candidate, "podsKilled") + _median(candidate, "podsRetried")):
        text += f", and {killed:,} would get killed"
    return f"{text}."


def _row(candidate: CandidateReport) -> list[Cell]:
    def count(metric: str) -> str:
        return f"{_median(candidate, metric):,.1f}".removesuffix(".0")

    waits = _wait(candidate, "meanWait"), _wait(candidate, "longestWait")
    texts = candidate.name, count("jobPods"), count("podsWaited"), *waits, count("podsKilled"), count("podsRetried")
    return [Cell(text) for text in texts]


def _wait(candidate: CandidateReport, metric: str) -> str:
    median = _median(candidate, metric)
    return seconds(round(median)) if median else "-"


def _median(candidate: CandidateReport, metric: str) -> float:
    band = candidate.metrics.get(metric)
    return 0.0 if band is None else band.median
