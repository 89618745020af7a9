"""Give each candidate a status from the judge's decision, and rank them. docs/judge.md states the rules."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cmp_to_key
from typing import Final, Literal, NamedTuple, get_args

import msgspec

from stowplan_autoscaling.cosim.results.coverage import Coverage
from stowplan_autoscaling.inputs.spec.candidates import Goal
from stowplan_autoscaling.inputs.spec.measures import LOSS_RISKS, MESSAGE_WAIT, family_of
from stowplan_autoscaling.questions.runs.storage.comparison import (
    Band,
    Difference,
    Direction,
    GoalOutcome,
    GoalReport,
    MetricReport,
    Status,
)

from .judge import Decision
from .outcomes import COSTS, FOOTPRINT, NOT_RUNNING

Bands = Mapping[str, Mapping[str, Band]]
"""By candidate, by metric."""

Differences = Mapping[tuple[str, str, str], Difference]
"""By candidate, the one it is compared with, and metric."""


_ORDER: Final[tuple[Status, ...]] = get_args(Status)
_NO_HARM: Final = frozenset({"better", "no difference", "inconclusive"})
"""A gap can hide harm, so a candidate with a gap that bears on its change gets none of these."""
_MORE_REQUESTS: Final = 0.01
_TRIVIAL_SAVING: Final = 0.001
"""A saving of up to this share of the cluster's cost is not worth a side effect."""
_OWN_GUARDS: Final = frozenset({NOT_RUNNING, "stuck", "unavailable", "neverScheduled"})
"""With a goal on one of these, the user has said how many pods may be missing."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """What a verdict rests on. `outcomes`: the default goals; they are `goals` itself unless the user named others."""

    names: Sequence[str]
    baseline: str
    goals: Sequence[GoalReport]
    outcomes: Sequence[GoalReport]
    metrics: Mapping[str, MetricReport]
    differences: Differences
    monthly: float | None = None
    """What the baseline costs."""
    is_estimate: bool = False
    coverage: Coverage = field(default_factory=Coverage)
    decisions: Mapping[str, Decision] = field(default_factory=dict)
    bands: Mapping[str, Mapping[str, Band]] = field(default_factory=dict)
    """The figures of the table, by candidate and metric."""

    def decision(self, name: str) -> Decision:
        """Return the judge's decision about a candidate."""
        return self.decisions.get(name) or Decision()

    @property
    def by_outcomes(self) -> bool:
        """Whether the goals are the default ones."""
        return self.goals is self.outcomes

    def against_baseline(self, name: str, metric: str) -> Difference | None:
        """None if one of the two has no value."""
        return self.differences.get((name, self.baseline, metric))


class Judgement(NamedTuple):
    """A candidate against the baseline. losses: what speaks against it. price: what is worse and does not."""

    name: str
    status: Status
    gains: Sequence[GoalReport] = ()
    losses: Sequence[GoalReport] = ()
    price: Sequence[GoalReport] = ()
    repairs: Sequence[GoalReport] = ()


def ranked(evidence: Evidence) -> list[Judgement]:
    """All candidates, the best first."""

    def order(one: Judgement, other: Judgement) -> int:
        by_class = _ORDER.index(one.status) - _ORDER.index(other.status)
        by_repairs = _repaired(other, evidence) - _repaired(one, evidence)
        return by_class or by_repairs or _by_goals(one.name, other.name, evidence)

    found = sorted((_judged(name, evidence) for name in evidence.names), key=cmp_to_key(order))
    if found[0].status == "better":
        found[0] = found[0]._replace(status="recommended")
    return found


def at_face_value(evidence: Evidence) -> dict[str, Status]:
    """Return each candidate's status if suspected losses, and differences within the backtest error, counted."""
    differences = {
        key: msgspec.structs.replace(each, outcome=_direction(each, evidence), backtest_error=None)
        for key, each in evidence.differences.items()
        if each.backtest_error is not None
    }

    def counted(goal: GoalReport) -> GoalReport:
        found = [(each, differences.get((each.candidate, evidence.baseline, goal.metric))) for each in goal.outcomes]
        outcomes = (each if new is None else msgspec.structs.replace(each, against=new.outcome) for each, new in found)
        return msgspec.structs.replace(goal, outcomes=tuple(outcomes))

    outcomes = [counted(goal) for goal in evidence.outcomes]
    goals = outcomes if evidence.by_outcomes else [counted(goal) for goal in evidence.goals]
    trusted = replace(evidence, goals=goals, outcomes=outcomes, differences={**evidence.differences, **differences})
    statuses = {}
    for name in evidence.names:
        found = _judged(name, trusted)
        statuses[name] = found.status
        if found.status == "inconclusive" and _is_suspected(found, trusted):
            statuses[name] = "trade-off" if found.gains else "worse"
    return statuses


def _is_suspected(found: Judgement, evidence: Evidence) -> bool:
    """Return whether an undecided loss would speak against a candidate if it were real."""
    suspected = evidence.decision(found.name).suspected
    return bool(suspected - set(COSTS) if found.repairs else suspected)


