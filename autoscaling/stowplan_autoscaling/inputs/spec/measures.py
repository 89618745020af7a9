"""What runs are compared by: the names that goals can have, their units, and which way is good.

A family (slo.*) has one measure for each SLO, demand, pool or workload of the simulation.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, Literal, NamedTuple

from stowplan_autoscaling.inputs.errors import shown

from .errors import near

SECONDS: Final = "s"
SHARE: Final = "share"
CURRENCY: Final = "currency"
"""Stands for that of the prices."""

LOWER: Final = "lower"
HIGHER: Final = "higher"

Better = Literal["lower", "higher", ""]

NODE_RISK: Final = "nodeLossRisk"
ZONE_RISK: Final = "zoneLossRisk"
LOSS_RISKS: Final = (NODE_RISK, ZONE_RISK)

NOTABLE_WAIT: Final = 20
"""A pod that has no node after this many seconds has waited for room, and not only for the scheduler."""

MESSAGE_WAIT: Final = "messageWait"
BACKLOG: Final = "backlog"

PER_WORKLOAD: Final = (
    MESSAGE_WAIT,
    BACKLOG,
    "replicaHours",
    "downtime",
    "notRunning",
    "autoscalerFailing",
    "capacityWait",
    "waiting.p95",
    "pending.p95",
    "evictions",
    "oomKills",
    "podsKilled",
    "workRepeated",
    "jobSlowdown",
    "throttledPeriods",
    "throttledShare",
    "throttleDelay",
    *LOSS_RISKS,
)
"""Metrics that also exist for each workload, as in downtime.shop/web."""


class Measure(NamedTuple):
    """A measure of a run. A name that ends with .* is a family; then {} in the title stands for the member's name."""

    name: str
    title: str
    group: str
    unit: str
    better: Better
    definition: str
    advice: str = ""
    """A next step, which is no edit, for harm to it that no finding explains."""

    @property
    def member_word(self) -> str:
        """What the members of a family are."""
        family = self.name.removesuffix(".*")
        return "WORKLOAD" if family in PER_WORKLOAD else {"slo": "SLO", "nodeHours": "POOL"}.get(family, "DEMAND")

    def member(self, name: str) -> Measure:
        """The measure of a family for one name."""
        return self._replace(name=self.name.removesuffix("*") + name, title=self.title.replace("{}", name))


_COST, _NODES, _USE, _WAIT, _SERVICE, _RISK, _SUPPLY, _WORK = (
    "cost",
    "nodes",
    "utilisation",
    "waiting",
    "service",
    "risk",
    "provisioning",
    "scheduling",
)
_PARTS: Final = {
    "metric": "from the change of demand to the sample that showed it",
    "autoscaler": "from the sample to the autoscaler's decision",
    "controller": "from the decision to the pod",
    "queue": "in the scheduler's queue",
    "supply": "from a failed attempt until there was room or a node was requested",
    "node": "until that node was ready",
    "backoff": "in the scheduler's back-off before the attempt that succeeded",
    "image": "pulling images",
    "start": "starting containers",
    "readiness": "from started to ready",
}
_STATE_WAIT: Final = "If the longer wait is acceptable, state it in the annotation stowplan.io/max-wait."

