"""Give the findings about today the words of the real cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.findings.causes.faults import NO_NEW_NODE
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.quotes import (
    CLUSTER_AUTOSCALER,
    ClusterMessage,
    Topic,
    quotes_of,
    read_messages,
)
from stowplan_autoscaling.cosim.results.report import ClusterQuote
from stowplan_autoscaling.cosim.results.survey import SurveyedNode
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

from .idle_autoscaler import nodes_of_today
from .merging import fault_of

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.judge.plan import Plan

_NODE_KEPT: Final = "node-kept"


def with_quotes(findings: Sequence[Finding], plan: Plan) -> tuple[Finding, ...]:
    """Return the baseline's findings, each with what the cluster says about its objects."""
    messages = read_messages(plan.whole.source)
    if not messages:
        return tuple(findings)
    nodes = nodes_of_today(plan) if any(message.topic is Topic.SCALE_DOWN for message in messages) else ()
    return tuple(_quoting(found, _quotes(found, messages, nodes)) for found in findings)


def _quotes(found: Finding, messages: Sequence[ClusterMessage], nodes: Sequence[SurveyedNode]) -> list[ClusterQuote]:
    """Return the quotes that can explain a finding. A crash does not explain that a workload has only one replica."""
    fault = NO_NEW_NODE if _is_of_failing_group(found) else fault_of(found)
    quotes = quotes_of(messages, _objects(found, nodes), fault.topics)
    if not quotes and found.code == SYMPTOM:
        return quotes_of(messages, found.objects, [Topic.GONE_POD])
    return quotes


def _quoting(found: Finding, quotes: Sequence[ClusterQuote]) -> Finding:
    if found.quote is not None or not quotes:
        return found
    found = replace(found, quote=quotes[0], further_quotes=tuple(quotes[1:]))
    if has_trait(found, Trait.SENDS_TO_EVENTS) and not all(quote.is_status for quote in quotes):
        return replace(found, fix="", action=None, text=found.message)
    return found


def _is_of_failing_group(found: Finding) -> bool:
    return found.evidence.get("reason") == "scale-up-fails"


def _objects(found: Finding, nodes: Sequence[SurveyedNode]) -> list[str]:
    """Return the objects whose messages can explain a finding, those first that know most about it."""
    if (found.code, found.cause) == (SYMPTOM, "no-scale-up"):
        # The scheduler only says that there is no node.
        return [str(found.evidence.get("pool")), CLUSTER_AUTOSCALER, *found.objects]
    if _is_of_failing_group(found):
        # The pod's Event only says that the group is in backoff.
        return [CLUSTER_AUTOSCALER, *found.objects]
    if found.code == SYMPTOM and "pod" in found.evidence:
        # Other pods of the workload may be broken in another way.
        pod = Key("Pod", Key.parse(found.objects[0]).namespace, str(found.evidence["pod"]))
        return [str(pod), *found.objects]
    if found.code == "cluster-shrinks":
        return [f"Node {node.name}" for node in nodes if node.state in {"spare", "replaceable", "needed"}]
    if found.code != _NODE_KEPT:
        return list(found.objects)
    kept = [
        f"Node {node.name}"
        for node in nodes
        if any(blocker.cause == found.cause and blocker.object in found.objects for blocker in node.blockers)
    ]
    return [*kept, *found.objects]
