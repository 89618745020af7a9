"""The section "Pending": the share of pods that had a node, or were ready, within so many seconds."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from math import floor, log10
from typing import Final

import numpy as np

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.questions.answer.details import band_text, metrics_by_name
from stowplan_autoscaling.questions.judge.verdicts.statistics import FEW
from stowplan_autoscaling.questions.runs.measures.pending import survival
from stowplan_autoscaling.questions.runs.measures.pods import Pods, Waits
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import palette
from .charts import Axis, Chart, Charts
from .markup import Child, Markup, key, legend, table, tag
from .overview import candidate_series
from .runs import CandidateRuns
from .sections import candidate_keys, section

POINTS: Final = 240
"""Of a curve, at equal distances on the logarithmic axis."""

SHORTEST: Final = 0.001
"""Seconds; an axis begins here or later."""


@dataclass(frozen=True, slots=True)
class Question:
    """One of the figures. metric: the first part of the names of the metrics that are about the same times."""

    metric: str
    title: str
    start: str
    waits: Callable[[Pods, float], Waits]


PLACED: Final = Question("pending", "Until a pod had a node", "from its creation", Pods.until_placed)
READY: Final = Question(
    "waiting", "Until a pod was ready", "from the change in demand that caused it", Pods.until_ready
)


@dataclass(frozen=True, slots=True)
class Distribution:
    """The share of pods for which it was over by each time of the axis, over the seeds; pods and those never done."""

    median: Floats
    low: Floats
    high: Floats
    count: int
    never: int


def build(
    comparison: ComparisonReport,
    runs: Sequence[CandidateRuns],
    pods: Mapping[str, Sequence[Pods]],
    charts: Charts,
) -> Markup:
    """The section. pods: those of each candidate, by seed."""
    panels: list[Markup] = []
    limits: list[Child] = []
    for question in (PLACED, READY):
        waits = {
            one.name: [
                question.waits(these, run.summary.reached) for these, run in zip(pods[one.name], one.runs, strict=True)
            ]
            for one in runs
        }
        found, times = distributions(waits)
        if not found:
            continue
        goals = _limits(comparison, question)
        chart = _chart(comparison, found, times, [limit for _, limit in goals])
        panels.append(charts.panel(question.title, chart, _words(found), note=question.start))
        limits += [f"{title} at most {seconds(limit)}" for title, limit in goals]
    if not panels:
        is_read = any(one.runs for one in runs)
        return section("pending", "Pending", "No pod had to wait during the run." if is_read else "No run can be read.")
    entries = candidate_keys(comparison)
    if limits:
        entries.append(key(palette.GREY, ("limit: ", "; ".join(str(limit) for limit in limits)), "dashes"))
    band = "p5 to p95" if len(comparison.seeds) >= FEW else "min to max"
    return section(
        "pending",
        "Pending",
        "The share of pods that waited at most a given time. Further left and up is better.",
        legend(*entries),
        tag("div", panels, class_="grid wide"),
        _table(comparison),
        tag(
            "p",
            f"Kaplan–Meier: a pod that was removed, or still waits at the end, counts as one that waited longer. "
            f"Lines are the median over the seeds at each time, shaded areas span {band}.",
            class_="note",
        ),
    )


def distributions(waits: Mapping[str, Sequence[Waits]]) -> tuple[dict[str, Distribution], Floats]:
    """Of each candidate with pods, from the waits of its runs; and the times at which they are taken."""
    every = np.concatenate([np.zeros(0), *(these.seconds for runs in waits.values() for these in runs)])
    shortest = max(float(every[every > 0].min(initial=np.inf)), SHORTEST)
    start = 10.0 ** floor(log10(shortest)) if np.isfinite(shortest) else SHORTEST
    times = np.geomspace(start, max(float(every.max(initial=0.0)) * 1.05, 10 * start), POINTS)
    found: dict[str, Distribution] = {}
    for name, runs in waits.items():
        present = [these for these in runs if len(these.seconds)]
        if not present:
            continue
        shares = np.array([share_done(these, times) for these in present])
        few = len(present) < FEW
        found[name] = Distribution(
            median=np.median(shares, axis=0),
            low=shares.min(axis=0) if few else np.quantile(shares, 0.05, axis=0),
            high=shares.max(axis=0) if few else np.quantile(shares, 0.95, axis=0),
            count=sum(len(these.seconds) for these in present),
            never=sum(int((~these.is_over).sum()) for these in present),
        )
    return found, times


def share_done(waits: Waits, times: Floats) -> Floats:
    """The share for which it was over by each time."""
    steps = survival(waits.each())
    shares = np.array([1.0, *(step.share for step in steps)])
    return 1.0 - shares[np.searchsorted([step.seconds for step in steps], times, side="right")]


def _chart(
    comparison: ComparisonReport, found: Mapping[str, Distribution], times: Floats, limits: Sequence[float]
) -> Chart:
    colours = palette.of_candidates(comparison)
    series = [candidate_series(name, colours[name], one.median, one.low, one.high) for name, one in found.items()]
    # The times span many powers of ten, so they are not rounded like a curve.
    starts = times.tolist()
    axis = Axis(kind="wait", start=starts[0], end=starts[-1])
    return Chart(axis=axis, unit="share", times=starts, series=series, limits=limits, top=1.0, height=260)


def _limits(comparison: ComparisonReport, question: Question) -> list[tuple[str, float]]:
    """Limits of goals on the same times, with the title of their metric."""
    metrics = metrics_by_name(comparison)
    return [
        (metrics[goal.metric].title, goal.limit)
        for goal in comparison.goals
        if goal.metric.partition(".")[0] == question.metric and goal.limit is not None and goal.metric in metrics
    ]


def _words(found: Mapping[str, Distribution]) -> str:
    parts = []
    for name, one in found.items():
        never = f", {one.never:,} never" if one.never else ""
        parts.append(f"{name}: {one.count:,} pods over all seeds{never}")
    return f"{'; '.join(parts)}."


def _table(comparison: ComparisonReport) -> Child:
    """The quantiles, which the comparison has as metrics."""
    metrics = metrics_by_name(comparison)
    wanted = [f"{question.metric}.{part}" for question in (PLACED, READY) for part in ("p50", "p95", "p99")]
    wanted = [name for name in (*wanted, "neverScheduled", "neverReady") if name in metrics]
    if not wanted:
        return None
    rows = [
        [one.name, *(band_text(one.metrics.get(name), metrics[name].unit) for name in wanted)]
        for one in comparison.candidates
    ]
    return table(["candidate", *(metrics[name].title for name in wanted)], rows, label="Quantiles of waiting")
