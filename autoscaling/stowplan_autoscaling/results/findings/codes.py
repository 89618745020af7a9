"""This module lists every finding code, with its causes and the templates of its sentences (see `wording.py`).

Codes and causes are API: add, never rename. docs/reference/findings.md is generated from this file.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple


class Cause(NamedTuple):
    """A Cause of a finding has the clause that replaces `{cause}` in the message, and the fix."""

    clause: str
    fix: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Code:
    """A Code is one kind of finding, with either `causes` or one `fix`. `when` is for the reference page.

    With `is_collective`, a run has the finding once per cause, for all objects together, so seeds merge whatever their
    objects are. `usage_message` replaces `message` for recorded usage, which has no requests, and `quorum_message` for
    workloads that need several ready pods.
    """

    when: str
    message: str
    fix: str = ""
    causes: Mapping[str, Cause] = field(default_factory=dict)
    is_collective: bool = False
    usage_message: str = ""
    quorum_message: str = ""


_PROTECT: Final = "run at least 2 replicas and add a PodDisruptionBudget that keeps one available"
_ADD_ROOM: Final = "keep room for its pods on the nodes that they may use"

_OUTRANK: Final = "give it a PriorityClass at least as high as that of the other pods"

_OUTAGE_CAUSES: Final = {
    "expiry": Cause("its nodes expired, and expiry ignores NodePool disruption budgets", _PROTECT),
    "consolidation": Cause("Karpenter consolidated the node of its last ready pod", _PROTECT),
    "drift": Cause("Karpenter replaced the drifted node of its last ready pod", _PROTECT),
    "upgrade": Cause("the upgrade drained the node of its last ready pod", _PROTECT),
    "scale-down": Cause("the Cluster Autoscaler drained the node of its last ready pod", _PROTECT),
    "static-pool": Cause("its static NodePool got fewer replicas, which drained its last ready pod", _PROTECT),
    "spot-interruption": Cause(
        "a spot interruption took its last ready pod",
        "spread the replicas over several nodes, or keep one on on-demand capacity",
    ),
    "node-lost": Cause(
        "the node of its last ready pod failed",
        "run at least 2 replicas and spread them over nodes and zones with topologySpreadConstraints",
    ),
    "preemption": Cause("its last ready pod was preempted", "give it a higher PriorityClass"),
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
    "not-created": Cause("no pod could be created{detail: (%)}", "raise the ResourceQuota"),
    "not-started": Cause(
        "its pods did not finish starting{detail: (%)}", "check the image, the init containers and the start-up time"
    ),
}

_SOFT: Final = "remove the preference, or set Karpenter's preferencePolicy to Ignore"
_SAFE_TO_EVICT: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict"

_KEPT_CAUSES: Final = {
    "pdb": Cause(
        "{objects} allows no eviction{detail: of %}",
        "let the PDB allow one eviction: set maxUnavailable: 1, or run more ready replicas than minAvailable",
    ),
    "pdb-overlap": Cause(
        "{objects} select the same pods{detail: of %}, which forbids their eviction",
        "change the selectors so that one PDB selects each pod",
    ),
    "do-not-disrupt": Cause(
        "of the annotation karpenter.sh/do-not-disrupt on {objects}",
        "remove the annotation",
    ),
    "safe-to-evict": Cause(
        f"the annotation {_SAFE_TO_EVICT} forbids evicting {{objects}}",
        "remove the annotation",
    ),
    "scale-down-disabled": Cause(
        "of the annotation cluster-autoscaler.kubernetes.io/scale-down-disabled on {objects}", "remove the annotation"
    ),
    "local-storage": Cause(
        "of local storage (emptyDir or hostPath) in {objects}",
        f'if the data may be lost, annotate the pods with {_SAFE_TO_EVICT}: "true", or set '
        "--skip-nodes-with-local-storage=false",
    ),
    "kube-system-pod": Cause(
        "of kube-system pods without a PDB: {objects}",
        "add a PodDisruptionBudget for them",
    ),
    "no-controller": Cause(
        "no built-in controller would recreate {objects}",
        f'run the pods in a Deployment or a Job, or annotate them with {_SAFE_TO_EVICT}: "true"',
    ),
    "min-replica-count": Cause("of too few replicas in {objects}", "lower --min-replica-count"),
    "preferred-anti-affinity": Cause("Karpenter honors the preferred pod anti-affinity of {objects}", _SOFT),
    "preferred-affinity": Cause("Karpenter honors the preferred pod affinity of {objects}", _SOFT),
    "preferred-node-affinity": Cause("Karpenter honors the preferred node affinity of {objects}", _SOFT),
    "preferred-spread": Cause(
        "Karpenter honors the ScheduleAnyway topology spread constraint of {objects}", f"raise maxSkew, {_SOFT}"
    ),
    "required-affinity": Cause(
        "of the required pod anti-affinity or affinity of {objects}",
        "run fewer replicas, allow smaller instance types, or replace the rule with a topology spread constraint",
    ),
    "required-spread": Cause("of the DoNotSchedule topology spread constraint of {objects}", "raise maxSkew"),
    "host-port": Cause("of the hostPort of {objects}", "use a Service instead of the hostPort"),
    "pod-limit": Cause(
        "of the limit{detail: of %} pods per node in {objects}",
        "raise maxPods (on EKS, with prefix delegation)",
    ),
    "disruption-budget": Cause(
        "a disruption budget of {objects} allows 0 nodes",
        "raise the budget, shorten its schedule, or limit it to the reason Drifted",
    ),
    "consolidation-disabled": Cause("consolidateAfter is Never in {objects}", "set consolidateAfter to a duration"),
    "spot-to-spot-off": Cause(
        "Karpenter's feature gate SpotToSpotConsolidation is off, so that no spot node of {objects} is replaced by a "
        "cheaper one",
        "set SpotToSpotConsolidation=true in Karpenter's FEATURE_GATES",
    ),
    "spot-too-few-types": Cause(
        "Karpenter replaces a spot node only if 15 cheaper instance types fit, and {objects} allows {detail}",
        "allow more instance types in the NodePool",
    ),
    "min-values": Cause(
        "fewer cheaper instance types fit than minValues of {objects} asks for",
        "lower minValues",
    ),
    "static-pool": Cause("{objects} is a static pool{detail: of % nodes}", "lower the pool's replicas"),
    "when-empty": Cause(
        "consolidationPolicy is WhenEmpty in {objects}", "set consolidationPolicy to WhenEmptyOrUnderutilized"
    ),
    "consolidate-after": Cause(
        "consolidateAfter{detail: (%)} of {objects} has not passed since the last pod came or went",
        "lower consolidateAfter",
    ),
    "scale-down-off": Cause("scale-down is disabled for {objects}", "set --scale-down-enabled=true"),
    "pool-minimum": Cause("of the minimum size{detail: (%)} of {objects}", "lower the pool's minimum"),
    "utilization-threshold": Cause(
        "requests are above the scale-down utilization threshold{detail: (%)} in {objects}",
        "raise --scale-down-utilization-threshold",
    ),
    "unneeded-time": Cause(
        "scaleDownUnneededTime{detail: (%)} has not passed in {objects}", "lower --scale-down-unneeded-time"
    ),
    "scale-down-delay": Cause(
        "each scale-up pauses scale-down in {objects} for scaleDownDelayAfterAdd{detail: (%)}",
        "lower --scale-down-delay-after-add",
    ),
}

_SHORTAGE_CAUSES: Final = {
    "preempted": Cause("the pods were preempted{detail: by %}", _OUTRANK),
    "no-room": Cause("no node has room{detail: (%)}", "add nodes"),
    "no-node": Cause("no node takes the pods{detail: (%)}", "let them run on nodes of other zones or pools"),
    "max-pods": Cause("the nodes have no pod slots or IPs left", "raise maxPods"),
    "constraints": Cause(
        "topology spread constraints or pod affinity rule out the nodes that are left{detail: (%)}",
        "set nodeTaintsPolicy: Honor or ScheduleAnyway, or make the anti-affinity preferred",
    ),
    "volume": Cause("their volumes are tied to a node or zone", "replicate the data, or use regional volumes"),
    "pool-limit": Cause("the node pool is at its limit{detail: (%)}", "raise the node pool's limits or maximum size"),
    "spot-only": Cause(
        "they or their node pools allow nothing but spot",
        "let a node pool buy on-demand instances, and do not require spot in the pods' node selection",
    ),
    "quota": Cause("a ResourceQuota refuses more pods{detail: (%)}", "raise the ResourceQuota"),
    "webhook-down": Cause(
        "a webhook with failurePolicy: Fail has no ready pod and refuses all new ones{detail: (%)}",
        "exempt the webhook's own namespace in its namespaceSelector, and spread its replicas over zones",
    ),
    "autoscaler-down": Cause(
        "the node autoscaler has no ready pod{detail: (%)}, so no node is launched",
        "give the node autoscaler nodes in at least two zones that do not depend on it, and spread it over them",
    ),
    "scheduler-down": Cause(
        "their scheduler has no ready pod{detail: (%)}",
        "run 2 replicas of the scheduler in different zones, and let kube-scheduler place them",
    ),
    "pod-ips": Cause("no pod IPs are left", "add a subnet or a pod CIDR"),
    "node-start-up": Cause("node start-up is too slow", "keep spare nodes with placeholder pods"),
    "pod-start-up": Cause("pod start-up is too slow", "raise minReplicas"),
    "hpa-lag": Cause("the HPA adds replicas too slowly", "raise minReplicas"),
    "max-replicas": Cause("the HPA is at maxReplicas{detail: (%)}", "raise maxReplicas"),
    "fixed-replicas": Cause(
        "there is no HPA, and the pods get no more CPU", "add replicas or an HPA, or raise the CPU request and limit"
    ),
    "downstream": Cause("a downstream limit is reached{detail: (%)}", "raise the downstream limit"),
    "stuck-terminating": Cause(
        "a StatefulSet does not replace a pod that is Terminating on a dead node",
        "have dead nodes deleted or tainted node.kubernetes.io/out-of-service, and replicate the data",
    ),
    "not-evicted": Cause(
        "the pods on the lost nodes are not evicted",
        "tolerate node.kubernetes.io/unreachable only with tolerationSeconds",
    ),
    "no-node-left": Cause("all nodes are lost, so Kubernetes evicts nothing", "run nodes in several zones"),
    "too-few-left": Cause(
        "too few replicas were left until those on the lost nodes were evicted",
        "spread the replicas evenly, and run enough of them to lose some",
    ),
    "no-controller": Cause("no controller recreates them", "run the pods in a Deployment or a StatefulSet"),
}

_TOLERATE_LESS: Final = "replace the toleration of all taints by tolerations of the keys that the pods need"

_DRAIN_CAUSES: Final = {
    "tolerates-cordon": Cause(
        "{objects} tolerates the cordon, so its pods can return to a drained node", _TOLERATE_LESS
    ),
    "pdb": Cause("{objects} allows no eviction", "set maxUnavailable: 1, or run more replicas than minAvailable"),
    "pdb-waits": Cause(
        "{objects} allows the next eviction only when a replacement is ready",
        "raise maxUnavailable",
    ),
    "pdb-unhealthy": Cause(
        "{objects} has too few healthy pods, because some are broken already",
        "repair the pods, or set unhealthyPodEvictionPolicy: AlwaysAllow",
    ),
    "pdb-uncounted": Cause(
        "{objects} allows no eviction, because it also selects pods whose controller has no scale",
        "leave the pods of Jobs and DaemonSets out of the selector, or use a whole number in minAvailable",
    ),
    "pdb-overlap": _KEPT_CAUSES["pdb-overlap"],
    "do-not-disrupt": Cause(
        "karpenter.sh/do-not-disrupt is set on {objects}", "remove the annotation, or set terminationGracePeriod"
    ),
    "task": Cause(
        "karpenter.sh/do-not-disrupt protects {objects} until it ends", "set terminationGracePeriod in the NodePool"
    ),
    "disruption-budget": Cause(
        "a disruption budget of {objects} allows 0 drifted nodes", "allow at least one node for the reason Drifted"
    ),
    "no-replacement": Cause(
        "no node that fits the pods can be launched, or NotReady nodes use up the disruption budgets",
        "allow the pool one more node of a type that fits the pods, and remove NotReady nodes",
    ),
}

_LATE_DRAIN_CAUSES: Final = {
    **_DRAIN_CAUSES,
    "slow-stop": Cause("pods take that long to stop", "shorten terminationGracePeriodSeconds or preStop"),
}

_NO_REPLICAS: Final = "remove spec.replicas from the manifest, or have your GitOps tool ignore that field"

_CONSTRAINTS: Final = {
    "selector-value": Cause(
        "no node has the label {said} of its nodeSelector, only {present}", "change the nodeSelector to {label}={meant}"
    ),
    "selector-unmet": Cause(
        "no node has the label {said} of its nodeSelector, only {present}", "add a node with the label {said}"
    ),
    "selector-key": Cause(
        "no node has the label {said} of its nodeSelector", "change the key in the nodeSelector to {meant}"
    ),
    "node-selector": Cause(
        "no node has the label {said} of its nodeSelector{present: (nodes have %)}",
        "take {label} out of the nodeSelector, unless a node is meant to have that label",
    ),
    "selector-conflict": Cause("no node has {said} together", "take one of these labels out of the nodeSelector"),
    "node-affinity": Cause(
        "no node meets its required node affinity ({said})", "make the node affinity match a node's labels"
    ),
    "taint": Cause("it does not tolerate the taint {said} of the nodes that it could use", "tolerate {said}"),
    "node-condition": Cause(
        "the nodes that it could use have the taint {said}", "repair the condition that this taint stands for"
    ),
    "cordon": Cause("the nodes that it could use are cordoned", "uncordon {said}"),
    "node-not-ready": Cause("the nodes that it could use are NotReady", "bring back {said}"),
    "volume": Cause(
        "no node that it could use can have its volume{claims: %}: {said}",
        "provide a volume for the claim where a node can attach it",
    ),
    "host-port": Cause("its hostPort {said} is taken on every node with room", "use a Service instead of the hostPort"),
    "anti-affinity": Cause(
        "its required pod anti-affinity rules out each {said} that has a matching pod, and no other has room",
        "make the anti-affinity preferred",
    ),
    "others-anti-affinity": Cause(
        "the required anti-affinity of other pods keeps it off every node with room",
        "make the anti-affinity of those pods preferred",
    ),
    "pod-affinity": Cause(
        "its required pod affinity finds no matching pod in the {said} of a node with room",
        "make the pod affinity preferred",
    ),
    "spread": Cause(
        "its topology spread constraint ({said}) rules out every node with room",
        "set whenUnsatisfiable: ScheduleAnyway",
    ),
    "spread-taints": Cause(
        "its topology spread constraint ({said}) counts tainted or lost nodes as places to spread to",
        "set nodeTaintsPolicy: Honor in the constraint",
    ),
    "spread-label": Cause(
        "the nodes with room lack the label {said} of its topology spread constraint",
        "set topologyKey to a label that the nodes have",
    ),
    "no-room": Cause(
        "a pod requests {asked} {resource}, and the nearest node that it could use has {room} free",
        "add nodes that have {asked} {resource} free for each Pending pod",
    ),
    "too-large": Cause(
        "a pod requests {asked} {resource}, and the largest node that it could use has {room}",
        "lower the {resource} request below {room}, since more nodes of this size do not help",
    ),
    "no-resource": Cause(
        "a pod requests {asked} {resource}, and no node that it could use has any", "add a node that has {resource}"
    ),
    "max-pods": Cause(
        "the nodes with room have reached their limit of {said} pods", "raise maxPods (on EKS, with prefix delegation)"
    ),
    "scheduling-gate": Cause("its pods have the scheduling gate {said}", "have the gate's controller remove it"),
    "no-scheduler": Cause("no scheduler is named {said}", "set schedulerName to a scheduler that runs"),
    "filter": Cause("{by} rejects every node with room: {said}", "give the pod what {by} asks for"),
}
"""The scheduler's hard constraints, each with the smallest change that places the pod."""

