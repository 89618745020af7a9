"""Build the section "Who costs what": cost over time, and cost and idle requests in tables."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.allocation import OTHERS, UNALLOCATED, Share
from stowplan_autoscaling.questions.answer import cost_tables
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport
from stowplan_scheduler.timestamps import format_time, parse_time

from . import palette
from .charts import Chart, Charts, Series, Style, clock
from .markup import Child, Markup, key, legend, table, tag
from .sections import Tab, section, tabs

ROWS: Final = 15
ALL_ROWS: Final = 1000


def build(comparison: ComparisonReport, charts: Charts) -> Markup:
    """Return the section, which opens with the candidate that the verdict is about."""
    first = cost_tables.shown_candidate(comparison)
    candidates = sorted(comparison.candidates, key=lambda each: each is not first)
    shown = [Tab(each.name, _tables(comparison, each, is_first=each is first)) for each in candidates]
    changes = f' Differences from "{comparison.baseline}" are in brackets.' if len(shown) > 1 else ""
    if len(shown) > 1 and comparison.backtest is not None:
        changes += " The amounts begin from the recorded bill, so their sum can differ from the simulated cost above."
    box = tag("input", type="checkbox", class_="share-out")
    share_out = tag("p", tag("label", box, " Share out the unallocated cost, in proportion to each row's own"))
    return section(
        "costs",
        "Who costs what",
        "Pods pay for the share of their node's CPU and memory that they request, and in a real cluster also for "
        "what they use above that. The rest is unallocated. "
        f"Idle is requested and not used. Amounts are means over the window.{changes}",
        _over_time(comparison, [one for one in comparison.candidates if one.is_baseline or one is first], charts),
        share_out if comparison.currency and cost_tables.tables_of(first) else None,
        tabs("costs", shown, group="costs") if len(shown) > 1 else shown[0].content,
    )


# ---- over time -------------------------------------------------------------------------------------------------------


def _over_time(comparison: ComparisonReport, candidates: list[CandidateReport], charts: Charts) -> Child:
    """Return a stacked chart for each candidate, all with one scale."""
    colours = palette.of_namespaces(comparison)
    stacks = {
        one.name: _stack(one.allocation.over_time, colours)
        for one in candidates
        if one.allocation is not None and one.allocation.over_time
    }
    if not stacks:
        return None
    axis = clock(comparison.start, comparison.duration)
    unit = f"{comparison.currency} a month"
    panels = []
    for name, stack in stacks.items():
        areas = [
            Series(name=part, colour=colours.get(part, palette.OTHERS), values=curve, style=_style(part))
            for part, curve in stack.items()
        ]
        total = np.sum(list(stack.values()), axis=0)
        words = (
            f"From {total.min():,.0f} to {total.max():,.0f} {unit}, and {total.mean():,.0f} on average. Times are UTC."
        )
        title = f"Cost over time: {name}" if len(comparison.candidates) > 1 else "Cost over time"
        chart = Chart(axis=axis, unit=unit, series=areas, scale="monthly cost", height=210)
        panels.append(charts.panel(title, chart, words, note=f"{unit}, at each moment's rate"))
    parts = dict.fromkeys(part for stack in stacks.values() for part in stack)
    keys = [key(colours.get(part, palette.OTHERS), part, _style(part)) for part in parts]
    figures = [_curve_table(comparison, name, stack) for name, stack in stacks.items()]
    return [
        tag("div", panels, class_="grid wide"),
        legend(tag("span", "From the bottom:", class_="unit"), keys),
        tag("details", tag("summary", "The chart as a table"), figures),
    ]


def _style(part: str) -> Style:
    return "hatch" if part == UNALLOCATED else "area"


def _stack(curves: Mapping[str, tuple[float, ...]], colours: Mapping[str, str]) -> dict[str, Floats]:
    """Return the curves from the bottom up: the namespaces that have a colour, the others, and the unallocated room."""
    stack = {name: np.array(curves[name]) for name in colours if name in curves}
    if others := [curve for name, curve in curves.items() if name not in colours and name != UNALLOCATED]:
        stack[OTHERS] = np.sum(others, axis=0)
    return stack | {UNALLOCATED: np.array(curves[UNALLOCATED])}


def _curve_table(comparison: ComparisonReport, candidate: str, stack: Mapping[str, Floats]) -> Child:
    points = np.array(list(stack.values())).T
    start, step = parse_time(comparison.start), comparison.duration / len(points)
    rows = [
        [format_time(start + round(index * step) * 10**9), *(f"{cost:,.0f}" for cost in (*costs, costs.sum()))]
        for index, costs in enumerate(points)
    ]
    return [tag("h3", candidate), table(["from", *stack, "total"], rows, label=f"Cost over time: {candidate}")]


# ---- tables ----------------------------------------------------------------------------------------------------------


def _tables(comparison: ComparisonReport, candidate: CandidateReport, *, is_first: bool) -> Child:
    parts: list[Child] = []
    for each in cost_tables.tables_of(candidate):
        head, title = cost_tables.head(comparison, each), f"By {each.by}"
        parts += [tag("h3", title), table(head, _rows(comparison, each, ROWS), label=title)]
        if len(each.shares) > ROWS + 1 and (is_first or candidate.is_baseline):
            rows = table(head, _rows(comparison, each, ALL_ROWS), label=f"{title}, in full")
            parts.append(tag("details", tag("summary", f"All {len(each.shares) - 1:,}"), rows))
    return parts or tag("p", "No run with a workload has finished.", class_="empty")


def _rows(comparison: ComparisonReport, costs: cost_tables.CostTable, most: int) -> list[list[Child]]:
    """Return the rows with two costs each, of which the page shows one: as it is, and with the unallocated room."""
    rows: list[list[Child]] = [[*row] for row in cost_tables.cells(comparison, costs, most)]
    if not comparison.currency:
        return rows
    *shares, unallocated = costs.shares
    now = _factor(unallocated.monthly, sum(share.monthly for share in shares))
    before = _factor(_before(unallocated), sum(map(_before, shares)))
    for row, share in zip(rows, [*cost_tables.shown_shares(costs, most), Share(name=UNALLOCATED)], strict=True):
        monthly = share.monthly * now
        shared = replace(share, monthly=monthly, monthly_change=monthly - _before(share) * before)
        row[1] = [tag("span", row[1], class_="own"), tag("span", cost_tables.cost_of(shared), class_="shared")]
    return rows


def _before(share: Share) -> float:
    return share.monthly - share.monthly_change


def _factor(unallocated: float, allocated: float) -> float:
    return 1 + unallocated / allocated if allocated else 1.0
