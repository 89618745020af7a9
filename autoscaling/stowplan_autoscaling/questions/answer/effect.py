"""Say how a change took effect: not at all, in a rehearsed rollout, or through cheaper nodes."""

from __future__ import annotations

from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.review import RolloutCourse
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.judge.verdicts.no_effect import NoEffect, no_effect
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, Difference

from . import parts


class Test(NamedTuple):
    """Why no run reached a setting, the step that would, and the name of its drill if it is one."""

    why: str
    step: str
    drill: str = ""


_NEVER: Final = "the change never took effect"
_SAME_REPLICAS: Final = Test(
    "Under this load, the replicas are the same without it.",
    "try it under more load",
    "traffic",
)
_SAME_NODES: Final = Test(
    "The nodes are the same without it.", "plan it on a longer --history, which may have a scale-down"
)
_SAME_VOLUMES: Final = Test(
    "The present volumes stay.", "plan it together with more replicas of a StatefulSet, which need new volumes"
)
_SAME_FIGURES: Final = Test("Every figure is the same without it.", "try it under a fault", "node")
_WHY_IDLE: Final = {
    "HorizontalPodAutoscaler": _SAME_REPLICAS,
    "ScaledObject": _SAME_REPLICAS,
    "NodePool": _SAME_NODES,
    "Autoscaler": _SAME_NODES,
    "PodDisruptionBudget": Test("No eviction depended on it.", "try it on a drain", "upgrade"),
    "StorageClass": _SAME_VOLUMES,
    "CSIStorageCapacity": _SAME_VOLUMES,
}
_MOST_SPREADS: Final = 2
_NOTABLE_PART: Final = 0.25
_NEARLY_ALL: Final = 0.95
_MORE_SPOT: Final = 0.05


def no_effect_clause(subject: Subject) -> str:
    """Return the clause for a change, or a workload's part of it, that no run reached. Otherwise return ""."""
    unreached = no_effect(subject)
    if unreached is None:
        return ""
    if unreached.without_pods:
        return f"{_NEVER} for {some_of(unreached.without_pods, 2)}, which had no pod"
    return _NEVER


def untested_setting(subject: Subject) -> Test | None:
    """Return why no run reached a change and how to test it, or None if a run did."""
    review = subject.report.review
    if review is None or not subject.report.seeds or no_effect(subject) != NoEffect():
        return None
    changes = [change for change in review.diff_of(subject.candidate.name) if change.bearing == "capacity"]
    for gap in subject.report.coverage.gaps:
        if gap.code == "trigger-broken" and any(set(gap.workloads) & set(change.workloads) for change in changes):
            return Test("A broken trigger keeps KEDA from scaling the workload under any load.", gap.remedy)
    tests = {_WHY_IDLE.get(change.kind, _SAME_FIGURES) for change in changes}
    return tests.pop() if len(tests) == 1 else _SAME_FIGURES


def rebuilt_sentences(report: ComparisonReport, name: str) -> str:
    """Return what the rebuilt cluster of a candidate shows. A count of nodes is given only if it changes."""
    rebuilt = report.review.rebuilt_of(name) if report.review else None
    if rebuilt is None:
        return ""
    before, after = rebuilt.before, rebuilt.after
    lines = []
    releases = next(candidate.after_releases for candidate in report.candidates if candidate.name == name)
    # The rebuilt cluster returns pods to their nodes, so only the releases show what another scoring does for them.
    is_told = releases is not None and bool(releases.pending) and after.missing_pods <= before.missing_pods
    if after.missing_pods and not is_told:
        lines.append(f"{counted(after.missing_pods, 'pod')} cannot run ({before.missing_pods:,} without the change)")
    if before.nodes != after.nodes and not rebuilt.is_replayed:
        lines.append(f"the usual replicas need {_count(before.nodes, after.nodes, 'node')}")
    if rebuilt.has_other_cost and rebuilt.rise is not None and rebuilt.rise < 0:
        about = "about " if rebuilt.is_approximate else ""
        lines.append(f"the cluster costs {about}{money(-rebuilt.rise, report.currency)} a month less")
    placed_today = [workload for workload in after.spreads if before.spreads[workload].nodes]
    for workload in placed_today[:_MOST_SPREADS]:
        old, new = before.spreads[workload], after.spreads[workload]
        zones = f" in {_count(old.zones, new.zones, 'zone')}" if old.zones or new.zones else ""
        lines.append(f"{workload} runs on {_count(old.nodes, new.nodes, 'node')}{zones}")
    return sentence(f"once pods and nodes are replaced, {lines[0]}", *lines[1:]) if lines else ""


