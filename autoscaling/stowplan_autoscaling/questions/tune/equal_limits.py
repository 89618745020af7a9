"""Hold back the cuts of memory requests that equal their limits, since a limit falls only with --lower-limits."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.lookback.records import WorkloadUse

from .floors import Floors
from .result import HeldBack, TuningReport
from .rules import MEMORY, Rules
from .settings import Floor, quantity
from .sizing import sizing_of
from .workloads import Workload

EQUAL_LIMIT: Final = "equal-limit"


def without_lower_limits(
    workload: Workload, limits: Floors | None, use: WorkloadUse, rules: Rules
) -> tuple[Workload, list[HeldBack]]:
    """Return the workload with floors that keep its equal memory limits, and the cuts that those hold back.

    `limits` are the lowest limits that are known to be safe, or None if no option lowers this workload's limits.
    """
    by_usage = sizing_of(workload, use, rules).sized
    with_option = sizing_of(replace(workload, floors=limits), use, rules).sized if limits else workload.today
    floors, held = dict(workload.floors), []
    for today, wanted, safe in zip(workload.today.sizes, by_usage.sizes, with_option.sizes, strict=True):
        name, limit = today.container, today.memory.limit
        if wanted.memory.limit >= limit:
            continue
        request = f"the memory request of {name}" if len(workload.today.sizes) > 1 else "its memory request"
        reason = f"{request} equals its limit, so both stay at {quantity(MEMORY, limit)}. "
        if safe.memory.limit < limit:
            reason += f"{Term.LOWER_LIMITS} would lower both to {quantity(MEMORY, safe.memory.limit)}"
        else:
            reason += f"Its usage would allow {quantity(MEMORY, wanted.memory.limit)}"
            if limits:
                obstacle = limits[name, MEMORY].reason or "no lower limit is known to be safe"
                reason += f". {Term.LOWER_LIMITS} cannot lower them yet: {obstacle}"
        floors[name, MEMORY] = Floor(limit)
        held.append(
            HeldBack(container=name, setting=MEMORY, code=EQUAL_LIMIT, reason=reason, from_usage=wanted.memory.request)
        )
    return replace(workload, floors=floors), held


def held_cut_lines(report: TuningReport) -> Iterator[str]:
    """Yield one line with the largest cut that an equal limit holds back, and the other workloads that have one."""
    cuts = [(row, held) for row in report.requests for held in row.held_back if held.code == EQUAL_LIMIT]
    if not cuts:
        return
    largest, held = max(cuts, key=lambda cut: cut[0].memory - cut[1].from_usage)
    line = f"{largest.workload}: {held.reason}."
    if others := sorted({row.workload for row, _ in cuts} - {largest.workload}):
        line += f" The report has such a lower value for {some_of(others)} too."
    yield line
