"""Decide whether the gaps of a drill have nothing to do with the change, so that a gate need not fail on them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER, workload_of
from stowplan_autoscaling.cosim.loading.owners import Owners
from stowplan_autoscaling.cosim.loading.schedulers.assigning import scheduler_name
from stowplan_autoscaling.cosim.results.coverage import GapReport
from stowplan_autoscaling.questions.diff.effects import Changes

from .result import DrillResult

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def rescheduled_workloads(before: LoadedSimulation, after: LoadedSimulation, changes: Changes) -> set[str]:
    """Return the workloads whose pods name an edited scheduler profile, or are in a namespace routed to one."""
    profiles = {record.target.name for record in changes.records if record.target.kind == SCHEDULER}
    found: set[str] = set()
    if not profiles:
        return found
    owners = Owners(after.written)
    for manifest in after.written:
        pod = manifest.value if manifest.kind == "Pod" else manifest.template
        if not pod:
            continue
        # The empty name stands for the settings that all profiles share.
        used = "", scheduler_name(pod), before.routes.get(manifest.namespace), after.routes.get(manifest.namespace)
        if not profiles.isdisjoint(used):
            found.update(owners.chain(manifest), [workload_of(manifest)])
    return found


def has_only_old_gaps(
    drill: DrillResult,
    baseline: Sequence[DrillResult],
    siblings: Sequence[DrillResult],
    changes: Changes,
    rescheduled: set[str],
) -> bool:
    """Return whether the drill has gaps, all of which the baseline has too and the change does not affect.

    `baseline` and `siblings` are all drills without and with the change. See `rescheduled_workloads` too.
    """
    before = [other for other in baseline if other.kind == drill.kind]
    after = [other for other in siblings if other.kind == drill.kind]
    for gap in drill.gaps:
        if _is_affected(gap, changes, rescheduled):
            return False
        for workload in gap.workloads or (None,):
            old_count = _drills_with(gap.code, workload, before)
            if old_count == 0:
                return False
            if drill.kind == "zone" and _drills_with(gap.code, workload, after) > old_count:
                return False
    return bool(drill.gaps)


def _drills_with(code: str, workload: str | None, drills: Sequence[DrillResult]) -> int:
    """Return how many drills have this gap. Pods move, so it does not matter for which zone or node."""
    count = 0
    for drill in drills:
        if any(gap.code == code and (workload is None or workload in gap.workloads) for gap in drill.gaps):
            count += 1
    return count


def _is_affected(gap: GapReport, changes: Changes, rescheduled: set[str]) -> bool:
    """Return whether the gap could hide harm that the change does."""
    if gap.code in {"already-down", "control-plane-lost"}:
        # No change makes these worse than they are.
        return False
    if not gap.workloads:
        return bool(changes.affected or changes.not_simulated)
    # With this gap the pods are simulated, so the drills show what another scheduler does with them.
    shows_scheduling = gap.code == "quorum-unknown"
    if not shows_scheduling and not rescheduled.isdisjoint(gap.workloads):
        return True
    for record in changes.records:
        if record.target.kind == SCHEDULER or not record.use.is_simulated:
            continue
        if shows_scheduling and record.leaf.path.endswith(".schedulerName"):
            continue
        if not record.workloads or not set(record.workloads).isdisjoint(gap.workloads):
            return True
    return False
