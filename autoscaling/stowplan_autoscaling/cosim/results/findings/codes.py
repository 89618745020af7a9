"""The finding codes: each is a symptom, with its title and the stored names of its causes.

Codes and causes are API: add, never rename. docs/reference/findings.md is generated from this file.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from stowplan_autoscaling.cosim.results.quotes import Topic

from . import symptoms
from .causes import (
    admission,
    autoscalers,
    checks,
    eviction,
    faults,
    jobs,
    needs,
    node_selection,
    nodes,
    pod_rules,
    replicas,
    resources,
    room,
)
from .causes.cause import Code, Next
from .causes.traits import Trait

CONSTRAINTS: Final = node_selection.REASONS | pod_rules.REASONS | room.REASONS | admission.REASONS
"""These reasons keep a pod from being created or placed."""
REASONS: Final = {
    **CONSTRAINTS,
    **replicas.REASONS,
    **autoscalers.REASONS,
    **resources.REASONS,
    **jobs.REASONS,
    **nodes.REASONS,
    **checks.REASONS,
}
"""These controller decisions can explain any finding. The evidence `reason` selects one, and its fix comes first."""
_SHORTAGES: Final = room.SHORTAGES | admission.SHORTAGES | replicas.SHORTAGES

CODES: Final[Mapping[str, Code]] = {
    # ---- workloads ---------------------------------------------------------------------------
    "no-ready-pod": Code(
        when="Fewer pods were ready than a workload needs, however briefly. The wait for the first pod, at the start "
        "or after scaling from zero, counts if it takes ten minutes or no pod is ever ready.",
        title="{object} had no ready pod for {seconds:duration} ({outages:outage})",
        predicted_title="{object} would have too few ready pods ({outages:outage})",
        possible_title="{object} could have an outage",
        quorum_title="{object} had too few ready pods for {seconds:duration} ({outages:outage})",
        causes=replicas.OUTAGES,
        tells_need=True,
        traits=Trait.NORMAL_FOR_PLACEHOLDERS,
    ),
    "pods-preempted": Code(
        when="Pods of a workload were preempted, and their replacements stayed Pending.",
        title="{object} had {pods:pod} preempted",
        predicted_title="pods of {object} would be preempted",
        possible_title="pods of {object} could be preempted",
        why=("the first was preempted by {by}, with a priority of {said}",),
        traits=Trait.WAITED,
        fault=faults.NO_NODE,
    ),
    "single-replica-moved": Code(
        when="The node autoscaler evicted the only replica of workloads that have no simulated requests.",
        title="the node autoscaler evicted the only replica of {objects}",
        predicted_title="the node autoscaler would evict the only replica of {objects}",
        possible_title="the node autoscaler could evict the only replica of {objects}",
        why=("that leaves no ready pod for up to {longest:duration} ({outages:outage})",),
        fix=replicas.PROTECT,
        tells_need=True,
        is_collective=True,
        traits=Trait.COMMON | Trait.CHURN,
    ),
    "no-pool-fits": Code(
        when="A pod waited a minute or more, and no node pool can launch a node for it.",
        title="no node pool can run the pods of {object}",
        predicted_title="no node pool could run the pods of {object}",
        why=("{reasons:the pools refuse them (%)}", "{pods:pod} waited for up to {longest:duration}"),
        traits=Trait.LACKS_NODE | Trait.LIMITS_GROWTH,
        fault=faults.NO_NODE,
    ),
    "pods-pending": Code(
        when="Pods have been without a node for ten minutes or more at the end of the run.",
        title="{object} has {pods:pod} still Pending, for up to {longest:duration}",
        predicted_title="pods of {object} would stay Pending",
        possible_title="pods of {object} could stay Pending",
        why=("{rollout:its rollout is %, and old pods still run}", "{detail:the scheduler says: %}"),
        traits=Trait.LACKS_NODE | Trait.LIMITS_GROWTH | Trait.NORMAL_FOR_PLACEHOLDERS,
        fault=faults.NO_NODE,
    ),
    "jobs-waited-at-limit": Code(
        when="Pods of Jobs waited a minute or more on average for a node, because a pool was at its limit.",
        title="pods of {object} waited up to {longest:duration} to start",
        predicted_title="pods of {object} would wait for a node",
        traits=Trait.WAITED | Trait.EXPLAINS_HARM,
        fault=faults.NO_NODE,
    ),
    "gang-waited": Code(
        when="A PodGroup had Pending pods and fewer than minMember bound ones for five minutes or more at a stretch.",
        title="{object} waited up to {longest:duration} for its minMember pods",
        causes=jobs.GANGS,
        traits=Trait.WAITED,
        fault=faults.NO_NODE,
    ),
    "replicas-not-created": Code(
        when="Replicas have been without a pod for ten minutes or more at the end of the run.",
        title="{object} has {replicas:replica} without a pod",
        predicted_title="the API server would refuse pods of {object}",
        why=("{detail:the API server says: %}",),
        traits=Trait.REFUSED | Trait.LIMITS_GROWTH,
        fault=faults.NOT_CREATED,
    ),
    "rollout-stalled": Code(
        when="A Deployment was past its progressDeadlineSeconds, and still had pods of an earlier template.",
        title="the rollout of {object} was past its progress deadline for {seconds:duration}",
        predicted_title="the rollout of {object} would pass its progress deadline",
        possible_title="the rollout of {object} could pass its progress deadline",
        why=("old pods kept running{detail: (%)}",),
        fault=faults.ROLLOUT,
    ),
    "replicas-not-ready": Code(
        when="Replicas were not ready for ten minutes or more at a stretch, and no other finding says why. One pod or "
        "one replica count was missing that long, or a pod restarted.",
        title="{object} had replicas that were not ready for ten minutes or more",
        predicted_title="replicas of {object} would not become ready",
        possible_title="replicas of {object} could stay unready for ten minutes or more",
        why=("together, its pods were not ready for {seconds:duration}",),
        traits=Trait.NOT_READY | Trait.LIMITS_GROWTH | Trait.NORMAL_FOR_PLACEHOLDERS,
        fault=faults.CONTAINERS,
    ),
    "slow-image-pull": Code(
        when="The new pods of a workload spent two minutes or more on average on pulling images, and no other finding "
        "says so.",
        title="new pods of {object} spent {delay:duration} on average pulling their image",
        fix=replicas.PRELOAD,
    ),
    "oom-killed": Code(
        when="Containers were OOM-killed.",
        title="containers of {object} were OOM-killed {kills:time}",
        predicted_title="containers of {object} would be OOM-killed",
        possible_title="containers of {object} could be OOM-killed",
        fix=resources.OOM.fix,
        traits=Trait.HARM | Trait.LACKS_MEMORY | Trait.LIMITS_GROWTH,
        fault=faults.CONTAINERS,
    ),
    "pods-evicted": Code(
        when="The kubelet evicted pods because their node was short of memory.",
        title="the kubelet evicted {pods:pod} of {object}",
        predicted_title="the kubelet would evict pods of {object}",
        possible_title="the kubelet could evict pods of {object}",
        fix=resources.RAISE_REQUEST,
        traits=Trait.HARM | Trait.LACKS_MEMORY,
        fault=faults.EVICTED,
    ),
    "recorded-oom-kills": Code(
        when="Prometheus or the pods' container statuses show OOM kills in the real cluster. A candidate that "
        "raises the limit and has no OOM kill does not have this finding.",
        title="the real cluster had {kills:OOM kill}",
        where="{where}",
        fix=resources.MORE_MEMORY,
        is_collective=True,
        traits=Trait.BROKEN | Trait.RECORDED,
        fault=faults.CRASHES,
    ),
    "recorded-throttling": Code(
        when="In the real cluster, a container was throttled in over 25% of its CFS periods for over 5% of the time. "
        "A candidate that removes the limit, or raises it enough, does not have this finding.",
        title="in the real cluster, the CPU limit throttled {many:workload}",
        where="{where}",
        fix=resources.MORE_CPU,
        is_collective=True,
        traits=Trait.HARM | Trait.RECORDED,
    ),
    "recorded-evictions": Code(
        when="Prometheus or the snapshot shows pods that a kubelet evicted because their node ran short of memory, "
        "disk or process IDs. The history does not say which. A candidate that requests the memory that the pods "
        "used, and has no eviction, does not have this finding.",
        title="kubelets in the real cluster evicted {evictions:pod}",
        where="{where}",
        fix=resources.REQUEST_USAGE,
        is_collective=True,
        traits=Trait.HARM | Trait.RECORDED,
        fault=faults.EVICTED,
    ),
    "recorded-outages": Code(
        when="In the real cluster, a workload had no ready pod for five minutes within an hour, and has recovered. "
        "A release or a start from zero counts only if it took ten minutes.",
        title="{object} had no ready pod for {seconds:duration} ({outages:outage})",
        where="in the history, {outages:from|the longest from} {at}",
        fix=Next("read the logs of its pods and of the node autoscaler from that time"),
        traits=Trait.BROKEN | Trait.RECORDED | Trait.ENDED,
    ),
    "recorded-waits": Code(
        when="In the real cluster, new replicas had no node for three minutes while no node was starting, or else for "
        "ten minutes. They no longer wait. The cause is what held them at that time of the replay.",
        title="new replicas of {object} waited {longest:duration} or more to be placed",
        where="in the history, from {at}",
        fix=Next("check the limits of its node pool and its quota, and the failed launches of that time"),
        traits=Trait.BROKEN | Trait.RECORDED | Trait.ENDED,
    ),
    "recorded-full-node": Code(
        when="In the real cluster, pods used 95% of a node's allocatable CPU for ten minutes in a row, and a tenth of "
        "it above their requests.",
        title="node {node} had no CPU left for {seconds:duration}",
        where="in the history, from {at}{others:, and also on %}",
        why=(
            "pods of {worst} used more CPU than they request, by {cores} {cores:core|cores}",
            "the scheduler and the node autoscaler count only requests, so they saw room",
        ),
        fix=Next("request the CPU that these pods need, which is more than they could use there"),
        traits=Trait.BROKEN | Trait.RECORDED | Trait.ENDED,
    ),
    "recorded-busy-node": Code(
        when="As recorded-full-node, but the node ran no other workload, DaemonSets aside.",
        title="node {node} had no CPU left for {seconds:duration}",
        where="in the history, from {at}{others:, and also on %}",
        why=(
            "pods of {worst} used more CPU than they request, by {cores} {cores:core|cores}",
            "no other workload ran there",
        ),
        traits=Trait.RECORDED | Trait.ENDED,
    ),
    "recorded-warm-up": Code(
        when="In the real cluster, new pods used at least twice the usual CPU for a minute or more after they were "
        "ready, and the replicas rose by half or more meanwhile. The replay does not take that CPU for load.",
        title="the warm-up of new pods took {object} from {before} to {most:replica}",
        why=(
            "each new pod used {cores} CPU more for {seconds:duration} after it was ready",
            "its autoscaler took that CPU for load, since it ignores only pods that are not ready",
        ),
        traits=Trait.RECORDED,
    ),
    "pods-killed": Code(
        when="Pods that run once, such as CI runners, Spark drivers and notebooks, were killed and not retried.",
        possible_title="running pods of {objects} could be lost with their node",
        why=("that lost {lost:duration} of work",),
        causes=jobs.KILLS,
        is_collective=True,
        traits=Trait.HARM | Trait.CHURN,
    ),
    "gpus-fragmented": Code(
        when="A pod that needs several GPUs was Pending for over 5 minutes while its nodes together had enough free.",
        title="{pods:pod} of {objects} waited up to {longest:duration} for {gpus:GPU} on one node",
        why=("up to {free} were free meanwhile",),
        causes=jobs.FRAGMENTS,
        is_collective=True,
        traits=Trait.WAITED,
        fault=faults.NO_NODE,
    ),
    "jobs-failed": Code(
        when="Jobs failed, or their CronJob replaced them before they finished.",
        title="{jobs:Job} failed or got replaced before finishing{objects: (%)}",
        is_collective=True,
        traits=Trait.BROKEN | Trait.EXPLAINS_HARM,
        fault=faults.quoting(Topic.FAILED_POD, Topic.WORKLOAD, Topic.GONE_POD),
    ),
    "pods-force-deleted": Code(
        when="Karpenter deleted pods that a PodDisruptionBudget or do-not-disrupt protected, because the "
        "terminationGracePeriod of their node was running out.",
        title="Karpenter deleted {pods:protected pod} of {objects}",
        why=("the terminationGracePeriod of {by} ran out, during {said}",),
        fix=jobs.MORE_GRACE,
        is_collective=True,
    ),
    "requests-failed": Code(
        when="At least 1% of a workload's requests failed, and no other finding accounts for most of them.",
        title="{object} failed {share:percent} of its requests",
        predicted_title="{object} would not serve all of its load",
        possible_title="{object} could lose some of its load",
        usage_title="{object} did not serve {share:percent} of its load",
        causes=replicas.FAILED_REQUESTS,
        traits=Trait.LIMITS_GROWTH,
    ),
    # ---- HPAs --------------------------------------------------------------------------------
    "hpa-at-max": Code(
        when="A metric asked for more than maxReplicas (KEDA: maxReplicaCount) for five minutes or more in total.",
        title="{object} stayed at maxReplicas ({replicas}) for {seconds:duration}",
        predicted_title="{object} would stay at maxReplicas ({replicas})",
        causes=autoscalers.AT_MAXIMUM,
        traits=Trait.BROKEN | Trait.EXPLAINS_HARM | Trait.LIMITS_GROWTH,
        fault=faults.AT_MAXIMUM,
    ),
    "replicas-reset": Code(
        when="A candidate lowers spec.replicas of a running workload that an HPA or a ScaledObject scales.",
        title="spec.replicas in the manifest resets {object} from {before} to {after:replica}",
        why=("that happens whenever it is applied, and lasts until {by} scales it up again",),
        fix=autoscalers.NO_REPLICAS,
    ),
    "scaler-paused": Code(
        when="A ScaledObject or a ScaledJob is paused, or may not scale out.",
        title="{object} is paused",
        why=("it adds no pods, whatever the load",),
        fix=autoscalers.RESUME,
        traits=Trait.NOT_SCALING,
        fault=faults.NOT_SCALING,
    ),
    "hpa-inflated": Code(
        when="Start-up CPU is above an HPA's target, and the HPA scaled up to at least 2 replicas and 30% more than "
        "the load and minReplicas need.",
        title="{object} took the CPU of starting pods for load",
        why=("it scaled to {replicas:replica} at {first:duration} into the run, where {wanted} would do",),
        fix=autoscalers.WARM_UP,
        causes=autoscalers.INFLATED,
        traits=Trait.CHURN,
    ),
    "hpa-held-by-memory": Code(
        when="An HPA has a CPU and a memory target. Memory never fell below its target, while CPU asked for a quarter "
        "of the replicas at most. Only a question without a change has this finding.",
        title="memory holds {object} at {replicas:replica}, where its CPU needs {wanted}",
        why=("its pods use {value}% of their memory request while they are idle", "the memory target is {target}%"),
        fix=autoscalers.DROP_MEMORY,
        traits=Trait.RECORDED,
    ),
    "hpa-at-min": Code(
        when="minReplicas is 4 or more, and for a run of 30 minutes or more the metrics asked for half of it at most.",
        title="{object} stayed at minReplicas ({replicas})",
        why=("{metric} asked for at most {wanted:replica}",),
        brief="{object} stayed at minReplicas ({replicas}), while {metric} asked for at most {wanted:replica}",
        fix=autoscalers.LOWER_MINIMUM,
    ),
    "hpa-held-back": Code(
        when="A rule in an HPA's `behavior` kept the replicas at least 2 and a third away from what the metrics asked "
        "for: below it for ten minutes in total, or above it for the last 20 minutes of the run. Or a scale-up policy "
        "limited them for 5 of 15 minutes, at worst by 2 or more.",
        title="{object} was held at {replicas:replica} {when}",
        causes=autoscalers.BEHAVIORS,
    ),
    "vpa-and-hpa": Code(
        when="A VerticalPodAutoscaler whose mode is not Off controls a resource that an HPA of the same workload "
        "scales on.",
        title="{vpa} and an HPA both scale {object} on {resource}",
        why=("each moves what the other one measures",),
        fix="take that resource out of the VPA's controlledResources",
        traits=Trait.OF_ONE_MOMENT,
    ),
    "hpa-failing": Code(
        when="An HPA could not compute a replica count in at least 20 syncs and 10% of all syncs, or in every sync of "
        "two minutes or more.",
        title="{object} failed in {failed} of {syncs:sync}",
        predicted_title="{object} would fail to compute a replica count",
        causes=autoscalers.FAILURES,
        traits=Trait.BROKEN | Trait.EXPLAINS_HARM | Trait.NOT_SCALING,
        fault=faults.NOT_SCALING,
    ),
    "hpa-flapping": Code(
        when="An HPA reversed direction within 15 minutes at least 6 times, and 4 times an hour, by 15% or more of its "
        "replicas on average.",
        title="{object} is flapping between {low} and {high:replica}, with {reversals:reversal}",
        causes=autoscalers.FLAPPING,
        traits=Trait.BROKEN | Trait.COMMON,
    ),
    "setting-without-effect": Code(
        when="A rule can never be reached, or matches nothing.",
        causes=autoscalers.INERT | nodes.INERT | pod_rules.INERT,
        traits=Trait.BROKEN | Trait.OF_ONE_MOMENT,
    ),
    # ---- nodes -------------------------------------------------------------------------------
    "node-kept": Code(
        when="Nodes could be removed, or replaced by cheaper ones, but for this cause. See "
        "[Find out why a node stays](../why.md#why-a-node-stays).",
        title="{nodes:node} {nodes:is|are} not needed, but {nodes:stays|stay}",
        cheaper_title="{nodes:node} could be of a cheaper type, but {nodes:stays|stay}",
        predicted_title="up to {nodes:node} would stay without being needed",
        where="{names}",
        brief="{nodes:node}{amount: (%)} {nodes:stays|stay} because {cause}",
        why=(
            "{seen:the % shows this, but not the snapshot}",
            "{timers:in %, pod churn also keeps restarting consolidateAfter}",
            "{spreader:% puts each new pod on the emptiest node, so none of them runs empty}",
        ),
        causes=eviction.KEPT | pod_rules.KEPT | nodes.KEPT | jobs.KEPT,
        is_collective=True,
        fault=faults.NODE_STAYS,
    ),
    "node-oversized": Code(
        when="At the end, several nodes of a smaller type of the same NodePool would hold the pods of a node that is "
        "at least half full, for at most 70% of its price.",
        title="Karpenter runs {workloads} on {nodes:node} of type {type}",
        why=(
            "{count} of type {smaller} would do for each",
            "Karpenter packs Pending pods onto as few nodes as {object} allows, and never splits a node",
            "{seen:the % shows this, but not the snapshot}",
        ),
        brief="Karpenter runs {nodes:node} of type {type}, where {count} of type {smaller} would do for each",
        fix=nodes.DROP_TYPE,
        traits=Trait.OF_ONE_MOMENT,
    ),
    "disruption-unbudgeted": Code(
        when="Karpenter disrupted two or more nodes with pods within a minute, while no budget applied to that reason.",
        title="no disruption budget of {object} limited the reason {said}",
        why=("{nodes:node} went at once, at {first:duration} into the run",),
        causes=nodes.UNBUDGETED,
    ),
    "no-capacity": Code(
        when="Pods waited while the provider had no capacity for any node pool.",
        title="no node pool could launch an instance for {seconds:duration}, first at {first:duration} into the run",
        why=("up to {pods:pod} waited, for {waited:duration}",),
        traits=Trait.LIMITS_GROWTH,
        fault=faults.POOL_FAILS,
    ),
    "nodes-never-register": Code(
        when="None of the instances that a pool launched registered as a node.",
        title="{object} launched {instances:instance} that did not register within {limit:duration}",
        why=("it got no new node for {seconds:duration}", "up to {pods:pod} waited"),
        fix=Next("check the pool's image, bootstrap and network, and that its nodes boot within maxNodeProvisionTime"),
        fault=faults.POOL_FAILS,
    ),
    "group-at-maximum": Code(
        when="At the end, a node group is at its maximum, and one more of its nodes would take a Pending pod.",
        title="{object} is at its maximum of {nodes:node}, so pods of {waiting} stay Pending",
        fix=room.RAISE_LIMIT,
        traits=Trait.LIMITS_GROWTH,
        fault=faults.POOL_FAILS,
    ),
    "pod-limit": Code(
        when="At the end, nodes use 90% of their pod slots with less than 60% of their CPU and memory requested.",
        title="the pod limit of {limit} fills {nodes:node}{object: of %}, with at most {share:percent} of CPU or "
        "memory requested",
        fix=nodes.MORE_POD_SLOTS,
        traits=Trait.OF_ONE_MOMENT | Trait.GRADUAL,
    ),
    "daemon-share": Code(
        when="At the end, DaemonSets request a quarter or more of the CPU or memory of a pool of three or more nodes.",
        title="DaemonSets request {share:percent} of the {resource} of {nodes:node}{object: of %}",
        where="{largest}",
        traits=Trait.OF_ONE_MOMENT,
    ),
    "idle-requests": Code(
        when="In `stowplan plan`, what pods request and do not use is a fifth of the cost or more.",
        where="{largest}",
        causes=resources.IDLE,
        is_collective=True,
    ),
    "cluster-shrinks": Code(
        when="Without a history, the unchanged cluster settles on nodes that cost at least 1% less than its real ones.",
        title="without any change, the simulated autoscaler lowers the cost from {before} to {after} a month "
        "within {seconds:duration}",
        fix=Next("if the real nodes stay, read the node autoscaler's events and logs for what keeps them"),
        fault=faults.NODE_STAYS,
        traits=Trait.SENDS_TO_EVENTS,
    ),
    "node-churn": Code(
        when="Six times or more, throughout the run, a pool removed a node and launched another within ten minutes.",
        title="{object} has node churn",
        why=("{cycles:time} it removed a node and launched another within 10 min",),
        fix=nodes.REMOVE_LATER,
        traits=Trait.CHURN,
    ),
    "nodes-expire-early": Code(
        when="Six nodes or more, throughout the run, expired within an hour of their launch.",
        title="{object} had {nodes:node} expire within an hour of launch, {unready} of them before becoming ready",
        fix=nodes.EXPIRE_LATER,
    ),
    # ---- drills ------------------------------------------------------------------------------
    "upgrade-blocked": Code(
        when="In `stowplan drill`, an upgrade makes no more progress.",
        title="the {operation} never ends, with {nodes:node} left",
        causes=eviction.DRAINS,
        is_collective=True,
        traits=Trait.STOPS_UPGRADE,
    ),
    "upgrade-timed-out": Code(
        when="In `stowplan drill`, the drain of a node in an EKS managed node group takes over 15 min.",
        title="EKS fails the upgrade, because a drain takes over 15 min",
        causes=eviction.DRAINS,
        is_collective=True,
        traits=Trait.STOPS_UPGRADE,
    ),
    "upgrade-forced": Code(
        when="In `stowplan drill`, a drain outlasts the time limit of GKE, Cluster API or a NodePool.",
        title="the upgrade deletes pods by force{said: after %}",
        causes=eviction.DRAINS,
        is_collective=True,
    ),
    "upgrade-at-risk": Code(
        when="In `stowplan drill`, pods in an EKS managed node group tolerate the cordon, and the upgrade still ended.",
        title="EKS may fail the upgrade with PodEvictionFailure",
        causes={"tolerates-cordon": eviction.DRAINS["tolerates-cordon"]},
        is_collective=True,
    ),
    "drill-not-recovered": Code(
        when="In `stowplan drill`, replicas that served before the fault do not come back.",
        title="{pods:replica} of {objects} did not come back",
        causes=_SHORTAGES,
        tells_need=True,
        for_need=needs.repair_first,
        is_collective=True,
    ),
    "drill-down": Code(
        when="In `stowplan drill`, workloads have fewer ready replicas than they need for a time, and come back.",
        title="{objects} had no ready replica for up to {seconds:duration}",
        quorum_title="{objects} had too few ready replicas for up to {seconds:duration}",
        why=("{stage}",),
        causes=replicas.DRILL_OUTAGES,
        tells_need=True,
        for_need=needs.repair_first,
        is_collective=True,
    ),
    "drill-load-lost": Code(
        when="In `stowplan drill`, a service falls 5 s of its load behind, or a queue 2 min.",
        title="{objects} lost load",
        causes=_SHORTAGES,
        is_collective=True,
    ),
    "drill-jobs-queued": Code(
        when="In `stowplan drill traffic`, pods that run once wait 5 min longer for a node than twice their recorded "
        "wait, or a quota refuses them.",
        title="jobs of {objects} queued up",
        causes=_SHORTAGES,
        is_collective=True,
    ),
    "drill-jobs-killed": Code(
        when="In `stowplan drill upgrade`, pods that run once are evicted at work, and have no retry left.",
        title="the upgrade killed {pods:running pod} of {objects}",
        fix="let the drain wait for them, with a PodDisruptionBudget",
        is_collective=True,
    ),
    "drill-redundancy-lost": Code(
        when="In `stowplan drill`, replicas do not come back, but their workload keeps what it needs.",
        title="{objects} kept working without {pods:replica}, which did not come back",
        why=("that matters only if a second fault comes meanwhile",),
        is_collective=True,
        traits=Trait.HARMLESS,
    ),
    "drill-add-on-down": Code(
        when="In `stowplan drill`, a provider's add-on of one replica is down, and comes back.",
        title="the provider's {objects} went down for up to {seconds:duration}, which the result does not count",
        why=("the provider runs one replica, and would undo a second",),
        is_collective=True,
        traits=Trait.HARMLESS,
    ),
    "upgrade-slowed": Code(
        when="In `stowplan drill`, an upgrade that ends waits for this for a quarter of its time and 5 min or more.",
        title="the {operation} waited for {seconds:duration}",
        causes=eviction.DRAINS,
        is_collective=True,
        traits=Trait.HARMLESS,
    ),
    # ---- risks -------------------------------------------------------------------------------
    "no-room-after-loss": Code(
        when="At the run's highest requests, the pods of the largest node or of a zone would fit neither on the other "
        "nodes nor on nodes that a node autoscaler may launch.",
        where="{objects}",
        causes=room.LOSSES,
        is_collective=True,
        traits=Trait.OF_ONE_MOMENT | Trait.RISK_OF_LOSS,
    ),
    "spread-violated": Code(
        when="At the end of the run, the scheduler would refuse a running pod where it is, because of its "
        "DoNotSchedule topology spread constraint. On hostnames this counts only if one node has half of the pods.",
        title="the topology spread constraint of {object} no longer holds",
        why=("it has {counts} pods by {key}, against a maxSkew of {skew}", "scale-downs and new nodes do not heed it"),
        brief="the pods of {object} are spread unevenly over {key}",
        fix=pod_rules.SPREAD_ANEW,
        traits=Trait.OF_ONE_MOMENT | Trait.RISK,
    ),
    "no-spare-replica": Code(
        when="In `stowplan plan --no-replay`, workloads have no more replicas than they need to serve.",
        title="{many:workload} would be down while one pod moves, for lack of a spare replica",
        where="{objects}",
        brief="{objects} {many:has|have} no spare replica, and {many:is|are} down whenever a pod moves",
        fix=replicas.SPARE_REPLICA,
        is_collective=True,
        traits=Trait.RISK,
    ),
    "replicas-not-spread": Code(
        when="At the end of the run, workloads with several replicas have all of them on one node or in one zone, "
        "although the cluster has others.",
        causes=pod_rules.NOT_SPREAD,
        is_collective=True,
        traits=Trait.OF_ONE_MOMENT | Trait.RISK_OF_LOSS,
    ),
    # ---- explanations ------------------------------------------------------------------------
    "replicas-held": Code(
        when="This is an explanation, and no problem: the rule that held an autoscaler's replicas at the end of the "
        "run, or that overrode its metric in a tenth of the run or more.",
        title="{object} had {replicas:replica} {when}",
        why=("{decided:that rule overrode the metric for % of the time}",),
        causes=autoscalers.RULES,
    ),
    "node-chosen": Code(
        when="This is an explanation, and no problem: the rule by which the node autoscaler chose the type or the "
        "group of new nodes. A run has the five choices that cost most.",
        title="{object} got {nodes:node} of type {type}{workloads: for %}",
        causes=nodes.CHOICES,
    ),
    "replicas-waited": Code(
        when="This explanation says why a replay had Pending replicas between the Unix times `begin` and `end`.",
        title="simulated replicas of {object} waited for a node",
    ),
    "nodes-running": Code(
        when="This explanation lists the nodes at the end of a run of manifests alone.",
        title="{object} has {nodes:node} of type {type}{workloads: for %}",
    ),
    **symptoms.CODES,
}
