"""Tell redundancy that a change takes away from the luck of where restarted pods land."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.inputs.spec.measures import LOSS_RISKS, NODE_RISK, ZONE_RISK, split_metric

from .statistics import Sample, Weight, is_likely, weigh

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.runs.executors.cell import Cell
    from stowplan_autoscaling.questions.runs.measuring import Measures

    from .case import Case

_ONE_SIDED: Final = 2
"""A reshuffle helps about as many workloads as it hurts. A trend is this many times the movement against it."""
_ALWAYS: Final = 0.95


def with_comparable_risks(runs: Mapping[Cell, Measures], baseline: str, goals: Collection[str]) -> dict[Cell, Measures]:
    """Return the runs with the risks of only those workloads that a candidate differs in, or that a goal names.

    A workload that is new, or never up in a run, has neither gained nor lost redundancy.
    """
    before = {cell.seed: _risks(run) for cell, run in runs.items() if cell.candidate == baseline}
    risks = {cell: before.get(cell.seed, {}) | _risks(run) for cell, run in runs.items()}
    kept = {name for cell in runs for name, old in before.get(cell.seed, {}).items() if risks[cell][name] != old}
    kept = {name for name in kept if all(name in own for own in risks.values())}
    # Replicas on one node are in one zone too, which need not be said again.
    for name in [name for name in kept if name.startswith(ZONE_RISK)]:
        of_node = name.replace(ZONE_RISK, NODE_RISK, 1)
        if all(own[name] == own[of_node] for own in risks.values()):
            kept.remove(name)
    kept.update(goals)
    comparable = {}
    for cell, run in runs.items():
        dropped = risks[cell].keys() - kept
        values = {name: value for name, value in (run.values | risks[cell]).items() if name not in dropped}
        comparable[cell] = replace(run, values=values)
    return comparable


def _risks(run: Measures) -> dict[str, float]:
    prefixes = tuple(f"{family}." for family in LOSS_RISKS)
    return {name: value for name, value in run.values.items() if name.startswith(prefixes)}


def weigh_risks(case: Case, family: str, samples: Mapping[str, Sample]) -> dict[str, Weight]:
    """Weigh one kind of risk, for each workload and for any total.

    Seeds hardly vary where the baseline's pods are, so they cannot measure this noise alone. Unless the change edits a
    workload's replicas or placement, its risk counts only as part of a trend that the change gives a reason for.
    """
    members = {name: sample for name, sample in samples.items() if name != family}
    direct = [name for name in members if case.explains_risk(case.workload_of(name), members[name].rise)]
    others = {name: sample for name, sample in members.items() if name not in direct}
    weights = dict.fromkeys(samples, Weight.NONE)
    weights |= {name: _consistent(members[name]) for name in direct}
    if others and case.may_pack_tighter:
        weights |= _of_trend(others)
    for name, sample in members.items():
        is_gain = sample.rise < 0 and weights[name] is not Weight.NONE
        if is_gain and case.is_spread_by_restart(case.workload_of(name), sample.rise):
            weights[name] = Weight.NONE
    if family in samples:
        weights[family] = weigh(samples[family])
    return weights


def _consistent(sample: Sample) -> Weight:
    """Return a sample's weight, which is none unless it is real or every seed has it."""
    weight = weigh(sample)
    if weight is Weight.REAL or (sample.is_unanimous and is_likely(sample)):
        return Weight.REAL
    return weight if weight is Weight.UNDECIDED and sample.is_unanimous else Weight.NONE


def _of_trend(samples: Mapping[str, Sample]) -> dict[str, Weight]:
    """Give the weight of the sum to the workloads that move with it."""
    total = Sample(
        [sum(seed) for seed in zip(*(sample.before for sample in samples.values()), strict=True)],
        [sum(seed) for seed in zip(*(sample.after for sample in samples.values()), strict=True)],
        max(sample.tolerance for sample in samples.values()),
    )
    against = sum(abs(sample.rise) for sample in samples.values() if sample.rise * total.rise < 0)
    if abs(total.rise) <= _ONE_SIDED * against:
        return {}
    moving = [
        name
        for name, sample in samples.items()
        if sample.rise * total.rise > 0 and weigh(sample) in {Weight.REAL, Weight.UNDECIDED}
    ]
    return dict.fromkeys(moving, _consistent(total))


def loss_prediction(case: Case, metric: str, share: float) -> str:
    """Return what would happen to a workload that is at risk for this share of the time."""
    workload, place = case.workload_of(metric), "node" if split_metric(metric)[0] == NODE_RISK else "zone"
    time = "" if share > _ALWAYS else f" for {share:.0%} of the time"
    if case.needs.get(workload, 1) > 1:
        return f"{workload} would not survive the loss of a {place}{time}"
    return f"all pods of {workload} would be {'on' if place == 'node' else 'in'} one {place}{time}"


def loss_clause(metric: str, before: float, after: float, *, is_undecided: bool) -> str:
    """Return the text of a ruling on one workload's risk."""
    family, workload = split_metric(metric)
    verb = "may leave" if is_undecided else "leaves"
    place = "node" if family == NODE_RISK else "zone"
    return f"{verb} {workload} unable to survive the loss of a {place} for {after:.0%} of the time (was {before:.0%})"
