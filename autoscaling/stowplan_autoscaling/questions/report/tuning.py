"""This module builds the trade-off curve of cost against risk, for the report's section "Advice"."""

from __future__ import annotations

from stowplan_autoscaling.questions.tune.changes import CURRENT, TUNED
from stowplan_autoscaling.questions.tune.figures import GIB
from stowplan_autoscaling.questions.tune.result import TuningReport

from . import palette
from .amounts import NOTHING, amount
from .charts import Axis, Chart, Charts, Dot, Series
from .markup import Child, key, legend, table


def trade_off(report: TuningReport, colours: dict[str, str], charts: Charts) -> Child:
    """Return the curve, if there are other trials. `colours` are those of the candidates."""
    points = report.curve
    # With only current and tuned, there is no trade-off to look at.
    if len(points) <= 2:
        return None
    title = "Cost against risk" if report.currency else "CPU requests against risk"
    words = (
        "Each point is an exact run over the searched part of the history. To the right, more of the CPU use is above "
        "the requests, and so depends on spare CPU on the node. The line is the least that a given risk allows."
    )
    keys = [key(colours[name], name) for name in (CURRENT, TUNED) if name in colours]
    rows = [
        [
            each.name,
            amount(each.risk, "share"),
            amount(each.cost, report.currency) if report.currency else NOTHING,
            amount(each.replica_hours, "h"),
            f"{each.cpu:,.1f} cores",
            f"{each.memory / GIB:,.1f} GiB",
        ]
        for each in points
    ]
    return [
        charts.panel(title, _curve(report, colours), words, legend(*keys, key(palette.OTHERS, "other trials"))),
        table(["trial", "risk", "cost", "replica-hours", "CPU requests", "memory requests"], rows, label="Trade-off"),
    ]


def _curve(report: TuningReport, colours: dict[str, str]) -> Chart:
    unit = report.currency or "cores"
    dots = []
    # current and tuned are drawn last, on top of trials with the same figures.
    for point in reversed(report.curve):
        value = point.cost if report.currency else point.cpu
        details = [point.name, amount(value, unit), f"risk: {amount(point.risk, 'share')}"]
        dots.append(Dot(x=point.risk, y=value, colour=colours.get(point.name, palette.OTHERS), details=details))
    risks = sorted({dot.x for dot in dots})
    least = [min(dot.y for dot in dots if dot.x <= risk) for risk in risks]
    front = Series(name="", colour=palette.OTHERS, values=least, style="dashes")
    highest = risks[-1] or 0.01
    axis = Axis(kind="share", start=-0.03 * highest, end=1.06 * highest)
    return Chart(axis=axis, unit=unit, times=risks, series=[front], dots=dots, height=220)
