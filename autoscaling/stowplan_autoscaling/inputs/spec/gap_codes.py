"""The table of gap codes, from which docs/reference/gaps.md is generated. Codes are API: add, never rename."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal, NamedTuple

from stowplan_autoscaling.base.text.reader_role import BIND_READER_ROLE
from stowplan_autoscaling.base.text.terms import Term, field_advice

from .recording import BearsOn

CheckName = Literal["cluster", "replay", "peak", "rollouts", "profile", "pool-size"]


class GapCode(NamedTuple):
    """A GapCode has the defaults for one kind of gap. `when` is Markdown for the reference page.

    `remedy` may name a `Term`, as in "use a longer {HISTORY}". `field_remedy` follows it for a Simulation's author.
    """

    when: str
    remedy: str = ""
    part: Literal["change", "load", "fit"] = "load"
    bears_on: BearsOn = "Any"
    field_remedy: str = ""
    brief: str = ""
    """This stands in for a gap's reason that is too long for a headline."""
    check: CheckName = "replay"
    keeps_figures: bool = False
    """Whether the runs have the whole change all the same, so that its saving and its side effects stand."""

    @property
    def advice(self) -> str:
        """Return the whole remedy, in the terms of its reader."""
        return self.remedy.format_map(Term.__members__) + field_advice(self.field_remedy)


_DRY_RUN: Final = "see what such a pod would get, with `kubectl create --dry-run=server -o yaml`"

