"""Causes for which pods that run once wait or fail."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.edits.remedy import (
    Problem,
    Remedy,
    Setting,
)
from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER
from stowplan_autoscaling.cosim.loading.queries.job_groups import runs_by_group
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

from .cause import Cause, Fix
from .nodes import long_timers
from .resources import OOM, RAISE_REQUEST
from .room import NO_PREEMPTION
from .traits import Trait

_ANNOTATIONS: Final = "spec.template.metadata.annotations"
_PACKING_SETTINGS: Final = {
    "EKS": "it is a setting of the control plane",
    "AKS": "it is a setting of the cluster's scheduler",
    "GKE": "its autoscaling profile optimize-utilization does it",
}


def _pack_gpus(problem: Problem) -> Remedy:
    profile = f"{SCHEDULER} {problem.evidence['scheduler']}"
    return Remedy(settings=[Setting(profile, "pack", str(problem.evidence["resource"]))])


def _pack_pods(problem: Problem) -> Remedy:
    service = problem.origins.service.name
    text = "let the scheduler fill one node before the next (MostAllocated)"
    if timers := long_timers(problem):
        text += ", and remove empty nodes sooner"
    if service in _PACKING_SETTINGS:
        text += f". {service} needs no second scheduler to pack: {_PACKING_SETTINGS[service]}"
    packing = Setting(f"{SCHEDULER} {DEFAULT_SCHEDULER_NAME}", "scoring", "MostAllocated")
    return Remedy(settings=[packing, *timers], text=text)


def _protect(problem: Problem) -> Remedy:
    loaded = problem.origins.loaded
    key, value = "karpenter.sh/do-not-disrupt", "true"
    if loaded.spec.supply.cluster_autoscaler is not None:
        key, value = "cluster-autoscaler.kubernetes.io/safe-to-evict", "false"
    groups = runs_by_group(loaded)
    settings = [Setting(name, f"{_ANNOTATIONS}.{key}", value) for name in problem.names if name in groups]
    return Remedy(settings=settings, text=f'annotate the pods with {key}: "{value}"')


MORE_GRACE: Final = "raise terminationGracePeriod above the time that the pods need; existing nodes keep theirs"

KEPT: Final = {
    "pods-spread": Cause(
        (
            "the scheduler puts each new pod on the emptiest node of {objects}",
            "the autoscaler may not move pods such as those of {jobs}",
        ),
        Fix("pack the pods", _pack_pods),
        title="the scheduler kept up to {nodes:spare node} from running empty",
    ),
}

REASONS: Final = {
    "grace-period": Cause("their pods were deleted when the terminationGracePeriod of {by} ran out", MORE_GRACE),
    "pods-evicted": Cause(
        "their pods were evicted ({said})", "add a podFailurePolicy that ignores the condition DisruptionTarget"
    ),
    "deadline": Cause("activeDeadlineSeconds had passed"),
    "next-run": Cause("the next run was due, and concurrencyPolicy is Replace", "set concurrencyPolicy to Forbid"),
}

_KILLED: Final = "{pods:running pod} of {objects}"

KILLS: Final = {
    "eviction": Cause(
        fix=Fix("annotate the pods so that the node autoscaler does not evict them", _protect),
        title=_KILLED + " got evicted from a drained node",
        possible_title="running pods of {objects} could be evicted from a drained node",
    ),
    "preemption": Cause(
        fix=NO_PREEMPTION,
        title=_KILLED + " got preempted",
        possible_title="running pods of {objects} could be preempted",
    ),
    "node-lost": Cause(title=_KILLED + " went down with a failed or reclaimed node"),
    "deletion": Cause(title=_KILLED + " got deleted with a node that was removed or tainted"),
    "node-pressure": Cause(
        fix=RAISE_REQUEST,
        title=_KILLED + " got evicted under memory pressure",
        possible_title="running pods of {objects} could be evicted under memory pressure",
        traits=Trait.LACKS_MEMORY,
    ),
    "oom": Cause(
        fix=OOM.fix,
        title=_KILLED + " got OOM-killed",
        possible_title="running pods of {objects} could be OOM-killed",
        traits=Trait.LACKS_MEMORY,
    ),
}

FRAGMENTS: Final = {
    "spread": Cause(
        "the scheduler does not pack pods by GPU",
        Fix("fill one node's GPUs first, with a profile that packs them", _pack_gpus),
    ),
    "packed": Cause("smaller jobs hold a part of each node"),
}

GANGS: Final = {
    "no-room": Cause("they were not all there, or did not all fit"),
    "partial": Cause(
        "some of them held nodes meanwhile",
        "enable the Coscheduling plugin in their profile, if it is off",
    ),
    "no-pod-group": Cause("the PodGroup does not exist", "add the PodGroup"),
}
