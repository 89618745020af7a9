"""Choose the outcomes that a change moves, each of which gets a row in the table of its answer."""

from __future__ import annotations

from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.ecosystem.workload_kinds import simulated_kind
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.measures import BACKLOG, MESSAGE_WAIT, NODE_RISK, ZONE_RISK, family_of
from stowplan_autoscaling.questions.runs.storage.comparison import Difference, MetricReport

from .candidate_outcome import candidate_outcome
from .subject import OF_JOBS, Subject

EVICTIONS: Final = "evictions"
FLOORS: Final = {
    "downtime": 10,
    "unserved": 0.005,
    "oomKills": 1,
    "capacityWait": 60,
    "notRunning": 0.1,
    "autoscalerFailing": 60,
    MESSAGE_WAIT: 10,
    "throttledShare": 0.05,
    "latency": 0.01,
    "slo": 0.01,
    "jobSlowdown": 0.1,
    "jobsFailed": 1,
    "jobsCompleted": 3,
    NODE_RISK: 0.25,
    ZONE_RISK: 0.25,
    EVICTIONS: 1,
}
"""The least difference that gets a row, in the unit of each measure. The rows have this order."""
WITHOUT_ROW: Final = frozenset({
    # The cost, the nodes, the replicas and the wait for new replicas have rules of their own.
    "cost", "costPerMonth", "costPerThousand", "nodeHours", "nodes", "replicaHours", "waiting", "pending",
    # The tables of job pods and of queues show these.
    *OF_JOBS, "workLost", "workRepeated", BACKLOG,
    # These only repeat an outcome that has a row.
    "neverScheduled", "neverReady", "stuck", "unavailable", "sloMisses", "sloMissedTime",
    "throttled", "throttledPeriods", "throttleDelay",
    # These are mechanisms. If they hurt, an outcome shows it.
    "requested", "used", "stranded", "preempted", "preemptions", "unschedulable", "flapping", "instability",
    "nodesLost", "nodesFailed", "interrupted",
    "underProvisioned", "overProvisioned", "underProvisionedTime", "overProvisionedTime",
})  # fmt: skip
"""Every other measure that can be better or worse gets a row. A name stands for its parts too, such as waiting.p95."""
_REPEATING_TOTALS: Final = (
    "unserved",
    "capacityWait",
    MESSAGE_WAIT,
    "throttledShare",
    "jobSlowdown",
    NODE_RISK,
    ZONE_RISK,
)
"""These totals say nothing without a workload, as most are the figure of the worst one."""
_SHARE_OF_RESTARTS: Final = 0.5
"""A move gets no row if the control makes this share of it."""


class MovedOutcome(NamedTuple):
    """An outcome without a change and with it. `restarted` is the control's figure, or else the same as `before`."""

    metric: MetricReport
    workload: str
    before: float
    after: float
    restarted: float
    is_worse: bool

    @property
    def move(self) -> float:
        """Return by how much the change raises the figure."""
        return self.after - self.before


def moved_outcomes(subject: Subject) -> list[MovedOutcome]:
    """Return the outcomes that get a row, kind by kind, and the largest move of each kind first."""
    kinds: dict[str, list[MovedOutcome]] = {family: [] for family in FLOORS}
    for metric in subject.report.metrics:
        has_row = metric.name.partition(".")[0] not in WITHOUT_ROW and metric.name not in _REPEATING_TOTALS
        # The share of throttled periods also stands for their delay, which has no row.
        names = metric.name, metric.name.replace("throttledShare", "throttleDelay", 1)
        if has_row and (difference := subject.difference(metric.name)) and any(map(subject.has_moved, names)):
            kinds.setdefault(family_of(metric.name), []).append(_with_figures(subject, metric, difference))
    # What ends with the rollout, or with the replacement of the nodes, has a line of its own.
    side_effects = candidate_outcome(subject).side_effects
    passing = {effect.ruling.metric for effect in side_effects if effect.ruling and not effect.lasts}
    rows = []
    for family, outcomes in kinds.items():
        floor = FLOORS.get(family, 0)
        large = [outcome for outcome in outcomes if outcome.metric.name != family and abs(outcome.move) >= floor]
        for total in (outcome for outcome in outcomes if outcome.metric.name == family):
            # A total says more than the rows of its workloads only if the smaller moves add up.
            rest = total.move - sum(outcome.move for outcome in large)
            is_passing = any(outcome.metric.name in passing for outcome in outcomes)
            if min(abs(rest), abs(total.move)) >= floor and rest * total.move > 0 and not is_passing:
                large.append(total)
        own = (outcome for outcome in large if outcome.metric.name not in passing and _is_own(subject, outcome))
        rows += sorted(own, key=lambda outcome: (outcome.metric.name == family, -abs(outcome.move)))
    return rows


def _with_figures(subject: Subject, metric: MetricReport, difference: Difference) -> MovedOutcome:
    """Return an outcome with its medians, or with the figures that the answer already states in a sentence."""
    before, after = (side.metrics[metric.name].median for side in (subject.baseline, subject.candidate))
    for ruling in subject.report.rulings_of(subject.candidate.name, "harm", "price"):
        if ruling.metric == metric.name and not ruling.check and ruling.before is not None and ruling.after is not None:
            before, after = ruling.before, ruling.after
    control = subject.candidate.control
    restarted = control.outcomes.get(metric.name, before) if control else before
    return MovedOutcome(metric, difference.workload, before, after, restarted, is_worse=difference.outcome == "worse")


def _is_own(subject: Subject, outcome: MovedOutcome) -> bool:
    """Return whether an outcome is the change's doing, and no other part of the answer is the place for it."""
    report, family = subject.report, family_of(outcome.metric.name)
    if not outcome.move or (outcome.restarted - outcome.before) / outcome.move >= _SHARE_OF_RESTARTS:
        return False
    if family == EVICTIONS:
        # More evictions are a side effect, which has a line of its own.
        return outcome.after < outcome.before
    gaps = report.coverage.gaps_in_runs(subject.candidate.name)
    if not outcome.is_worse and any(gap.code != "poor-backtest" for gap in gaps):
        # A run that left out a part of the change would only reassure.
        return False
    # With one seed, what happens to other workloads may be chance.
    is_certain = subject.is_cluster_wide or len(report.seeds) > 1 or outcome.workload in subject.objects
    if not outcome.workload:
        return not report.only and (is_certain or (family in {"jobsFailed", "jobsCompleted"} and subject.edits_jobs))
    if family == "capacityWait" and simulated_kind(Key.parse(outcome.workload).kind) not in LONG_RUNNING:
        # The table of job pods has their waits.
        return False
    return is_certain and report.selects(outcome.workload)
