"""Decide whether the poor backtest of some changed workloads could change a verdict."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from statistics import fmean
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.changed_fields import is_lower
from stowplan_autoscaling.cosim.loading.queries.replicas import replica_bounds
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.backtest import BacktestFigure
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.diff.effects import Changes

Runs = Sequence[Mapping[str, Footprint]]
"""The footprints of each seed's run, by workload."""

_LARGEST_ERROR: Final = 0.2
"""Real, identical clusters differ by up to 9% in one workload. Beyond twice that, the model itself is wrong."""
_SHARE_OF_EFFECT: Final = 0.5
_SHARE_OF_SIZE: Final = 0.05
_BUSY: Final = 0.9


def could_change_verdict(
    misfits: Sequence[BacktestFigure], change: Changes, candidate: LoadedSimulation, before: Runs, after: Runs
) -> bool:
    """Return whether the errors of these workloads could hide harm, or account for much of the change's effect."""
    if not before or not after:
        return True
    missed_cores = 0.0
    for figure in misfits:
        if figure.error is None or abs(figure.error) > _LARGEST_ERROR:
            return True
        factor = figure.recorded / figure.predicted
        old, new = _cores(before, figure.name), _cores(after, figure.name)
        grows_on_fixed_nodes = new > old and not candidate.pools
        if factor > 1 and (grows_on_fixed_nodes or _lacks_headroom(figure.name, factor, change, candidate, after)):
            return True
        missed_cores += abs(factor - 1) * max(old, new)
    old, new = (sum(_cores(runs, name) for name in change.workloads) for runs in (before, after))
    return missed_cores >= max(_SHARE_OF_EFFECT * abs(new - old), _SHARE_OF_SIZE * old)


def missed_peaks(baseline: LoadedSimulation, candidate: LoadedSimulation, before: Runs, after: Runs) -> Iterator[Gap]:
    """Yield a gap for each lower maximum that would cut a recorded peak which the replay does not reach."""
    if baseline.recording is None or not before or not after:
        return
    today = replica_bounds(baseline)
    for name, bounds in replica_bounds(candidate).items():
        if name not in today or name not in baseline.recording.columns or bounds.most is None:
            continue
        if not is_lower(bounds.most, today[name].most):
            continue
        recorded = round(float(baseline.recording.columns[name].max()))
        old, new = (max(run.get(name, Footprint()).peak_replicas for run in runs) for runs in (before, after))
        if 0 < old <= bounds.most < new * recorded / old:
            reason = f"{name} had up to {recorded:,} replicas, and the replay reaches only {old:,}"
            yield new_gap("poor-backtest", reason, workloads=[name])


def _cores(runs: Runs, workload: str) -> float:
    return fmean(run.get(workload, Footprint()).cpu_requested for run in runs)


def _lacks_headroom(workload: str, factor: float, change: Changes, candidate: LoadedSimulation, runs: Runs) -> bool:
    """Return whether a workload could be harmed if its load were `factor` times that of the runs."""
    bounds = replica_bounds(candidate).get(workload)
    if bounds is None or any(workload in names for names in change.tightened.values()):
        return True
    for run in runs:
        own = run.get(workload, Footprint())
        reaches_maximum = bounds.most is not None and factor * own.peak_replicas > bounds.most
        if reaches_maximum or factor * own.cpu_used > _BUSY * own.cpu_requested:
            return True
    return False


def is_evicted_more(workload: str, before: Runs, after: Runs) -> bool:
    """Return whether a workload loses more pods to evictions with a change than in any run without it."""
    old, new = ([run[workload].evictions if workload in run else 0 for run in runs] or [0] for runs in (before, after))
    return fmean(new) > max(old)
