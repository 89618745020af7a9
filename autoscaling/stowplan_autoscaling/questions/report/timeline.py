"""The section "Over time": demand, pods, nodes and cost of each candidate on one axis, and all candidates together."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from stowplan_autoscaling.cosim.results.records import ClusterSample, PoolSample, ServiceSample, WorkloadSample
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import palette
from .amounts import amount, short
from .charts import Chart, Charts, Style, clock, legend_of
from .charts import Series as Curve
from .curves import MAX_POINTS, Keep, Series, largest, read_series
from .markup import Child, Markup, key, legend, tag
from .overview import demand_unit, overview
from .runs import CandidateRuns, RunFolder
from .sections import Tab, picker, section, tabs

SERVICES: Final = 6
WORKLOADS: Final = 8
POOLS: Final = 8
"""So many can be chosen or told apart: the largest of the baseline."""

ALL: Final = "all workloads"
OTHER: Final = "other pools"

_THINNED: Final = (
    f"Series of more than {MAX_POINTS:,} points are downsampled to {MAX_POINTS:,} buckets. Each shows the mean for "
    "rates, the maximum for backlogs and pending pods, and the minimum for ready pods."
)

_SERVICE: Final[dict[str, Keep]] = {"offered": "mean", "served": "mean", "failed": "mean"}
_WORKLOAD: Final[dict[str, Keep]] = {
    "replicas": "highest",
    "ready": "lowest",
    "starting": "highest",
    "pending": "highest",
}
_POOL: Final[dict[str, Keep]] = {"ready": "highest", "starting": "highest", "leaving": "highest"}


@dataclass(frozen=True, slots=True)
class RunSeries:
    """What the section draws of one run."""

    candidate: CandidateRuns
    services: Series
    workloads: Series
    pools: Series
    cluster: Series


@dataclass(frozen=True, slots=True)
class Choices:
    """What is shown, the same for all candidates."""

    services: tuple[str, ...]
    workloads: tuple[str, ...]
    pools: tuple[str, ...]
    has_cost: bool
    notes: tuple[str, ...]


def build(comparison: ComparisonReport, runs: Sequence[CandidateRuns], charts: Charts) -> Markup:
    """The section."""
    series = [_read(one, one.shown, comparison) for one in runs if one.shown is not None]
    choices = _choose(series)
    shown = [Tab("All candidates", overview(comparison, choices.services, charts))]
    shown.extend(Tab(one.candidate.name, _details(comparison, one, choices, charts)) for one in series)
    seed = next((one.candidate.shown.seed for one in series if one.candidate.shown), None)
    notes = [
        "Drag across a chart to zoom in, and double-click to go back. All charts of the same period follow.",
        f"“All candidates” shows the median over the seeds, and their range from {_band_words(comparison)}. "
        + ("No run can be read." if seed is None else f"The tab of a candidate shows its run with seed {seed}."),
        _THINNED,
        *choices.notes,
    ]
    return section(
        "time",
        "Over time",
        "On one time axis: changes in demand, the pods that an autoscaler requests, the nodes that they wait for, "
        "and their cost.",
        tabs("time", shown, group="candidate"),
        tag("ul", [tag("li", note) for note in notes], class_="notes"),
    )


def _band_words(comparison: ComparisonReport) -> str:
    return "p5 to p95" if len(comparison.seeds) >= 20 else "min to max"


# ---- one candidate -------------------------------------------------------------------------------------------------


def _read(candidate: CandidateRuns, run: RunFolder, comparison: ComparisonReport) -> RunSeries:
    folder, duration = run.folder, comparison.duration
    workloads = read_series(folder, WorkloadSample, "workload", _WORKLOAD, duration)
    return RunSeries(
        candidate,
        read_series(folder, ServiceSample, "demand", _SERVICE, duration, since_before=True),
        replace(workloads, names=comparison.real_names.view(workloads.names)),
        read_series(folder, PoolSample, "pool", _POOL, duration),
        read_series(folder, ClusterSample, "", {"cost": "mean"}, duration),
    )


def _choose(series: Sequence[RunSeries]) -> Choices:
    services = _ranked(
        series, lambda one: one.services, lambda these, name: float(np.nansum(these.of(name, "offered")))
    )
    workloads = _ranked(series, lambda one: one.workloads, lambda these, name: _top(these.of(name, "replicas")))
    pools = _ranked(series, lambda one: one.pools, lambda these, name: float(np.nansum(these.of(name, "ready"))))
    notes = [
        f"Of {len(found):,} {what} the {limit} largest can be chosen ({how})."
        for found, limit, what, how in (
            (services, SERVICES, "entries of demand", "by total offered load"),
            (workloads, WORKLOADS, "workloads", "by replicas at their peak"),
            (pools, POOLS, "node pools", f"by node-hours; the rest are “{OTHER}”"),
        )
        if len(found) > limit
    ]
    return Choices(
        services=services[:SERVICES],
        workloads=(ALL, *workloads[:WORKLOADS]),
        pools=pools[:POOLS] if len(pools) <= POOLS else (*pools[:POOLS], OTHER),
        has_cost=any(one.cluster.total("cost").any() for one in series),
        notes=tuple(notes),
    )


def _ranked(
    series: Sequence[RunSeries], part: Callable[[RunSeries], Series], size: Callable[[Series, str], float]
) -> tuple[str, ...]:
    """The names in all runs, the largest of any run first."""
    sizes: dict[str, float] = {}
    for one in series:
        these = part(one)
        for name in these.names:
            sizes[name] = max(sizes.get(name, 0.0), size(these, name))
    return largest(sizes, len(sizes))


def _top(values: Floats) -> float:
    return float(np.nanmax(values)) if values.size and not np.isnan(values).all() else 0.0


def _pods(these: Series, name: str, column: str) -> Floats:
    return these.total(column) if name == ALL else np.nan_to_num(these.of(name, column))


def _details(comparison: ComparisonReport, one: RunSeries, choices: Choices, charts: Charts) -> Child:
    demand = {name: _demand(comparison, one.services, name, charts) for name in choices.services}
    pods = {name: _replicas(comparison, one.workloads, name, charts) for name in choices.workloads}
    has_nodes = comparison.scope.is_whole_cluster
    return [
        picker("service", "Demand", demand),
        picker("workload", "Workload", pods),
        _nodes(comparison, one.pools, choices.pools, charts) if choices.pools and has_nodes else None,
        _cost(comparison, one.cluster, charts) if choices.has_cost and has_nodes else None,
    ]


def _chart(comparison: ComparisonReport, these: Series, title: str, curves: Sequence[Curve], unit: str = "") -> Chart:
    """Return a chart that has the same scale as those with its title in the other candidates' tabs."""
    axis = clock(comparison.start, comparison.duration)
    return Chart(axis=axis, unit=unit, times=these.times, series=curves, scale=title)


