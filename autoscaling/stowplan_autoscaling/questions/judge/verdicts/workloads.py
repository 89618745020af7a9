"""Compare the size of single workloads before and after a change, each against its own backtest error."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from statistics import fmean
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from stowplan_autoscaling.questions.runs.storage.comparison import Doubt, WorkloadEffect, WorkloadSize

from .statistics import Sample, Weight, is_likely, weigh

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.backtest import Backtest
    from stowplan_autoscaling.questions.runs.measuring import Measures

_TOLERANCE: Final = 0.01


def workload_effects(
    workloads: Collection[str],
    seeds: Sequence[tuple[Measures, Measures]],
    old_costs: Mapping[str, float] | None,
    new_costs: Mapping[str, float] | None,
    backtest: Backtest | None,
) -> tuple[WorkloadEffect, ...]:
    """Return the effect on each workload that had pods. `seeds` pairs a candidate's runs with the baseline's."""
    if old_costs is None or new_costs is None:
        return ()
    errors = {figure.name: figure.error for figure in backtest.workloads} if backtest else {}
    effects = []
    for name in sorted(workloads):
        old = [_footprint(run, name) for _, run in seeds]
        new = [_footprint(run, name) for run, _ in seeds]
        if any(footprint.pods for footprint in (*old, *new)):
            effect = WorkloadEffect(
                workload=name,
                before=_size(old, old_costs.get(name, 0.0)),
                after=_size(new, new_costs.get(name, 0.0)),
                backtest_error=errors.get(name),
                doubt=_doubt([run.pods for run in old], [run.pods for run in new], errors.get(name) or 0.0),
            )
            effects.append(effect)
    return tuple(effects)


def has_fewer_replicas(effects: Sequence[WorkloadEffect], changed: Collection[str]) -> bool:
    """Return whether the `changed` workloads have fewer replicas, not counting those in doubt."""
    sure = [effect for effect in effects if effect.workload in changed and not effect.doubt]
    before, after = sum(effect.before.replicas for effect in sure), sum(effect.after.replicas for effect in sure)
    return after < (1 - _TOLERANCE) * before


def _footprint(run: Measures, workload: str) -> Footprint:
    return run.footprints.get(workload, Footprint())


def _size(runs: Sequence[Footprint], monthly: float) -> WorkloadSize:
    return WorkloadSize(
        replicas=rounded(fmean(run.pods for run in runs)),
        cpu=rounded(fmean(run.cpu_requested for run in runs)),
        memory=round(fmean(run.memory_requested for run in runs)),
        monthly=monthly,
    )


def _doubt(before: Sequence[float], after: Sequence[float], error: float) -> Doubt:
    replicas = Sample(before, after, _TOLERANCE * fmean(before))
    if weigh(replicas) is Weight.NONE:
        return ""
    if abs(replicas.rise) < abs(error) * fmean(before):
        return "backtest"
    # No seed is added for a single workload's size, so there are no repeated tests to allow for.
    return "" if is_likely(replicas) else "noise"