GAP_CODES: Final[Mapping[str, GapCode]] = {
    "kind-not-simulated": GapCode(
        "The change has an object whose effect on pods is not known, such as a Knative Service",
        remedy="pass the rendered workloads instead, or leave out what does not affect pods",
        part="change",
        bears_on="Always",
    ),
    "field-not-simulated": GapCode(
        "The change sets a field that no run reads, such as a trigger's `query`",
        remedy="review that separately, and plan the rest without it",
        part="change",
        bears_on="Always",
    ),
    "deletion-not-simulated": GapCode(
        "The change deletes an object that a run cannot remove",
        remedy="review that separately, and plan the rest without it",
        part="change",
        bears_on="Always",
    ),
    "data-deleted": GapCode(
        "The change [deletes bound claims](rules/review.md#deleted-data) whose volumes are not retained",
        remedy="to keep that data, first set persistentVolumeReclaimPolicy to Retain in its volumes. If the data may "
        "go, apply the change",
        part="change",
        bears_on="Always",
        brief="the data of volume claims would be deleted",
        check="cluster",
        keeps_figures=True,
    ),
    "object-removed": GapCode(
        "The change deletes [an object or a key that is still needed](rules/review.md#objects-that-are-still-needed), "
        "or a new webhook names a Service that nothing has",
        remedy="keep or add that object, or remove the reference. If something else supplies it, apply the change",
        part="change",
        bears_on="Always",
        brief="an object that is still needed would be missing",
        check="cluster",
        keeps_figures=True,
    ),
    "pruned-in-passing": GapCode(
        "The change deletes or renames a Flux Kustomization that prunes, while its objects stay in Git",
        remedy="first set spec.prune to false in that Kustomization, and remove any deletionPolicy, in a commit of its "
        "own",
        part="change",
        bears_on="Always",
        brief="Flux may prune objects before another Kustomization takes them over",
        check="cluster",
        keeps_figures=True,
    ),
    "replicas-dropped": GapCode(
        "The manifest of an autoscaled workload [loses `spec.replicas`](rules/review.md#handovers)",
        remedy="first remove that field with `kubectl apply edit-last-applied`, and plan with a new snapshot. Under "
        "Helm, apply the change at a time when one replica is enough",
        part="change",
        bears_on="Always",
        brief="the apply may cut a workload to 1 replica, until its autoscaler acts",
        check="cluster",
        keeps_figures=True,
    ),
    "all-pods-stopped": GapCode(
        "A workload of several replicas behind a Service would [stop all its pods at once]"
        "(rules/review.md#the-next-rollout)",
        remedy="use a RollingUpdate that takes down fewer pods than there are replicas. If the downtime is meant, "
        'annotate the workload with stowplan.io/min-ready: "0"',
        part="change",
        bears_on="Always",
        brief="all pods behind a Service would stop at once",
        check="rollouts",
        keeps_figures=True,
    ),
    "scaler-refused": GapCode(
        "KEDA's webhook would [refuse a ScaledObject](rules/review.md#handovers), because its workload has an HPA",
        remedy="let the ScaledObject take over the HPA, or delete the HPA first",
        part="change",
        bears_on="Always",
        brief="KEDA would refuse a ScaledObject while its workload has an HPA",
        check="cluster",
        keeps_figures=True,
    ),
    "controller-absent": GapCode(
        "A ScaledObject replaces an HPA, and neither the cluster nor the manifests show KEDA",
        remedy="install KEDA first, or take a snapshot that has its namespace",
        part="change",
        bears_on="Always",
        brief="a ScaledObject replaces an HPA, and the cluster shows no KEDA",
        check="cluster",
        keeps_figures=True,
    ),
    "schedule-not-due": GapCode(
        "The change affects a cron trigger or [CronJob](rules/review.md#static-checks) that is not due during the run",
        remedy="cover that time ({DURATION})",
        part="change",
        bears_on="Always",
    ),
    "peak-not-replayed": GapCode(
        "A new limit, maximum or quota is below the [usual peak](rules/verdicts.md#the-usual-peak) of Jobs, queue "
        "workers, or workloads that scale on other metrics than CPU",
        remedy="replay that day ({END})",
        bears_on="Always",
        brief="a new limit is below a usual peak that was not replayed",
        check="peak",
    ),
    "peak-may-be-weekly": GapCode(
        "The change does harm only at a single peak, and the history lacks the same hours of the other week",
        remedy="accept it with {NO_PEAK}",
        bears_on="Always",
        brief="the change would do harm at a peak that may be weekly",
        check="peak",
    ),
    "peak-before-scale-out": GapCode(
        "The change does harm only with the memory usage from before a scale-out by hand",
        remedy="if more replicas mean less memory for each, accept the change with {NO_PEAK}",
        bears_on="Always",
        brief="the change would do harm if pods used as much memory as before a scale-out",
        check="peak",
    ),
    "weeks-not-read": GapCode(
        "The change lowers capacity, and a query for the last two weeks failed",
        remedy="read the history again, or judge by the last day alone with {NO_PEAK}",
        bears_on="Always",
        brief="the last two weeks could not be read, so busier days were not checked",
        check="peak",
        keeps_figures=True,
    ),
    "history-too-short": GapCode(
        "Under a gate, the change is [a cut](rules/verdicts.md#cuts), and fewer than seven days of history were read",
        remedy="plan with seven days of history from Prometheus, or accept the simulated load with {NO_PEAK}",
        bears_on="Always",
        brief="the change lowers capacity, and busier days were not checked",
        check="peak",
        keeps_figures=True,
    ),
    "recording-too-old": GapCode(
        "The gate fails on `not-evaluated`, and [the recording](rules/verdicts.md#old-recordings) is over a week old",
        remedy="record the cluster again, or name the recording's window with {END}",
        bears_on="Always",
        check="cluster",
        keeps_figures=True,
    ),
    "rollout-not-rehearsed": GapCode(
        "The rehearsal of the next rollouts ended after a million failed scheduling attempts",
        remedy="add room for the Pending pods, or change fewer workloads at once",
        part="change",
        bears_on="Always",
        check="rollouts",
    ),
    "boot-time-not-known": GapCode(
        "The change lowers `max-node-provision-time` to under 3 minutes, and the boot time of nodes is assumed",
        remedy="allow at least 3 minutes, or record a history with more scale-ups ({HISTORY})",
        part="change",
        bears_on="Always",
    ),
    "route-not-available": GapCode(
        "The change [labels a namespace](../adopt.md#route-a-namespace) for a profile, and the cluster is too old for "
        "the admission policy that reads the label",
        remedy="set schedulerName in the pod templates instead",
        part="change",
        bears_on="Always",
    ),
    "setting-not-offered": GapCode(
        "The provider refuses a setting of [a node group or autoscaler](node-groups.md#what-a-provider-refuses), "
        "so the run leaves it out",
        remedy="choose a setting that the provider offers",
        part="change",
        bears_on="Always",
    ),
    "undo-conflicts": GapCode(
        "The files of an [undo](../undo.md#plan-the-undo-first) would fail, or change more than was simulated",
        remedy="make by hand only those of its edits that harm nobody else",
        part="change",
        bears_on="Always",
    ),
    "rollout-not-simulated": GapCode(
        "The change resizes a workload whose [rollouts](workloads.md#argo-rollouts-and-helm-hooks) need more room "
        "than a run gives them",
        remedy="check that the cluster has that room",
        part="change",
        bears_on="Nodes",
        check="rollouts",
    ),
    "transition-unfinished": GapCode(
        "The old nodes of a changed node group cannot be drained, or a [transition](rules/monthly-cost.md) leaves "
        "pods without a node after the window",
        remedy="run until all nodes are replaced ({DURATION})",
        part="change",
        bears_on="Always",
    ),
    "load-not-moved": GapCode(
        "The change replaces a workload by another with its name or image, and is more than a rename",
        remedy="plan the new settings under the old name and kind, or unrelated workloads one at a time",
        part="change",
        bears_on="Always",
    ),
    "requests-overwritten": GapCode(
        "The change sets requests that an unknown webhook overwrites in the pods",
        remedy="take a snapshot with the VerticalPodAutoscalers, or change the setting of that webhook",
        part="change",
        bears_on="Always",
    ),
    "field-overwritten": GapCode(
        "The change edits a rule of placement that [admission sets](rules/admission.md) in the running pods",
        remedy=_DRY_RUN,
        part="change",
        bears_on="Always",
    ),
    "rule-uncertain": GapCode(
        "New pods may not get a rule that [admission adds](rules/admission.md#when-the-pods-do-not-tell) today. "
        "A change that leaves them without a node is not evaluated",
        remedy=_DRY_RUN,
        bears_on="Nothing",
        brief="it is not known which nodes admission would allow the new pods",
    ),
    "pods-differ": GapCode(
        "The change or drill replaces or adds pods of a workload whose "
        "[pods differ in their placement](rules/admission.md#when-the-pods-do-not-tell)",
        remedy="restart the workload if a policy is newer than some of its pods, or else try it on a test cluster",
        bears_on="Nodes",
        brief="the pods of a workload differ, so it is not known where its new pods may run",
    ),
    "scaled-elsewhere": GapCode(
        "A Deployment is short under more load, and "
        "[its controller](rules/admission.md#workloads-of-other-controllers) may scale it",
        remedy="check how far that controller scales it, or try it on a test cluster",
        bears_on="Always",
    ),
    "template-copied": GapCode(
        "Another controller runs a changed workload in a copy, and the change cannot be carried over",
        remedy="plan the same change for that copy",
        part="change",
        bears_on="Always",
    ),
    "sidecar-unknown": GapCode(
        "New pods may get an [injected sidecar](workloads.md#injected-sidecars) that no running pod shows",
        remedy="plan a copy of the manifest that lists the sidecar as a container, and turns its injection off",
        part="change",
        bears_on="Always",
    ),
    "rollout-paused": GapCode(
        "A Rollout is paused with two revisions, or the change edits the pod template of a paused workload",
        remedy="plan again once it is resumed, promoted or aborted",
    ),
    "change-unsettled": GapCode(
        "In a drill, the change leaves a workload short or not rolled out even without a fault",
        remedy="see why with `stowplan plan -f`",
        part="change",
    ),
    "operator-unknown": GapCode(
        "A drill depends on what an operator does, which is not simulated. Or added replicas leave a new node no room "
        "for [its pod of each node](rules/review.md#the-next-rollout)",
        remedy="if it recreates them under their names, annotate the pods with stowplan.io/min-ready: the number that "
        "must be ready",
    ),
    "queues-differ": GapCode(
        "With the change, two profiles have different queue sorts other than PrioritySort, or different `args` for one",
        remedy="give both the same queue sort, or try the profile in Shadow mode",
        part="change",
        bears_on="Always",
    ),
    "workload-frozen": GapCode(
        "The change or drill affects a [frozen](workloads.md#what-is-frozen) workload",
        brief="the change affects a workload whose replicas cannot be simulated",
    ),
    "profile-not-reached": GapCode(
        "The runs place [next to none of the pods](rules/monthly-cost.md#which-pods-a-profile-gets) that a changed "
        "profile is meant for",
        remedy="try the profile in Shadow mode or on a test cluster, while those pods are replaced",
        part="change",
        bears_on="Always",
        brief="the simulation does not replace the pods that the profile is meant for",
        check="profile",
    ),
    "extender-not-called": GapCode(
        "The change adds, edits or removes an [extender](extenders.md#in-plan-and-drill) that would get a pod",
        part="change",
        bears_on="Always",
        brief="the change may alter an extender, which no run calls",
    ),
    "trigger-broken": GapCode("The change affects a workload with a KEDA trigger that was already broken"),
    "workload-deleted": GapCode(
        "A workload ran in the window and has since been deleted, so its placement rules are not known"
    ),
    "workload-idle": GapCode("A workload had no replicas in the window", remedy="choose another window ({WINDOW})"),
    "cpu-bursts-unknown": GapCode(
        "The change tightens a CPU limit, and nothing rules out [bursts](rules/limits.md#cpu) that it throttles",
        remedy="scrape a request counter ({REQUEST_METRIC}), or tighten the limit in steps and scrape "
        "container_cpu_cfs_periods_total and container_cpu_cfs_throttled_periods_total",
        bears_on="Always",
        brief="bursts of CPU may be throttled at the new limit",
    ),
    "memory-peak-unknown": GapCode(
        "The change tightens a memory limit, and the history does not rule out a [peak](rules/limits.md#memory) "
        "above it",
        remedy="scrape cAdvisor's container_memory_max_usage_bytes (cgroup v2 needs Linux 5.19)",
        bears_on="Always",
        brief="a container may pass its new memory limit",
    ),
    "resource-read": GapCode(
        "The change lowers a request or limit that a container [reads](rules/limits.md#values-that-a-container-reads)",
        remedy="give the program a fixed value first, or try it on one pod",
        bears_on="Always",
    ),
    "memory-need-unknown": GapCode(
        "The change raises a memory limit that kills, but [by little, or for a leak](rules/limits.md#memory)",
        remedy="look for a leak",
    ),
    "page-cache-reclaimed": GapCode(
        "The change sets a memory limit that holds the container's own memory, but not its active page cache",
        remedy="try it on one pod first. tmpfs and shared memory count as cache, but cannot be reclaimed",
        bears_on="Always",
    ),
    "usage-unknown": GapCode(
        "The change depends on CPU or memory usage that was not recorded",
        remedy="choose a window in which the workload ran",
        brief="the change depends on usage that was not recorded",
    ),
    "load-unknown": GapCode(
        "In the traffic drill, more than 10% of the pods have no known load", remedy="drill with Prometheus history"
    ),
    "load-not-replayed": GapCode(
        "More than 10% of the recorded requests were not replayed",
        remedy="choose a window without the missing pods ({WINDOW})",
        field_remedy=", or add them to spec.demand",
        bears_on="Nodes",
    ),
    "warm-up-not-simulated": GapCode(
        "An autoscaler took the CPU of [new pods that were already ready](findings.md#recorded-warm-up) for load",
        remedy="describe the workload with web demand and its warmup",
        bears_on="Replicas",
    ),
    "memory-assumed-flat": GapCode(
        "A workload scales on memory, and the history does not show whether more replicas lower it",
        remedy="use a longer {HISTORY}",
        field_remedy=", or set usage.memoryPerCore",
        bears_on="Replicas",
    ),
    "effect-replayed": GapCode(
        "A workload scales on a backlog, a latency or an unknown metric, which is "
        "[replayed as recorded](../queues.md#metrics-that-are-not-a-known-queue)",
        remedy="annotate the autoscaler with stowplan.io/metric-kind: arrivals if it is a rate of incoming work, or "
        "with stowplan.io/queue-arrivals and stowplan.io/queue-backlog if it is a queue",
        bears_on="CPU",
    ),
    "new-metric-unknown": GapCode(
        "An autoscaler of the change reads a metric that the history cannot supply",
        remedy="plan again once the autoscaler has run",
        bears_on="Replicas",
    ),
    "new-metric-assumed": GapCode(
        "An autoscaler of the change reads a metric that no autoscaler has read yet", bears_on="Nothing"
    ),
    "worker-speed-unknown": GapCode(
        "The change asks more of a [queue worker's](../queues.md) pods than they did in the history",
        remedy="choose a window with a backlog ({WINDOW}), or make a smaller change",
        bears_on="Always",
    ),
    "wait-still-grows": GapCode(
        "With the change, a queue's wait is longer and [still grows](rules/queues.md#harm) when the run ends",
        remedy="allow more workers, or choose a window in which they catch up",
        part="fit",
        bears_on="Always",
    ),
    "wait-near-limit": GapCode(
        "The change brings the wait of a queue's messages [close to their limit](rules/queues.md#harm)",
        remedy="make a smaller change, or accept a longer wait",
        part="fit",
        bears_on="Always",
    ),
    "partial-data": GapCode(
        "A store behind Thanos, Mimir or vmselect did not answer", remedy="run again when all stores answer"
    ),
    "node-cpu-full": GapCode(
        "Pods ran above their requests on a node whose CPU was full. Lowering their capacity is not evaluated",
        remedy="give them the CPU that they need, and plan again after a day",
        bears_on="Nothing",
    ),
    "usage-incomplete": GapCode(
        "Over a fifth of the usage of a workload's ready pods is missing. Lowering its capacity is not evaluated",
        remedy="let Prometheus scrape all kubelets, or choose another window ({WINDOW})",
        bears_on="Nothing",
    ),
    "cluster-not-read": GapCode(
        "A static check needs the cluster, which could not be read",
        remedy="give a kubeconfig that reaches the cluster, or a snapshot of it, and plan again",
        brief="the cluster could not be read, and the change must be checked against it",
        bears_on="Always",
        check="cluster",
    ),
    "pool-maximum-unknown": GapCode(
        "The change grows a node group whose maximum RBAC hid", bears_on="Always", check="pool-size"
    ),
    "check-skipped": GapCode("A needed check left no record", remedy="report this as a bug", bears_on="Always"),
    "kind-forbidden": GapCode(
        "RBAC forbade [listing a kind](../snapshot.md#what-it-reads)",
        remedy=BIND_READER_ROLE,
        brief="the snapshot lacks kinds that RBAC forbade listing",
        check="cluster",
    ),
    "kind-unlisted": GapCode(
        "The API server [failed to list a kind](../snapshot.md#what-it-reads), as it does without the kind's "
        "conversion webhook",
        remedy="repair that, and read the cluster again",
        check="cluster",
    ),
    "vpa-recommender": GapCode(
        "A VPA sets a workload's requests, and its recommender is not simulated",
        remedy="plan again once the VPA has seen the new load per pod",
        bears_on="Replicas",
    ),
    "kueue": GapCode(
        "Kueue admits a Job or a workload's pods, and its quotas are not simulated",
        field_remedy="describe the Jobs that Kueue admits in spec.demand, without its label",
    ),
    "pool-unknown": GapCode(
        "One-off pods ran in a node group that has no node in the snapshot, and no NodePool describes it. "
        "With `--migrate`, no NodePool takes the workloads of such a group",
        remedy="take the snapshot while that group has a node",
        bears_on="Nodes",
    ),
    "waits-not-reproduced": GapCode(
        "One-off pods [waited much longer or shorter](rules/one-off-pods.md#the-backtest-of-waits) than in the run",
        remedy="job queues such as Kueue and Volcano are not simulated, so try the change on a test cluster",
        part="fit",
    ),
    "pool-not-simulated": GapCode(
        "A Stowplan NodePool acts beside Karpenter",
        remedy="leave Karpenter's NodePools out of the snapshot to simulate this pool",
        bears_on="Nodes",
    ),
    "karpenter-settings": GapCode(
        "Karpenter runs with a flag or feature gate that is not simulated", bears_on="Nothing"
    ),
    "reservation-size": GapCode(
        "A pool uses capacity reservations, whose size the cluster does not show",
        remedy="set the pool's limits to their size",
        bears_on="Nodes",
    ),
    "pod-addresses": GapCode(
        "A NodePool allows more pods on a node than the Amazon VPC CNI has addresses for",
        remedy="lower maxPods, or use Nitro instances and set ENABLE_PREFIX_DELEGATION in aws-node",
        bears_on="Nodes",
    ),
    "disks-on-new-type": GapCode(
        "A pod with a disk may move to a [machine series that takes other disks](node-groups.md#a-new-instance-type)",
        remedy="check the type of these disks, or keep their pods on their present series with a nodeSelector",
        bears_on="Nodes",
        brief="the new nodes may not attach the disks of their pods",
    ),
    "compute-class": GapCode(
        "A workload selects a GKE ComputeClass, of which at most the first priority is simulated",
        remedy="check the nodes that GKE creates for it in a test cluster",
    ),
    "autopilot": GapCode(
        "The cluster is GKE Autopilot, which bills for requests and creates its own node pools",
        remedy="compare replica hours and requests instead of the cost",
        bears_on="Nodes",
    ),
    "nodes-on-demand": GapCode(
        "A provider [creates nodes by itself](supported.md#other-controllers-and-nodes), as GKE's node "
        "auto-provisioning and Fargate do",
        bears_on="Nothing",
    ),
    "type-not-known": GapCode(
        "There is no catalog, and the [built-in types](providers.md#without-a-catalog) lack a family or label that a "
        "NodePool or pod asks for. A change that needs such a node is not evaluated",
        remedy="name a catalog with {CATALOG}",
        bears_on="Nothing",
    ),
    "node-missing": GapCode(
        "The snapshot has pods on a node that it lacks. They keep running, and that node takes no new pod",
        remedy="take a snapshot that has all nodes",
        bears_on="Nothing",
    ),
    "scale-up-fails": GapCode(
        "A pool or its autoscaler [launches nothing](rules/verdicts.md#broken-pools-and-autoscalers) in the real "
        "cluster. A change that needs a new node of that pool is not evaluated",
        remedy="repair the pool or its autoscaler, and plan again",
        bears_on="Nothing",
    ),
    "startup-taint": GapCode(
        "The change gives a pool a startup taint that no known agent of this cluster removes",
        remedy="install the agent that removes it first, or try the taint on a pool of one node",
        part="change",
        bears_on="Always",
    ),
    "node-not-simulated": GapCode(
        "The change or drill leaves pods without a node, and the provider may create one for them",
        remedy="check that the provider offers such a node, and that its limits allow it",
        brief="the change needs nodes that the provider creates, which is not simulated",
        part="change",
        bears_on="Always",
    ),
    "cost-incomplete": GapCode(
        "Nodes have a licence or a fee that catalogs leave out, or pods run on a virtual node. A change of such pods "
        "is not evaluated",
        bears_on="Nothing",
    ),
    "drain-timeout": GapCode(
        "In the upgrade drill, a drain takes longer than AKS allows by default", remedy="shorten the drain"
    ),
    "selector-not-migrated": GapCode(
        "With `--migrate`, pods select a label that the provider restricts, or that only some nodes of a group have",
        remedy="select karpenter.sh/nodepool or a label of your own, and pass the changed workloads with {MANIFESTS}",
        part="change",
        bears_on="Always",
    ),
    "group-not-migrated": GapCode(
        "With `--migrate`, your NodePools accept no pod of any node group, or none of a group that is autoscaled today",
        remedy="add a NodePool with the group's labels and taints, or fix the size of a group that is to stay",
        part="change",
        bears_on="Always",
    ),
    "cordon-tolerated": GapCode(
        "In the upgrade drill, pods can return to a drained EKS node, which depends on the scheduler's scores",
        remedy="tolerate only the taints that the pods need",
    ),
    "device-feature-not-simulated": GapCode(
        "A ResourceSlice uses a feature of [Kubernetes 1.38](kubernetes-versions.md) that is not simulated",
        remedy="check the pods that use those devices separately",
        part="fit",
        bears_on="Nodes",
    ),
    "webhook-unknown": GapCode(
        "In a drill, a fail-closed webhook may refuse a pod: its Service, its pods or the pod's Namespace are not in "
        "the snapshot, or it is down and has `matchConditions`",
        remedy="use `stowplan snapshot`, and keep a replica of the webhook up",
    ),
    "already-down": GapCode(
        "All workloads that a drill strikes were down before its fault",
        remedy="repair that first; `stowplan plan` says why it is down",
    ),
    "control-plane-lost": GapCode(
        "A drill leaves the only control-plane node down, or half or more of several",
        remedy="run at least three control-plane nodes, with fewer than half of them in any zone or on spot",
    ),
    "quorum-unknown": GapCode(
        "In a drill, a StatefulSet of three or more replicas without a PodDisruptionBudget loses its majority",
        remedy="annotate it with stowplan.io/min-ready: the number that must be ready",
    ),
    "budget-selects-job": GapCode(
        "In an upgrade, a PodDisruptionBudget with `maxUnavailable` or a percentage also selects the pods of a Job",
        remedy="leave the Job's pods out of the selector, or use a whole number in minAvailable",
    ),
    "drill-unfinished": GapCode("The run ended before the drill did"),
    "poor-backtest": GapCode(
        "The backtest of a changed workload or of the nodes is [too far off](../judge.md#not-evaluated)",
        remedy="find out what acted on the real cluster then, such as a manual scaling or a setting that its objects "
        "do not show. Until the replay has that, try the change on a test cluster",
        part="fit",
    ),
}

