"""Take the peak replicas from the history, so that the rebuilt cluster need not wait for a replay."""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.queries.replicas import replica_bounds
from stowplan_autoscaling.inputs.keys import SERVICES
from stowplan_autoscaling.questions.diff.exercised import is_exercised
from stowplan_autoscaling.questions.judge.checks.rebuilt import rebuilt_findings
from stowplan_autoscaling.questions.judge.checks.rollout import Releases, RolloutFindings
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.plan import Plan


def rebuilt_at_recorded_peaks(plan: Plan, candidate: str, changes: Changes) -> RolloutFindings | None:
    """Return what the rebuilt cluster shows, or None if a change needs none, or only a replay can tell its peaks.

    The result is kept in `plan.rehearsed`, so the cluster is rebuilt only once.
    """
    before, after = plan.first, plan.loaded[candidate]
    if all(map(is_exercised, changes.records)) or _may_move_peaks(before, after, changes):
        return None
    peaks = _recorded_peaks(before)
    if replica_bounds(before).keys() - peaks.keys():
        return None
    inputs = before.digest, after.digest, candidate
    if inputs not in plan.rehearsed:
        plan.rehearsed[inputs] = rebuilt_findings(Releases(before, peaks), Releases(after, peaks), changes)
    return plan.rehearsed[inputs]


def _may_move_peaks(before: LoadedSimulation, after: LoadedSimulation, changes: Changes) -> bool:
    """Return whether a workload, its autoscaler or its load is edited, by the change or during the history."""
    if changes.workloads or before.timeline.edits:
        return True
    old, new = ((spec.demand, spec.load_factors, spec.metrics, spec.controllers) for spec in (before.spec, after.spec))
    # A saved Simulation may scale the load of both sides.
    return old != new or bool(before.spec.load_factors)


def _recorded_peaks(loaded: LoadedSimulation) -> dict[str, Footprint]:
    recording = loaded.recording
    if recording is None:
        return {}
    is_in_window = recording.seconds <= loaded.spec.duration / 1e9
    workloads = (workload.described for workload in loaded.of(*SERVICES))
    return {
        name: Footprint(peak_replicas=int(recording.columns[name][is_in_window].max(initial=0)))
        for name in workloads
        if name in recording.columns
    }
