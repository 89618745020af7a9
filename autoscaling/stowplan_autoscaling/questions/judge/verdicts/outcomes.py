"""Outcomes: what the users of a cluster feel. They are the goals of a comparison that names none.

Mechanisms (evictions, node churn, start times) explain outcomes and decide nothing: if they hurt, an outcome shows it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.queries.job_groups import has_job_pods
from stowplan_autoscaling.cosim.loading.queries.placeholders import excused_workloads
from stowplan_autoscaling.cosim.loading.queue_workers import queue_workers
from stowplan_autoscaling.demand.contention.quota import HARMFUL_DELAY, HARMFUL_SHARE
from stowplan_autoscaling.inputs.keys import JOBS, REPLICATED
from stowplan_autoscaling.inputs.spec.candidates import Goal
from stowplan_autoscaling.inputs.spec.measures import (
    LOSS_RISKS,
    MESSAGE_WAIT,
    NODE_RISK,
    PER_WORKLOAD,
    ZONE_RISK,
    family_of,
)
from stowplan_autoscaling.questions.runs.measures.shortfalls import GRACE
from stowplan_autoscaling.questions.runs.measures.workload_metrics import member_names

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

BILLS: Final = ("cost", "costPerMonth")
COSTS: Final = (*BILLS, "nodeHours")
FOOTPRINT: Final = "replicaHours"
"""Fewer replicas free room even where the bill stays. It decides only between candidates that are otherwise equal."""
NOT_RUNNING: Final = "notRunning"
SLOWER: Final = 0.5
"""Without an SLO, the latency may rise by this share."""

_SOME: Final = "10%"
"""Of the baseline, so any amount counts where the baseline has none."""
_SHORT_WAIT: Final = 30
"""Seconds."""
_BACKLOG: Final = "0.01"
"""Items and Jobs that are under way at the end count as not served: a percentage point more says nothing."""


class Accepted(Enum):
    """The part of an outcome that is a price, because the workload's own settings accept it."""

    NOTHING = auto()
    ALL = auto()
    RESTARTS = auto()
    WORK_OF_RESTARTS = auto()
    NODE_START = auto()
    LATE_JOBS = auto()
    QUEUE_WAIT = auto()
    RETRIES = auto()


class Rule(NamedTuple):
    """How the judge treats one family of metrics.

    tolerance: a difference up to this size is none; written as in a goal.
    repair: a candidate that removes this share of the harm, and at least `least` of it, is worth a higher cost.
    """

    tolerance: str
    accepted: Accepted = Accepted.NOTHING
    repair: float | None = None
    least: float = 0.0


RULES: Final = {
    "cost": Rule("1%", Accepted.ALL),
    "costPerMonth": Rule("1%", Accepted.ALL),
    "nodeHours": Rule("1%", Accepted.ALL),
    FOOTPRINT: Rule("1%", Accepted.ALL),
    "unserved": Rule("0.001", Accepted.WORK_OF_RESTARTS, repair=0.5),
    "downtime": Rule(_SOME, Accepted.RESTARTS, repair=0.5),
    NOT_RUNNING: Rule(_SOME, repair=0.5),
    "autoscalerFailing": Rule(_SOME, repair=0.5),
    "oomKills": Rule(_SOME, repair=0.5),
    "podsKilled": Rule("1%", repair=0.5),
    "jobSlowdown": Rule("0.1"),
    "workRepeated": Rule(_SOME, Accepted.RETRIES),
    "throttledShare": Rule(f"{HARMFUL_SHARE}", repair=0.5),
    "throttleDelay": Rule(f"{1000 * HARMFUL_DELAY:.0f}ms", repair=0.5),
    "sloMisses": Rule("1%", repair=0.0),
    "slo": Rule(_BACKLOG, repair=0.5),
    "latency": Rule(f"{SLOWER:.0%}", repair=0.8),
    "capacityWait": Rule(f"{_SHORT_WAIT}s", Accepted.NODE_START, repair=0.5, least=GRACE),
    MESSAGE_WAIT: Rule("5s", Accepted.QUEUE_WAIT, repair=0.5, least=GRACE),
    "jobsFailed": Rule("1%", repair=0.5),
    "jobsCompleted": Rule("1%", Accepted.LATE_JOBS),
    NODE_RISK: Rule("0.05", Accepted.ALL),
    ZONE_RISK: Rule("0.05", Accepted.ALL),
}
"""One row per outcome. A row whose metric exists per workload is judged for each workload too."""

HARMS: Final = {name: rule for name, rule in RULES.items() if rule.accepted is not Accepted.ALL}
_THROTTLING: Final = ("throttledShare", "throttleDelay")
_KILLS: Final = ("podsKilled", "workRepeated")
_PER_WORKLOAD: Final = tuple(name for name in HARMS if name in PER_WORKLOAD and name != MESSAGE_WAIT)


