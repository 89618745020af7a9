"""What a comparison reports, as data: typed, in a fixed order, the same bytes for the same runs.

Times are seconds, cpu is cores, memory is bytes, shares are from 0 to 1, cost is in the currency of the prices. JSON
and YAML carry the names in camelCase. Quantiles are by linear interpolation (type 7).
"""

from __future__ import annotations

from typing import Final, Literal

from stowplan_autoscaling.cosim.results.allocation import Allocation
from stowplan_autoscaling.cosim.results.backtest import Backtest
from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.cosim.results.cost_choice import CostAgainst, CostChoice
from stowplan_autoscaling.cosim.results.coverage import Coverage
from stowplan_autoscaling.cosim.results.node_map import AskedObjects
from stowplan_autoscaling.cosim.results.notes import Note
from stowplan_autoscaling.cosim.results.releases import AfterReleases
from stowplan_autoscaling.cosim.results.report import Finding as RunFinding
from stowplan_autoscaling.cosim.results.report import ReportPart
from stowplan_autoscaling.cosim.results.review import Review
from stowplan_autoscaling.cosim.results.survey import PastIncident, PoolSize, SlowStart, SurveyedNode
from stowplan_autoscaling.cosim.results.transition import Transition
from stowplan_autoscaling.cosim.results.usual_peak import PeakCoverage, UsualPeak
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.selection import is_selected

TABLE_FILE: Final = "comparison.csv"
SMALL_RUN_FOLDER: Final = "small-run"

CURVE_POINTS: Final = 120
"""Curves have so many points over the whole run."""

Better = Literal["lower", "higher", ""]
Direction = Literal["better", "worse", "no difference"]
Doubt = Literal["", "backtest", "noise"]
OutcomeWord = Literal["No harm found", "Caution", "Harm", "Not evaluated"]
CautionKind = Literal["side-effect", "unchecked", "poor-replay", "no-effect", "assumed-load"]
CostDoubt = Literal["", "backtest", "small-saving", "noise", "few-seeds"]
RulingKind = Literal["harm", "undecided", "price", "noise"]
Status = Literal[
    "recommended",
    "better",
    "baseline",
    "inconclusive",
    "no difference",
    "not evaluated",
    "trade-off",
    "unknown",
    "worse",
    "misses a limit",
    "pods missing",
    "no results",
]
"""How a candidate stands against the baseline, from best to worst."""


class MetricReport(ReportPart, frozen=True, kw_only=True):
    """A metric of the table. `unit`: "s", "share", "cores", "count", a currency and so on; `better`: which way is good.

    `definition`: how it is measured, in one sentence. `group`: the heading under which it stands.
    """

    name: str
    title: str
    group: str
    unit: str
    better: Better
    definition: str


class Band(ReportPart, frozen=True, kw_only=True):
    """A number over the seeds.

    low and high are the smallest and the largest with fewer than 20 seeds, else the 5 % and 95 % quantiles. `values`:
    one per seed, in the order of the seeds; None where the run is missing or has no such number. The median of a
    candidate's cost, node-hours and replica-hours is the baseline's plus the median difference.
    """

    median: float
    low: float
    high: float
    kind: Literal["min-max", "5-95 %"]
    values: tuple[float | None, ...]


class CurveReport(ReportPart, frozen=True, kw_only=True):
    """A number over the time of the run: the mean of each of CURVE_POINTS equal parts, then median and band over seeds.

    `name`: demand, served, replicas, ready, pending, nodes, cost (per hour), cpuRequested, cpuUsed (shares).
    """

    name: str
    title: str
    unit: str
    median: tuple[float, ...]
    low: tuple[float, ...]
    high: tuple[float, ...]


class RunEntry(ReportPart, frozen=True, kw_only=True):
    """A run: one candidate with one seed. `folder`: of its results, relative to that of the comparison.

    `is_complete` is false, and `stopped` says why, for a run that was interrupted, failed, or has not begun.
    """

    seed: int
    folder: str
    digest: str
    is_complete: bool
    stopped: str = ""


class ChangedSetting(ReportPart, frozen=True, kw_only=True):
    """A setting in which a candidate differs from the baseline, both as text; "" where it is not set."""

    path: str
    baseline: str
    value: str


