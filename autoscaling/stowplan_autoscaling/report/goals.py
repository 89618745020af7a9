"""The table of goals: each candidate's value, whether it meets the limit, and how it stands against the baseline."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.experiment.comparison import (
    CandidateReport,
    ComparisonReport,
    GoalOutcome,
    GoalReport,
    MetricReport,
)
from stowplan_autoscaling.spec.measures import SHARE
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .amounts import amount, counted
from .markup import Child, chip, table, tag
from .metric_table import metrics_by_name
from .sections import side_by_side

GOALS: Final = 24


def goal_tables(comparison: ComparisonReport) -> Child:
    """Of many goals, rather those with a limit or a difference."""

    def is_dull(goal: GoalReport) -> bool:
        return goal.limit is None and not any(each.against in {"better", "worse"} for each in goal.outcomes)

    chosen = {goal.metric for goal in sorted(comparison.goals, key=is_dull)[:GOALS]}
    shown = [goal for goal in comparison.goals if goal.metric in chosen]
    left = len(comparison.goals) - len(shown)
    return (
        side_by_side("goals", comparison, lambda candidates: _table(comparison, shown, candidates)),
        tag("p", f"comparison.json has {counted(left, 'more goal')}.", class_="note") if left else None,
    )


def _table(comparison: ComparisonReport, goals: Sequence[GoalReport], candidates: Sequence[CandidateReport]) -> Child:
    metrics = metrics_by_name(comparison)
    names = [one.name for one in candidates]
    rows: list[list[Child]] = []
    for goal in goals:
        metric = metrics.get(goal.metric)
        unit = metric.unit if metric is not None else ""
        cells = {outcome.candidate: _outcome(outcome, unit, len(comparison.seeds)) for outcome in goal.outcomes}
        rows.append([_title(goal, metric), *(cells.get(name, amount(None, "")) for name in names)])
    return table(["goal", *names], rows, label="Goals", numbers=False)


def _title(goal: GoalReport, metric: MetricReport | None) -> Child:
    if metric is None:
        return goal.metric
    limit = None
    if goal.limit is not None:
        sign = "at least" if metric.better == "higher" else "at most"
        limit = tag("small", f"{sign} {amount(goal.limit, metric.unit)}")
    return metric.title, limit, tag("small", f"tolerance {_tolerance(goal, metric)}") if goal.tolerance else None


def _tolerance(goal: GoalReport, metric: MetricReport) -> str:
    """Shares are shown in percent, so that 0.01 beside them would be misread."""
    if goal.tolerance.endswith("%"):
        return goal.tolerance + " of the share that missed it" * goal.metric.startswith("slo.")
    return f"{100 * parse_quantity(goal.tolerance) / NANOS:g} pp" if metric.unit == SHARE else goal.tolerance


def _outcome(outcome: GoalOutcome, unit: str, seeds: int) -> Child:
    shown: list[Child] = [tag("b", amount(outcome.value, unit)), " "]
    if outcome.passes is not None:
        mark = chip("pass", "good") if outcome.passes else chip("fail", "bad")
        shown += [mark, f" met in {outcome.seeds_passing} of {seeds} seeds "]
    if outcome.against in {"better", "worse"}:
        shown.append(chip(outcome.against, "good" if outcome.against == "better" else "bad"))
    return shown
