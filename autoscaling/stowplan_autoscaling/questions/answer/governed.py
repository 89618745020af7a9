"""Name the outcome that a change governs, for a headline that has no change of cost to state."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.base.text.amounts import amount, counted
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.measures import NOTABLE_WAIT
from stowplan_autoscaling.questions.judge.verdicts.subject import OF_JOBS, Subject
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport

from .effect import mean_nodes
from .profiles import has_own_nodes

_OF_CLUSTER: Final = {
    "podsWaited": f"Job pods that wait over {NOTABLE_WAIT} s for a node",
    "podsKilled": "Job pods that are killed",
    "nodes.mean": "Nodes",
}
"""The outcomes that a change of the nodes or of placement governs. The first that moves is named."""


def governed_outcome(subject: Subject) -> str:
    """Return a sentence on the outcome that the changed settings govern, or "" if none moves."""
    if subject.changes_autoscalers:
        return _replicas(subject)
    # Nodes and evictions say nothing of a profile if they come from a restart.
    governs_nodes = subject.is_cluster_wide and has_own_nodes(subject.candidate)
    for metric, title in _OF_CLUSTER.items():
        # The line about the cost has the nodes of a change of workloads.
        if (governs_nodes or metric in OF_JOBS) and subject.has_moved(metric):
            before, after = amount(_today(subject, metric), ""), amount(_value(subject.candidate, metric), "")
            if before != after:
                return f"{title} would go from {before} to {after}."
    return ""


def _replicas(subject: Subject) -> str:
    effects = [effect for effect in subject.candidate.workloads if effect.workload in subject.objects]
    if not effects or all(effect.doubt for effect in effects):
        return ""
    before = amount(round(sum(effect.before.replicas for effect in effects), 1), "pods")
    after = amount(round(sum(effect.after.replicas for effect in effects), 1), "pods")
    whose = Key.parse(effects[0].workload).path if len(effects) == 1 else counted(len(effects), "workload")
    return f"The mean replicas of {whose} would go from {before} to {after}." if before != after else ""


def _today(subject: Subject, metric: str) -> float:
    transition = subject.baseline.transition
    # With a history, the run begins with the nodes of the past.
    if metric == "nodes.mean" and transition and transition.nodes_before and subject.report.backtest is None:
        return transition.nodes_before
    return _value(subject.baseline, metric)


def _value(candidate: CandidateReport, metric: str) -> float:
    if metric == "nodes.mean":
        return round(mean_nodes(candidate), 1)
    return round(candidate.metrics[metric].median, 1)