class Finding(RunFinding, frozen=True, kw_only=True):
    """A finding and the seeds that have it. Evidence and cost are the costliest seed's; the sentences give ranges.

    `text`: message and fix as one.
    """

    text: str
    seeds: tuple[int, ...]


class WorkloadSize(ReportPart, frozen=True, kw_only=True):
    """A workload's pods, their requests and their cost a month, as means over time and seeds."""

    replicas: float
    cpu: float
    memory: float
    monthly: float


class WorkloadEffect(ReportPart, frozen=True, kw_only=True):
    """A workload with the baseline and with a candidate.

    `doubt` says that its replicas change by less than their `backtest_error`, which is a share, or than seeds can tell.
    """

    workload: str
    before: WorkloadSize
    after: WorkloadSize
    backtest_error: float | None = None
    doubt: Doubt = ""


WaitStage = Literal["autoscaler", "node", "start"]


class ReplicaWait(ReportPart, frozen=True, kw_only=True):
    """The mean seconds from when a metric first asks for a replica until it is ready, in all and by stage."""

    total: float
    autoscaler: float
    node: float | None
    """None if only the changed workloads ran."""
    start: float
    present_share: float = 0.0
    """The share of the replicas that already ran on this side, and so count as zero seconds."""

    @property
    def stages(self) -> dict[WaitStage, float]:
        """Return the seconds of each stage that is known."""
        if self.node is None:
            return {"autoscaler": self.autoscaler, "start": self.start}
        return {"autoscaler": self.autoscaler, "node": self.node, "start": self.start}


class WaitEffect(ReportPart, frozen=True, kw_only=True):
    """The wait for new replicas of some workloads, without a change and with it. `stage` moves most."""

    workloads: tuple[str, ...]
    before: ReplicaWait
    after: ReplicaWait
    stage: WaitStage
    is_clear: bool
    """Whether the change clearly moves the wait. Otherwise only the details show it."""

    @property
    def is_longer(self) -> bool:
        """Return whether replicas wait longer with the change."""
        return self.after.total > self.before.total


class StatedCost(ReportPart, frozen=True, kw_only=True):
    """The change of the monthly cost as the headline states it. It is 0 unless the runs show a clear difference."""

    monthly: float
    """Negative for a saving. Earlier releases left out the digits in which the seeds differ, which `unrounded` has."""
    share: float | None
    unrounded: float = 0.0
    doubt: CostDoubt = ""


class GatedRise(ReportPart, frozen=True, kw_only=True):
    """A rise of the cost that a cost gate reads. `monthly` is None without prices, and `share` for a free baseline."""

    basis: Literal["difference", "requests", "rebuilt", "releases", "replay", "idle"]
    monthly: float | None
    share: float | None


class SideEffectReport(ReportPart, frozen=True, kw_only=True):
    """Something that gets worse without being harm. Unless it `lasts`, it ends once pods and nodes are replaced."""

    kind: Literal["ruling", "evictions", "unused-commitment", "undrained-nodes"]
    lasts: bool = True
    is_decided: bool = True
    """If false, every seed shows it, but the seeds are too few to rule out chance."""
    ruling: Ruling | None = None
    amount: float = 0.0
    """The added evictions, the monthly spend or the number of nodes."""
    by_workload: dict[str, float] = {}
    """The added evictions of each workload."""


class CandidateOutcome(ReportPart, frozen=True, kw_only=True):
    """What a candidate comes to. The screen, the comment, the report, the status and the gates all read this."""

    word: OutcomeWord
    cost: StatedCost | None = None
    """None if the runs do not tell what the candidate costs."""
    side_effects: tuple[SideEffectReport, ...] = ()
    cautions: tuple[CautionKind, ...] = ()
    """The reasons for "Caution", the worst first."""
    gated_statuses: tuple[str, ...] = ()
    """What --fail-on holds against the candidate, besides its `drill_statuses`."""
    gated_rises: tuple[GatedRise, ...] = ()
    checks: tuple[CheckReport, ...] = ()
    """The checks that the change needs, and how each ended."""


class CostObjection(ReportPart, frozen=True, kw_only=True):
    """Why a candidate fails a cost gate, as a clause such as "costs 23% more, and the limit is 5%"."""

    candidate: str
    text: str
    excess: str = ""
    """By how much the limit is passed, such as "150 USD a month"."""


