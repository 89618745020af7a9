"""This module defines what a run reports: typed data in a fixed order, byte-identical for the same input.

Times are seconds, cpu is cores, memory is bytes, shares are from 0 to 1. JSON and YAML carry the names in camelCase.
"""

from __future__ import annotations

from typing import Any, Final, Literal, NamedTuple

import msgspec

from stowplan_autoscaling.inputs.ecosystem.real_names import HasRealNames
from stowplan_autoscaling.inputs.frozen import Frozen
from stowplan_autoscaling.inputs.needs import ONE_POD, Need
from stowplan_scheduler.versions import DEFAULT_VERSION

SCHEMA: Final = "stowplan.io/run/v1"
"""The schema changes when a field changes its meaning or is removed. New fields may be added at any time."""

KUBERNETES: Final = DEFAULT_VERSION.tag
"""Whose behaviour is simulated if the Simulation names no version."""
CURVE_BINS: Final = 60


class ReportPart(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """This is the base class of all parts of a report."""


class InputsReport(ReportPart, frozen=True, kw_only=True):
    """This part says what was simulated, by which version. `digest` is the SHA-256 of the spec and its files."""

    name: str
    digest: str
    seed: int
    start: str
    version: str
    kubernetes: str


class Distribution(ReportPart, frozen=True, kw_only=True):
    """A Distribution summarizes `count` values, with percentiles by nearest rank. Without values, all is zero."""

    count: int = 0
    mean: float = 0.0
    p50: float = 0.0
    p90: float = 0.0
    p99: float = 0.0
    maximum: float = 0.0


class WaitingReport(ReportPart, frozen=True, kw_only=True):
    """This part says how long pods waited until ready, from the change of demand if an autoscaler created them.

    `ready` covers the pods that became ready, `split` their mean of each part, and `never_ready` the others.
    """

    ready: Distribution
    split: dict[str, float]
    never_ready: int


class Level(ReportPart, frozen=True, kw_only=True):
    """A Level summarizes a number over time. The mean is time-weighted, and for a share of nodes also by their size."""

    minimum: float = 0.0
    mean: float = 0.0
    maximum: float = 0.0
    final: float = 0.0


class ThrottlingReport(ReportPart, frozen=True, kw_only=True):
    """What its CPU limit did to a container. `periods` counts the throttled CFS periods of all pods.

    `share` (of the active periods) and `delay` (mean seconds added to a burst) are of the busiest pod's worst hour.
    """

    container: str
    periods: int
    share: float
    delay: float


class LossRisk(ReportPart, frozen=True, kw_only=True):
    """The shares of a workload's uptime in which losing one node, or one zone, would have left it too few pods."""

    node: float
    zone: float


class WorkloadReport(ReportPart, frozen=True, kw_only=True):
    """This part is one workload. `curve` is the mean ready pods per sixtieth of the run, and ends where it stopped.

    `never_made` counts the replicas without a pod at the end, if there have been such for ten minutes.
    `unavailable_seconds` is the replica time that was wanted and not ready for ten minutes or more at a stretch (0 for
    Jobs). `outage_seconds` and `outages` say for how long and how often fewer replicas served than it needs,
    however briefly (0 for Jobs and DaemonSets). `cold_start_seconds` is the wait for the first pod at the start or
    after scaling from zero. Such a wait is an outage instead if it takes ten minutes, or if no pod is ever ready.
    `moved_seconds` is the part of `outage_seconds` that consolidation, a scale-down or a spot interruption began.
    `restart_seconds` is the part in outages of up to five minutes that a drain or a rollout began.
    `stalled_seconds` is the time for which a Deployment was past its progress deadline and still had old pods.
    `need` is None for a healthy, stateless service, which needs one pod.
    """

    workload: str
    replicas: Level
    ready: Level
    pending: Level
    cpu_used: Level
    pods_created: int
    never_made: int = 0
    unavailable_seconds: float = 0.0
    outage_seconds: float = 0.0
    outages: int = 0
    cold_start_seconds: float = 0.0
    moved_seconds: float = 0.0
    restart_seconds: float = 0.0
    stalled_seconds: int = 0
    need: Need | None = None
    loss_risk: LossRisk | None = None
    throttled_core_seconds: float
    throttling: tuple[ThrottlingReport, ...] = ()
    oom_kills: int
    evictions: int
    waiting: WaitingReport
    curve: tuple[float, ...]


class ServiceReport(ReportPart, frozen=True, kw_only=True):
    """This part is one entry of spec.demand. Amounts are run totals, and latency is the mean over served requests.

    `offered` includes what was waiting at the start.
    """

    demand: str
    offered: float
    served: float
    failed: float
    latency: float | None
    worst_latency: float | None
    queue_length: Level
    worst_queue_age: float
    curve: tuple[float, ...]


class ObjectiveReport(ReportPart, frozen=True, kw_only=True):
    """This part is one SLO of spec.slo: the share that is required, the share attained, and how long it was missed."""

    name: str
    wanted: float
    share: float
    met: bool
    total: float
    missed: float
    missed_seconds: float


class AutoscalerReport(ReportPart, frozen=True, kw_only=True):
    """This part is one HPA or ScaledObject. `stopped_by` counts the syncs that ended with each reason."""

    autoscaler: str
    syncs: int
    scale_ups: int
    scale_downs: int
    desired: Level
    stopped_by: dict[str, int]


class WorkCounts(ReportPart, frozen=True, kw_only=True):
    """WorkCounts summarizes a number of nodes per scheduling attempt."""

    total: int = 0
    mean: float = 0.0
    maximum: int = 0


class SchedulingReport(ReportPart, frozen=True, kw_only=True):
    """This part counts the scheduling attempts and the work that they took.

    `evaluated` counts the nodes whose filters ran, and `feasible` those scored in attempts that placed their pod.
    """

    attempts: int = 0
    scheduled: int = 0
    unschedulable: int = 0
    errors: int = 0
    preemptions: int = 0
    lacked_room: bool = False
    """Whether a pod found no node or was evicted, also while the run settled."""
    evaluated: WorkCounts = WorkCounts()
    feasible: WorkCounts = WorkCounts()


class GangReport(ReportPart, frozen=True, kw_only=True):
    """This part is one PodGroup, which waits while it has Pending pods and fewer than `min_member` bound ones.

    Times are seconds. `min_member` is 0 if the PodGroup is missing. `starts` counts waits that ended with the minimum
    bound. `partial` is the part of `waited` with some members bound. `is_waiting` refers to the end of the run.
    """

    gang: str
    min_member: int
    starts: int
    waited: float
    longest: float
    partial: float
    is_waiting: bool


class NodeWaits(ReportPart, frozen=True, kw_only=True):
    """Of `pods`, `waited` were without a node for over 20 seconds. `mean` and `longest` are the waits of those."""

    pods: int = 0
    waited: int = 0
    mean: float = 0.0
    longest: float = 0.0


class JobGroupReport(ReportPart, frozen=True, kw_only=True):
    """One workload whose pods run once. `killed` pods failed for good, and `retried` ones began again."""

    workload: str
    waits: NodeWaits
    killed: int
    lost_seconds: float
    retried: int
    repeated_seconds: float
    slowdown: float = 0.0
    """The share by which recorded pods ran longer for lack of CPU."""


class JobSizeReport(ReportPart, frozen=True, kw_only=True):
    """The waits of the pods that request this many `gpus`, or none and up to this many `cores`."""

    gpus: int
    cores: int
    waits: NodeWaits


class JobsReport(ReportPart, frozen=True, kw_only=True):
    """The pods that run once: in total, by workload and by size."""

    waits: NodeWaits = NodeWaits()
    groups: tuple[JobGroupReport, ...] = ()
    sizes: tuple[JobSizeReport, ...] = ()


class GpuNodeReport(ReportPart, frozen=True, kw_only=True):
    """The GPU-seconds that a node offered, that no pod could use, and that each workload requested."""

    node: str
    gpus: int
    allocatable_seconds: float
    stranded_seconds: float
    requested_seconds: dict[str, float]


class NodeReport(ReportPart, frozen=True, kw_only=True):
    """This part says how full one node was while it existed, with requests as shares of what is allocatable."""

    node: str
    cpu: Level
    memory: Level
    pods: Level


class ClusterReport(ReportPart, frozen=True, kw_only=True):
    """This part counts all nodes, and has their requested and used CPU and memory as shares of what is allocatable."""

    nodes: Level
    in_use: Level
    pods: Level
    pending: Level
    cpu_requested: Level
    cpu_used: Level
    memory_requested: Level
    memory_used: Level
    packing: tuple[NodeReport, ...]


class PoolReport(ReportPart, frozen=True, kw_only=True):
    """This part is one node pool. The pool "" has the nodes that belong to none.

    `nodes` counts ready nodes. Utilization and stranded amounts are shares of what is allocatable. `started` and
    `ended` count nodes added and removed, `failed` those requested in vain, and `interrupted` reclaimed spot nodes.
    """

    pool: str
    nodes: Level
    starting: Level
    node_hours: float
    cost: float
    cpu_requested: Level
    cpu_used: Level
    cpu_stranded: Level
    memory_requested: Level
    memory_used: Level
    memory_stranded: Level
    started: int
    ended: int
    failed: int
    interrupted: int
    curve: tuple[float, ...]


class CostReport(ReportPart, frozen=True, kw_only=True):
    """This part has the cost of the nodes, from launch to instance termination. `hourly` is the rate over time.

    `by_pool` and the like count each node at its own price, and `commitments` is what commitments add (negative: save).
    `estimated` is set if any node's price is an estimate, from the built-in rates or the spot discount.
    """

    currency: str
    total: float
    hourly: Level
    node_hours: float
    by_pool: dict[str, float]
    by_instance_type: dict[str, float]
    by_capacity_type: dict[str, float]
    commitments: float
    curve: tuple[float, ...]
    estimated: bool = False


class LoopReport(ReportPart, frozen=True, kw_only=True):
    """This part describes a control loop: its metric, target, interval, delay and bounds, and what stopped it.

    The settings are texts with units. `runs` counts its syncs, and `decisions` its actions. `stopped_by` says what it
    wanted to do and could not, and why.
    """

    loop: str
    metric: str
    target: str
    interval: str
    delay: str
    minimum: str
    maximum: str
    runs: int = 0
    decisions: int = 0
    stopped_by: dict[str, int] = {}


class ContentionReport(ReportPart, frozen=True, kw_only=True):
    """This part counts what resource requests do not show, such as throttling, OOM kills and evictions."""

    throttled_core_seconds: float = 0.0
    oom_kills: int = 0
    evictions: int = 0
    preempted: int = 0
    nodes_lost: int = 0
    jobs_failed: int = 0
    jobs_completed: int = 0


class ClusterQuote(ReportPart, frozen=True, kw_only=True):
    """A ClusterQuote is what a controller said about an object: an Event, a condition or a container's state.

    The text is shown and never parsed. It is private, so it never goes into Markdown, a status or an Event.
    """

    text: str = ""
    """One short line without control characters or quotation marks around it. It may hold markup."""
    reason: str = ""
    """The controller's own word for it, such as `FailedScheduling`."""
    count: int = 1
    age_seconds: float | None = None
    """How long before the snapshot it was last said, or None if that is not known."""
    is_status: bool = False
    """Whether it is from the object's status, and not from an Event."""
    source: str = ""
    """The controller that wrote the Event, such as `kubelet`."""


class FindingCost(ReportPart, frozen=True, kw_only=True):
    """This part says what a finding costs. Fields that do not apply are zero.

    `outage_seconds` is time without a ready replica, and `unserved` the requests that failed meanwhile.
    `waiting_seconds` is replica time wanted and not ready. `monthly` is money per 730 hours, estimated if
    `is_estimate`.
    """

    outage_seconds: float = 0.0
    unserved: float = 0.0
    waiting_seconds: float = 0.0
    monthly: float = 0.0
    currency: str = ""
    is_estimate: bool = False


class FixEdit(ReportPart, HasRealNames, frozen=True, kw_only=True):
    """A new value for a field of an object. `key` and `value` are written as for `stowplan plan --set`."""

    object: str
    key: str
    value: str


class FixAddition(ReportPart, frozen=True, kw_only=True):
    """A fix that --set cannot make: the `manifests` of new objects, and the `edits` that go with them."""

    manifests: tuple[dict[str, Any], ...]
    edits: tuple[FixEdit, ...] = ()


FixTrialResult = Literal["not-run", "fixed", "harmless", "failed"]
"""What a run of a finding's edits showed: nothing yet, that its symptom is gone, only that they do no harm, or that
they do not work."""


class FindingAction(ReportPart, frozen=True, kw_only=True):
    """The one thing to do about a finding.

    "Fix" is an edit that ended the finding in a run, and "Try" any other edit. "Next" is a step that changes nothing,
    such as reading a log. Only that has a `command` here: the command of an edit is made from the finding's `edits`.
    """

    label: Literal["Fix", "Try", "Next"]
    text: str
    command: str = ""


class Finding(ReportPart, frozen=True, kw_only=True):
    """A Finding is a problem that a run shows. `code` and `cause` are stable; docs/reference/findings.md lists them.

    `objects` names those concerned, as in "Deployment shop/web". A reader sees `title`, `where`, `why`, `quote` and
    `action`. `message` is the first three as one line, and `fix` is the action.
    """

    code: str = ""
    cause: str = ""
    objects: tuple[str, ...] = ()
    evidence: dict[str, int | float | str] = {}
    cost: FindingCost = FindingCost()
    message: str = ""
    fix: str = ""
    edits: tuple[FixEdit, ...] = ()
    """The fix, where it is an edit of objects."""
    involved: tuple[str, ...] = ()
    """The workloads that have a part in it and are not among `objects`, such as those on a node that is kept."""
    trial: FixTrialResult = "not-run"
    """What a run of `edits` on this cluster showed. Edits that failed are removed."""
    quote: ClusterQuote | None = None
    """What the cluster itself says about the first of `objects` that it speaks of. No sentence contains it."""
    further_quotes: tuple[ClusterQuote, ...] = ()
    """Up to two more messages, which say something else."""
    title: str = ""
    """What is wrong, as a sentence that stands alone and has no full stop."""
    where: str = ""
    why: tuple[str, ...] = ()
    """Whole sentences, with the cause first."""
    action: FindingAction | None = None
    addition: FixAddition | None = None
    """The fix, where it adds an object. No run has tried it."""
    is_verbatim: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if its evidence does not fit the catalog's templates, so that only its own sentences can be shown."""
    simulated: tuple[str, ...] = ()
    """In an answer about today, the keys of `evidence` whose times and counts only a run shows."""

    @property
    def down_workload(self) -> str:
        """Return the workload that has no ready pod in the real cluster, or "" if there is none."""
        return str(self.evidence.get("down", ""))

    @property
    def lasted(self) -> float | None:
        """Return for how many seconds the real cluster has had this problem, or None if that is not known."""
        return float(self.evidence["lasted"]) if "lasted" in self.evidence else None

    @property
    def is_predicted(self) -> bool:
        """Return whether this is about the real cluster, and only a run without history shows it."""
        return "is_predicted" in self.evidence

    @property
    def is_possible(self) -> bool:
        """Return whether only a replay had this harm, and the real cluster shows neither it nor its cause."""
        return "is_possible" in self.evidence and not self.down_workload

    @property
    def causes_throttling(self) -> bool:
        """Return whether this explains why the real cluster throttled its workload."""
        return "throttled" in self.evidence

    @property
    def shared_nodes(self) -> float:
        """Return how many of its nodes another cause keeps too."""
        return float(self.evidence.get("shared", 0))

    @property
    def fix_label(self) -> str:
        """Return the word before the fix. Only an edit that has removed the symptom in a run is called a fix."""
        without_edits = "Next" if self.action else "Not tried"
        return {"fixed": "Fix", "failed": "No fix"}.get(self.trial, "Try" if self.edits else without_edits)


class LostLoad(ReportPart, frozen=True, kw_only=True):
    """For `seconds` in all, a workload did not serve a part of its load: `share` on average, `peak_share` at most."""

    seconds: float
    share: float
    peak_share: float


class WorkloadHarm(ReportPart, frozen=True, kw_only=True):
    """This part says what the faults of a drill did to one workload, or to a pod without a controller.

    `replicas` served before the faults, and `missing` of them do not at the end. `down_seconds` is the time below its
    `need`, where it still is if `is_down`. `has_load` says that its load is simulated.
    `lost_seconds` is the load that it did not serve, in seconds of its load; `is_losing` says that
    this still grows. `cause` and `detail` say what holds it back: at the end, or else when it first lost load.
    `undrained` says why its pods went with a node whatever their PodDisruptionBudget said.
    """

    workload: str
    replicas: int
    missing: int = 0
    down_seconds: float = 0.0
    lost_seconds: float = 0.0
    lost_load: LostLoad | None = None
    is_losing: bool = False
    is_down: bool = False
    has_load: bool = False
    elects_leader: bool = False
    """Whether one replica does all its work, while the others stand by."""
    need: Need = ONE_POD
    killed: int = 0
    """How many of its pods that run once were killed for good."""
    queued: int = 0
    """The most of its pods that run once and were overdue for a node at one time."""
    undrained: str = ""
    cause: str = ""
    detail: str = ""
    reason: dict[str, float | str] = {}
    """The evidence of the scheduler's rule behind the cause `constraints`."""
    stages: dict[str, float] = {}
    """The seconds of its downtime by what it waited for, such as `toleration`. Each is exact to one sample."""


class DrainBlocker(ReportPart, frozen=True, kw_only=True):
    """This object held an upgrade up for `seconds`. `is_final` says that it still does at the end."""

    cause: str
    object: str
    workload: str = ""
    seconds: float = 0.0
    is_final: bool = False
    detail: str = ""


class RecoveryPoint(NamedTuple):
    """A RecoveryPoint counts missing replicas, harmed workloads and working nodes, `seconds` after the first fault."""

    seconds: float
    missing: int
    down: int
    losing: int
    nodes: int
    old_nodes: int


class NodeShare(ReportPart, frozen=True, kw_only=True):
    """A NodeShare is a working node, with the requests of its pods, and its serving pods by workload."""

    node: str
    zone: str
    is_spot: bool
    cpu: float
    memory: int = 0
    pods: dict[str, int]
    unready: tuple[str, ...] = ()
    """The workloads that have a pod here that does not serve."""


class Recovery(ReportPart, frozen=True, kw_only=True):
    """This part says how the cluster came through the faults of a drill. Times count from the first fault.

    `end` is recovered, stuck, harmed (stopped at the first harm) or cut (spec.duration was over first). `seconds` is
    the length of an upgrade, or else the time to recover. `nodes` is the placement at the end of a run without faults.
    `short_before` names the workloads that lacked replicas or lost load before the faults. `misrouted_seconds` is the
    longest time for which pods on a dead node stayed Ready; the load that went to them is not counted as lost.
    `ended_instances` counts the lost nodes that their cloud deletes. `overdue` names the managed services whose time
    limit a drain exceeded. `forced` names the workloads whose pods an upgrade deleted by force, and `may_return` those
    that tolerate the cordon of a node that has to become empty. `uncertain_webhooks` may have refused a pod.
    """

    end: Literal["recovered", "stuck", "harmed", "cut"]
    seconds: float = 0.0
    harms: tuple[WorkloadHarm, ...] = ()
    blockers: tuple[DrainBlocker, ...] = ()
    old_nodes: int = 0
    upgrade_seconds: float | None = None
    """The time until an upgrade had replaced its last node, whether or not all pods came back."""
    short_before: tuple[str, ...] = ()
    down_before: tuple[str, ...] = ()
    """Those of `short_before` that had fewer ready pods than they need."""
    misrouted_seconds: float = 0.0
    ended_instances: int = 0
    overdue: tuple[str, ...] = ()
    forced: tuple[str, ...] = ()
    forced_after: dict[str, str] = {}
    """For each workload of `forced`, the time limit in words."""
    sequences: tuple[str, ...] = ()
    """Clauses on how an upgrade replaced the nodes."""
    nodes_left: tuple[str, ...] = ()
    """The names of the `old_nodes`."""
    may_return: tuple[str, ...] = ()
    uncertain_webhooks: tuple[str, ...] = ()
    lost_majority: tuple[str, ...] = ()
    """These StatefulSets, whose need is not known, kept a ready pod but not a majority."""
    need_new_node: dict[str, int] = {}
    """By workload, the pods that run on a node that came after the faults, and fit on none that is left."""
    hourly_before: float = 0.0
    hourly_after: float = 0.0
    nodes: tuple[NodeShare, ...] = ()
    timeline: tuple[RecoveryPoint, ...] = ()


class Misplacement(ReportPart, frozen=True, kw_only=True):
    """A pod of a workload was bound to a node that a dropped filter refuses. `reason` is in that plugin's words."""

    workload: str
    node: str
    plugin: str
    reason: str


class RunReport(ReportPart, frozen=True, kw_only=True):
    """This is the report of a run up to `reached`. If it ended early, `complete` is false and `stopped` says why.

    `cost` is None where no node has a price. `finding_details` has the findings, the costliest first, and `findings`
    has the same as sentences.
    """

    schema: str
    complete: bool
    stopped: str
    reached: float
    duration: float
    inputs: InputsReport
    warnings: tuple[str, ...]
    cluster: ClusterReport
    workloads: tuple[WorkloadReport, ...]
    services: tuple[ServiceReport, ...]
    objectives: tuple[ObjectiveReport, ...]
    autoscalers: tuple[AutoscalerReport, ...]
    waiting: WaitingReport
    scheduling: SchedulingReport
    contention: ContentionReport
    pools: tuple[PoolReport, ...] = ()
    cost: CostReport | None = None
    loops: tuple[LoopReport, ...] = ()
    findings: tuple[str, ...] = ()
    finding_details: tuple[Finding, ...] = ()
    explanations: tuple[Finding, ...] = ()
    """The rules that held the replicas and chose the nodes. They have the form of findings, and are no problems."""
    gangs: tuple[GangReport, ...] = ()
    jobs: JobsReport | None = None
    gpus: tuple[GpuNodeReport, ...] = ()
    recovery: Recovery | None = None
    """This is set if the simulation has spec.drill."""
    frozen: Frozen | None = None
    """This is the part of a dump that could not be modelled, with its share of the requests."""
    misplacements: tuple[Misplacement, ...] = ()
    """The first of each workload, if the run is of a candidate that drops a filter."""
    events: dict[str, int]


def report_bytes(report: ReportPart) -> bytes:
    """Return the report as indented JSON with sorted keys, byte-identical each time."""
    return msgspec.json.format(msgspec.json.encode(report, order="sorted"), indent=1) + b"\n"
