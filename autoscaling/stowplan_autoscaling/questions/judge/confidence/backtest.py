"""The backtest: how well the runs of the unchanged cluster reproduce what the real cluster did (spec.recording)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.demand.recording import COST, NODES, Recorded
from stowplan_autoscaling.cosim.loading.queries.node_prices import hourly_curve, priced_nodes
from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestCurve, BacktestDifference, BacktestFigure
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.prices.book import Offering, PricedNode
from stowplan_autoscaling.questions.runs.measures.queue_metrics import backlog_of, read_queues
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats, Held, number, read_rows
from stowplan_scheduler.timestamps import format_time

from .differences import find_difference
from .incident_backtest import missed_incidents
from .wait_backtest import backtest_waits

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

WORST_CURVES: Final = 5
"""So many workloads get a curve."""

_HOUR: Final = 3600
_REPLICAS: Final = "replicas"
_BOOTING: Final = "booting"
_FAR_OFF: Final = 0.05


def backtest_of(baseline: LoadedSimulation, folders: Sequence[str]) -> Backtest | None:
    """From the directories of the baseline's complete runs. None without a recording or without a run.

    It covers the time that was both recorded and simulated. Raises DamagedTableError.
    """
    recording = baseline.recording
    if recording is None or not folders:
        return None
    duration = min(baseline.spec.duration / 1e9, float(recording.seconds[-1]))
    workloads = [name for name in recording.columns if name not in {NODES, COST}]
    real = {name: _means(Held(recording.seconds, values), duration) for name, values in recording.columns.items()}
    runs = [_run(baseline, folder, set(workloads), duration) for folder in folders]
    for curves in (real, *runs):
        curves[_REPLICAS] = sum((curves[name] for name in workloads), _means(Held.of(()), duration))

    def compared(column: str, name: str, title: str, unit: str, rate: str) -> tuple[BacktestFigure, BacktestCurve]:
        recorded = rounded(float(real[column].mean()) * duration / _HOUR)
        predicted = rounded(float(np.median([run[column].mean() for run in runs])) * duration / _HOUR)
        error = rounded(predicted / recorded - 1) if recorded else None
        curve = np.median([run[column] for run in runs], axis=0)
        return (
            BacktestFigure(name=name, title=title, unit=unit, recorded=recorded, predicted=predicted, error=error),
            BacktestCurve(name=name, title=title, unit=rate, recorded=_shown(real[column]), predicted=_shown(curve)),
        )

    totals = [compared(_REPLICAS, "replicaHours", "replica-hours", "h", "pods")] if workloads else []
    if NODES in real:
        totals.append(compared(NODES, "nodeHours", "node-hours", "h", "nodes"))
    if COST in real and baseline.has_prices:
        totals.append(compared(COST, "cost", "cost", baseline.prices.currency, f"{baseline.prices.currency}/h"))
    each = [compared(name, name, name, "h", "pods") for name in workloads]
    each.sort(key=lambda pair: (-abs(pair[0].predicted - pair[0].recorded), pair[0].name))
    backlogs = list(_backlogs(baseline, recording, folders, duration))
    workers = [pair for pair in each[WORST_CURVES:] if pair[0].name in recording.backlogs]
    return Backtest(
        start=format_time(baseline.spec.start),
        duration=duration,
        totals=tuple(figure for figure, _ in totals),
        workloads=tuple(figure for figure, _ in each),
        curves=tuple(curve for _, curve in totals + each[:WORST_CURVES] + workers),
        waits=tuple(backtest_waits(baseline, folders, duration)),
        missed_incidents=tuple(missed_incidents(baseline, folders, duration)),
        backlogs=tuple(figure for figure, _ in backlogs),
        backlog_curves=tuple(curve for _, curve in backlogs),
        differences=tuple(_differences(baseline, totals, each, _pool_curves(recording, folders, duration), duration)),
        booting_cost=rounded(float(np.median([run[_BOOTING].mean() for run in runs]))),
    )


def _differences(
    baseline: LoadedSimulation,
    totals: Sequence[tuple[BacktestFigure, BacktestCurve]],
    workloads: Sequence[tuple[BacktestFigure, BacktestCurve]],
    pools: Sequence[BacktestCurve],
    duration: float,
) -> Iterator[BacktestDifference]:
    incidents = baseline.spec.recording.incidents if baseline.spec.recording else ()
    throttled = {incident.workload for incident in incidents if incident.throttled}
    parts = {"replicaHours": [curve for _, curve in workloads], "nodeHours": pools, "cost": pools}
    for figure, curve in (*totals, *workloads):
        if abs(figure.predicted - figure.recorded) > _FAR_OFF * figure.recorded:
            yield find_difference(curve, parts.get(figure.name, ()), duration, throttled)


def _pool_curves(recording: Recorded, folders: Sequence[str], duration: float) -> list[BacktestCurve]:
    """Return the recorded and the simulated nodes of each pool."""
    lives: dict[tuple[str, str], list[tuple[float, float]]] = defaultdict(list)
    for folder in folders if recording.pools else ():
        for pool, registered, ended in read_rows(folder, "nodes.csv", "pool", "registered", "ended"):
            if registered:
                lives[pool, folder].append((max(float(registered), 0.0), max(float(ended or duration), 0.0)))
    curves = []
    for pool, counts in recording.pools.items():
        real = _shown(_means(Held(recording.seconds, counts), duration))
        runs = [_means(Held.counting(lives[pool, folder]), duration) for folder in folders]
        predicted = _shown(np.median(runs, axis=0))
        curves.append(BacktestCurve(name=pool, title=pool, unit="nodes", recorded=real, predicted=predicted))
    return curves


def _backlogs(
    baseline: LoadedSimulation, recording: Recorded, folders: Sequence[str], duration: float
) -> Iterator[tuple[BacktestFigure, BacktestCurve]]:
    runs = [read_queues(folder, baseline) for folder in folders]
    for name in sorted(recording.backlogs.keys() & runs[0].keys()):
        real = _means(Held(recording.seconds, recording.backlogs[name]), duration)
        curves = [_means(backlog_of(run[name]), duration) for run in runs]
        recorded, predicted = rounded(float(real.mean())), rounded(float(np.median(np.mean(curves, axis=1))))
        error = rounded(predicted / recorded - 1) if recorded else None
        title, curve = f"mean backlog of {name}", _shown(np.median(curves, axis=0))
        yield (
            BacktestFigure(name=name, title=title, unit="count", recorded=recorded, predicted=predicted, error=error),
            BacktestCurve(
                name=name, title=f"Backlog of {name}", unit="messages", recorded=_shown(real), predicted=curve
            ),
        )


def _run(baseline: LoadedSimulation, folder: str, workloads: Collection[str], duration: float) -> dict[str, Floats]:
    """The curves of one run, by the recording's column."""
    points: dict[str, list[tuple[float, float]]] = defaultdict(list)
    last: dict[str, str] = {}
    for seconds, workload, replicas in read_rows(folder, "series/workloads.csv", "seconds", "workload", "replicas"):
        if last.get(workload) != replicas:
            last[workload] = replicas
            points[workload].append((float(seconds), number(replicas)))
    for seconds, nodes, cost in read_rows(folder, "series/cluster.csv", "seconds", NODES, COST):
        points[NODES].append((float(seconds), number(nodes)))
        points[COST].append((float(seconds), number(cost)))
    curves = {name: _means(Held.of(points[name]), duration) for name in (*workloads, NODES, COST)}
    # An instance is billed from its launch, but a recording sees it only once its Node exists.
    curves[_BOOTING] = _booting_cost(baseline, folder, duration)
    curves[COST] = np.maximum(curves[COST] - curves[_BOOTING], 0.0)
    return curves