_LISTED: Final[tuple[Measure, ...]] = (
    Measure("cost", "cost", _COST, CURRENCY, LOWER, "What the nodes cost over the run, commitments included."),
    Measure(
        "costPerMonth", "cost per month", _COST, CURRENCY, LOWER, "What 730 hours cost, without a one-off transition."
    ),
    Measure(
        "costPerThousand.*", "cost per 1,000 of {}", _COST, CURRENCY, LOWER, "Cost per 1,000 units served of a demand."
    ),
    Measure("spotShare", "spot share", _COST, SHARE, "", "Share of the cost that went to spot instances."),
    Measure("nodeHours", "node-hours", _NODES, "h", LOWER, "Total billed node-hours."),
    Measure("nodeHours.*", "node-hours of {}", _NODES, "h", LOWER, "The same for one node pool."),
    Measure(
        "replicaHours",
        "replica-hours",
        _NODES,
        "h",
        LOWER,
        "spec.replicas of Deployments, StatefulSets and ReplicaSets, added up over time.",
    ),
    Measure("nodes.mean", "nodes, mean", _NODES, "nodes", LOWER, "Mean number of nodes over time."),
    Measure(
        "nodes.settled",
        "nodes, settled",
        _NODES,
        "nodes",
        LOWER,
        "The same without a one-off transition, if any candidate has one.",
    ),
    Measure("nodes.peak", "nodes, peak", _NODES, "nodes", LOWER, "Most nodes at a sample."),
    Measure(
        "requested.cpu",
        "CPU requested",
        _USE,
        SHARE,
        HIGHER,
        "CPU requests of scheduled pods as a share of allocatable, both summed over the run.",
    ),
    Measure("requested.memory", "memory requested", _USE, SHARE, HIGHER, "The same for memory."),
    Measure("requested.gpu", "GPUs requested", _USE, SHARE, HIGHER, "The same for GPUs."),
    Measure(
        "used.cpu",
        "CPU used",
        _USE,
        SHARE,
        HIGHER,
        "CPU usage of pods as a share of allocatable, both summed over the run.",
    ),
    Measure("used.memory", "memory used", _USE, SHARE, HIGHER, "The same for memory."),
    Measure(
        "stranded.cpu",
        "CPU stranded",
        _USE,
        SHARE,
        LOWER,
        "Free CPU on nodes that no typical pod fits because memory or pods are short, in the same way.",
    ),
    Measure(
        "stranded.memory", "memory stranded", _USE, SHARE, LOWER, "The same for memory, where CPU or pods are short."
    ),
    Measure(
        "stranded.gpu",
        "GPUs stranded",
        _USE,
        SHARE,
        LOWER,
        "The same for free GPUs on nodes that none of the run's GPU pods would fit.",
    ),
    Measure("jobPods", "job pods", _WAIT, "pods", "", "Pods that run once: those of Jobs, CI runners and the like."),
    Measure(
        "podsWaited",
        "job pods that waited",
        _WAIT,
        "pods",
        LOWER,
        f"Job pods that had no node for over {NOTABLE_WAIT} seconds.",
    ),
    Measure("meanWait", "mean wait of job pods", _WAIT, SECONDS, LOWER, "The mean wait of those that waited."),
    Measure("longestWait", "longest wait of job pods", _WAIT, SECONDS, LOWER, "The longest of these waits."),
    Measure(
        "capacityWait",
        "wait for more pods",
        _WAIT,
        SECONDS,
        LOWER,
        "How long work waited for capacity, in the worst workload. Jobs: p95 of the wait for a node. Queue consumers: "
        "the mean wait of an item. Other workloads: the time in which the autoscaler failed, or held back replicas "
        "that its metrics called for, for more than 5 minutes on end.",
    ),
    Measure(
        MESSAGE_WAIT,
        "p95 message wait",
        _WAIT,
        SECONDS,
        LOWER,
        "p95 of the time that a message waits for a worker, in the worst queue. One that still waits at the end "
        "counts with its age.",
        _STATE_WAIT,
    ),
    Measure(
        BACKLOG, "largest backlog", _WAIT, "count", LOWER, "The most messages waiting or in flight for one worker."
    ),
    Measure(
        "notRunning",
        "time of unready pods",
        _WAIT,
        "h",
        LOWER,
        "Hours of replicas that were still not ready after 5 minutes, of Job pods that never got a node, and of "
        "rollouts past their progress deadline.",
    ),
    Measure(
        "waiting.p50",
        "waiting p50",
        _WAIT,
        SECONDS,
        LOWER,
        "Median time to ready: from the change of demand, or from pod creation without an autoscaler (Kaplan-Meier). "
        "Pods that were never ready count, and so do those that an autoscaler held back for more than 5 minutes; "
        "placeholders, DaemonSet pods and pods that were ready at the start do not.",
    ),
    Measure("waiting.p95", "waiting p95", _WAIT, SECONDS, LOWER, "95th percentile of the time to ready."),
    Measure("waiting.p99", "waiting p99", _WAIT, SECONDS, LOWER, "99th percentile of the time to ready."),
    *(
        Measure(f"waiting.{part}", f"  {part}", _WAIT, SECONDS, LOWER, f"Of that, {text}; mean over ready pods.")
        for part, text in _PARTS.items()
    ),
    Measure(
        "pending.p50",
        "pending p50",
        _WAIT,
        SECONDS,
        LOWER,
        "Median time from pod creation to binding (Kaplan-Meier; pods that are still pending count).",
    ),
    Measure("pending.p95", "pending p95", _WAIT, SECONDS, LOWER, "95th percentile of the time to binding."),
    Measure("pending.p99", "pending p99", _WAIT, SECONDS, LOWER, "99th percentile of the time to binding."),
    Measure("neverScheduled", "never scheduled", _WAIT, "pods", LOWER, "Pods that were never scheduled."),
    Measure(
        "stuck",
        "stuck pods",
        _WAIT,
        "pods",
        LOWER,
        "Pods without a node, and replicas without a pod, for the last 10 minutes of the run or longer; for pods of "
        "DaemonSets see unavailable.",
    ),
    Measure(
        "unavailable",
        "replica-hours unavailable",
        _WAIT,
        "h",
        LOWER,
        "Replica-hours, including DaemonSet pods, that were desired but not ready for 10 consecutive minutes or more.",
    ),
    Measure("neverReady", "never ready", _WAIT, "pods", LOWER, "Pods that never became ready."),
    Measure(
        "downtime",
        "downtime",
        _SERVICE,
        SECONDS,
        LOWER,
        "Time in which a workload had fewer ready pods than it needs, however short; added up over workloads.",
    ),
    Measure("sloMisses", "SLOs missed", _SERVICE, "count", LOWER, "Entries of spec.slo that were not met."),
    Measure(
        "sloMissedTime", "time out of SLO", _SERVICE, SECONDS, LOWER, "How long SLOs were missed, added up over all."
    ),
    Measure("slo.*", "SLO {}", _SERVICE, SHARE, HIGHER, "Attainment: the share that met the SLO."),
    Measure(
        "unserved",
        "not served",
        _SERVICE,
        SHARE,
        LOWER,
        "The largest share of a demand that was not served.",
    ),
    Measure(
        "unserved.*",
        "{} not served",
        _SERVICE,
        SHARE,
        LOWER,
        "Share of a demand, with the backlog that it began with, that was not served in the run.",
    ),
    Measure(
        "latency.*",
        "{} latency",
        _SERVICE,
        SECONDS,
        LOWER,
        "Mean latency of the served requests of a demand.",
    ),
    Measure(
        NODE_RISK,
        "node-loss risk",
        _RISK,
        "count",
        LOWER,
        "Workloads that losing one node would leave with fewer ready replicas than they need. Each counts with the "
        "share of its uptime in which that is so.",
    ),
    Measure(ZONE_RISK, "zone-loss risk", _RISK, "count", LOWER, "The same for losing one zone."),
    Measure("evictions", "evictions", _RISK, "pods", LOWER, "Evicted pods, excluding DaemonSet pods on drained nodes."),
    Measure("preempted", "preempted", _RISK, "pods", LOWER, "Pods preempted by higher-priority pods."),
    Measure("oomKills", "OOM kills", _RISK, "count", LOWER, "Containers that were OOM-killed."),
    Measure(
        "throttled",
        "throttled",
        _RISK,
        "core s",
        LOWER,
        "Mean CPU demand above limits, in core-seconds. A request counts once, however long it waits. A queue worker "
        "counts the cores that it could have used.",
    ),
    Measure(
        "throttledPeriods",
        "throttled periods",
        _RISK,
        "count",
        LOWER,
        "CFS periods in which a container used up its quota, as in container_cpu_cfs_throttled_periods_total.",
    ),
    Measure(
        "throttledShare",
        "CPU throttling",
        _RISK,
        SHARE,
        LOWER,
        "Throttled share of the active CFS periods, for the worst container with recorded usage in its worst hour. "
        "It assumes the smallest bursts that the history allows.",
    ),
    Measure(
        "throttleDelay",
        "throttling delay",
        _RISK,
        SECONDS,
        LOWER,
        "Mean time that CPU limits add to such a burst in its worst hour, summed over the containers of a pod. "
        "For `web` demand it is part of the latency.",
    ),
    Measure(
        "podsKilled",
        "killed pods",
        _RISK,
        "count",
        LOWER,
        "Job pods that were evicted, preempted, OOM-killed or lost with a node while they ran, and had no retry left.",
    ),
    Measure(
        "jobSlowdown",
        "added run time",
        _RISK,
        SHARE,
        LOWER,
        "How much longer recorded one-off pods ran for lack of CPU, in the worst workload.",
    ),
    Measure("workLost", "lost work", _RISK, "h", LOWER, "The hours for which the killed pods had run."),
    Measure("podsRetried", "retried pods", _RISK, "count", LOWER, "Job pods that ended so, and began again."),
    Measure("workRepeated", "repeated work", _RISK, "h", LOWER, "The hours for which the retried pods had run."),
    Measure(
        "jobsFailed",
        "Jobs failed",
        _RISK,
        "count",
        LOWER,
        "Jobs that failed, or that their CronJob replaced before they finished.",
    ),
    Measure(
        "jobsCompleted",
        "Jobs completed",
        _RISK,
        "count",
        HIGHER,
        "Jobs that were completed in the run; those that arrive as a demand count as served instead.",
    ),
    Measure("nodesLost", "nodes lost", _RISK, "nodes", LOWER, "Nodes that became NotReady."),
    Measure("interrupted", "spot interruptions", _RISK, "nodes", LOWER, "Spot nodes that the provider reclaimed."),
    Measure(
        "autoscalerFailing",
        "autoscaler failure",
        _SUPPLY,
        SECONDS,
        LOWER,
        "Time in which an autoscaler could not read its metrics for more than 5 minutes on end; added up over them.",
    ),
    Measure(
        "underProvisioned",
        "under-provisioned",
        _SUPPLY,
        SHARE,
        LOWER,
        "Shortfall of ready replicas, as a share of the number that the metrics called for; mean over time and "
        "autoscalers.",
    ),
    Measure(
        "overProvisioned",
        "over-provisioned",
        _SUPPLY,
        SHARE,
        LOWER,
        "Excess of ready replicas, as a share of the number that the metrics called for; mean over time and "
        "autoscalers.",
    ),
    Measure(
        "underProvisionedTime",
        "time under",
        _SUPPLY,
        SHARE,
        LOWER,
        "Share of time with fewer ready replicas than the metrics called for.",
    ),
    Measure(
        "overProvisionedTime",
        "time over",
        _SUPPLY,
        SHARE,
        LOWER,
        "Share of time with more ready replicas than the metrics called for.",
    ),
    Measure(
        "instability",
        "instability",
        _SUPPLY,
        SHARE,
        LOWER,
        "Share of time in which ready replicas did not move in the direction that the metrics called for.",
    ),
    Measure(
        "flapping.replicas",
        "replicas flapping",
        _SUPPLY,
        "/h",
        LOWER,
        "Changes of direction of the replicas that autoscalers set, per hour, added up over them.",
    ),
    Measure(
        "flapping.nodes",
        "node churn",
        _SUPPLY,
        "nodes",
        LOWER,
        "Nodes requested within 10 minutes after another node of their pool began to be removed.",
    ),
    Measure("nodesStarted", "nodes started", _SUPPLY, "nodes", "", "Nodes of pools that were launched during the run."),
    Measure("nodesEnded", "nodes ended", _SUPPLY, "nodes", "", "Nodes of pools that were removed."),
    Measure(
        "nodesFailed",
        "nodes failed",
        _SUPPLY,
        "nodes",
        LOWER,
        "Nodes of pools that were requested and never joined the cluster.",
    ),
    Measure("attempts", "attempts", _WORK, "count", "", "Attempts to place a pod."),
    Measure("unschedulable", "unschedulable", _WORK, "count", LOWER, "Attempts that found no node."),
    Measure("preemptions", "preemptions", _WORK, "count", LOWER, "Attempts that made room by removing pods."),
    Measure("evaluated.mean", "nodes filtered", _WORK, "nodes", "", "Nodes whose filters ran, per attempt."),
    Measure("evaluated.total", "  total", _WORK, "nodes", "", "The same over all attempts."),
    Measure("scored.mean", "nodes scored", _WORK, "nodes", "", "Nodes that were scored, per pod that was placed."),
    Measure("scored.total", "  total", _WORK, "nodes", "", "The same over all pods."),
)


