"""Chart the load of two weeks, with the replayed window and the usual peaks marked."""

from __future__ import annotations

from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.levels.records import HOUR, TWO_WEEKS
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import palette
from .charts import Axis, Chart, Charts, Series, legend_of
from .markup import Markup


def build(comparison: ComparisonReport, charts: Charts) -> Markup | None:
    """Return the chart, or None for an answer without the levels."""
    peak = comparison.usual_peak
    if peak is None or not any(peak.cores):
        return None
    start = peak.window_end - TWO_WEEKS
    colours = {"Not replayed": palette.GREY, "The usual peak": palette.RED, "The window": palette.BLUE}
    parts = []
    for middle in range(start + HOUR // 2, peak.window_end, HOUR):
        if any(abs(middle - replayed.at) <= HOUR for replayed in peak.replayed):
            parts.append("The usual peak")
        else:
            parts.append("The window" if middle >= peak.window_start else "Not replayed")
    areas = []
    for name, colour in colours.items():
        values = [cores if part == name else None for part, cores in zip(parts, peak.cores, strict=True)]
        if any(values):
            areas.append(Series(name=name, colour=colour, values=values, style="area"))
    axis = Axis(kind="clock", start=0, end=TWO_WEEKS, origin=start)
    chart = Chart(axis=axis, unit="cores", series=areas, height=110)
    subject = some_of(peak.workloads) if peak.workloads else "the workloads"
    words = f"The highest CPU of {subject} in each hour. Times are UTC."
    return charts.panel("The last two weeks", chart, words, legend_of(chart))