class FailedGate(ReportPart, frozen=True, kw_only=True):
    """The conditions of --fail-on that an answer meets, and what --max-cost-increase holds against it."""

    conditions: tuple[str, ...] = ()
    candidates: tuple[str, ...] = ()
    """The candidates that fail."""
    cost_limit: str = ""
    cost_objections: tuple[CostObjection, ...] = ()


class Control(ReportPart, frozen=True, kw_only=True):
    """The unchanged cluster, in which the same `workloads` restart and as many `nodes` are replaced as by a change."""

    workloads: tuple[str, ...]
    nodes: int
    metrics: dict[str, Band]
    """The metrics in which the change's differences are against this cluster, unless `cost_against` overrules."""
    moves_cost: bool
    """Whether its cost is among them, and differs from the baseline's clearly or by a part of the bill."""
    ended_findings: tuple[Finding, ...] = ()
    """The baseline's findings that the restarts alone end."""
    jobs: tuple[str, ...] = ()
    """The change's new Jobs, which run in this cluster too."""
    unused_commitment: float = 0.0
    cost_against: CostAgainst = "control"
    """With "neither", the change is cheaper than this cluster but not than the baseline, and its difference is zero."""
    outcomes: dict[str, float] = {}
    """Its medians of the outcomes that the restarts alone move, such as a workload's downtime."""


class CandidateReport(ReportPart, frozen=True, kw_only=True):
    """A candidate. `metrics`: by the name of the metric; a metric that it has no number for is left out.

    placeholders: its workloads that only hold room for others; they count neither as waiting nor as down.
    allocation: its cost and idle requests by namespace, workload and label.
    """

    name: str
    description: str
    is_baseline: bool
    changes: tuple[ChangedSetting, ...]
    runs: tuple[RunEntry, ...]
    metrics: dict[str, Band]
    curves: tuple[CurveReport, ...]
    findings: tuple[Finding, ...]
    warnings: tuple[str, ...]
    placeholders: tuple[str, ...] = ()
    allocation: Allocation | None = None
    workloads: tuple[WorkloadEffect, ...] = ()
    """The workloads that any candidate changes, or that --only selects. The baseline has none."""
    transition: Transition | None = None
    """That of the seed with the median monthly cost, if the nodes first have to settle."""
    unknown_metrics: tuple[str, ...] = ()
    """The metrics that cannot be predicted. Those that `metrics` still has only repeat the baseline's values."""
    priced_by: Literal["nodes", "requests"] = "nodes"
    """With "requests", `cost` and `costPerMonth` are the baseline's, plus the price of the added requests."""
    may_free_no_node: bool = False
    """Whether a small run doubts its saving by requests, which is too small for a whole run to settle."""
    gated_rise: float | None = None
    """The monthly rise that a cost gate reads in place of the difference, even if that is noise."""
    idle_rise: GatedRise | None = None
    """Where the load is assumed, the rise with each HPA at its minimum. A cost gate reads this too."""
    explanations: tuple[Finding, ...] = ()
    """The rules that held the replicas and chose the nodes, in the first seed."""
    unused_commitment: float = 0.0
    """The monthly price of the committed machines that do not run, as the median over the seeds."""
    after_releases: AfterReleases | None = None
    """Set if a replay cannot judge its profile. `metrics` stay the replay's, while its differences in cost use this."""
    evictions: dict[str, float] = {}
    """The evicted pods of each workload, as the mean over the seeds."""
    rolled_out: tuple[str, ...] = ()
    """The running workloads whose pods are replaced when the change is applied."""
    drill_statuses: tuple[str, ...] = ()
    """What a gate holds against the drills that the question asked for beside the change."""
    outcome: CandidateOutcome | None = None
    """The baseline has none."""
    control: Control | None = None
    """Set if its cost or its evictions are read against the same restarts without the change."""
    cost_choice: CostChoice = CostChoice()
    """How its cost was decided. `priced_by`, `gated_rise` and the `cost_against` of its control follow from this."""
    peak: PeakCoverage | None = None
    """It is None if the answer came before the check at the usual peak."""
    wait: WaitEffect | None = None
    """None for the baseline, and if the runs have no scale-ups to compare."""

    def predicted(self, metric: str) -> Band | None:
        """Return the values of a metric, or None if the candidate has none of its own."""
        return None if metric in self.unknown_metrics else self.metrics.get(metric)