_READING: Final = "{metric} read {value}{metric_unit} against a target of {target}{metric_unit}"
_ASKED: Final = f"{_READING} and asked for {{wanted}}"

REASONS: Final[Mapping[str, Cause]] = {
    "preempted": Cause("{by} had preempted its pods", _OUTRANK),
    "on-lost-node": Cause(
        "{by} is not replaced while it is bound to the lost node {said}",
        "have dead nodes deleted or tainted node.kubernetes.io/out-of-service, and run replicas in other zones",
    ),
    "scaler-paused": Cause("{by} is paused, so no replica is added", "remove its annotation {said}"),
    "replicas-reset": Cause(
        "spec.replicas in its manifest had reset the replicas that its autoscaler chose", _NO_REPLICAS
    ),
    "image-pull": Cause(
        "new pods spent {delay:duration} pulling their image",
        "preload the image on the nodes",
    ),
    "node-launch": Cause("new pods waited {delay:duration} for a node", "keep spare nodes with placeholder pods"),
    "slow-start": Cause(
        "new pods took {delay:duration} to become ready", "keep spare replicas for that time, with a higher minReplicas"
    ),
    "min-values": Cause(
        "Karpenter launches no node, because fewer instance types fit the pods than minValues asks for",
        "lower minValues, allow more instance types that are large enough, or set minValuesPolicy to BestEffort",
    ),
    "pool-limit": Cause("the node autoscaler is at a limit ({said})", "raise the {bound}"),
    **_CONSTRAINTS,
    "no-type-fits": Cause(
        "no type of NodePool {pool} holds a pod{said: (%)}", "allow a larger instance type in NodePool {pool}"
    ),
    "over-limit": Cause(
        "a pod needed {used} of memory, against a limit of {allowed}", "raise its memory limit to at least {enough}"
    ),
    "sidecar-over-limit": Cause(
        "the container {said} needed {used} of memory, against a limit of {allowed}",
        "raise the memory limit of the container {said} to at least {enough}",
    ),
    "over-request": Cause(
        "a node ran out of memory, because pods of {by} used up to {used} each and requested {allowed}",
        "raise the memory request of {by} to {enough}",
    ),
    "not-starting": Cause("the kubelet reports: {said}", "repair what keeps its containers from becoming ready"),
    "daemon-no-room": Cause(
        "its pods do not fit on their nodes ({said}), and with their priority of {priority} they cannot preempt enough",
        "give the DaemonSet a PriorityClass above that of the other pods; more nodes do not help a DaemonSet",
    ),
    "gpu-slices": Cause(
        "Karpenter launches no node, because it knows only the physical GPUs and not their slices",
        "state the slices in the capacity of a NodeOverlay, or request at most as many as a node has GPUs",
    ),
    "out-of-stock": Cause("the provider had {said}", "allow more instance types, zones or capacity types"),
    "no-node": Cause(
        "the node autoscaler adds no node: {said}",
        "add a node pool that meets the pod's requests and constraints",
    ),
    "grace-period": Cause(
        "their pods were deleted when the terminationGracePeriod of {by} ran out",
        "raise terminationGracePeriod above the run time of the Jobs",
    ),
    "pods-evicted": Cause(
        "their pods were evicted ({said})",
        "add a podFailurePolicy that ignores the condition DisruptionTarget",
    ),
    "deadline": Cause("activeDeadlineSeconds had passed", "raise activeDeadlineSeconds"),
    "next-run": Cause(
        "the next run was due, and concurrencyPolicy is Replace", "run less often, or set concurrencyPolicy to Forbid"
    ),
}
"""These controller decisions can explain any finding. The evidence `reason` selects one, and its fix comes first."""