def _goal(metric: str) -> Goal:
    return Goal(metric=metric, tolerance=RULES[family_of(metric)].tolerance)


def outcome_goals(baseline: LoadedSimulation, candidates: Collection[LoadedSimulation]) -> tuple[Goal, ...]:
    """The outcomes that are known before anything has run."""
    has_bursts = any(
        entry.usage and entry.usage.bursts for each in (baseline, *candidates) for entry in each.spec.demand
    )
    return (
        _goal("cost" if baseline.has_prices else "nodeHours"),
        *_unserved(baseline, candidates),
        *(_goal(name) for name in _PER_WORKLOAD if name not in {"capacityWait", *_THROTTLING, *_KILLS, "jobSlowdown"}),
        *(_goal(name) for name in _KILLS if has_job_pods(baseline)),
        *(_goal(name) for name in _THROTTLING if has_bursts),
        *([_goal("jobSlowdown")] if baseline.timeline.pods else []),
        *_speed(baseline),
        _goal("capacityWait"),
        *(_goal(name) for name in ("jobsFailed", "jobsCompleted") if baseline.of(*JOBS)),
        *([_goal("jobsFailed")] if baseline.timeline.pods and not baseline.of(*JOBS) else []),
        _goal(FOOTPRINT),
        *_message_waits(baseline, candidates),
    )


def with_workloads(goals: tuple[Goal, ...], baseline: Mapping[str, float]) -> tuple[Goal, ...]:
    """Each total followed by its workloads, so that one workload's gain cannot hide another one's loss.

    `baseline`: its median of every metric of the comparison.
    """
    members: dict[str, list[str]] = {name: [name] for name in _PER_WORKLOAD}
    for name in sorted(baseline):
        family = family_of(name)
        if family in members and name != family:
            members[family].append(name)

    def tolerance(goal: Goal, name: str) -> str:
        is_long = goal.metric == "capacityWait" and baseline.get(name, 0.0) > 10 * _SHORT_WAIT
        return _SOME if is_long else goal.tolerance

    expanded = tuple(
        Goal(metric=name, tolerance=tolerance(goal, name))
        for goal in goals
        for name in members.get(goal.metric, (goal.metric,))
    )
    # The total risk is no outcome, because it rises with every new workload that has one replica.
    risks = [name for name in sorted(baseline) if family_of(name) in LOSS_RISKS and name not in LOSS_RISKS]
    return (*expanded, *map(_goal, risks))


def is_repair(metric: str, before: float, after: float) -> bool:
    """Whether a gain removes most of a harm."""
    family = family_of(metric)
    harm = HARMS.get(family)
    if family == "slo":
        before, after = 1 - before, 1 - after
    return harm is not None and harm.repair is not None and before - after >= max(harm.repair * before, harm.least)


def _unserved(baseline: LoadedSimulation, candidates: Collection[LoadedSimulation]) -> Iterator[Goal]:
    """Each demand for itself, or the one that is served least hides the others."""
    # A message that is left at the end of a run is not lost, and counts in the wait.
    idle = set(excused_workloads(baseline)).union(*map(queue_workers, (baseline, *candidates)))
    for entry in baseline.spec.demand:
        if entry.trace is None and str(entry.target) not in idle:
            has_backlog = entry.worker is not None or entry.jobs is not None
            yield Goal(
                metric=f"unserved.{entry.name}", tolerance=_BACKLOG if has_backlog else RULES["unserved"].tolerance
            )
    known = {entry.name for entry in baseline.spec.demand}
    if any(entry.name not in known and entry.trace is None for each in candidates for entry in each.spec.demand):
        yield Goal(metric="unserved", tolerance=_BACKLOG)


def _message_waits(baseline: LoadedSimulation, candidates: Collection[LoadedSimulation]) -> list[Goal]:
    """Return a goal for each queue worker. The longest wait of all is none, because each accepts its own."""
    workers = queue_workers(baseline).union(*map(queue_workers, candidates))
    members = member_names(workers.union(workload.described for workload in baseline.of(*REPLICATED, *JOBS)))
    return [_goal(f"{MESSAGE_WAIT}.{members[name]}") for name in sorted(workers)]


def _speed(baseline: LoadedSimulation) -> Iterator[Goal]:
    spec = baseline.spec
    if spec.slo:
        yield _goal("sloMisses")
    # The number of misses is the same for an SLO that is missed narrowly and for one that never holds.
    yield from (_goal(f"slo.{objective.name}") for objective in spec.slo)
    # Without an SLO nobody has said what is fast enough: only a large change counts.
    judged = {objective.demand for objective in spec.slo}
    others = [entry.name for entry in spec.demand if entry.web is not None and entry.name not in judged]
    yield from (_goal(f"latency.{name}") for name in others)