def _direction(found: Difference, evidence: Evidence) -> Direction:
    return "better" if (found.median > 0) == (evidence.metrics[found.metric].better == "higher") else "worse"


def meets_limits(name: str, goals: Sequence[GoalReport]) -> bool:
    """Whether it is known to meet all of them."""
    return all(outcome_of(goal, name).passes for goal in goals if goal.limit is not None)


def _repaired(judgement: Judgement, evidence: Evidence) -> int:
    """Count the kinds of harm that a candidate repairs. One that most seeds do not have outranks no cheaper repair."""
    usual = (
        goal
        for goal in judgement.repairs
        if outcome_of(goal, evidence.baseline).value != outcome_of(goal, judgement.name).value
    )
    return len({family_of(goal.metric) for goal in usual})


def _by_goals(name: str, other: str, evidence: Evidence) -> int:
    """Order two candidates by the first goal on which they differ, or else by the first on which they may."""
    for goal in evidence.goals:
        if beats(name, other, goal.metric, evidence.differences):
            return -1
        if beats(other, name, goal.metric, evidence.differences):
            return 1
    for goal in evidence.goals:
        found = evidence.differences.get((name, other, goal.metric))
        if found is not None and found.is_indicative and abs(found.median) > found.tolerance:
            return -1 if _direction(found, evidence) == "better" else 1
    return 0


def _judged(name: str, evidence: Evidence) -> Judgement:
    goals = evidence.goals
    if all(outcome_of(goal, name).value is None for goal in goals):
        return Judgement(name, "no results")
    misses = any(outcome_of(goal, name).passes is False for goal in goals)
    if name == evidence.baseline:
        return Judgement(name, "misses a limit" if misses else "baseline")
    found = _on_outcomes(name, evidence) if evidence.by_outcomes else _on_own_goals(name, evidence)
    stopped = [goal for goal in _where(name, evidence.outcomes, "worse") if family_of(goal.metric) == NOT_RUNNING]
    if stopped and (evidence.by_outcomes or not any(family_of(goal.metric) in _OWN_GUARDS for goal in goals)):
        return found._replace(status="pods missing", losses=stopped)
    status: Status = "misses a limit" if misses else _status(found, evidence)
    return found._replace(status="not evaluated" if status in _NO_HARM and evidence.coverage.gaps_of(name) else status)


def _status(found: Judgement, evidence: Evidence) -> Status:
    name, goals = found.name, evidence.goals
    if failed := evidence.decision(name).failed_checks:
        # What a drill finds takes a fault to happen, so a gain may be worth it.
        return "trade-off" if found.gains and all(each.check == "drill" for each in failed) else "worse"
    if not meets_limits(name, goals):
        return "unknown"
    if any(outcome_of(goal, evidence.baseline).passes is False for goal in goals):
        # Where the baseline misses a limit, meeting all of them is what counts.
        return "better"
    costs_more_later = evidence.by_outcomes and evidence.decision(name).later_cost and not found.repairs
    if found.losses or costs_more_later:
        return "trade-off" if found.gains else "worse"
    if any(_is_unknown(goal, name, evidence) for goal in goals):
        return "unknown"
    if _is_suspected(found, evidence):
        return "inconclusive"
    if found.gains:
        return "better"
    decision = evidence.decision(name)
    is_unsettled = decision.unsettled or decision.unresolved
    return "inconclusive" if is_unsettled or inconclusive(name, evidence) else "no difference"


def _is_unknown(goal: GoalReport, name: str, evidence: Evidence) -> bool:
    """A baseline that serves nothing has no latency, which says nothing against its repair."""
    among = [outcome_of(goal, evidence.baseline)] if evidence.by_outcomes else goal.outcomes
    return outcome_of(goal, name).against == "unknown" and any(each.value is not None for each in among)


def inconclusive(name: str, evidence: Evidence) -> list[Difference]:
    """Its differences on goals that are smaller than the backtest error."""
    found = (evidence.against_baseline(name, goal.metric) for goal in evidence.goals)
    return [each for each in found if each is not None and each.backtest_error is not None]


def _where(name: str, goals: Sequence[GoalReport], against: str) -> list[GoalReport]:
    return [goal for goal in goals if outcome_of(goal, name).against == against]


def _on_own_goals(name: str, evidence: Evidence) -> Judgement:
    """Outcomes that get worse and are no goals are named as its price."""
    goals = evidence.goals
    named = {goal.metric for goal in goals} | {*COSTS, FOOTPRINT}
    others = [goal for goal in _where(name, evidence.outcomes, "worse") if goal.metric not in named]
    return Judgement(name, "unknown", _where(name, goals, "better"), _where(name, goals, "worse"), others)