CODES: Final[Mapping[str, Code]] = {
    # ---- workloads ---------------------------------------------------------------------------
    "no-ready-pod": Code(
        when="Fewer pods were ready than a workload needs, however briefly. The wait for the first pod, at the start "
        "or after scaling from zero, counts if it takes ten minutes or no pod is ever ready.",
        message="{object} had no ready pod for {seconds:duration} ({outages:outage}): {cause}",
        quorum_message="{object} had too few ready pods for {seconds:duration} ({outages:outage}): {cause}",
        causes=_OUTAGE_CAUSES,
    ),
    "pods-preempted": Code(
        when="Pods of a workload were preempted, and their replacements stayed Pending.",
        message="{object} had {pods:pod} preempted, first by {by}, with a priority of {said}",
        fix=f"{_OUTRANK}; pods that are older than a default PriorityClass get it only when they are recreated",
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
        fix="add a node pool that meets the pod's requests and constraints",
    ),
    "pods-pending": Code(
        when="Pods have been without a node for ten minutes or more at the end of the run.",
        message="{object} has {pods:pod} still Pending at the end, for up to {longest:duration}{detail: (%)}",
        fix=_ADD_ROOM,
    ),
    "gang-waited": Code(
        when="A PodGroup had Pending pods and fewer than minMember bound ones for five minutes or more at a stretch.",
        message="{object} waited up to {longest:duration} for its minMember pods: {cause}",
        causes={
            "no-room": Cause("they were not all there, or did not all fit", "add capacity"),
            "partial": Cause(
                "some of them held nodes meanwhile",
                "enable the Coscheduling plugin in their profile; if it is on, add capacity",
            ),
            "no-pod-group": Cause("the PodGroup does not exist", "add the PodGroup, or remove the label from its pods"),
        },
    ),
    "replicas-not-created": Code(
        when="Replicas have been without a pod for ten minutes or more at the end of the run.",
        message="{object} has {replicas:replica} without a pod at the end{detail: (%)}",
        fix="raise the ResourceQuota; in a StatefulSet, repair the pod that the others wait for",
    ),
    "rollout-stalled": Code(
        when="A Deployment was past its progressDeadlineSeconds, and still had pods of an earlier template.",
        message="the rollout of {object} was past its progress deadline for {seconds:duration}, and old pods kept "
        "running{detail: (%)}",
        fix="make room for its new pods",
    ),
    "replicas-not-ready": Code(
        when="Replicas were not ready for ten minutes or more at a stretch, and no other finding says why.",
        message="{object} had replicas that were not ready for ten minutes or more, {seconds:duration} of replica time",
        fix="keep spare replicas for the time that its pods take to become ready",
    ),
    "slow-image-pull": Code(
        when="The new pods of a workload spent two minutes or more on average on pulling images, and no other finding "
        "says so.",
        message="new pods of {object} spent {delay:duration} on average pulling their image",
        fix="preload the image on the nodes",
    ),
    "oom-killed": Code(
        when="Containers were OOM-killed.",
        message="containers of {object} were OOM-killed {kills:time}",
        fix="raise the memory limit, and the request if the node ran out of memory",
    ),
    "pods-evicted": Code(
        when="The kubelet evicted pods because their node was short of memory.",
        message="the kubelet evicted {pods:pod} of {object}",
        fix="raise the memory requests on that node to what the pods use",
    ),
    "recorded-oom-kills": Code(
        when="Prometheus or the pods' container statuses show OOM kills in the real cluster. A candidate that "
        "raises the limit and has no OOM kill does not have this finding.",
        message="the real cluster had {kills:OOM kill}: {where}",
        fix="raise the memory limit or fix the leak; the history cannot show how much more memory is needed",
        is_collective=True,
    ),
    "recorded-throttling": Code(
        when="In the real cluster, a container was throttled in over 25% of its CFS periods for over 5% of the time. "
        "A candidate that removes the limit, or raises it enough, does not have this finding.",
        message="the real cluster throttled CPU in over 25% of the CFS periods: {where}",
        fix="raise or remove the CPU limit; true demand was higher than recorded",
        is_collective=True,
    ),
    "recorded-evictions": Code(
        when="Prometheus or the snapshot shows pods that a kubelet evicted because their node ran short of memory, "
        "disk or process IDs. The history does not say which, so every candidate has this finding.",
        message="kubelets in the real cluster evicted {evictions:pod}: {where}",
        fix="request the memory and ephemeral storage that each container uses, sidecars included",
        is_collective=True,
    ),
    "pods-killed": Code(
        when="Pods that run once, such as CI runners, Spark drivers and notebooks, were killed and not retried.",
        message="{pods:running pod} of {objects} {cause}, which lost {lost:duration} of work",
        causes={
            "eviction": Cause(
                "got evicted from a drained node",
                f'annotate the pods with karpenter.sh/do-not-disrupt: "true" or {_SAFE_TO_EVICT}: "false", or remove '
                "only empty nodes",
            ),
            "preemption": Cause("got preempted", "give them a higher PriorityClass"),
            "node-lost": Cause("went down with a failed or reclaimed node", "use on-demand nodes"),
            "node-pressure": Cause("got evicted under memory pressure", "raise their memory request to what they use"),
            "oom": Cause("got OOM-killed", "raise their memory limit and request"),
            "deletion": Cause(
                "got deleted with a node that was removed or tainted",
                "give the node more time to drain than the longest job takes",
            ),
        },
        is_collective=True,
    ),
    "gpus-fragmented": Code(
        when="A pod that needs several GPUs was Pending for over 5 minutes while its nodes together had enough free.",
        message="{pods:pod} of {objects} waited up to {longest:duration} for {gpus:GPU} on one node, although up to "
        "{free} were free: {cause}",
        causes={
            "spread": Cause(
                "the scheduler does not pack pods by GPU",
                "fill one node's GPUs first, with a profile that packs them; it moves no running pod",
            ),
            "packed": Cause(
                "smaller jobs hold a part of each node",
                "give large jobs a node pool of their own or a higher PriorityClass, or add nodes",
            ),
        },
        is_collective=True,
    ),
    "jobs-failed": Code(
        when="Jobs failed, or their CronJob replaced them before they finished.",
        message="{jobs:Job} failed or got replaced before finishing{objects: (%)}",
        fix="raise backoffLimit, since their pods failed more often than it allows",
        is_collective=True,
    ),
    "pods-force-deleted": Code(
        when="Karpenter deleted pods that a PodDisruptionBudget or do-not-disrupt protected, because the "
        "terminationGracePeriod of their node was running out.",
        message="Karpenter deleted {pods:protected pod} of {objects} when the terminationGracePeriod of {by} ran out, "
        "during {said}",
        fix="raise terminationGracePeriod above the time that the pods need",
        is_collective=True,
    ),
    "requests-failed": Code(
        when="At least 1% of a workload's requests failed, and no other finding accounts for most of them.",
        message="{object} failed {share:percent} of its requests: {cause}",
        usage_message="{object} did not serve {share:percent} of its load: {cause}",
        causes={
            "cold-start": Cause(
                "they arrived before its first pod was serving",
                "keep one replica running; if this was the start of the run, set spec.settle",
            ),
            "no-readiness-probe": Cause(
                "pods were Ready and got traffic before they could answer", "add a readiness probe"
            ),
            "oom": Cause("its containers were OOM-killed", "raise its memory limit and request"),
            "throttled": Cause(
                "its pods did not get the CPU they needed", "raise its CPU limit or request, or add replicas"
            ),
            "overloaded": Cause(
                "more arrived than its ready pods could serve in time",
                "add replicas, or scale earlier with a higher minReplicas or a lower HPA target",
            ),
        },
    ),
    # ---- HPAs --------------------------------------------------------------------------------
    "hpa-at-max": Code(
        when="A metric asked for more than maxReplicas (KEDA: maxReplicaCount) for five minutes or more in total.",
        message="{metric} ({value}{metric_unit} against a target of {target}{metric_unit}) held {object} "
        "at maxReplicas ({replicas}) for {seconds:duration}: {cause}",
        causes={
            "load": Cause("the load asked for up to {wanted:replica}", "raise maxReplicas"),
            "not-falling": Cause(
                "it does not fall with more replicas",
                "remove {metric} from the HPA, or raise the request or the target above what an idle pod shows",
            ),
            "modelled-flat": Cause(
                "the run assumes that it does not fall with more replicas, as no dependence on the load is known",
                "if that is true, raise the request or the target; otherwise set usage.memoryPerCore",
            ),
            "pods-not-ready": Cause(
                "more replicas would not help, since not all of these are ready",
                "add node capacity or repair the pods before raising maxReplicas",
            ),
            "downstream": Cause(
                "more replicas would not help, since a downstream limit leaves work for only {useful}",
                "raise the downstream limit (partitions, connections or quota)",
            ),
        },
    ),
    "replicas-reset": Code(
        when="A candidate lowers spec.replicas of a running workload that an HPA or a ScaledObject scales.",
        message="spec.replicas in the manifest resets {object} from {before} to {after:replica} whenever it is "
        "applied, until {by} scales it up again",
        fix=_NO_REPLICAS,
    ),
    "scaler-paused": Code(
        when="A ScaledObject or a ScaledJob is paused, or may not scale out.",
        message="{object} is paused: it adds no pods, whatever the load",
        fix="if that is not meant to last, remove its annotation {said}",
    ),
    "hpa-inflated": Code(
        when="Start-up CPU is above an HPA's target, and the HPA scaled up to at least 2 replicas and 30% more than "
        "the load and minReplicas need.",
        message="{object} took the CPU of starting pods for load: it scaled to {replicas:replica} at "
        "{first:duration} into the run, where {wanted} would do",
        fix="set behavior.scaleUp.stabilizationWindowSeconds above the length of a rollout, or add a readiness probe "
        "that passes only after the start-up",
    ),
    "hpa-at-min": Code(
        when="minReplicas is 4 or more, and for a run of 30 minutes or more the metrics asked for half of it at most.",
        message="{object} stayed at minReplicas ({replicas}): {metric} asked for at most {wanted:replica}",
        fix="lower minReplicas, unless it is headroom for load that this run does not have",
    ),
    "vpa-and-hpa": Code(
        when="A VerticalPodAutoscaler whose mode is not Off controls a resource that an HPA of the same workload "
        "scales on.",
        message="{vpa} and an HPA both scale {object} on {resource}: each moves what the other one measures",
        fix='take that resource out of the VPA\'s controlledResources, set its updateMode to "Off", or scale the HPA '
        "on another metric",
    ),
    "hpa-failing": Code(
        when="An HPA could not compute a replica count in at least 20 syncs and 10% of all syncs, or in every sync of "
        "two minutes or more.",
        message="{object} failed in {failed} of {syncs:sync}: {cause}",
        causes={
            "missing-request": Cause("{error}", "give every container that request"),
            "selector": Cause("{error}", "let only one HPA select these pods"),
            "target": Cause("{error}", "correct scaleTargetRef"),
            "no-metric": Cause(
                "{error}", "check metrics-server or the metrics adapter, and the metric's name and selector"
            ),
        },
    ),
    "hpa-flapping": Code(
        when="An HPA reversed direction within 15 minutes at least 6 times, and 4 times an hour, by 15% or more of its "
        "replicas on average.",
        message="{object} is flapping between {low} and {high:replica}, with {reversals:reversal}: {cause}",
        causes={
            "short-window": Cause(
                "its scale-down stabilization window is only {window:duration}",
                "raise behavior.scaleDown.stabilizationWindowSeconds to 300 or more",
            ),
            "start-up": Cause(
                "starting pods use extra CPU, which the HPA takes for load",
                "keep pods unready until they have warmed up, or set behavior.scaleUp.stabilizationWindowSeconds",
            ),
            "metric": Cause(
                "{metric} swings more slowly than the stabilization window of {window:duration}",
                "raise behavior.scaleDown.stabilizationWindowSeconds above the period of the swings",
            ),
        },
    ),
    "setting-without-effect": Code(
        when="A rule can never be reached, or matches nothing.",
        message="{cause}",
        causes={
            "cooldown": Cause(
                "cooldownPeriod ({cooldown:duration}) of {object} has no effect: it only delays the step to zero, and "
                "minReplicaCount is {least}. The HPA's stabilization window of {window:duration} times each scale-down",
                "set the HPA's behavior.scaleDown.stabilizationWindowSeconds to {seconds} in the ScaledObject",
            ),
            "target-above-limit": Cause(
                "{object} can never scale up on {metric}: with its tolerance, the target of {target}% takes over "
                "{threshold}%, and the pods' limit is {ceiling}% of their request",
                "lower the target to {reachable}%",
            ),
            "expander-priorities": Cause(
                "the priority expander has no effect: no pattern of its ConfigMap ranks one node group above "
                "another, so the choice is left to the expander {by}",
                "match the names that the provider gives the groups, such as those of the Auto Scaling groups, with a "
                "pattern like .*NAME.*",
            ),
            "spread-selector": Cause(
                "the topology spread constraint of {object} over {key} has no effect: its labelSelector matches no pod",
                "set the labelSelector to the labels of its own pods",
            ),
            "topology-key": Cause(
                "the rule that spreads {object} over {key} has no effect: no node has that label",
                "set topologyKey to a label that the nodes have",
            ),
        },
    ),
    # ---- nodes -------------------------------------------------------------------------------
    "node-kept": Code(
        when="Nodes could be removed, or replaced by cheaper ones, but for this cause. See "
        "[Find out why a node stays](../why.md#why-a-node-stays).",
        message="{nodes:node}{names: (%)} cannot be scaled down because {cause}",
        causes=_KEPT_CAUSES,
        is_collective=True,
    ),
    "node-oversized": Code(
        when="At the end, several nodes of a smaller type of the same NodePool would hold the pods of a node that is "
        "at least half full, for at most 70% of its price.",
        message="Karpenter runs {workloads} on {nodes:node} of type {type}, where {count} of type {smaller} would do "
        "for each: it packs Pending pods onto as few nodes as {object} allows, and never splits a node",
        fix="take {type} out of the instance types of {object}",
    ),
    "disruption-unbudgeted": Code(
        when="Karpenter disrupted two or more nodes with pods within a minute, while no budget applied to that reason.",
        message="no disruption budget of {object} limited the reason {said} at {first:duration} into the run, and "
        "{nodes:node} went at once: {cause}",
        causes={
            "schedule": Cause(
                "a budget limits nothing outside its schedule",
                'add a budget without a schedule; to forbid disruption at some times, give that one nodes: "0"',
            ),
            "reason": Cause("no budget names that reason", "add a budget without reasons"),
        },
    ),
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
    "group-at-maximum": Code(
        when="At the end, a node group is at its maximum, and one more of its nodes would take a Pending pod.",
        message="{object} is at its maximum of {nodes:node}, so pods of {waiting} stay Pending",
        fix="raise the group's maximum",
    ),
    "pod-limit": Code(
        when="At the end, nodes use 90% of their pod slots with less than 60% of their CPU and memory requested.",
        message="the pod limit of {limit} fills {nodes:node}{object: of %}, with at most {share:percent} of CPU or "
        "memory requested",
        fix="raise maxPods (on EKS, with prefix delegation)",
    ),
    "daemon-share": Code(
        when="At the end, DaemonSets request a quarter or more of the CPU or memory of a pool of three or more nodes.",
        message="DaemonSets request {share:percent} of the {resource} of {nodes:node}{object: of %}: {largest}",
        fix="use fewer, larger nodes",
    ),
    "cluster-shrinks": Code(
        when="Without a history, the unchanged cluster settles on nodes that cost at least 1% less than its real ones.",
        message="without any change, the simulated autoscaler lowers the cost from {before} to {after} a month "
        "within {seconds:duration}",
        fix="if the real nodes stay, read the node autoscaler's events and logs for what keeps them",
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
    # ---- drills ------------------------------------------------------------------------------
    "upgrade-blocked": Code(
        when="In `stowplan drill`, an upgrade makes no more progress.",
        message="the upgrade never ends, with {nodes:node} left: {cause}",
        causes=_DRAIN_CAUSES,
        is_collective=True,
    ),
    "upgrade-timed-out": Code(
        when="In `stowplan drill`, the drain of a node in an EKS managed node group takes over 15 min.",
        message="EKS fails the upgrade, because a drain takes over 15 min: {cause}",
        causes=_LATE_DRAIN_CAUSES,
        is_collective=True,
    ),
    "upgrade-forced": Code(
        when="In `stowplan drill`, the drain of a GKE node is not over after 1 h.",
        message="GKE evicts pods by force after a drain of 1 h: {cause}",
        causes=_LATE_DRAIN_CAUSES,
        is_collective=True,
    ),
    "upgrade-at-risk": Code(
        when="In `stowplan drill`, pods in an EKS managed node group tolerate the cordon, and the upgrade still ended.",
        message="EKS may fail the upgrade with PodEvictionFailure: {cause}",
        causes={"tolerates-cordon": _DRAIN_CAUSES["tolerates-cordon"]},
        is_collective=True,
    ),
    "drill-not-recovered": Code(
        when="In `stowplan drill`, replicas that served before the fault do not come back.",
        message="{pods:replica} of {objects} did not come back: {cause}",
        causes=_SHORTAGE_CAUSES,
        is_collective=True,
    ),
    "drill-down": Code(
        when="In `stowplan drill`, workloads have fewer ready replicas than they need for a time, and come back.",
        message="{objects} had no ready replica for up to {seconds:duration}: {cause}",
        quorum_message="{objects} had too few ready replicas for up to {seconds:duration}: {cause}",
        causes={
            "preempted": _SHORTAGE_CAUSES["preempted"],
            "slow-start": Cause(
                "the notice ended before new pods were ready, which no budget prevents",
                "keep enough replicas on on-demand nodes, or shorten the start-up",
            ),
            "single-replica": Cause(
                "there is only one replica", "run at least 2 replicas, spread out and covered by a PodDisruptionBudget"
            ),
            "not-spread": Cause("too many replicas were on the lost nodes", "add a topologySpreadConstraint"),
            "spot-shutdown": Cause(
                "GKE shuts the pods of a spot node down without regard to PodDisruptionBudgets",
                "keep replicas on on-demand nodes, with a node affinity or a second Deployment",
            ),
            "no-interruption-queue": Cause(
                "Karpenter has no interruption queue, so nothing drains a spot node at its notice",
                "create the SQS queue, and set settings.interruptionQueue in Karpenter's chart",
            ),
            "no-spot-handler": Cause(
                "nothing drains a spot node at its notice",
                "use a managed node group, or run AWS Node Termination Handler",
            ),
            "tolerates-cordon": Cause("the pods tolerate the cordon, and were removed with their node", _TOLERATE_LESS),
            "evicted-by-force": Cause("GKE evicted the pods by force", "let the drain of a node end within 1 h"),
            "spot-upgrade": Cause(
                "AKS upgrades a spot pool without a surge node or a drain", "keep a replica on a regular node pool"
            ),
            "drained-together": Cause(
                "too many replicas were evicted before a new one was ready",
                "add a PodDisruptionBudget and a readiness probe",
            ),
        },
        is_collective=True,
    ),
    "drill-load-lost": Code(
        when="In `stowplan drill`, a service falls 5 s of its load behind, or a queue 2 min.",
        message="{objects} lost load: {cause}",
        causes=_SHORTAGE_CAUSES,
        is_collective=True,
    ),
    "drill-jobs-queued": Code(
        when="In `stowplan drill traffic`, pods that run once wait 5 min longer for a node than twice their recorded "
        "wait, or a quota refuses them.",
        message="jobs of {objects} queued up: {cause}",
        causes=_SHORTAGE_CAUSES,
        is_collective=True,
    ),
    "drill-jobs-killed": Code(
        when="In `stowplan drill upgrade`, pods that run once are evicted at work, and have no retry left.",
        message="the upgrade killed {pods:running pod} of {objects}",
        fix="let the drain wait for them, with karpenter.sh/do-not-disrupt or a PodDisruptionBudget, or allow retries",
        is_collective=True,
    ),
    "drill-redundancy-lost": Code(
        when="In `stowplan drill`, replicas do not come back, but their workload keeps what it needs.",
        message="{objects} kept working without {pods:replica}, which did not come back",
        fix="none is needed, unless it must survive a second fault meanwhile",
        is_collective=True,
    ),
    "upgrade-slowed": Code(
        when="In `stowplan drill`, an upgrade that ends waits for this for a quarter of its time and 5 min or more.",
        message="the upgrade waited for {seconds:duration}: {cause}",
        causes=_DRAIN_CAUSES,
        is_collective=True,
    ),
    # ---- risks -------------------------------------------------------------------------------
    "no-room-after-loss": Code(
        when="At the run's highest requests, the pods of the largest node or of a zone would fit neither on the other "
        "nodes nor on nodes that a node autoscaler may launch.",
        message="losing {cause} would leave {pods:pod} or more Pending, of {objects}",
        causes={
            "node": Cause("the largest node{place: (%)}", "add a spare node"),
            "zone": Cause(
                "zone {place}", "add capacity or raise pool limits in the other zones; replicate data on zonal volumes"
            ),
        },
        is_collective=True,
    ),
    "spread-violated": Code(
        when="At the end of the run, the scheduler would refuse a running pod where it is, because of its "
        "DoNotSchedule topology spread constraint. On hostnames this counts only if one node has half of the pods.",
        message="the topology spread constraint of {object} no longer holds: {counts} pods by {key}, against a maxSkew "
        "of {skew}; scale-downs and new nodes do not heed it",
        fix="run the descheduler's RemovePodsViolatingTopologySpreadConstraint, or restart the workload with "
        "matchLabelKeys: [pod-template-hash] in the constraint",
    ),
    "no-spare-replica": Code(
        when="In `stowplan plan --no-replay`, workloads have no more replicas than they need to serve.",
        message="{workloads:workload} would be down while one pod moves, for lack of a spare replica: {objects}",
        fix="if that matters and the program allows it, add a replica and a PodDisruptionBudget",
        is_collective=True,
    ),
    "replicas-not-spread": Code(
        when="At the end of the run, workloads with several replicas have all of them on one node or in one zone, "
        "although the cluster has others.",
        message="losing {cause} would take down all replicas of {objects}",
        causes={
            "node": Cause("one node{places: (%)}", "add a topologySpreadConstraint on kubernetes.io/hostname"),
            "zone": Cause("one zone ({places})", "add a topologySpreadConstraint on topology.kubernetes.io/zone"),
        },
        is_collective=True,
    ),
    # ---- explanations ------------------------------------------------------------------------
    "replicas-held": Code(
        when="This is an explanation, and no problem: the rule that held an autoscaler's replicas at the end of the "
        "run, or that overrode its metric in a tenth of the run or more.",
        message="{object} had {replicas:replica} {when}: {cause}",
        causes={
            "target": Cause(f"{_READING}, and the replicas follow it", ""),
            "rounding": Cause(
                f"{_READING}, and the count is rounded up: one replica fewer would read {{fewer}}{{metric_unit}}",
                "raise the target above {fewer}{metric_unit}; as it is, a replica goes only below {lower}{metric_unit}",
            ),
            "tolerance": Cause(
                f"{_READING}, which is within the tolerance of {{tolerance:percent}}, so the autoscaler acts only "
                "beyond {threshold}{metric_unit}",
                "set a smaller tolerance in behavior.scaleUp or behavior.scaleDown",
            ),
            "unready-pods": Cause(f"{_READING}, but pods that were not ready or had no metric damped the result", ""),
            "max": Cause(f"{_ASKED}, but {{maximum}} is {{replicas}}", "raise {maximum}"),
            "min": Cause(f"{_ASKED}, but {{minimum}} is {{replicas}}", "lower {minimum}"),
            "at-max": Cause(f"{_READING}, and {{maximum}} allows no more", ""),
            "at-min": Cause(f"{_READING}, and {{minimum}} allows no fewer", ""),
            "cooldown": Cause(
                f"{_READING}, and KEDA keeps the last replica until no trigger has been active for the cooldownPeriod "
                "of {cooldown:duration}",
                "lower cooldownPeriod",
            ),
            "down-window": Cause(
                f"{_ASKED}, but the scale-down stabilization window keeps the highest count of {{window:duration}}",
                "lower behavior.scaleDown.stabilizationWindowSeconds",
            ),
            "up-window": Cause(
                f"{_ASKED}, but the scale-up stabilization window keeps the lowest count of {{window:duration}}",
                "lower behavior.scaleUp.stabilizationWindowSeconds",
            ),
            "down-policy": Cause(
                f"{_ASKED}, but the scale-down policy allows no larger step", "raise behavior.scaleDown.policies"
            ),
            "up-policy": Cause(
                f"{_ASKED}, but the scale-up policy allows no larger step", "raise behavior.scaleUp.policies"
            ),
            "down-disabled": Cause(f"{_ASKED}, but scale-down is disabled", "remove behavior.scaleDown.selectPolicy"),
            "up-disabled": Cause(f"{_ASKED}, but scale-up is disabled", "remove behavior.scaleUp.selectPolicy"),
            "no-metric": Cause("its autoscaler could not read all of its metrics, and left the count as it was", ""),
            "inactive": Cause("no trigger was above its activation threshold, so KEDA kept it at zero", ""),
            "switched-off": Cause("an HPA does nothing while spec.replicas is 0", "scale the workload to 1"),
        },
    ),
    "node-chosen": Code(
        when="This is an explanation, and no problem: the rule by which the node autoscaler chose the type or the "
        "group of new nodes. A run has the five choices that cost most.",
        message="{object} got {nodes:node} of type {type}{workloads: for %}: {cause}",
        causes={
            "cheapest": Cause("it was the cheapest allowed type that held the pods that Karpenter packed together", ""),
            "replacement": Cause("it was the cheapest allowed type that held the pods of the nodes it replaced", ""),
            "only-option": Cause("no other node group that may grow would take the pods", ""),
            "balance": Cause("--balance-similar-node-groups shared the new nodes among similar groups", ""),
            "priority": Cause("the priority expander ranks it above {others}", ""),
            "least-waste": Cause("the expander least-waste found that it leaves less unused than {others}", ""),
            "most-pods": Cause("the expander most-pods found that it takes more pods than {others}", ""),
            "least-nodes": Cause("the expander least-nodes found that it needs fewer nodes than {others}", ""),
            "price": Cause("the expander price found it cheaper than {others}", ""),
            "random": Cause("no expander preferred it to {others}, so the choice was random", ""),
        },
    ),
}
