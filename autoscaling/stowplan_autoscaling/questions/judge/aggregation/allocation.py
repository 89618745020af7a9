"""This module adds up a candidate's costs by workload, by namespace and by a label."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.queries.labels import BY_NAMESPACE, cost_labels
from stowplan_autoscaling.cosim.results.allocation import (
    COST_POINTS,
    NO_LABEL,
    OTHERS,
    UNALLOCATED,
    Allocation,
    Share,
    idle_of,
    split_bill,
    sum_of,
)
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.runs.measuring import Measures
    from stowplan_autoscaling.questions.runs.storage.comparison import Band


_CURVES: Final = 8


class Rows(NamedTuple):
    """The shares of workloads, each with its value of the label or "". `curves` has the rates by namespace."""

    shares: Sequence[tuple[Share, str]]
    monthly: float
    curves: Mapping[str, Floats]
    used: Mapping[str, tuple[float, float]] = {}
    """The cores and bytes that each workload used in the runs."""

    def costs(self) -> dict[str, float]:
        """Return what each workload of the runs costs a month."""
        return {share.name: rounded(share.monthly) for share, _ in self.shares}


def simulated_rows(loaded: LoadedSimulation, runs: Sequence[Measures], label: str, bands: Mapping[str, Band]) -> Rows:
    """Return the means over the seeds. Costs are scaled to add up to that of `bands`, which the verdict quotes."""
    values = _label_values(loaded, label) if label else {}
    spent = sum(map(_settled_cost, runs))
    monthly = bands["costPerMonth"].median if "costPerMonth" in bands else 0.0
    shares, used = [], {}
    for name in sorted({name for run in runs for name in run.footprints}):
        own = [run.footprints[name] for run in runs if name in run.footprints]
        cost, cpu, cpu_used, memory, memory_used = (
            sum(getattr(each, part) for each in own) / len(runs)
            for part in ("cost", "cpu_requested", "cpu_used", "memory_requested", "memory_used")
        )
        share = Share(
            name=name,
            monthly=monthly * cost * len(runs) / spent if spent else 0.0,
            gpus_requested=sum(footprint.gpus_requested for footprint in own) / len(runs),
            cpu_requested=cpu,
            cpu_idle=idle_of(cpu, cpu_used),
            memory_requested=memory,
            memory_idle=idle_of(memory, memory_used),
        )
        shares.append((share, values.get(name) or values.get(f"Namespace {_namespace(name)}", "")))
        used[name] = cpu_used, memory_used
    return Rows(shares, monthly, _mean_curves(runs), used)


def allocation_of(rows: Rows, label: str, baseline: Allocation | None = None) -> Allocation:
    """Return the allocation, with its changes against that of the baseline."""
    rest = Share(name=UNALLOCATED, monthly=rows.monthly - sum(share.monthly for share, _ in rows.shares))
    namespaces = [(share, _namespace(share.name)) for share, _ in rows.shares]
    workloads = [(share, share.name) for share, _ in rows.shares]
    values = [(share, value or NO_LABEL) for share, value in rows.shares]
    if label == BY_NAMESPACE and not any(value for _, value in rows.shares):
        values = namespaces
    by_workload = _grouped(workloads, rest, baseline.by_workload if baseline else None)
    return Allocation(
        by_namespace=_grouped(namespaces, rest, baseline.by_namespace if baseline else None),
        by_workload=by_workload,
        label=label,
        by_label=_grouped(values, rest, baseline.by_label if baseline else None) if label else (),
        over_time=_over_time(rows.curves),
        bill=split_bill(by_workload),
    )


def _mean_curves(runs: Sequence[Measures]) -> dict[str, Floats]:
    means: dict[str, Floats] = defaultdict(lambda: np.zeros(COST_POINTS))
    for run in runs:
        if not run.namespace_costs:
            return {}
        for name, curve in run.namespace_costs.items():
            means[name] += np.array(curve) / len(runs)
    return dict(means)


def _over_time(curves: Mapping[str, Floats]) -> dict[str, tuple[float, ...]]:
    """Return the cost curves. The smaller namespaces share one."""
    shown = dict(curves)
    namespaces = sorted(curves.keys() - {UNALLOCATED}, key=lambda name: (-curves[name].sum(), name))
    if others := namespaces[_CURVES:]:
        shown[OTHERS] = np.sum([shown.pop(name) for name in others], axis=0)
    return {name: tuple(curve.round(2).tolist()) for name, curve in sorted(shown.items())}


def _label_values(loaded: LoadedSimulation, label: str) -> dict[str, str]:
    return {name: str(labels[label]) for name, labels in cost_labels(loaded).items() if label in labels}


def _namespace(workload: str) -> str:
    return Key.parse(workload).namespace


def _settled_cost(run: Measures) -> float:
    """Return a run's cost without the spare nodes that its transition removes."""
    cost = run.values.get("cost", 0.0)
    if run.transition is None:
        return cost
    allocated = sum(footprint.cost for footprint in run.footprints.values())
    return max(cost * min(run.transition.capacity_ratio, 1.0), allocated)


def _grouped(shares: Sequence[tuple[Share, str]], rest: Share, baseline: Sequence[Share] | None) -> tuple[Share, ...]:
    before = {each.name: each for each in baseline or ()}
    # What the candidate removes keeps its row, so that the changes add up as well.
    groups: dict[str, list[Share]] = defaultdict(list, {name: [] for name in before})
    for share, group in (*shares, (rest, UNALLOCATED)):
        groups[group].append(share)
    rows = [sum_of(name, members) for name, members in groups.items()]
    if baseline is not None:
        rows = [_against(row, before) for row in rows]
    return tuple(sorted(rows, key=lambda row: (row.name == UNALLOCATED, -row.monthly, -row.cpu_requested, row.name)))


def _against(row: Share, baseline: Mapping[str, Share]) -> Share:
    before = baseline.get(row.name) or Share(name=row.name)
    return replace(
        row,
        monthly_change=rounded(row.monthly - before.monthly),
        cpu_requested_change=rounded(row.cpu_requested - before.cpu_requested),
        memory_requested_change=rounded(row.memory_requested - before.memory_requested),
        cpu_idle_change=rounded((row.cpu_idle or 0.0) - (before.cpu_idle or 0.0)),
        memory_idle_change=rounded((row.memory_idle or 0.0) - (before.memory_idle or 0.0)),
    )
