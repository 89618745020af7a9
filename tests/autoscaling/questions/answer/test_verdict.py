"""The verdict, and its words."""

from __future__ import annotations

from itertools import permutations

import pytest

from stowplan_autoscaling.base.text.amounts import amount, step
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.inputs.spec.candidates import Goal
from stowplan_autoscaling.questions.answer.summary import with_summary
from stowplan_autoscaling.questions.judge.differences import majority
from stowplan_autoscaling.questions.judge.verdicts.ranking import Differences, Evidence, goal_report, ranked
from stowplan_autoscaling.questions.judge.verdicts.recommendation import Recommendation
from stowplan_autoscaling.questions.judge.verdicts.statistics import band, paired
from stowplan_autoscaling.questions.runs.storage.comparison import Band, GoalReport, MetricReport, VerdictReport
from support.optional import some

Numbers = dict[str, dict[str, list[float]]]
"""By candidate and metric, seed by seed."""

METRICS = {
    "cost": MetricReport(name="cost", title="cost", group="cost", unit="USD", better="lower", definition=""),
    "waiting.p95": MetricReport(
        name="waiting.p95", title="waiting p95", group="waiting", unit="s", better="lower", definition=""
    ),
}


def judged(numbers: Numbers, *goals: Goal) -> tuple[VerdictReport, list[GoalReport]]:
    """With the first candidate as the baseline."""
    names = list(numbers)
    bands: dict[str, dict[str, Band]] = {
        name: {metric: line for metric, values in each.items() if (line := band(values)) is not None}
        for name, each in numbers.items()
    }
    differences: Differences = {
        (one, other, goal.metric): found
        for one, other in permutations(names, 2)
        for goal in goals
        if goal.metric in numbers[one] and goal.metric in numbers[other]
        if (
            found := paired(
                one,
                other,
                goal.metric,
                list(zip(numbers[one][goal.metric], numbers[other][goal.metric], strict=True)),
                better="lower",
                tolerance=goal.tolerance_of(10),
            )
        )
    }
    reports = [goal_report(goal, names, names[0], bands, differences) for goal in goals]
    evidence = Evidence(
        names=names, baseline=names[0], goals=reports, outcomes=(), metrics=METRICS, differences=differences
    )
    recommendation = Recommendation(evidence, has_results=any(numbers.values()))
    return with_summary(recommendation.verdict(), recommendation), reports


def run(cost: float, wait: float, seeds: int = 6) -> dict[str, list[float]]:
    """Seeds that differ a little, by the same for all candidates."""
    return {
        "cost": [cost + seed / 100 for seed in range(seeds)],
        "waiting.p95": [wait + seed / 100 for seed in range(seeds)],
    }


COST, WAIT = Goal(metric="cost"), Goal(metric="waiting.p95")


def test_a_candidate_that_is_better_and_nowhere_worse_is_recommended() -> None:
    """With how much, and how sure."""
    found, goals = judged({"today": run(50, 30), "packed": run(40, 30)}, COST, WAIT)
    assert (found.recommended, found.passes) == ("packed", None)
    assert found.summary == "Use packed: it cuts cost by 20%, and no goal gets worse."
    assert found.lines == ("packed: cost -20.0% (-10.00 USD), lower in 6 of 6 seeds; no difference in waiting p95.",)
    assert [goal.best for goal in goals] == [("packed",), ("today", "packed")]
    assert [outcome.against for outcome in goals[0].outcomes] == ["baseline", "better"]


def test_better_at_one_and_worse_at_another_is_a_trade_off() -> None:
    """The baseline stays."""
    found, _ = judged({"today": run(50, 30), "packed": run(40, 60)}, COST, WAIT)
    assert found.recommended == "today"
    assert found.summary == (
        "Trade-off: packed cuts cost by 20%, but raises waiting p95 from 30 s to 60 s. "
        "today remains the recommendation."
    )
    several, _ = judged({"today": run(50, 30), "packed": run(40, 60), "full": run(40, 70)}, COST, WAIT)
    assert [(each.candidate, each.status) for each in several.ranking] == [
        ("today", "baseline"),
        ("packed", "trade-off"),
        ("full", "trade-off"),
    ]
    assert found.lines[0].startswith("packed: cost -20.0% (-10.00 USD)")
    assert "waiting p95 +99.9% (+30 s), higher in 6 of 6 seeds" in found.lines[0]


