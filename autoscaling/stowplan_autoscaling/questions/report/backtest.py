"""The section "Backtest": the unchanged cluster as it was predicted, over what was recorded."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.base.text.amounts import percent
from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestCurve, BacktestFigure, BacktestWait
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import palette
from .amounts import NOTHING, amount
from .charts import Axis, Chart, Charts, Series, clock
from .markup import Child, Markup, key, legend, table, tag
from .sections import section

WORKLOADS: Final = 10
_TITLES: Final = {"replicaHours": "Replicas", "nodeHours": "Nodes", "cost": "Cost per hour"}


def build(comparison: ComparisonReport, backtest: Backtest, charts: Charts) -> Markup:
    """The section."""
    axis = clock(backtest.start, backtest.duration)
    colour = palette.of_candidates(comparison)[comparison.baseline]
    figures = {each.name: each for each in (*backtest.totals, *backtest.workloads)}
    captions = [_caption(figures[curve.name]) for curve in backtest.curves]
    captions += [f"on average, {_caption(backlog)}" for backlog in backtest.backlogs]
    curves = (*backtest.curves, *backtest.backlog_curves)
    panels = [
        charts.panel(_TITLES.get(curve.name, curve.title), _overlay(curve, axis, colour), words)
        for curve, words in zip(curves, captions, strict=True)
    ]
    rows = [_row(each) for each in (*backtest.totals, *backtest.workloads[:WORKLOADS], *backtest.backlogs)]
    waits = sorted(backtest.waits, key=lambda wait: -abs(wait.predicted - wait.recorded))
    rows += map(_wait_row, waits[:WORKLOADS])
    return section(
        "backtest",
        "Backtest",
        "How well the simulation without a change reproduces what the cluster did: the totals, then the "
        "replica-hours of the workloads that are furthest off. Differences below the error are inconclusive.",
        legend(key(palette.RECORDED, "recorded", "pale"), key(colour, "predicted", "line")),
        tag("div", panels, class_="grid wide"),
        table(["figure", "recorded", "predicted", "error"], rows, label="Backtest"),
    )


def _overlay(curve: BacktestCurve, axis: Axis, colour: str) -> Chart:
    recorded = Series(name="recorded", colour=palette.RECORDED, values=curve.recorded, style="pale")
    predicted = Series(name="predicted", colour=colour, values=curve.predicted)
    return Chart(axis=axis, unit=curve.unit, series=[predicted, recorded])


def _error(each: BacktestFigure) -> str:
    return NOTHING if each.error is None else percent(each.error)


def _caption(each: BacktestFigure) -> str:
    return (
        f"recorded {amount(each.recorded, each.unit)}, predicted {amount(each.predicted, each.unit)} ({_error(each)})"
    )


def _wait_row(wait: BacktestWait) -> list[Child]:
    error = "not reproduced" if wait.is_missed else NOTHING
    return [f"mean wait of {wait.workload}", amount(wait.recorded, "s"), amount(wait.predicted, "s"), error]


def _row(each: BacktestFigure) -> list[Child]:
    return [each.title, amount(each.recorded, each.unit), amount(each.predicted, each.unit), _error(each)]