def _with_families() -> Iterator[Measure]:
    for each in _LISTED:
        yield each
        if each.name in PER_WORKLOAD:
            definition = "The same for one workload, named NAMESPACE/NAME."
            unit = SHARE if each.name in LOSS_RISKS else each.unit
            yield each._replace(name=f"{each.name}.*", unit=unit, title=f"{each.title} of {{}}", definition=definition)


MEASURES: Final = tuple(_with_families())
_BY_NAME: Final = {measure.name: measure for measure in MEASURES}


def measure_of(name: str) -> Measure | None:
    """The measure with a name, of a family, too; None if there is none."""
    found = _BY_NAME.get(name)
    if found is not None:
        return None if name.endswith("*") else found
    family, member = split_metric(name)
    return _BY_NAME[f"{family}.*"].member(member) if member else None


def split_metric(name: str) -> tuple[str, str]:
    """The family and the member: "waiting.p95" and "shop/web". The member is "" for a metric of the whole cluster."""
    parts = name.split(".")
    for length in (1, 2):
        family = ".".join(parts[:length])
        if f"{family}.*" in _BY_NAME:
            return family, ".".join(parts[length:])
    return name, ""


def family_of(name: str) -> str:
    """The metric without its member."""
    return split_metric(name)[0]


def measures_text() -> str:
    """All measures as a Markdown table, for the documentation."""
    lines = ["| metric | unit | better | what it is |", "|---|---|---|---|"]
    lines.extend(
        f"| `{each.name.replace('*', each.member_word)}` | {each.unit} | {each.better or '-'} | {each.definition} |"
        for each in MEASURES
    )
    return "\n".join(lines) + "\n"


def need_measure(name: str) -> Measure:
    """The measure with a name. Raises ValueError that says which there are."""
    found = measure_of(name)
    if found is None:
        raise ValueError(f"{shown(name)}: no such metric{near(name, [measure.name for measure in MEASURES])}")
    return found