class Difference(ReportPart, frozen=True, kw_only=True):
    """A candidate against another one on a metric: candidate minus baseline, paired by seed.

    median: of the differences; share: of the median of the baseline, None if that is 0. low, high: 95 % interval of the
    median by bootstrap over the seeds. better, worse, equal: the number of seeds. chance: probability of signs as
    one-sided as these if there is no difference (two-sided sign test). is_indicative: there are too few seeds to be
    sure, although all that there is points one way. tolerance: what counts as no difference, in the metric's unit.
    backtest_error: set, as a share, where a difference is inconclusive because the backtest is off by more.
    is_noise: the outcome is no difference because the judge put the figures down to noise.
    """

    candidate: str
    baseline: str
    metric: str
    median: float
    share: float | None
    low: float
    high: float
    seeds: int
    better: int
    worse: int
    equal: int
    chance: float
    tolerance: float
    outcome: Direction
    is_indicative: bool
    backtest_error: float | None = None
    is_noise: bool = False
    workload: str = ""
    """The workload that an outcome is about, if it is about one."""


class Ruling(ReportPart, frozen=True, kw_only=True):
    """The judge's class for one thing that is worse with a candidate than with the baseline.

    `text` is a clause, such as "raises OOM kills of shop/web from 0 to 3". Harm that no run measured has no
    `metric`, and `check` names what found it: a static check, or "drill". `workload` is empty for the whole cluster.
    `before` and `after` are means over the seeds. `blocks` says that
    `--fail-on harm` fails: it is harm, or it is undecided and could be harm to a changed workload or in the total.
    """

    candidate: str
    kind: RulingKind
    text: str
    metric: str = ""
    workload: str = ""
    before: float | None = None
    after: float | None = None
    blocks: bool = False
    check: str = ""
    title: str = ""
    """What would happen, as a clause with a subject, unless the figures say it. `why` has the reasons, as sentences."""
    why: tuple[str, ...] = ()


class GoalOutcome(ReportPart, frozen=True, kw_only=True):
    """A candidate on a goal. passes: whether the median keeps the limit; None without one. against: the baseline.

    seeds_passing: in how many seeds it is kept.
    """

    candidate: str
    value: float | None
    passes: bool | None
    seeds_passing: int
    against: Direction | Literal["baseline", "unknown"]


class GoalReport(ReportPart, frozen=True, kw_only=True):
    """A goal, the first being the most important. best: candidates that no other one beats."""

    metric: str
    limit: float | None
    tolerance: str
    outcomes: tuple[GoalOutcome, ...]
    best: tuple[str, ...]


class Rank(ReportPart, frozen=True, kw_only=True):
    """A row of the ranking. `face_value` is its status if differences within the backtest error count as well."""

    candidate: str
    status: Status
    face_value: Status | None = None


class VerdictReport(ReportPart, frozen=True, kw_only=True):
    """What the comparison comes to.

    recommended: the best candidate that meets all limits and is better than the baseline (docs/compare.md); else the
    baseline, if it meets the limits; else "". passes: whether there is a candidate that meets all limits; None without
    limits. summary: the headline; lines: one sentence for each candidate. ranking: all candidates, the best first.
    """

    recommended: str
    passes: bool | None
    summary: str
    lines: tuple[str, ...]
    ranking: tuple[Rank, ...] = ()
    sentences: tuple[str, ...] = ()
    """The sentences of `summary`, unless that only says why there is no verdict."""


class SettingEffect(ReportPart, frozen=True, kw_only=True):
    """What some settings did to a goal's metric: two candidates that differ in nothing else. A bar of the tornado."""

    settings: tuple[str, ...]
    difference: Difference


class SettingReport(ReportPart, frozen=True, kw_only=True):
    """A setting in which candidates differ. values: by candidate, as text. mattered: metrics of goals that it moved.

    is_alone: a pair of candidates differs in this setting only, so that the effect is its own.
    """

    path: str
    values: dict[str, str]
    is_alone: bool
    mattered: tuple[str, ...]


class OriginReport(ReportPart, frozen=True, kw_only=True):
    """How the comparison was made: enough to make it again, to the byte.

    digests: of what was simulated, by candidate (with the first seed). resamples, bootstrap_seed: of the intervals.
    """

    version: str
    kubernetes: str
    digests: dict[str, str]
    resamples: int
    bootstrap_seed: int


