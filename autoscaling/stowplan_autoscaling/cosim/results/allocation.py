"""Cost allocation as data: what each workload, namespace or team costs, and how much of its requests is idle."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from .levels import rounded
from .report import ReportPart

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.load.series import Floats

UNALLOCATED: Final = "(unallocated)"
"""The row for the capacity that no pod requests."""
NO_LABEL: Final = "(no label)"
OTHERS: Final = "(others)"
COST_POINTS: Final = 60
BYTES_PER_CORE: Final = 8 * 2**30
"""A core costs as much as this much memory."""


class Share(ReportPart, frozen=True, kw_only=True):
    """A share is one row. Amounts are means over the run, in cores and bytes; `monthly` is the cost of 730 hours.

    Idle is requested and not used, and None if the usage is not known. Each change is against the baseline.
    Held is what a real cluster's pods pay for: the larger of each container's request and use. `monthly_guessed` is
    the part of their cost for which the nodes were guessed. Both are 0 for a cluster that is made up.
    """

    name: str
    monthly: float = 0.0
    cpu_requested: float = 0.0
    cpu_idle: float | None = None
    memory_requested: float = 0.0
    memory_idle: float | None = None
    monthly_change: float = 0.0
    cpu_requested_change: float = 0.0
    memory_requested_change: float = 0.0
    cpu_idle_change: float = 0.0
    memory_idle_change: float = 0.0
    gpus_requested: float = 0.0
    cpu_held: float = 0.0
    memory_held: float = 0.0
    monthly_guessed: float = 0.0


def idle_of(requested: float, used: float) -> float | None:
    """Return the idle part of a request, or None if no use of it is known."""
    return max(requested - used, 0.0) if used or not requested else None


class BillSplit(ReportPart, frozen=True, kw_only=True):
    """A BillSplit says where the money of 730 hours goes. `requested` and `not_requested` add up to costPerMonth.

    `used` and `idle` add up to `requested`, and are None if no usage is known. `unmeasured` is the part of `used` that
    may be idle too: workloads without recorded usage, and those with GPUs.
    """

    requested: float
    not_requested: float
    used: float | None = None
    idle: float | None = None
    unmeasured: float = 0.0

    @property
    def total(self) -> float:
        """Return the whole bill."""
        return self.requested + self.not_requested


class Allocation(ReportPart, frozen=True, kw_only=True):
    """An allocation splits costPerMonth in three ways, each with the largest row first and `UNALLOCATED` last.

    `by_label` is empty unless a `label` was asked for. `over_time` has the monthly rate in each of `COST_POINTS` equal
    parts of the run: for the largest namespaces, `OTHERS` and `UNALLOCATED`.
    """

    by_namespace: tuple[Share, ...]
    by_workload: tuple[Share, ...]
    label: str = ""
    by_label: tuple[Share, ...] = ()
    over_time: dict[str, tuple[float, ...]] = {}
    bill: BillSplit | None = None
    """None without prices, and in results of releases up to 0.8."""


def idle_cost(workload: Share) -> float | None:
    """Return a workload's cost times the idle share of what it holds, or None if that is not known.

    A workload with GPUs pays for those, and their usage is not recorded.
    """
    cores, memory = max(workload.cpu_requested, workload.cpu_held), max(workload.memory_requested, workload.memory_held)
    has_cpu = bool(workload.cpu_requested) and workload.cpu_idle is not None
    has_memory = bool(workload.memory_requested) and workload.memory_idle is not None
    if workload.gpus_requested or not (has_cpu or has_memory):
        return None
    idle = (workload.cpu_idle or 0.0) * BYTES_PER_CORE + (workload.memory_idle or 0.0)
    return workload.monthly * idle / (cores * BYTES_PER_CORE + memory)


def split_bill(by_workload: Sequence[Share]) -> BillSplit | None:
    """Return the split of what these rows cost, `UNALLOCATED` among them, or None if they cost nothing."""
    workloads = [share for share in by_workload if share.name != UNALLOCATED]
    requested = sum(share.monthly for share in workloads)
    not_requested = sum(share.monthly for share in by_workload if share.name == UNALLOCATED)
    if requested + not_requested <= 0:
        return None
    # Rounding can leave a few cents below zero on nodes that are full.
    bill = BillSplit(requested=round(requested, 2), not_requested=round(max(not_requested, 0.0), 2))
    costs = [idle_cost(share) for share in workloads]
    if all(cost is None for cost in costs):
        return bill
    idle = round(sum(cost or 0.0 for cost in costs), 2)
    unmeasured = sum(share.monthly for share, cost in zip(workloads, costs, strict=True) if cost is None)
    return replace(bill, used=round(bill.requested - idle, 2), idle=idle, unmeasured=round(unmeasured, 2))


def sum_of(name: str, members: Sequence[Share]) -> Share:
    """Return one row for several."""
    return Share(
        name=name,
        monthly=rounded(sum(share.monthly for share in members)),
        monthly_change=rounded(sum(share.monthly_change for share in members)),
        gpus_requested=rounded(sum(share.gpus_requested for share in members)),
        cpu_requested=rounded(sum(share.cpu_requested for share in members)),
        cpu_held=rounded(sum(share.cpu_held for share in members)),
        memory_held=round(sum(share.memory_held for share in members)),
        monthly_guessed=rounded(sum(share.monthly_guessed for share in members)),
        cpu_idle=_idle([(share.cpu_requested, share.cpu_idle) for share in members]),
        cpu_idle_change=rounded(sum(share.cpu_idle_change for share in members)),
        memory_requested=round(sum(share.memory_requested for share in members)),
        memory_idle=_idle([(share.memory_requested, share.memory_idle) for share in members]),
        memory_idle_change=rounded(sum(share.memory_idle_change for share in members)),
        cpu_requested_change=rounded(sum(share.cpu_requested_change for share in members)),
        memory_requested_change=rounded(sum(share.memory_requested_change for share in members)),
    )


def _idle(amounts: Sequence[tuple[float, float | None]]) -> float | None:
    """Add up pairs of requested and idle amounts. A workload without requests says nothing about the others' usage."""
    requesting = [idle for requested, idle in amounts if requested]
    known = [idle for idle in requesting or [idle for _, idle in amounts] if idle is not None]
    return rounded(sum(known)) if known or not amounts else None


def with_unallocated(costs: Mapping[str, Sequence[float] | Floats], total: Floats) -> dict[str, tuple[float, ...]]:
    """Return the cost curves of the namespaces, and one for the rest of the total. Together they never exceed it."""
    allocated = sum((np.array(curve) for curve in costs.values()), np.zeros(len(total)))
    scale = np.divide(total, allocated, out=np.ones(len(total)), where=allocated > total)
    curves = {name: np.array(curve) * scale for name, curve in costs.items()}
    curves[UNALLOCATED] = np.maximum(total - allocated, 0.0)
    return {name: tuple(curve.round(2).tolist()) for name, curve in curves.items()}
