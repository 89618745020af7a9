"""Describe charts as plain data. In the browser, assets/chart_figures.js draws them with BokehJS."""

from __future__ import annotations

from collections.abc import Sequence
from math import floor, log10
from typing import Final, Literal

import msgspec
import numpy as np

from stowplan_autoscaling.cosim.results.report import ReportPart
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_scheduler.timestamps import parse_time

from .markup import Child, Markup, json_script, key, legend, tag

Style = Literal["area", "pale", "hatch", "dots", "line", "dashes", "dotted"]
"""The first four are fills, and the others are strokes. A legend's keys have the same styles."""

Values = Sequence[float | None] | Floats
"""None and NaN are gaps."""

_DIGITS: Final = 5
"""The significant digits of a curve's largest value. More would only make the page larger."""


class Axis(ReportPart, frozen=True, kw_only=True):
    """A horizontal axis. Charts with equal axes zoom together.

    A `clock` counts seconds from the Unix time `origin`, and a `duration` counts them from zero. A `wait` is a duration
    on a logarithmic scale. A `share` is shown in percent.
    """

    kind: Literal["clock", "duration", "wait", "share"]
    start: float
    end: float
    origin: float = 0.0


class Series(ReportPart, frozen=True, kw_only=True):
    """A curve in steps. Fills are stacked, and a line has a band from `low` to `high`.

    A curve without a name is drawn, but neither the legend nor the tooltip lists it.
    """

    name: str
    colour: str
    values: Values
    style: Style = "line"
    low: Values = ()
    high: Values = ()


class Level(ReportPart, frozen=True, kw_only=True):
    """A horizontal line, whose name is a label of the vertical axis."""

    name: str
    value: float
    colour: str
    style: Style


class Dot(ReportPart, frozen=True, kw_only=True):
    """A point, with the lines of its tooltip."""

    x: float
    y: float
    colour: str
    details: Sequence[str]


class Bar(ReportPart, frozen=True, kw_only=True):
    """A part of a row."""

    start: float
    end: float
    style: Style


class Row(ReportPart, frozen=True, kw_only=True):
    """The bars of one thing over time, with the lines of its tooltip. No two rows of a chart have the same label."""

    label: str
    colour: str
    bars: Sequence[Bar]
    details: Sequence[str]


class Chart(ReportPart, frozen=True, kw_only=True):
    """A chart. Its vertical axis runs from zero to above all that it shows, and at least to `top`.

    Each value of a curve holds from its entry of `times` to the next. Without `times`, the values divide the axis
    equally. Charts with the same `scale` have the same vertical axis, so that they can be compared. The `limits` are
    vertical lines. The unit "share" is shown in percent.
    """

    axis: Axis
    unit: str = ""
    times: Values = ()
    series: Sequence[Series] = ()
    levels: Sequence[Level] = ()
    limits: Sequence[float] = ()
    dots: Sequence[Dot] = ()
    rows: Sequence[Row] = ()
    top: float = 0.0
    scale: str = ""
    height: int = 150


def clock(start: str, seconds: float) -> Axis:
    """Return the axis of a period that begins at an RFC 3339 time."""
    return Axis(kind="clock", start=0.0, end=seconds, origin=parse_time(start) / 10**9)


def legend_of(chart: Chart) -> Markup:
    """Return the legend of a chart's curves."""
    return legend([key(series.colour, series.name, series.style) for series in chart.series if series.name])


class Charts:
    """The charts of a page."""

    def __init__(self) -> None:
        self.added: list[Chart] = []

    def add(self, chart: Chart, label: str) -> Markup:
        """Return the place where a chart is drawn. `label` is read aloud."""
        number = str(len(self.added))
        self.added.append(chart)
        height = f"height:{chart.height}px"
        return tag("div", class_="plot", data_chart=number, style=height, role="img", aria_label=label, tabindex="0")

    def panel(self, title: str, chart: Chart, words: str, keys: Child = None, *, note: str = "") -> Markup:
        """Return a chart with its title, its legend and a caption. A `note` replaces the unit beside the title."""
        unit = "" if chart.unit == "share" else chart.unit
        heading = tag("h3", title, tag("span", f" {note or unit}", class_="unit"))
        place = self.add(chart, f"{title}: {words}")
        return tag("figure", heading, keys, place, tag("figcaption", words), class_="panel")

    def script(self) -> Markup:
        """Return the data of all charts."""
        return json_script("chart-data", msgspec.json.encode(self.added, enc_hook=_rounded).decode())


def _rounded(values: Floats) -> list[float]:
    largest = float(np.nanmax(np.abs(values), initial=0.0)) or 1.0
    places = max(_DIGITS - 1 - floor(log10(largest)), 0)
    rounded: list[float] = values.round(places).tolist()
    return rounded
