"""All candidates on one goal: who meets its limit, who is better or worse than the baseline, and who is best."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal

from stowplan_autoscaling.spec.candidates import Goal

from .comparison import Band, Difference, GoalOutcome, GoalReport, Outcome

Bands = Mapping[str, Mapping[str, Band]]
"""By candidate, by metric."""

Differences = Mapping[tuple[str, str, str], Difference]
"""By candidate, the one it is compared with, and metric."""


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
) -> Outcome | Literal["baseline", "unknown"]:
    if name == baseline:
        return "baseline"
    found = differences.get((name, baseline, metric))
    return "unknown" if found is None else found.outcome