def _count(before: int, after: int, noun: str) -> str:
    """Return a text such as "2 → 6 nodes", or "2 nodes" if the number stays."""
    return counted(after, noun) if before == after else f"{before:,} → {counted(after, noun)}"


def rollout_lines(report: ComparisonReport, name: str) -> list[str]:
    """Return a sentence for each rollout that was rehearsed with the old and the new strategy."""
    lines = []
    for rollout in report.review.rehearsed if report.review else ():
        if rollout.candidate == name:
            old, new = _course(rollout.before), _course(rollout.after)
            comparison = ", as it does without the change" if old == new else f". Without the change, it {old}"
            lines.append(f"A rollout of {rollout.workload} {new}{comparison}.")
    return lines


def _course(course: RolloutCourse) -> str:
    if course.hangs:
        return "never ends"
    nodes = counted(course.new_nodes, "node") if course.new_nodes else "no node"
    ready = f"{course.fewest_available:,} of {counted(course.replicas, 'pod')}"
    return f"takes {seconds(course.seconds)}, launches {nodes} and keeps {ready} available"


def saving_source(subject: Subject, cost: Difference) -> str:
    """Return a sentence on the part of a saving that fewer nodes do not explain, or "" if that part is small."""
    before, after = subject.reference, subject.candidate
    if (
        after.cost_choice.basis == "requests"
        or "nodes.mean" not in after.metrics
        or not mean_nodes(before)
        or cost.median >= 0
    ):
        return ""
    by_count = before.metrics[parts.MONTHLY].median * (1 - mean_nodes(after) / mean_nodes(before))
    part = 1 - by_count / -cost.median
    if part < _NOTABLE_PART:
        return ""
    subject_text = "The saving" if part > _NEARLY_ALL else f"About {round(part * 20) / 20:.0%} of the saving"
    if moves_to_spot(subject):
        return f"{subject_text} comes from a move to spot nodes, which can be interrupted."
    # If nodes only go, the mean price also falls whenever the larger ones do.
    is_replaced = _median(after, "nodesStarted") > _median(before, "nodesStarted")
    return f"{subject_text} comes from nodes with a lower price." if is_replaced or part > _NEARLY_ALL else ""


def moves_to_spot(subject: Subject) -> bool:
    """Return whether a change puts a notable part of the cluster on spot nodes."""
    old, new = _median(subject.baseline, "spotShare"), _median(subject.candidate, "spotShare")
    if old and subject.report.review and subject.report.review.is_migration:
        # The share also rises if Karpenter only removes on-demand nodes.
        new *= min(_median(subject.candidate, "cost") / _median(subject.baseline, "cost"), 1)
    return new > old + _MORE_SPOT or (new > 0 and not old)


def mean_nodes(candidate: CandidateReport) -> float:
    """Return the mean number of nodes, after any transition."""
    if "nodes.settled" in candidate.metrics:
        return _median(candidate, "nodes.settled")
    return candidate.transition.nodes_after if candidate.transition else _median(candidate, "nodes.mean")


def _median(candidate: CandidateReport, metric: str) -> float:
    return candidate.metrics[metric].median if metric in candidate.metrics else 0.0