def _booting_cost(baseline: LoadedSimulation, folder: str, duration: float) -> Floats:
    """Return what the instances that are launched and have no Node yet add to the hourly cost."""
    billed: dict[PricedNode, list[tuple[float, float]]] = defaultdict(list)
    seen: dict[PricedNode, list[tuple[float, float]]] = defaultdict(list)
    pooled = {name for pool in baseline.pools for name in pool.given}
    for name, node in priced_nodes(baseline).items():
        if name not in pooled:
            billed[node].append((0.0, duration))
            seen[node].append((0.0, duration))
    columns = "instance_type", "zone", "capacity_type", "price", "launched", "registered", "ended"
    for *offering, price, launched, registered, ended in read_rows(folder, "nodes.csv", *columns):
        if price and launched:
            node, end = PricedNode(Offering(*offering), float(price)), max(float(ended or duration), 0.0)
            billed[node].append((max(float(launched), 0.0), end))
            seen[node].append((max(float(registered or end), 0.0), end))
    if not billed:
        return _means(Held.of(()), duration)
    times = np.unique([0.0, *(time for spans in (*billed.values(), *seen.values()) for span in spans for time in span)])
    with_booting, without_booting = (
        hourly_curve(baseline.prices, {node: Held.counting(spans).at(times) for node, spans in lives.items()})
        for lives in (billed, seen)
    )
    return _means(Held(times, with_booting - without_booting), duration)


def _means(held: Held, duration: float) -> Floats:
    return np.array(held.curve(duration))


def _shown(values: Floats) -> tuple[float, ...]:
    return tuple(rounded(value) for value in values.tolist())
