"""Find where the real node autoscaler has not acted for much longer than all of its timers."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.results.event_reasons import FAILED_SCALE_UP
from stowplan_autoscaling.cosim.results.findings import merged
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.findings.wording import cause_has, has_trait
from stowplan_autoscaling.cosim.results.quotes import ClusterMessage, Topic, messages_about
from stowplan_autoscaling.cosim.results.survey import NodeBlocker, SurveyedNode, read_survey
from stowplan_autoscaling.inputs.keys import runs_on_every_node
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.report import Finding
    from stowplan_autoscaling.questions.judge.plan import Plan

_LEAST_WAIT: Final = 1800.0
"""This is twice the time for which either autoscaler waits for a new node, by default."""
_AFTER_FAILED_LAUNCH: Final = "remove the cause that the Event of the failed launch names, such as a quota of the cloud"
_TIMERS: Final = 3
"""A spare node is overdue after this many times its longest timer."""


def is_idle_autoscaler(found: Finding) -> bool:
    """Return whether a finding says that the real autoscaler does not do what a run does."""
    return has_trait(found, Trait.AUTOSCALER_IDLE)


def with_missing_scale_up(
    symptom: Finding, explanations: Sequence[Finding], messages: Sequence[ClusterMessage]
) -> Finding:
    """Return the symptom of Pending pods with its cause, if a run launched a node for them and the cluster does not.

    That shows in a long wait, or in a launch of that pool that failed while the pods waited. A run does not know
    a node group without nodes, so for that, only the pods' own Event tells.
    """
    if (symptom.code, symptom.cause) != (SYMPTOM, "pending"):
        return symptom
    waited = symptom.lasted or 0.0
    for launch in explanations:
        if launch.code == "node-chosen" and symptom.objects[0] in launch.objects:
            quotes = [message.quote for message in messages_about(messages, launch.objects[:1], [Topic.SCALE_UP])]
            failures = [quote for quote in quotes if quote.age_seconds is not None and quote.age_seconds <= waited]
            evidence = {**symptom.evidence, "pool": launch.objects[0]}
            if failures:
                evidence |= {"failure": failures[0].reason, "advice": _AFTER_FAILED_LAUNCH}
            if failures or waited >= _LEAST_WAIT:
                return merged([replace(symptom, cause="no-scale-up", evidence=evidence)])
    about_pods = messages_about(messages, symptom.objects, [Topic.PENDING])
    if any(message.quote.reason == FAILED_SCALE_UP for message in about_pods):
        return merged([replace(symptom, cause="scale-up-failed")])
    return symptom


def nodes_of_today(plan: Plan) -> tuple[SurveyedNode, ...]:
    """Return the survey's nodes. For a spare one that has outlasted its timers, the idle autoscaler is the blocker."""
    nodes = read_survey(plan.source)
    waiting = [node for node in nodes if node.state == "spare" and node.saving and _has_only_timers(node)]
    overdue = {node.name for node in waiting if node.spare_seconds >= _patience(node)}
    overdue |= _long_spare([node for node in waiting if node.calm_seconds >= _patience(node)], len(nodes), plan)
    return tuple(
        replace(node, blockers=(NodeBlocker(cause="autoscaler-idle", object=f"NodePool {node.pool}"),))
        if node.name in overdue
        else node
        for node in nodes
    )


def _has_only_timers(node: SurveyedNode) -> bool:
    return all(cause_has("node-kept", blocker.cause, Trait.TIMER) for blocker in node.blockers)


def _patience(node: SurveyedNode) -> float:
    return max(_LEAST_WAIT, _TIMERS * node.timer_seconds)


def _long_spare(calm: Sequence[SurveyedNode], nodes_today: int, plan: Plan) -> set[str]:
    """Return the spare nodes that the history shows as not needed, while no node came or went."""
    loaded, end = plan.first, plan.first.spec.duration / SECOND
    calm = [node for node in calm if _patience(node) <= end]
    if not calm or loaded.recording is None:
        return set()
    cluster = RecordedCluster(Placement(loaded))
    moments = np.linspace(end - max(map(_patience, calm)), end, 200)
    if (cluster.node_counts.at(moments) != nodes_today).any():
        return set()
    requests = np.zeros((len(moments), 2))
    for name, requested in cluster.requested.items():
        if not runs_on_every_node(name):
            requests += np.outer(requested.pods.at(moments), requested.pod[COMPUTE])
    # Pods that have gone since then may have needed some of the nodes.
    gone: Floats = requests.max(axis=0) - requests[-1]
    overdue = set()
    for node in sorted(calm, key=lambda node: (node.calm_seconds, node.name)):
        if (gone > 0).any():
            gone -= (node.cores, node.memory_bytes)
        else:
            overdue.add(node.name)
    return overdue
