"""Charge the price of a change to its workloads, so that their table agrees with the headline."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.experiment.comparison import WorkloadEffect
from stowplan_autoscaling.results.levels import rounded

_MOST_OVERHEAD: Final = 2.0
"""Up to this factor, a price is taken for the workloads' shares of their nodes plus DaemonSets and unallocated room."""


def rows_that_add_up(
    rows: Sequence[WorkloadEffect], changed: Collection[str], rise: float
) -> tuple[WorkloadEffect, ...]:
    """Return the rows, in which the monthly costs of the `changed` workloads together move by `rise`."""
    steps = {row.workload: row.after.monthly - row.before.monthly for row in rows if row.workload in changed}
    overhead = rise / total if (total := sum(steps.values())) else 0.0
    causes = {name: abs(step) for name, step in steps.items() if step * rise > 0} or dict.fromkeys(steps, 1.0)
    weight = sum(causes.values())

    def charged(row: WorkloadEffect) -> WorkloadEffect:
        part = rise * causes.get(row.workload, 0.0) / weight
        before, after = row.before.monthly, row.before.monthly + part
        if 1 <= overhead <= _MOST_OVERHEAD:
            before, after = overhead * row.before.monthly, overhead * row.after.monthly
        elif (part < 0 and after < row.after.monthly) or not row.after.replicas:
            # The nodes that the change saves were the workload's before it.
            before, after = max(row.after.monthly - part, 0.0), max(row.after.monthly, part)
        return replace(
            row, before=replace(row.before, monthly=rounded(before)), after=replace(row.after, monthly=rounded(after))
        )

    return tuple(charged(row) if row.workload in steps else row for row in rows)
