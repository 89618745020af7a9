"""Every code that a finding can have, with its causes and the templates of its sentences (see `wording.py`).

Codes and causes are API: add, never rename. docs/reference/findings.md is generated from this file.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple


class Cause(NamedTuple):
    """One cause of a finding: what takes the place of `{cause}` in the message, and the fix."""

    clause: str
    fix: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Code:
    """One kind of finding. `when`: for the reference page. It has either `causes` or one `fix`.

    `is_collective`: a run has it once per cause, for all objects together, so seeds merge whatever their objects are.
    """

    when: str
    message: str
    fix: str = ""
    causes: Mapping[str, Cause] = field(default_factory=dict)
    is_collective: bool = False


_PROTECT: Final = "run at least 2 replicas and add a PodDisruptionBudget that keeps one available"
_ADD_ROOM: Final = "add nodes, raise the node pool's limit, or lower the pod's requests or constraints"

_OUTAGE_CAUSES: Final = {
    "expiry": Cause("its nodes expired, and expiry ignores NodePool disruption budgets", _PROTECT),
    "consolidation": Cause("Karpenter consolidated the node of its last ready pod", _PROTECT),
    "drift": Cause("Karpenter replaced the drifted node of its last ready pod", _PROTECT),
    "scale-down": Cause("the Cluster Autoscaler drained the node of its last ready pod", _PROTECT),
    "spot-interruption": Cause(
        "a spot interruption took its last ready pod",
        "spread the replicas over several nodes, or keep one on on-demand capacity",
    ),
    "node-lost": Cause(
        "the node of its last ready pod failed",
        "run at least 2 replicas and spread them over nodes and zones with topologySpreadConstraints",
    ),
    "preemption": Cause("its last ready pod was preempted", "give it a higher PriorityClass, or add capacity"),
    "node-pressure": Cause(
        "the kubelet evicted its last ready pod under memory pressure", "raise its memory request to what it uses"
    ),
    "oom": Cause("its containers were OOM-killed", "raise its memory limit and request"),
    "probe": Cause(
        "its probes failed{detail: (%)}",
        "allow for the start-up time with a startupProbe, relax the probe's timeout and thresholds, or add CPU",
    ),
    "rollout": Cause(
        "its controller deleted the last ready pod before a new one was serving",
        "use a RollingUpdate with maxUnavailable: 0, a readiness probe and at least 2 replicas",
    ),
    "unschedulable": Cause("its pods were Pending{detail: (%)}", _ADD_ROOM),
    "not-created": Cause("no pod could be created{detail: (%)}", "raise the ResourceQuota, or lower the requests"),
    "not-started": Cause(
        "its pods did not finish starting{detail: (%)}", "check the image, the init containers and the start-up time"
    ),
}

CODES: Final[Mapping[str, Code]] = {
    # ---- workloads ---------------------------------------------------------------------------
    "no-ready-pod": Code(
        when="A workload wanted replicas and none was ready, however briefly. The wait for the first pod, at the start "
        "or after scaling from zero, counts if it takes ten minutes or no pod is ever ready.",
        message="{object} had no ready pod for {seconds:duration} ({outages:outage}): {cause}",
        causes=_OUTAGE_CAUSES,
    ),
    "single-replica-moved": Code(
        when="The node autoscaler evicted the only replica of workloads that have no simulated requests.",
        message="the node autoscaler evicted the only replica of {objects}: no ready pod for up to {longest:duration} "
        "({outages:outage})",
        fix=f"if that matters, {_PROTECT}",
        is_collective=True,
    ),
    "no-pool-fits": Code(
        when="A pod waited a minute or more, and no node pool can launch a node for it.",
        message="no node pool can run the pods of {object} ({reasons}); {pods:pod} waited for up to {longest:duration}",
        fix="add an instance type or a node pool that fits, or change the pod's requests, selectors or tolerations",
    ),
    "pods-pending": Code(
        when="Pods have been without a node for ten minutes or more at the end of the run.",
        message="{object} has {pods:pod} still Pending at the end, for up to {longest:duration}{detail: (%)}",
        fix=_ADD_ROOM,
    ),
    "replicas-not-created": Code(
        when="Replicas have been without a pod for ten minutes or more at the end of the run.",
        message="{object} has {replicas:replica} without a pod at the end{detail: (%)}",
        fix="raise the ResourceQuota; in a StatefulSet, repair the pod that the others wait for",
    ),
    "replicas-not-ready": Code(
        when="Replicas were not ready for ten minutes or more at a stretch, and no other finding says why.",
        message="{object} had replicas that were not ready for ten minutes or more, {seconds:duration} of replica time",
        fix="see series/workloads.csv for when and events.jsonl for why, then add capacity or repair the pods",
    ),
    "oom-killed": Code(
        when="Containers were OOM-killed.",
        message="containers of {object} were OOM-killed {kills:time}",
        fix="raise the memory limit, and the request if the node ran out of memory",
    ),
    "jobs-failed": Code(
        when="Jobs failed, or their CronJob replaced them before they finished.",
        message="{jobs:Job} failed or got replaced before finishing",
        fix="see pods.csv for how their pods ended, then add capacity or raise backoffLimit or activeDeadlineSeconds",
    ),
    # ---- HPAs --------------------------------------------------------------------------------
    "hpa-failing": Code(
        when="An HPA could not compute a replica count in at least 20 syncs and 10% of all syncs.",
        message="{object} failed in {failed} of {syncs:sync}{error:: %}",
        fix="restore the metric: check metrics-server or the metrics adapter, and the metric's name and selector",
    ),
    # ---- nodes -------------------------------------------------------------------------------
    "no-capacity": Code(
        when="Pods waited while the provider had no capacity for any node pool.",
        message="no node pool could launch an instance for {seconds:duration}, first at {first:duration} into the run; "
        "up to {pods:pod} waited, for {waited:duration}",
        fix="allow more instance types, zones or capacity types",
    ),
    "nodes-never-register": Code(
        when="None of the instances that a pool launched registered as a node.",
        message="{object} launched {instances:instance} that did not register within {limit:duration}, and got no new "
        "node for {seconds:duration}; up to {pods:pod} waited",
        fix="check the pool's image, bootstrap and network, or raise maxNodeProvisionTime if nodes boot slowly",
    ),
    "node-churn": Code(
        when="Six times or more, throughout the run, a pool removed a node and launched another within ten minutes.",
        message="{object} has node churn: {cycles:time} it removed a node and launched another within 10 min",
        fix="raise consolidateAfter (Karpenter) or scaleDownUnneededTime (Cluster Autoscaler)",
    ),
    "nodes-expire-early": Code(
        when="Six nodes or more, throughout the run, expired within an hour of their launch.",
        message="{object} had {nodes:node} expire within an hour of launch, {unready} of them before becoming ready",
        fix="raise expireAfter",
    ),
}