def test_no_difference_is_a_verdict() -> None:
    """When that is the truth."""
    found, goals = judged({"today": run(50, 30), "other": run(50, 30), "third": run(50.05, 30)}, COST, WAIT)
    assert found.recommended == "today"
    assert found.summary == "No difference: no candidate is better or worse than today on any goal."
    assert found.lines[0] == "other: no difference in cost, waiting p95."
    assert goals[0].best == ("today", "other", "third")


def test_what_goes_wrong_in_some_seeds_is_not_called_the_same() -> None:
    """Five of eleven: the median does not move."""
    numbers = {"today": {"waiting.p95": [30.0] * 11}, "risky": {"waiting.p95": [30.0] * 6 + [900.0] * 5}}
    found, _ = judged(numbers, Goal(metric="waiting.p95", limit="60s"))
    assert found.summary.startswith("No difference shown: the seeds do not rule one out in waiting p95")
    assert found.lines[0].endswith("meets the limit on waiting p95 in only 6 of 11 seeds.")


def test_of_two_better_ones_that_the_seeds_cannot_separate_the_cheaper_comes_first():
    costs = {"today": [90.0, 90.0], "good": [41.0, 42.0], "best": [39.0, 38.0]}
    assert judged({name: {"cost": values} for name, values in costs.items()}, COST)[0].recommended == "best"


def test_a_candidate_that_misses_a_limit_is_not_recommended() -> None:
    """However cheap it is."""
    found, goals = judged({"today": run(50, 30), "packed": run(40, 61)}, COST, Goal(metric="waiting.p95", limit="60s"))
    assert (found.recommended, found.passes) == ("today", True)
    assert [outcome.passes for outcome in goals[1].outcomes] == [True, False]
    assert [outcome.seeds_passing for outcome in goals[1].outcomes] == [6, 0]
    assert found.lines[0].endswith("misses the limit on waiting p95.")


def test_a_limit_is_kept_by_what_is_just_at_it() -> None:
    """Where more is better, too: 99% of requests."""
    names, shares = ["at", "below"], {"at": [0.99] * 3, "below": [0.98] * 3}
    bands = {name: {"slo.fast": some(band(values))} for name, values in shares.items()}
    outcomes = goal_report(Goal(metric="slo.fast", limit="99%"), names, "at", bands, {}).outcomes
    assert [(outcome.passes, outcome.seeds_passing) for outcome in outcomes] == [(True, 3), (False, 0)]


def test_each_seed_keeps_a_limit_by_itself() -> None:
    """Two of three, although the median keeps it."""
    bands = {"today": {"waiting.p95": some(band([50.0, 55.0, 70.0]))}}
    (outcome,) = goal_report(Goal(metric="waiting.p95", limit="60s"), ["today"], "today", bands, {}).outcomes
    assert (outcome.value, outcome.passes, outcome.seeds_passing) == (55, True, 2)


def test_where_the_baseline_misses_a_limit_one_that_keeps_all_is_recommended() -> None:
    """Although it costs more."""
    found, _ = judged({"today": run(40, 90), "wide": run(50, 30)}, COST, Goal(metric="waiting.p95", limit="60s"))
    assert found.recommended == "wide"
    assert found.summary.startswith(
        "Use wide: it meets all limits, which today does not, and cuts waiting p95 from 90 s to 30 s, but raises cost"
    )


def test_where_nobody_keeps_the_limits_nobody_is_recommended() -> None:
    """And each is told by how much it misses."""
    found, _ = judged({"today": run(40, 90), "wide": run(50, 70)}, Goal(metric="waiting.p95", limit="60s"))
    assert (found.recommended, found.passes) == ("", False)
    assert found.summary == (
        "No candidate meets all limits: wide has waiting p95 70 s (limit 60 s). "
        "today has waiting p95 90 s (limit 60 s)."
    )


def test_of_several_better_ones_the_first_goal_decides() -> None:
    """Then the second."""
    numbers = {"today": run(50, 30), "fast": run(50, 10), "cheap": run(40, 30), "both": run(40, 20)}
    assert judged(numbers, COST, WAIT)[0].recommended == "both"
    assert judged(numbers, WAIT, COST)[0].recommended == "fast"


def test_one_candidate_alone_has_bands_and_no_verdict() -> None:
    """It is its own baseline."""
    found, _ = judged({"today": run(50, 30)}, COST)
    assert (found.recommended, found.lines) == ("today", ())
    assert found.summary == "today is the only candidate: there is nothing to compare it with."


