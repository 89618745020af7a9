"""Give the findings about today the words of the real cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.results.findings.causes.traits import Trait
from stowplan_autoscaling.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.results.findings.wording import has_trait
from stowplan_autoscaling.results.quotes import CLUSTER_AUTOSCALER, Topic, quote_of, read_messages
from stowplan_autoscaling.results.survey import SurveyedNode

from .comparison import Finding
from .idle_autoscaler import nodes_of_today

if TYPE_CHECKING:
    from .plan import Plan

_NODE_KEPT: Final = "node-kept"
_TOPICS_OF_TRAITS: Final = {
    Trait.LACKS_NODE: Topic.PENDING,
    Trait.WAITED: Topic.PENDING,
    Trait.REFUSED: Topic.WORKLOAD,
    Trait.NOT_READY: Topic.CONTAINERS,
    Trait.CRASH: Topic.CONTAINERS,
    Trait.NOT_SCALING: Topic.SCALING,
}
_OF_WORKLOADS: Final = (Topic.PENDING, Topic.CONTAINERS, Topic.WORKLOAD)
_TOPICS_OF_CODES: Final = {
    _NODE_KEPT: (Topic.SCALE_DOWN,),
    "oom-killed": (Topic.CONTAINERS,),
    "pods-evicted": (Topic.FAILED_POD,),
    "recorded-oom-kills": (Topic.CONTAINERS,),
    "recorded-evictions": (Topic.FAILED_POD,),
    "rollout-stalled": _OF_WORKLOADS,
    "jobs-failed": (Topic.FAILED_POD, Topic.WORKLOAD),
    "hpa-at-max": (Topic.SCALING,),
    "hpa-target-missing": (Topic.SCALING,),
    "no-capacity": (Topic.PENDING, Topic.SCALE_UP),
    "nodes-never-register": (Topic.PENDING, Topic.SCALE_UP),
    "group-at-maximum": (Topic.PENDING, Topic.SCALE_UP),
}
_TOPICS_OF_OUTAGES: Final = {
    "unschedulable": (Topic.PENDING,),
    "not-created": (Topic.WORKLOAD,),
    "not-started": (Topic.CONTAINERS,),
}
"""Any other outage is a moment of a replay, which today's messages do not explain."""
_TOPICS_OF_SYMPTOMS: Final = {
    **dict.fromkeys(("pending", "scheduler", "gated", "claim"), (Topic.PENDING,)),
    **dict.fromkeys(("image", "crash", "unready", "not-started", "volume-in-use"), (Topic.CONTAINERS,)),
    **dict.fromkeys(("container-not-created", "readiness-gate"), (Topic.CONTAINERS,)),
    "stuck-terminating": (Topic.TERMINATING,),
    **dict.fromkeys(("autoscaler", "no-request", "at-max"), (Topic.SCALING,)),
    **dict.fromkeys(("drain", "drain-unhealthy", "cordoned"), (Topic.SCALE_DOWN, Topic.BUDGET)),
    "no-scale-up": (Topic.PENDING, Topic.SCALE_UP),
    **dict.fromkeys(("not-created", "refused"), (Topic.WORKLOAD,)),
    "rollout": _OF_WORKLOADS,
}
"""Any other symptom quotes whatever says that its object is broken."""


def with_quotes(findings: Sequence[Finding], plan: Plan) -> tuple[Finding, ...]:
    """Return the baseline's findings, each with what the cluster says about its objects."""
    messages = read_messages(plan.whole.source)
    if not messages:
        return tuple(findings)
    nodes = nodes_of_today(plan) if any(message.topic is Topic.SCALE_DOWN for message in messages) else ()
    return tuple(
        replace(found, quote=found.quote or quote_of(messages, _objects(found, nodes), _topics(found)))
        for found in findings
    )


def _topics(found: Finding) -> set[Topic]:
    """Return the topics that can explain a finding. A crash does not explain that a workload has only one replica."""
    if found.code == SYMPTOM:
        return set(_TOPICS_OF_SYMPTOMS.get(found.cause) or set(Topic) - {Topic.SCALE_DOWN, Topic.FAILED_POD})
    if _is_of_failing_group(found):
        return {Topic.SCALE_UP, Topic.PENDING}
    if found.code == "no-ready-pod":
        return set(_TOPICS_OF_OUTAGES.get(found.cause, ()))
    of_traits = {topic for trait, topic in _TOPICS_OF_TRAITS.items() if has_trait(found, trait)}
    return of_traits.union(_TOPICS_OF_CODES.get(found.code, ()))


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
    if found.code != _NODE_KEPT:
        return list(found.objects)
    kept = [
        f"Node {node.name}"
        for node in nodes
        if any(blocker.cause == found.cause and blocker.object in found.objects for blocker in node.blockers)
    ]
    return [*kept, *found.objects]
