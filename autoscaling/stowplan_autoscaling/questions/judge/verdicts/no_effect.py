"""Decide whether a change never took effect in its runs, which then prove nothing about it."""

from __future__ import annotations

from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.results.review import ObjectChange

from .needed_checks import SCHEDULER_KINDS
from .subject import Subject

_OF_NEW_VOLUMES: Final = frozenset({"StorageClass", "CSIStorageCapacity"})
"""The rebuilt cluster keeps all volumes, so it may not exercise these kinds either."""
_SHORT_HISTORY: Final = "history"
"""Results of 0.13.0 have a ruling with this check, which is no effect of the change."""


class NoEffect(NamedTuple):
    """A change that no run reached. If that is only so for the workloads that had no pod, `without_pods` has them."""

    without_pods: tuple[str, ...] = ()


def no_effect(subject: Subject) -> NoEffect | None:
    """Return what no run reached of a change, or None if all of it took effect."""
    report, candidate = subject.report, subject.candidate
    if report.review is None:
        return None
    if report.review.diff is not None and report.review.unapplied_edits == 0:
        # The change writes into Git what the cluster runs already, so the history has tested it.
        return None
    if report.usual_peak is not None and candidate.name in report.usual_peak.candidates:
        return None
    changes = [change for change in report.review.diff_of(candidate.name) if change.bearing == "capacity"]
    changed = {name for change in changes if change.action != "deleted" for name in change.workloads}
    running = {effect.workload for effect in candidate.workloads if effect.before.replicas or effect.after.replicas}
    rebuilt = report.review.rebuilt_of(candidate.name)
    if rebuilt and (rebuilt.before != rebuilt.after or any(change.kind not in _OF_NEW_VOLUMES for change in changes)):
        return None
    # The report has no figures of a workload whose effect is not known.
    gaps = report.coverage.gaps_of(candidate.name)
    unknown = {name for gap in gaps if gap.code == "node-not-simulated" for name in gap.workloads}
    if without_pods := sorted(changed - running - unknown):
        return NoEffect(tuple(without_pods))
    if not changes or any(map(_replaces_pods, changes)) or not _has_same_runs(subject):
        return None
    if not report.scope.is_whole_cluster and any(change.kind == "PodDisruptionBudget" for change in changes):
        # A small run drains no node. It decides only for a budget that neither blocks drains nor exposes its pods.
        return None
    is_rehearsed = any(rollout.candidate == candidate.name for rollout in report.review.rehearsed)
    has_side_effect = any(ruling.check != _SHORT_HISTORY for ruling in report.rulings_of(candidate.name, "price"))
    if is_rehearsed or subject.fixed() or has_side_effect:
        return None
    return NoEffect()


def _has_same_runs(subject: Subject) -> bool:
    """Return whether each seed has the same value of every metric with the change and without it."""
    return subject.candidate.metrics == subject.baseline.metrics


def _replaces_pods(change: ObjectChange) -> bool:
    """Return whether a change gives a run other pods, or places them elsewhere, which no metric need show."""
    is_of_template = bool(change.workloads) and any(".template." in field.path for field in change.fields)
    return is_of_template or change.action == "renamed" or change.kind in SCHEDULER_KINDS