_APPLIES_TO: Final[Mapping[BearsOn, str]] = {
    "Always": "The whole change",
    "Any": "Changes of capacity",
    "Nodes": "Changes that can affect nodes",
    "CPU": "Changes of CPU settings or replicas",
    "Memory": "Changes of memory settings",
    "Replicas": "Changes of replicas or autoscalers",
    "Nothing": "Nothing; it is only reported",
}


def gaps_text() -> str:
    """Return the body of docs/reference/gaps.md."""
    lines = [
        "A gap is something that a run leaves out. If it applies to a change or a drill, the answer is",
        "[not evaluated](../judge.md#not-evaluated), unless harm was found. A gap that names workloads applies only",
        "to those. The codes are stable; each gap in a result also has its own reason and remedy.",
        "",
        "| Code | When | Usually applies to | What to do |",
        "|---|---|---|---|",
    ]
    for code, row in sorted(GAP_CODES.items()):
        remedy = row.advice[:1].upper() + row.advice[1:]
        lines.append(f"| `{code}` | {row.when} | {_APPLIES_TO[row.bears_on]} | {remedy} |")
    return "\n".join(lines) + "\n"


def usual_check(code: str) -> CheckName:
    """Return the check that a kind of gap leaves open. A Simulation may have codes of its own."""
    return GAP_CODES[code].check if code in GAP_CODES else "replay"
