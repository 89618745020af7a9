"""All candidates in one figure for each number: a line for the median over the seeds, and a band around it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.questions.answer.cost_tables import shown_candidate
from stowplan_autoscaling.questions.judge.aggregation.changed_curves import READY, UTILIZATION
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, CurveReport

from . import palette
from .amounts import listed, short
from .charts import Chart, Charts, Series, Values, clock, legend_of
from .harm import Harm
from .markup import Child, key, legend, tag
from .sections import candidate_keys, picker

_OVERVIEW: Final = ("ready", "pending", "nodes", "cost", "cpuRequested", "cpuUsed")
_TITLES: Final = {"cpuRequested": "CPU requested, share of allocatable", "cpuUsed": "CPU used, share of allocatable"}
_SHARES: Final = {"cpuRequested": "requested.cpu", "cpuUsed": "used.cpu"}
"""The metric of each curve that is a share."""
_VISIBLE: Final = 0.01
"""Two curves that differ by a smaller share look like one."""

_Curves = dict[str, CurveReport]
"""A curve of each candidate that has it."""


def overview(comparison: ComparisonReport, services: Sequence[str], charts: Charts) -> Child:
    """A figure for each curve, a line and a band for each candidate."""
    panels: list[Child] = []
    if any(_curves(comparison, f"served.{name}") for name in services):
        panels.append(picker("service", "Demand", {name: _served(comparison, name, charts) for name in services}))
    for name in _OVERVIEW:
        curves = _curves(comparison, name)
        if not curves:
            continue
        first = next(iter(curves.values()))
        title = _TITLES.get(name) or first.title.capitalize()
        note = f"{first.unit}, estimated" if name == "cost" and comparison.is_estimate else ""
        caption = _share_words(comparison, _SHARES[name]) if name in _SHARES else _overlay_words(curves)
        panels.append(charts.panel(title, _overlay(comparison, curves), caption, note=note))
    if not panels:
        return tag("p", "There are no curves: no run has finished.", class_="empty")
    entries = candidate_keys(comparison)
    if services:
        entries.append(key(palette.OFFERED, "offered", "dashes"))
    return (legend(*entries), *panels)


def _served(comparison: ComparisonReport, service: str, charts: Charts) -> Child:
    """Return the panel of what each candidate serves of one entry of spec.demand, and of the first one's demand."""
    served = _curves(comparison, f"served.{service}")
    demand = next(iter(_curves(comparison, f"demand.{service}").values()), None)
    if not served or demand is None:
        return tag("p", f"Only the tabs of the candidates have the demand of {service}.", class_="empty")
    offered = Series(name="offered", colour=palette.OFFERED, values=demand.median, style="dashes")
    chart = _overlay(comparison, served, offered)
    title = f"Demand and what is served: {service}"
    return charts.panel(title, chart, _overlay_words(served), note=demand_unit(comparison, service))


def before_and_after(comparison: ComparisonReport, harm: Harm | None, charts: Charts) -> Child:
    """Return a chart of the baseline and the best candidate: harm, or else what the change governs, or the cost."""
    if harm is not None:
        # Any other chart could make the change look better than it is.
        panels = [_curve_panel(comparison, each, _contrast_words(each), charts) for each in harm.charts]
        return tag("div", panels) if panels else None
    subject = Subject(comparison, shown_candidate(comparison))
    best = subject.candidate.name
    names = list(dict.fromkeys((comparison.baseline, best)))
    wanted = [READY]
    if subject.changes_autoscalers:
        wanted += ["replicas", "ready"]
    elif subject.has_moved("podsWaited"):
        wanted.append("pending")
    found = [_curves(comparison, name) for name in (*wanted, "cost", "nodes", "ready", "cpuRequested")]
    pairs = [{name: curves[name] for name in names} for curves in found if all(name in curves for name in names)]
    if not pairs:
        return None
    curves = next((each for each in pairs if _differ(each[comparison.baseline], each[best])), pairs[0])
    shown = [curves]
    utilization = _curves(comparison, UTILIZATION)
    if curves[best].name == READY and all(name in utilization for name in names):
        shown.append({name: utilization[name] for name in names})
    return tag("div", *(_curve_panel(comparison, each, _overlay_words(each), charts) for each in shown))


def _curve_panel(comparison: ComparisonReport, curves: _Curves, words: str, charts: Charts) -> Child:
    """Return the panel of one curve. The baseline comes first in `curves`."""
    names = list(curves)
    first = curves[names[-1]]
    title = _TITLES.get(first.name) or first.title[0].upper() + first.title[1:]
    if len(names) > 1 and curves[comparison.baseline].median == first.median:
        words += " The two lines coincide."
    chart = _overlay(comparison, curves)
    return charts.panel(title, chart, words, legend_of(chart))


def _differ(before: CurveReport, after: CurveReport) -> bool:
    distance = sum(abs(new - old) for old, new in zip(before.median, after.median, strict=False))
    return distance > _VISIBLE * sum(before.median)


def demand_unit(comparison: ComparisonReport, service: str) -> str:
    """Return the unit of an entry of spec.demand. Recorded usage is in cores, and all else is a rate."""
    units = {curve.unit for curve in _curves(comparison, f"demand.{service}").values()}
    return "cores" if "cores" in units else "per second"


def _curves(comparison: ComparisonReport, name: str) -> _Curves:
    return {
        one.name: curve for one in comparison.candidates for curve in one.curves if curve.name == name and curve.median
    }


def _overlay(comparison: ComparisonReport, curves: _Curves, *more: Series) -> Chart:
    colours = palette.of_candidates(comparison)
    series = [candidate_series(name, colours[name], one.median, one.low, one.high) for name, one in curves.items()]
    unit = next(iter(curves.values())).unit
    return Chart(axis=clock(comparison.start, comparison.duration), unit=unit, series=[*series, *more])


def candidate_series(name: str, colour: str, median: Values, low: Values, high: Values) -> Series:
    """Return a candidate's line with its band. The low-ranked candidates share a colour, and get only a line."""
    if colour == palette.OTHERS:
        return Series(name="", colour=colour, values=median)
    return Series(name=name, colour=colour, values=median, low=low, high=high)


def _overlay_words(curves: dict[str, CurveReport]) -> str:
    """What a curve shows, in a line. Its steps are means, so the highest one is no peak."""
    parts: list[str] = []
    for name, curve in curves.items():
        mean = sum(curve.median) / len(curve.median)
        parts.append(f"{short(mean, curve.unit)} ({name})")
    return f"mean over time: {listed(parts, len(palette.CANDIDATES))}."


def _contrast_words(curves: _Curves) -> str:
    """Return where two curves of one seed differ most. Their means would seem to contradict the verdict's figures."""
    before, after = (curve.median for curve in curves.values())
    step = max(range(len(before)), key=lambda index: abs(after[index] - before[index]))
    parts = [f"{short(curve.median[step], curve.unit)} ({name})" for name, curve in curves.items()]
    return f"where the two differ most: {listed(parts)}."


def _share_words(comparison: ComparisonReport, metric: str) -> str:
    """Not the mean of the curve, in which an hour of one node would count as much as one of a hundred."""
    parts = [
        f"{short(one.metrics[metric].median, 'share')} ({one.name})"
        for one in comparison.candidates
        if metric in one.metrics
    ]
    return f"added up over the run: {listed(parts, len(palette.CANDIDATES))}."
