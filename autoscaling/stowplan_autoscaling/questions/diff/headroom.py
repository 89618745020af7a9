"""Recognize a higher maximum that cannot change the replicas of a frozen workload."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.schema.fields import Use
from stowplan_autoscaling.cosim.loading.workloads.schedules import schedules_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

    from .effects import Changes
    from .records import ChangeRecord

_MAXIMUMS: Final = (("HorizontalPodAutoscaler", "spec.maxReplicas"), ("ScaledObject", "spec.maxReplicaCount"))


def without_unused_headroom(change: Changes, baseline: LoadedSimulation) -> Changes:
    """Return the change without the frozen workloads of which it only raises a maximum that they never reached.

    The same load then gives them the same replicas, whatever their autoscalers measure.
    """
    frozen = {entry.workload for entry in baseline.frozen.workloads} if baseline.frozen else set()
    affected = dict(change.affected)
    for workload in change.workloads:
        peak = _peak_replicas(workload, baseline) if workload in frozen else None
        if peak is None:
            continue
        edits = [record for record in change.records if workload in record.workloads]
        if baseline.recording is None and any(map(_has_schedule, edits)):
            # A snapshot does not show what a cron trigger asks for at another time of day.
            continue
        if all(edit.use is Use.NO_BEARING or _raises_maximum_above(peak, edit) for edit in edits):
            del affected[workload]
    return replace(change, affected=affected)


def _peak_replicas(workload: str, baseline: LoadedSimulation) -> float | None:
    """Return the most replicas in the snapshot and its history, or None if they do not show the run's load."""
    if baseline.spec.recording is None or baseline.spec.load_factors.get(workload, 1) > 1:
        return None
    target = next((manifest for manifest in baseline.objects if manifest.described == workload), None)
    if target is None:
        return None
    if baseline.recording is None:
        return target.replicas
    recorded = baseline.recording.columns.get(workload)
    if recorded is None:
        return None
    return max(target.replicas, float(recorded.max()))


def _has_schedule(edit: ChangeRecord) -> bool:
    return any(any(schedules_of(version.value)) for version in edit.versions)


def _raises_maximum_above(peak: float, edit: ChangeRecord) -> bool:
    """Return whether an edit raises an autoscaler's maximum that was already above the peak."""
    if (edit.target.kind, edit.leaf.path) not in _MAXIMUMS:
        return False
    old, new = edit.leaf.old, edit.leaf.new
    return isinstance(old, int) and isinstance(new, int) and peak < old < new