def _demand(comparison: ComparisonReport, these: Series, name: str, charts: Charts) -> Markup:
    offered, served, failed = (these.of(name, column) for column in _SERVICE)
    curves = [
        Curve(name="offered", colour=palette.OFFERED, values=offered, style="dashes"),
        Curve(name="served", colour=palette.SERVED, values=served, style="pale"),
    ]
    if _top(failed):
        curves.append(Curve(name="failed", colour=palette.RED, values=failed))
    title = f"Demand and what is served: {name}"
    chart = _chart(comparison, these, title, curves, demand_unit(comparison, name))
    share = float(np.nansum(served) / np.nansum(offered)) if _top(offered) else None
    words = f"{amount(share, 'share')} of the demand served, at most {short(_top(offered), chart.unit)} offered."
    return charts.panel(title, chart, words, legend_of(chart))


def _replicas(comparison: ComparisonReport, these: Series, name: str, charts: Charts) -> Markup:
    wanted, ready, starting, pending = (_pods(these, name, column) for column in _WORKLOAD)
    curves = [
        Curve(name="replicas wanted", colour=palette.WANTED, values=wanted, style="dashes"),
        Curve(name="ready", colour=palette.READY, values=ready, style="pale"),
        Curve(name="starting", colour=palette.STARTING, values=starting, style="hatch"),
        Curve(name="pending without a node", colour=palette.PENDING, values=pending, style="area"),
    ]
    title = f"Pods of {name}"
    chart = _chart(comparison, these, title, curves)
    words = (
        f"at most {short(_top(wanted))} replicas wanted, {short(_top(ready))} ready and {short(_top(pending))} pending."
    )
    return charts.panel(title, chart, words, legend_of(chart))


_NODE_STYLES: Final[tuple[tuple[str, Style], ...]] = (("ready", "area"), ("starting", "hatch"), ("leaving", "pale"))


def _nodes(comparison: ComparisonReport, these: Series, pools: Sequence[str], charts: Charts) -> Markup:
    """Stacked: what is ready by pool, then what starts, then what is leaving."""
    members = {pool: [pool] for pool in pools}
    if OTHER in members:
        members[OTHER] = [name for name in these.names if name not in pools]
    curves = []
    for state, style in _NODE_STYLES:
        for index, pool in enumerate(pools):
            nodes = these.total(state, members[pool])
            name = f"{pool_name(pool)} {state}"
            if nodes.any():
                curves.append(Curve(name=name, colour=palette.of_pool(index), values=nodes, style=style))
    entries = [key(palette.of_pool(index), f"{pool_name(pool)} ready") for index, pool in enumerate(pools)]
    entries += [key(palette.GREY, "starting", "hatch"), key(palette.GREY, "terminating, still billed", "pale")]
    ready = these.total("ready")
    words = f"{short(float(ready.min()))} to {short(_top(ready))} ready" if ready.size else "no rows"
    words += f"; at most {short(_top(these.total('starting')))} starting at once."
    title = "Nodes by pool"
    return charts.panel(title, _chart(comparison, these, title, curves), words, legend(entries))


def pool_name(pool: str) -> str:
    """The pool "" is that of nodes which belong to none."""
    return pool or "no pool"


def _cost(comparison: ComparisonReport, these: Series, charts: Charts) -> Markup:
    rate = these.total("cost")
    title = "Cost per hour"
    unit = f"{comparison.currency}/h"
    chart = _chart(comparison, these, title, [Curve(name="cost", colour=palette.COST, values=rate, style="pale")], unit)
    end = f"{short(float(rate[-1]), unit)} at the end" if len(rate) else "no rows"
    note = f"{unit}, estimated" if comparison.is_estimate else ""
    return charts.panel(title, chart, f"at most {short(_top(rate), unit)}, {end}.", note=note)
