"""The section "Packing": how full nodes were by pool, and what was stranded."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import numpy as np

from stowplan_autoscaling.cosim.results.records import PoolSample
from stowplan_autoscaling.cosim.results.report import PoolReport
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import palette
from .amounts import amount, listed, short
from .charts import Chart, Charts, Style, clock, legend_of
from .charts import Series as Curve
from .curves import Keep, Series, largest, read_series
from .markup import Child, Markup, table, tag
from .runs import CandidateRuns
from .sections import Tab, picker, section, tabs
from .timeline import pool_name

POOLS: Final = 8

ALL: Final = "all pools"
_RESOURCES: Final = ("cpu", "memory")
_COLUMNS: Final[dict[str, Keep]] = {
    f"{resource}_{part}": "mean" for resource in _RESOURCES for part in ("used", "requested", "allocatable", "stranded")
}
_PARTS: Final[tuple[tuple[str, str, Style], ...]] = (
    ("requested", palette.REQUESTED, "pale"),
    ("used", palette.USED, "line"),
    ("stranded", palette.STRANDED, "hatch"),
)


def build(comparison: ComparisonReport, runs: Sequence[CandidateRuns], charts: Charts) -> Markup:
    """The section."""
    series = {
        one.name: read_series(one.shown.folder, PoolSample, "pool", _COLUMNS, comparison.duration)
        for one in runs
        if one.shown is not None
    }
    sizes: dict[str, float] = {}
    for these in series.values():
        for name in these.names:
            sizes[name] = max(sizes.get(name, 0.0), float(np.nansum(these.of(name, "cpu_allocatable"))))
    pools = largest(sizes, POOLS)
    choices = (ALL, *pools) if len(pools) > 1 else pools
    if not series:
        return section("packing", "Packing", "No run can be read.")
    content: list[Child] = []
    if choices:
        shown = []
        for name, these in series.items():
            options = {pool_name(pool): _over_time(comparison, these, pool, charts) for pool in choices}
            shown.append(Tab(name, picker("pool", "Nodes of", options)))
        content.append(tabs("packing", shown, group="candidate"))
    if len(sizes) > POOLS:
        content.append(
            tag("p", f"Of {len(sizes):,} node pools the {POOLS} with the most CPU are shown.", class_="note")
        )
    content.append(_pool_table(runs, comparison.currency, is_estimate=comparison.is_estimate))
    return section(
        "packing",
        "Packing",
        "Pod requests and usage as a share of allocatable. Stranded capacity is free capacity on nodes where no "
        "typical pod fits, because another resource is exhausted.",
        *content,
    )


# ---- over time -----------------------------------------------------------------------------------------------------


def _over_time(comparison: ComparisonReport, these: Series, pool: str, charts: Charts) -> Child:
    axis = clock(comparison.start, comparison.duration)
    panels = []
    for resource, title in (("cpu", "CPU"), ("memory", "Memory")):
        curves = [
            Curve(name=part, colour=colour, values=_share(these, pool, resource, part), style=style)
            for part, colour, style in _PARTS
        ]
        chart = Chart(axis=axis, unit="share", times=these.times, series=curves, top=1.0)
        means = [f"{amount(_mean(these, pool, resource, part), 'share')} {part}" for part, _, _ in _PARTS]
        words = f"{pool_name(pool)}: on average {', '.join(means)}."
        panels.append(charts.panel(f"{title} as a share of allocatable", chart, words, legend_of(chart)))
    return panels


def _column(these: Series, name: str, resource: str, part: str) -> Floats:
    return these.total(f"{resource}_{part}") if name == ALL else these.of(name, f"{resource}_{part}")


def _mean(these: Series, name: str, resource: str, part: str) -> float:
    """A part of all that was allocatable over the run, as in the table of metrics."""
    whole = np.nansum(_column(these, name, resource, "allocatable"))
    return float(np.nansum(_column(these, name, resource, part)) / whole) if whole else 0.0


def _share(these: Series, name: str, resource: str, part: str) -> Floats:
    """A part of what is allocatable; nothing where there is no node."""
    whole = _column(these, name, resource, "allocatable")
    return np.divide(_column(these, name, resource, part), whole, out=np.full_like(whole, np.nan), where=whole > 0)


# ---- pools ---------------------------------------------------------------------------------------------------------


def _pool_table(runs: Sequence[CandidateRuns], currency: str, *, is_estimate: bool) -> Child:
    rows: list[list[Child]] = []
    for one in runs:
        if one.shown is None:
            continue
        for pool in one.shown.summary.pools:
            rows.append([f"{one.name}: {pool_name(pool.pool)}", *_pool_cells(pool, currency)])
    if not rows:
        return None
    head = ["candidate: pool", "nodes: mean (max)", "node-hours", "estimated cost" if is_estimate else "cost"]
    head += [f"{resource} {part}" for resource in _RESOURCES for part in ("requested", "used", "stranded")]
    head.append("added, removed")
    return (tag("h3", "Each pool"), table(head, rows, label="Node pools"))


def _pool_cells(pool: PoolReport, currency: str) -> list[Child]:
    def bar(share: float, colour: str) -> Markup:
        width = f"width:{min(max(share, 0.0), 1.0) * 100:.1f}%;--c:{colour}"
        return tag("span", tag("i", style=width), amount(share, "share"), class_="meter")

    lost = [f"{pool.failed:,} failed"] if pool.failed else []
    lost += [f"{pool.interrupted:,} interrupted"] if pool.interrupted else []
    return [
        f"{short(pool.nodes.mean)} ({short(pool.nodes.maximum)})",
        short(pool.node_hours),
        amount(pool.cost, currency) if pool.cost else amount(None, ""),
        bar(pool.cpu_requested.mean, palette.REQUESTED),
        bar(pool.cpu_used.mean, palette.USED),
        bar(pool.cpu_stranded.mean, palette.STRANDED),
        bar(pool.memory_requested.mean, palette.REQUESTED),
        bar(pool.memory_used.mean, palette.USED),
        bar(pool.memory_stranded.mean, palette.STRANDED),
        f"{pool.started:,}, {pool.ended:,}" + (f" ({listed(lost)})" if lost else ""),
    ]
