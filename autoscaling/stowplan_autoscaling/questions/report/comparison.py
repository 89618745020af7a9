"""The page of a comparison that has runs."""

from __future__ import annotations

from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.survey import read_cluster_name
from stowplan_autoscaling.questions.answer.details import effect_table, metric_blocks, setting_blocks
from stowplan_autoscaling.questions.answer.parts import heading
from stowplan_autoscaling.questions.runs.measures.pods import read_pods
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import (
    backtest,
    costs,
    jobs,
    loops,
    node_map,
    origin,
    packing,
    palette,
    pending,
    supply,
    timeline,
    verdict,
    waiting,
    weeks,
)
from .answer import html_of
from .charts import Charts
from .harm import harm_of
from .markup import Markup, tag
from .overview import before_and_after
from .page import page
from .runs import load_runs
from .sections import section, side_by_side
from .sides import with_side_names
from .steps import Steps

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.drill.result import DrillReport
    from stowplan_autoscaling.questions.tune.result import TuningReport

_OF_NODES: Final = ("costs", "pending", "packing", "supply")
"""The sections that a small run has no figures for."""


def page_of(
    comparison: ComparisonReport,
    folder: Path,
    advice: TuningReport | None,
    drills: DrillReport | None,
    made: date | None,
    steps: Steps,
) -> str:
    """The page as text."""
    # Everywhere on the page the baseline comes first, then the others by rank.
    places = {name: place for place, name in enumerate(palette.of_candidates(comparison))}
    ordered = sorted(comparison.candidates, key=lambda one: places[one.name])
    comparison = replace(comparison, candidates=tuple(ordered))
    # The advice of `tune` refers to its candidates by their stored names.
    if advice is None:
        comparison, steps = with_side_names(comparison, steps)
    runs = load_runs(comparison, folder)
    pods = {one.name: [read_pods(run.folder, one.candidate.placeholders) for run in one.runs] for one in runs}
    harm = harm_of(comparison, runs)
    names = comparison.real_names
    comparison, advice = names.view(comparison), names.view(advice)
    runs = tuple(one.with_names(names) for one in runs)
    charts = Charts()
    picture = node_map.build(comparison, folder, runs, harm)
    chart = None if comparison.nodes else before_and_after(comparison, harm, charts)
    if (two_weeks := weeks.build(comparison, charts)) is not None:
        chart = tag("div", chart, two_weeks)
    sections = [
        ("verdict", "Verdict", verdict.build(comparison, None if advice else chart, picture, steps)),
        ("costs", "Who costs what", costs.build(comparison, charts)),
        ("time", "Over time", timeline.build(comparison, runs, charts)),
        ("pending", "Pending", pending.build(comparison, runs, pods, charts)),
        ("waiting", "Why pods waited", waiting.build(runs, pods)),
        ("packing", "Packing", packing.build(comparison, runs, charts)),
        ("supply", "Node autoscaling", supply.build(comparison, runs, charts)),
        ("loops", "Loops", loops.build(runs)),
        ("metrics", "Metrics", _metrics(comparison)),
        ("origin", "Origin", origin.build(comparison)),
    ]
    if not comparison.scope.is_whole_cluster:
        sections = [entry for entry in sections if entry[0] not in _OF_NODES]
    if len(comparison.candidates) > 2:
        sections.insert(-1, ("settings", "Settings", _settings(comparison)))
    if comparison.backtest is not None:
        sections.insert(2, ("backtest", "Backtest", backtest.build(comparison, comparison.backtest, charts)))
    if (waits := jobs.build(comparison, runs)) is not None:
        sections.insert(2, ("jobs", "Jobs", waits))
    # Importing the packages of advice and drills takes as long as writing a page without them.
    if advice is not None:
        from .advice_table import advice_section
        from .tuning import trade_off

        curve = trade_off(advice, palette.of_candidates(comparison), charts)
        content = advice_section(advice, folder, charts, curve, chart=chart, answer=steps.advice)
        sections.insert(0, ("advice", "Advice", content))
    if drills is not None:
        from .drills import drill_sections

        sections[1:1] = drill_sections(drills, charts)
    cluster = read_cluster_name(folder) or comparison.name
    return page(f"{cluster}: {_question(comparison, advice)}", heading(comparison), sections, charts, made)


def _metrics(comparison: ComparisonReport) -> Markup:
    tables = side_by_side("metrics", comparison, lambda some: html_of(metric_blocks(comparison, some, is_wide=True)))
    estimate = " Costs are estimates." if comparison.is_estimate else ""
    return section("metrics", "All metrics", f"Green is better, and red is worse.{estimate}", tables)


def _settings(comparison: ComparisonReport) -> Markup:
    lead = "All other settings are the same." if comparison.settings else "The candidates differ in no setting."
    blocks = [*setting_blocks(comparison), effect_table(comparison)]
    return section("settings", "Settings compared", lead, html_of(blocks))


def _question(comparison: ComparisonReport, advice: TuningReport | None) -> str:
    if advice is not None:
        return "what should its settings be?"
    if len(comparison.candidates) == 1:
        return "what does it cost, and why?"
    return "what would the change do?" if len(comparison.candidates) == 2 else "which alternative is best?"