def test_what_is_not_known_is_not_judged() -> None:
    """Nobody has a price."""
    numbers: Numbers = {"today": {"waiting.p95": [1.0]}, "other": {"waiting.p95": [1.0]}}
    found, goals = judged(numbers, COST, WAIT)
    assert [(outcome.value, outcome.against) for outcome in goals[0].outcomes] == [
        (None, "baseline"),
        (None, "unknown"),
    ]
    assert found.lines[0] == "other: no difference shown in waiting p95; cost unknown."


def test_who_has_no_number_for_a_goal_of_the_others_is_not_recommended() -> None:
    """Cheaper, but nobody knows how long its pods waited."""
    cheap = {"cost": run(40, 30)["cost"]}
    found, _ = judged({"today": run(50, 30), "cheap": cheap}, COST, WAIT)
    assert found.recommended == "today"
    assert found.summary == "Keep today: cheap cuts cost by 20%, but cannot be compared on waiting p95."


def test_of_a_candidate_without_results_nothing_is_said_yet() -> None:
    """The comparison was stopped before its first run was over; another one that is better is named all the same."""
    found, _ = judged({"today": run(50, 30), "packed": {}}, COST, WAIT)
    assert (found.recommended, found.summary, found.lines) == ("", "No verdict: packed has no results.", ())
    limited, _ = judged({"today": run(50, 30), "packed": {}, "third": {}}, Goal(metric="cost", limit="60"))
    assert (limited.recommended, limited.passes) == ("", True)
    assert limited.summary == "No verdict: packed, third have no results."
    missed, _ = judged({"today": run(50, 30), "packed": {}}, Goal(metric="cost", limit="45"))
    assert (missed.recommended, missed.passes) == ("", None)
    better, _ = judged({"today": run(50, 30), "packed": {}, "third": run(40, 30)}, COST, WAIT)
    assert better.recommended == "third"


def test_without_any_result_there_is_no_verdict() -> None:
    """A comparison that was stopped at once."""
    found, _ = judged({"today": {}, "other": {}}, Goal(metric="cost", limit="1"))
    assert found == VerdictReport(recommended="", passes=None, summary="There are no results yet.", lines=())


def test_cost_without_a_price_is_not_a_comparison_without_results() -> None:
    """Whoever has a limit of it does not know that it is kept."""
    numbers: Numbers = {"today": {"waiting.p95": [1.0]}, "other": {"waiting.p95": [2.0]}}
    found, _ = judged(numbers, COST)
    assert (found.recommended, found.passes, found.lines) == ("", None, ())
    assert found.summary == (
        "No verdict: cost is unknown, as no node has a price (spec.prices.file, or price of a node group)."
    )
    assert judged(numbers, Goal(metric="cost", limit="1"))[0].passes is False
    waits, _ = judged({"today": {"cost": [1.0]}, "other": {"cost": [2.0]}}, WAIT)
    assert waits.summary == "No verdict: no run has a value for waiting p95."


@pytest.mark.parametrize(
    ("value", "unit", "text"),
    [
        (0.25, "s", "250 ms"),
        (61.04, "s", "61 s"),
        (150, "s", "2.5 min"),
        (9000, "s", "2.5 h"),
        (0.1234, "share", "12.3%"),
        (1234.5, "USD", "1,234.50 USD"),
        (0.5, "USD", "0.50 USD"),
        (0, "USD", "0.00 USD"),
        (0.001234, "USD", "0.0012 USD"),
        (0.000001, "USD", "0.000001 USD"),
        (6, "nodes", "6"),
        (6.25, "nodes", "6.2"),
        (12, "h", "12.0 h"),
        (0.5, "/h", "0.50 /h"),
    ],
)
def test_amounts_have_their_units(value: float, unit: str, text: str) -> None:
    """As short as they can be read."""
    assert amount(value, unit) == text


def test_beside_next_to_nothing_an_amount_says_more_than_a_percentage() -> None:
    """From 1 ms to 11 s is a million percent."""
    found, _ = judged({"today": run(50, 0.001, 1), "packed": run(50, 11, 1)}, WAIT)
    assert found.lines == ("packed: waiting p95 +11 s, higher in 1 of 1 seeds (too few seeds to be conclusive).",)


