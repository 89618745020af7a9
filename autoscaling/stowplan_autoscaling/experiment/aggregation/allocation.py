"""This module adds up the footprints of a candidate's runs by workload, by namespace and by a label."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.experiment.judging.statistics import quantile
from stowplan_autoscaling.experiment.measures.run_tables import Floats
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.loading.queries.labels import BY_NAMESPACE, cost_labels
from stowplan_autoscaling.results.allocation import (
    COST_POINTS,
    OTHERS,
    UNALLOCATED,
    Allocation,
    Share,
    split_bill,
    sum_of,
)
from stowplan_autoscaling.results.levels import rounded

if TYPE_CHECKING:
    from stowplan_autoscaling.experiment.measuring import Measures
    from stowplan_autoscaling.loading.load import LoadedSimulation


_NO_LABEL: Final = "(no label)"
_CURVES: Final = 8


def allocation_of(
    loaded: LoadedSimulation, runs: Sequence[Measures], label: str, baseline: Allocation | None = None
) -> Allocation | None:
    """Return the allocation, with its changes against that of the baseline. Without runs there is none."""
    if not runs:
        return None
    shares = _shares(runs)
    values = _label_values(loaded, label) if label else {}

    def by_label(name: str) -> str:
        if label == BY_NAMESPACE and not values:
            return _namespace(name)
        return values.get(name) or values.get(f"Namespace {_namespace(name)}") or _NO_LABEL

    return Allocation(
        by_namespace=_grouped(shares, _namespace, baseline.by_namespace if baseline else None),
        by_workload=_grouped(shares, str, baseline.by_workload if baseline else None),
        label=label,
        by_label=_grouped(shares, by_label, baseline.by_label if baseline else None) if label else (),
        over_time=_over_time(runs),
        bill=split_bill(shares),
    )


def _over_time(runs: Sequence[Measures]) -> dict[str, tuple[float, ...]]:
    """Return the mean cost curves over the seeds. The smaller namespaces share one."""
    sums: dict[str, Floats] = defaultdict(lambda: np.zeros(COST_POINTS))
    for run in runs:
        if not run.namespace_costs:
            return {}
        for name, curve in run.namespace_costs.items():
            sums[name] += curve
    namespaces = sorted(sums.keys() - {UNALLOCATED}, key=lambda name: (-sums[name].sum(), name))
    for name in namespaces[_CURVES:]:
        sums[OTHERS] += sums.pop(name)
    return {name: tuple((curve / len(runs)).round(2).tolist()) for name, curve in sorted(sums.items())}


def _label_values(loaded: LoadedSimulation, label: str) -> dict[str, str]:
    return {name: str(labels[label]) for name, labels in cost_labels(loaded).items() if label in labels}


def _namespace(workload: str) -> str:
    return Key.parse(workload).namespace


def _settled_cost(run: Measures) -> float:
    """Return a run's cost without the spare nodes that its transition removes."""
    cost = run.values.get("cost", 0.0)
    if run.transition is None:
        return cost
    allocated = sum(footprint.cost for footprint in (run.footprints or {}).values())
    return max(cost * min(run.transition.capacity_ratio, 1.0), allocated)


def _shares(runs: Sequence[Measures]) -> list[Share]:
    """Return the means over the seeds. Costs are scaled to add up to the median, which the verdict quotes."""
    spent = sum(map(_settled_cost, runs))
    monthly = quantile([run.values.get("costPerMonth", 0.0) for run in runs], 0.5)
    shares = []
    for name in sorted({name for run in runs for name in run.footprints or ()}):
        own = [run.footprints[name] for run in runs if run.footprints and name in run.footprints]
        cost, cpu, cpu_used, memory, memory_used = (
            sum(getattr(each, part) for each in own) / len(runs)
            for part in ("cost", "cpu_requested", "cpu_used", "memory_requested", "memory_used")
        )
        shares.append(
            Share(
                name=name,
                monthly=monthly * cost * len(runs) / spent if spent else 0.0,
                gpus_requested=sum(footprint.gpus_requested for footprint in own) / len(runs),
                cpu_requested=cpu,
                cpu_idle=max(cpu - cpu_used, 0.0) if cpu_used or not cpu else None,
                memory_requested=memory,
                memory_idle=max(memory - memory_used, 0.0) if memory_used or not memory else None,
            )
        )
    return [*shares, Share(name=UNALLOCATED, monthly=monthly - sum(each.monthly for each in shares))]


def _grouped(
    shares: Sequence[Share], group_of: Callable[[str], str], baseline: Sequence[Share] | None
) -> tuple[Share, ...]:
    before = {each.name: each for each in baseline or ()}
    # What the candidate removes keeps its row, so that the changes add up as well.
    groups: dict[str, list[Share]] = defaultdict(list, {name: [] for name in before})
    for each in shares:
        groups[each.name if each.name == UNALLOCATED else group_of(each.name)].append(each)
    rows = [sum_of(name, members) for name, members in groups.items()]
    if baseline is not None:
        rows = [_against(row, before) for row in rows]
    return tuple(sorted(rows, key=lambda row: (row.name == UNALLOCATED, -row.monthly, -row.cpu_requested, row.name)))


def _against(row: Share, baseline: Mapping[str, Share]) -> Share:
    before = baseline.get(row.name) or Share(name=row.name)
    return replace(
        row,
        monthly_change=rounded(row.monthly - before.monthly),
        cpu_idle_change=rounded((row.cpu_idle or 0.0) - (before.cpu_idle or 0.0)),
        memory_idle_change=rounded((row.memory_idle or 0.0) - (before.memory_idle or 0.0)),
    )