def _on_outcomes(name: str, evidence: Evidence) -> Judgement:
    gains, losses = (_where(name, evidence.goals, against) for against in ("better", "worse"))
    may_cost_more = any(each.metric in COSTS and each.median > 0 for each in inconclusive(name, evidence))
    if may_cost_more or _requests_more(name, evidence) or any(goal.metric in COSTS for goal in losses):
        gains = [goal for goal in gains if goal.metric != FOOTPRINT]
    decision = evidence.decision(name)
    repairs = [goal for goal in gains if goal.metric in decision.repairs]
    # A wait that was short enough is not worth more replicas.
    gains = [goal for goal in gains if family_of(goal.metric) != MESSAGE_WAIT or goal in repairs]
    # Money is no harm, but only a repair is worth more of it.
    against = decision.harms if repairs else decision.harms | set(COSTS)
    price = [goal for goal in losses if goal.metric not in against]
    has_side_effects = any(goal.metric != FOOTPRINT for goal in price)
    if price != losses or decision.failed_checks:
        gains = [goal for goal in gains if not _is_slight_saving(name, goal, evidence)]
    elif has_side_effects and any(_is_trivial_saving(name, goal, evidence) for goal in gains):
        # Fewer replicas are worth only what they save.
        gains = [goal for goal in gains if goal.metric not in {*COSTS, FOOTPRINT}]
    if price != losses or _outweighs_redundancy(name, losses, evidence):
        gains = [goal for goal in gains if family_of(goal.metric) not in LOSS_RISKS]
    return Judgement(name, "unknown", gains, [goal for goal in losses if goal not in price], price, repairs)


def _is_slight_saving(name: str, goal: GoalReport, evidence: Evidence) -> bool:
    """Return whether a gain is a priced saving within the tolerance, which makes no harm a trade-off."""
    saving = evidence.against_baseline(name, goal.metric)
    return goal.metric in COSTS and saving is not None and abs(saving.median) <= saving.tolerance


def _is_trivial_saving(name: str, goal: GoalReport, evidence: Evidence) -> bool:
    """Return whether a gain is a priced saving that is too small to be worth a side effect."""
    saving = evidence.against_baseline(name, goal.metric)
    return goal.metric in COSTS and saving is not None and 0 < -(saving.share or 0.0) <= _TRIVIAL_SAVING


def _outweighs_redundancy(name: str, losses: Sequence[GoalReport], evidence: Evidence) -> bool:
    """Return whether a candidate may do harm or cost more, proven or not, or loses redundancy elsewhere."""
    decision = evidence.decision(name)
    if decision.failed_checks or decision.suspected or any(family_of(goal.metric) in LOSS_RISKS for goal in losses):
        return True
    costs = (evidence.against_baseline(name, goal.metric) for goal in evidence.goals if goal.metric in COSTS)
    return any(cost.median > cost.tolerance for cost in costs if cost is not None)


def _requests_more(name: str, evidence: Evidence) -> bool:
    """Fewer replicas that together request more of the nodes free nothing."""
    found = (evidence.against_baseline(name, metric) for metric in ("requested.cpu", "requested.memory"))
    # These are shares of the nodes, which also rise when nodes go.
    nodes = evidence.against_baseline(name, "nodeHours")
    nodes_left = 1 + min(nodes.share or 0.0, 0.0) if nodes else 1.0
    return any((1 + (requested.share or 0.0)) * nodes_left > 1 + _MORE_REQUESTS for requested in found if requested)


# ---- goals -----------------------------------------------------------------------------------------------------------


def goal_report(goal: Goal, names: Sequence[str], baseline: str, bands: Bands, differences: Differences) -> GoalReport:
    """All candidates on one goal."""
    limit = goal.limit_value
    outcomes = []
    for name in names:
        found = bands[name].get(goal.metric)
        values = [] if found is None else [value for value in found.values if value is not None]
        outcomes.append(
            GoalOutcome(
                candidate=name,
                value=None if found is None else found.median,
                passes=None if limit is None or found is None else _meets(found.median, limit, goal),
                seeds_passing=0 if limit is None else sum(_meets(value, limit, goal) for value in values),
                against=_against(name, baseline, goal.metric, differences),
            )
        )
    measured = [name for name in names if goal.metric in bands[name]]
    best = [name for name in measured if not any(beats(other, name, goal.metric, differences) for other in measured)]
    return GoalReport(
        metric=goal.metric, limit=limit, tolerance=goal.tolerance, outcomes=tuple(outcomes), best=tuple(best)
    )


def outcome_of(goal: GoalReport, name: str) -> GoalOutcome:
    """Of one candidate."""
    return next(outcome for outcome in goal.outcomes if outcome.candidate == name)


def beats(name: str, other: str, metric: str, differences: Differences) -> bool:
    """Whether a candidate is better than another one on a metric."""
    found = differences.get((name, other, metric))
    return found is not None and found.outcome == "better"


def _meets(value: float, limit: float, goal: Goal) -> bool:
    return value >= limit if goal.measure.better == "higher" else value <= limit


def _against(
    name: str, baseline: str, metric: str, differences: Differences
) -> Direction | Literal["baseline", "unknown"]:
    if name == baseline:
        return "baseline"
    found = differences.get((name, baseline, metric))
    return "unknown" if found is None else found.outcome
