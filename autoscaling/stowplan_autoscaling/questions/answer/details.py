"""Build the tables behind a comparison's answer, for --details and for the report: goals, metrics and settings."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from stowplan_autoscaling.base.text.amounts import amount, counted, step
from stowplan_autoscaling.base.text.blocks import Block, Cell, Column, Paragraph, Table, Tone
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.measures import SHARE, family_of
from stowplan_autoscaling.questions.judge.differences import change
from stowplan_autoscaling.questions.runs.storage.comparison import (
    Band,
    CandidateReport,
    ComparisonReport,
    Difference,
    GoalOutcome,
    GoalReport,
    MetricReport,
)
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .parts import listed_metrics

_MOST_GOALS: Final = 24
_MOST_SETTINGS: Final = 100
_MOST_NAMED: Final = 12
_TONES: Final[Mapping[str, Tone]] = {"better": "good", "worse": "bad"}


def metrics_by_name(report: ComparisonReport) -> dict[str, MetricReport]:
    """Return the metrics of a comparison."""
    return {metric.name: metric for metric in report.metrics}


def goal_blocks(report: ComparisonReport, goals: Sequence[GoalReport], title: str = "") -> list[Block]:
    """Return how each candidate meets each goal. Of many goals, those with a limit or a difference are shown."""

    def is_dull(goal: GoalReport) -> bool:
        return goal.limit is None and not any(outcome.against in _TONES for outcome in goal.outcomes)

    metrics, rows = metrics_by_name(report), []
    for goal in sorted(goals, key=is_dull)[:_MOST_GOALS]:
        metric = metrics.get(goal.metric)
        outcomes = [_outcome(outcome, metric.unit if metric else "", len(report.seeds)) for outcome in goal.outcomes]
        is_missed = any(outcome.passes is False for outcome in goal.outcomes)
        name = _goal_title(goal, metric) if metric else goal.metric
        rows.append([Cell(name, "bad" if is_missed else ""), Cell(", ".join(outcomes))])
    return [Table(title, [Column("goal"), Column("candidates")], rows), _others(len(goals) - len(rows), "goal")]


def _goal_title(goal: GoalReport, metric: MetricReport) -> str:
    words = [metric.title]
    if goal.limit is not None:
        words.append(f"{'at least' if metric.better == 'higher' else 'at most'} {amount(goal.limit, metric.unit)}")
    if goal.tolerance.endswith("%") and family_of(goal.metric) == "slo":
        words.append(f"tolerance {goal.tolerance} of the share that missed it")
    elif goal.tolerance and not goal.tolerance.endswith("%") and metric.unit == SHARE:
        # Shares are shown in percent, so 0.01 beside them would be misread.
        words.append(f"tolerance {100 * parse_quantity(goal.tolerance) / NANOS:g} pp")
    elif goal.tolerance:
        words.append(f"tolerance {goal.tolerance}")
    return ", ".join(words)


def _outcome(outcome: GoalOutcome, unit: str, seeds: int) -> str:
    facts: list[str] = [outcome.against] if outcome.against in _TONES else []
    if outcome.passes is not None:
        facts.append(f"{'passes' if outcome.passes else 'fails'}, met in {outcome.seeds_passing} of {seeds} seeds")
    text = f"{outcome.candidate} {'unknown' if outcome.value is None else amount(outcome.value, unit)}"
    return f"{text} ({', '.join(facts)})" if facts else text


def metric_blocks(report: ComparisonReport, candidates: Sequence[CandidateReport], *, is_wide: bool) -> list[Block]:
    """Return the metrics of these candidates, by group. A wide table also has confidence intervals and definitions."""
    differences = {(found.candidate, found.metric): found for found in report.differences}
    goals = {goal.metric for goal in report.goals}
    groups: dict[str, list[list[Cell]]] = defaultdict(list)
    zeros = 0
    for metric in listed_metrics(report):
        bands = [candidate.predicted(metric.name) for candidate in candidates]
        if all(band is None or band.low == band.high == 0 for band in bands) and metric.name not in goals:
            zeros += 1
            continue
        values = [band_text(band, metric.unit) for band in bands]
        found = [differences.get((candidate.name, metric.name)) for candidate in candidates]
        changes = [_difference(difference, metric.unit, is_wide=is_wide) for difference in found]
        if is_wide:
            cells = [Cell(value, cell.tone, cell.text) for value, cell in zip(values, changes, strict=True)]
            groups[metric.group].append([Cell(metric.title), *cells, Cell(metric.definition)])
            continue
        groups[metric.group].append([Cell(metric.title), *map(Cell, values)])
        if any(cell.text for cell in changes):
            groups[metric.group].append([Cell(""), *changes])
    columns = [Column(f"{one.name} (baseline)" if one.is_baseline else one.name, "figure") for one in candidates]
    if is_wide:
        columns.append(Column("definition"))
    spread = "p5 to p95" if any(band.kind != "min-max" for one in candidates for band in one.metrics.values()) else ""
    legend = (
        f"Each figure is the median of {counted(len(report.seeds), 'seed')}, with {spread or 'min to max'} in "
        f"brackets. Differences from {report.baseline} are paired by seed, and one with a ? is not sure."
    )
    if zeros:
        legend += f" The {zeros} metrics that are 0 or unknown are left out."
    tables = [Table("", [Column(group, "name"), *columns], rows) for group, rows in groups.items()]
    return [*tables, Paragraph(legend, "note", is_apart=True)]


def band_text(band: Band | None, unit: str) -> str:
    """Return a median, with its range over the seeds unless that is too narrow to be seen."""
    if band is None:
        return "-"
    median, low, high = (amount(value, unit) for value in (band.median, band.low, band.high))
    return median if low == high else f"{median} [{low} to {high}]"


def _difference(difference: Difference | None, unit: str, *, is_wide: bool) -> Cell:
    if difference is None or not difference.median or (difference.outcome not in _TONES and not is_wide):
        return Cell("")
    text = change(difference, unit)
    if difference.outcome in _TONES and difference.is_indicative:
        text += "?"
    # The terminal itself writes "worse" beside a bad figure.
    if difference.outcome == "better" or (difference.outcome == "worse" and is_wide):
        text += f" {difference.outcome}"
    elif difference.backtest_error is not None:
        text += " inconclusive"
    low, high = step(difference.low, unit), step(difference.high, unit)
    if is_wide and low != high:
        text += f", 95% CI {low} to {high}"
    return Cell(text, _TONES.get(difference.outcome, ""))


def setting_blocks(report: ComparisonReport) -> list[Block]:
    """Return each setting in which candidates differ, with their values and the goals that it affects."""
    titles = {metric.name: metric.title for metric in report.metrics}
    rows = []
    for setting in report.settings[:_MOST_SETTINGS]:
        owners: dict[str, list[str]] = defaultdict(list)
        for candidate in report.candidates:
            owners[setting.values.get(candidate.name) or "not set"].append(candidate.name)
        values = ", ".join(f"{value} ({some_of(names, _MOST_NAMED)})" for value, names in owners.items())
        goals = some_of([titles.get(name, name) for name in setting.mattered], _MOST_NAMED) or "no goal"
        if setting.mattered and not setting.is_alone:
            goals += ", together with other settings"
        rows.append([Cell(setting.path), Cell(values), Cell(f"It affects {goals}.")])
    columns = [Column("setting"), Column("values"), Column("effect")]
    return [Table("Settings that differ", columns, rows), _others(len(report.settings) - len(rows), "setting")]


def effect_table(report: ComparisonReport) -> Table:
    """Return what settings did to each goal, between two candidates that differ in nothing else."""
    metrics, rows = metrics_by_name(report), []
    for effect in report.effects:
        found = effect.difference
        metric = metrics.get(found.metric)
        texts = metric.title if metric else found.metric, some_of(effect.settings, _MOST_NAMED)
        cell = _difference(found, metric.unit if metric else "", is_wide=True)
        figure = Cell("" if cell.text else "none", cell.tone, cell.text)
        rows.append([*map(Cell, texts), Cell(f"{found.candidate} against {found.baseline}"), figure])
    columns = [Column("goal"), Column("settings"), Column("measured between"), Column("difference", "figure")]
    return Table("What the settings did", columns, rows)


def _others(count: int, noun: str) -> Paragraph:
    return Paragraph(f"comparison.json has {counted(count, f'more {noun}')}." if count else "", "note")
