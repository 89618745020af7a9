"""The marks of the verdict say no more than is known."""

from __future__ import annotations

from msgspec.structs import replace

from stowplan_autoscaling.questions.report.verdict import build
from stowplan_autoscaling.questions.runs.storage.comparison import GoalOutcome, GoalReport

from .conftest import Written


def with_limits(shop: Written, *kept: bool | None) -> str:
    """The section, with limits that the baseline keeps, misses, or has no number for."""
    outcomes = [
        GoalOutcome(candidate="default", value=1, passes=each, seeds_passing=3 if each else 0, against="baseline")
        for each in kept
    ]
    goals = tuple(GoalReport(metric="cost", limit=1, tolerance="", outcomes=(each,), best=()) for each in outcomes)
    return build(replace(shop.comparison, goals=goals))


def test_the_seeds_beside_a_missed_limit_are_those_that_keep_it(shop: Written) -> None:
    assert "fails, met in 0 of 3 seeds" in with_limits(shop, False)


def test_a_limit_without_a_number_is_not_met(shop: Written) -> None:
    assert with_limits(shop, True, None).count("passes, met in") == 1


def test_a_headline_that_keeps_the_baseline_has_no_colour(shop: Written) -> None:
    verdict = replace(shop.comparison.verdict, recommended="default")
    assert '<p class="headline">' in build(replace(shop.comparison, verdict=verdict, differences=()))


def test_the_tolerance_of_a_share_is_in_percentage_points(shop: Written) -> None:
    share = next(metric.name for metric in shop.comparison.metrics if metric.unit == "share")
    goal = replace(shop.comparison.goals[0], metric=share, limit=None, tolerance="0.001")
    assert "tolerance 0.1 pp" in build(replace(shop.comparison, goals=(goal,)))


def test_of_many_goals_those_with_a_difference_are_in_sight(shop: Written) -> None:
    """The last of all metrics is the only one in which the candidate is worse."""
    known = [metric for metric in shop.comparison.metrics if metric.name in shop.comparison.candidates[0].metrics]
    names = [*(f"unserved.s{number}" for number in range(30)), known[-1].name]
    same = GoalOutcome(candidate="default", value=1, passes=None, seeds_passing=0, against="no difference")
    goals = [GoalReport(metric=name, limit=None, tolerance="", outcomes=(same,), best=()) for name in names]
    goals[-1] = replace(goals[-1], outcomes=(replace(same, against="worse"),))
    comparison = replace(shop.comparison, goals=tuple(goals))
    found = build(comparison)
    assert "unserved.s22" in found
    assert "unserved.s23" not in found
    assert "(worse)" in found
    assert "comparison.json has 7 more goals." in found