class Scope(ReportPart, frozen=True, kw_only=True):
    """Which workloads ran. `workloads` are those of a small run, and `reason` says why one could not decide."""

    is_whole_cluster: bool = True
    workloads: tuple[str, ...] = ()
    reason: str = ""
    is_replayed: bool = True
    """If false, the figures are the recorded ones, and only some minutes of today's state were simulated."""


class ComparisonReport(ReportPart, frozen=True, kw_only=True):
    """Candidates against a baseline. `is_complete` is false if runs are missing; all else is about those there are.

    differences: of each candidate against the baseline, for each metric. effects: the settings that mattered, largest
    first within each metric. duration in seconds; start: the virtual clock at the start. backtest: the baseline against
    spec.recording. is_estimate: costs rest on estimated prices. assumptions: what can change the verdict, each once.
    coverage: what was simulated and what was not.
    """

    schema: str
    name: str
    is_complete: bool
    start: str
    duration: float
    seeds: tuple[int, ...]
    currency: str
    baseline: str
    verdict: VerdictReport
    goals: tuple[GoalReport, ...]
    metrics: tuple[MetricReport, ...]
    candidates: tuple[CandidateReport, ...]
    differences: tuple[Difference, ...]
    settings: tuple[SettingReport, ...]
    effects: tuple[SettingEffect, ...]
    origin: OriginReport
    backtest: Backtest | None = None
    is_estimate: bool = False
    assumptions: tuple[str, ...] = ()
    coverage: Coverage = Coverage()
    premises: tuple[str, ...] = ()
    """The `assumptions` that follow from the change or from how the cluster was recorded."""
    review: Review | None = None
    rulings: tuple[Ruling, ...] = ()
    """The judge's rulings, each candidate's gravest first."""
    needs_more_seeds: bool = False
    """Whether something that bears on the verdict is undecided."""
    nodes: tuple[SurveyedNode, ...] = ()
    """The real nodes of the snapshot, in the result of `stowplan plan` without a change."""
    snapshot_monthly: float | None = None
    """What those nodes cost a month, unless one has no price or commitments change the sum."""
    pool_sizes: tuple[PoolSize, ...] = ()
    """What holds the pools of those nodes at their size."""
    node_groups: tuple[str, ...] = ()
    """The snapshot's node groups. The other fields call them NodePools."""
    has_own_goals: bool = False
    """Whether `goals` are the user's, rather than the default outcomes."""
    only: tuple[str, ...] = ()
    """The namespaces and workloads that the answer is narrowed to. All other fields cover the whole cluster."""
    rollouts: tuple[str, ...] = ()
    """The Argo Rollouts, as namespace/name. The other fields call them Deployments."""
    scope: Scope = Scope()
    asked: AskedObjects | None = None
    """The nodes and pods among `only`."""
    notes: tuple[Note, ...] = ()
    """The records that `assumptions` are made from. The decisive ones are the `premises`."""
    failed_gate: FailedGate | None = None
    usual_peak: UsualPeak | None = None
    """Set if the levels of two weeks were read. The rulings that they led to have the `check` "peak"."""
    incidents: tuple[PastIncident, ...] = ()
    """The ended outages and waits for a node that the history shows, the longest first."""
    slow_starts: tuple[SlowStart, ...] = ()
    """The long waits that the history shows for pods that had a new node already, the longest first."""

    @property
    def real_names(self) -> RealNames:
        """Return the names that people know its workloads by."""
        stand_ins = {}
        for change in (self.review.diff or ()) if self.review else ():
            if change.resource_edit is not None and change.resource_edit.shown_as:
                stand_ins[f"{change.namespace}/{change.name}"] = change.resource_edit.shown_as
        return RealNames(self.rollouts, stand_ins)

    def selects(self, name: str) -> bool:
        """Return whether the answer is about an object, such as "Deployment shop/web"."""
        if self.asked is not None and self.asked.includes(name):
            return True
        return not self.only or is_selected(Key.parse(name), self.only)

    def rulings_of(self, candidate: str, *kinds: RulingKind) -> list[Ruling]:
        """Return a candidate's rulings of these kinds, or all of them."""
        return [each for each in self.rulings if each.candidate == candidate and (not kinds or each.kind in kinds)]