def test_differences_always_have_a_sign() -> None:
    """Shares differ by percentage points."""
    assert [step(value, "share") for value in (0.05, -0.05, 0)] == ["+5.0 pp", "-5.0 pp", "0.0 pp"]
    assert step(-90, "s") == "-90 s"
    assert step(3, "USD") == "+3.00 USD"
    assert seconds(-0.5) == "-500 ms"


@pytest.mark.parametrize(
    ("costs", "found"), [([9.0, 9.0, 11.0], (2, "better")), ([9.0, 11.0, 11.0], (2, "worse")), ([9.0, 11.0], (0, ""))]
)
def test_the_larger_half_of_the_seeds_is_named(costs: list[float], found: tuple[int, str]) -> None:
    """Equally many on both sides say nothing."""
    difference = paired("a", "b", "cost", [(cost, 10.0) for cost in costs], better="lower", tolerance=0.0)
    assert difference is not None
    assert majority(difference) == found


def test_nines_are_told_apart() -> None:
    """In words, and by the tolerance: that of an objective is a share of what missed it."""
    assert [amount(each, "share") for each in (0.99854, 0.999, 0.99999, 1)] == [
        "99.854%",
        "99.9%",
        "99.999%",
        "100.0%",
    ]
    assert step(-0.0004, "share") == "-0.04 pp"
    assert Goal(metric="slo.fast", tolerance="10%").tolerance_of(0.98) == pytest.approx(0.002)


def test_a_baseline_without_a_number_has_not_missed_a_limit() -> None:
    """Its runs have failed, or it has no prices: nobody is better than it for that."""
    budget = Goal(metric="cost", limit="60")
    found, _ = judged({"today": {}, "other": run(50, 30)}, budget)
    assert (found.recommended, found.summary) == ("", "No verdict: today has no results.")
    found, _ = judged({"today": {"waiting.p95": [1.0] * 6}, "other": run(50, 30)}, budget, WAIT)
    assert (found.recommended, found.passes) == ("", True)
    assert found.summary == "No verdict: today has no value for a goal with a limit."


def test_a_rare_disaster_is_not_called_the_same() -> None:
    """Two seeds of eleven move neither the median nor its interval."""
    numbers = {"today": {"waiting.p95": [30.0] * 11}, "risky": {"waiting.p95": [30.0] * 9 + [900.0] * 2}}
    assert judged(numbers, WAIT)[0].summary.startswith("No difference shown: the seeds do not rule one out")


def test_one_seed_does_not_rule_out_a_difference() -> None:
    numbers = {"today": {"waiting.p95": [30.0]}, "other": {"waiting.p95": [30.0]}}
    assert judged(numbers, WAIT)[0].summary == "No difference shown: one run is too few to tell. Set --seeds to 4."


def test_of_many_differences_the_first_are_told_and_the_others_named(monkeypatch: pytest.MonkeyPatch) -> None:
    names = [f"latency.s{number}" for number in range(20)]
    for name in names:
        metric = MetricReport(name=name, title=name[8:], group="service", unit="s", better="lower", definition="")
        monkeypatch.setitem(METRICS, name, metric)
    numbers = {who: {name: [value] * 6 for name in names} for who, value in (("today", 10.0), ("fast", 5.0))}
    found, _ = judged(numbers, *(Goal(metric=name) for name in names))
    assert found.summary == (
        "Use fast: it cuts s0 from 10 s to 5 s (also better: s1 and 18 more), and no goal gets worse."
    )
    assert found.lines[0].count("lower in 6 of 6 seeds") == 4
    assert found.lines[0].endswith("; also better in s4, s5, s6, s7, s8, s9, s10, s11, s12, s13 and 6 more.")


@pytest.mark.parametrize(("node_hours", "status"), [(96, "recommended"), (100, "no difference")])
def test_nodes_that_are_fuller_only_because_they_are_fewer_cancel_no_gain(node_hours, status):
    after = {"replicaHours": 90, "requested.cpu": 103, "nodeHours": node_hours}
    differences = {
        ("x", "today", metric): paired("x", "today", metric, [(value, 100)], better="lower", tolerance=1)
        for metric, value in after.items()
    }
    bands = {"today": {"replicaHours": band([100])}, "x": {"replicaHours": band([90])}}
    goals = [goal_report(Goal(metric="replicaHours"), list(bands), "today", bands, differences)]
    evidence = Evidence(names=["x"], baseline="today", goals=goals, outcomes=goals, metrics={}, differences=differences)
    assert ranked(evidence)[0].status == status
