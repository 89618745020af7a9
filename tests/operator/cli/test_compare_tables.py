"""A comparison in tables, each number in its place: made by hand."""

from __future__ import annotations

from io import StringIO

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.questions.runs.storage.comparison import (
    ComparisonReport,
    CurveReport,
    Finding,
    GoalOutcome,
    GoalReport,
    SettingReport,
)
from stowplan_operator.cli.output.compare_tables import print_comparison

from .made_comparisons import band, candidate, comparison, difference, metric


@pytest.fixture(autouse=True)
def wide(monkeypatch: pytest.MonkeyPatch) -> None:
    """A terminal with room for all candidates."""
    monkeypatch.setenv("COLUMNS", "200")


def curve(name: str, unit: str, *values: float) -> CurveReport:
    """The same in all seeds."""
    return CurveReport(name=name, title=f"the {name}", unit=unit, median=values, low=values, high=values)


def lines_of(report: ComparisonReport) -> list[str]:
    """What is shown, with single spaces."""
    screen = StringIO()
    print_comparison(report, screen, "out")
    return [" ".join(line.split()) for line in screen.getvalue().splitlines()]


def test_the_verdict_comes_first_and_the_paths_last() -> None:
    """A comparison that lacks runs says so."""
    lines = lines_of(comparison())
    assert (lines[0], lines[-1]) == ("Keep today.", "The results are in out.")
    assert lines.count("- lean: no better.") == 1
    assert lines_of(comparison(is_complete=False))[0].startswith("Not complete.")


def test_a_limit_says_who_keeps_it_who_misses_it_and_who_has_no_number() -> None:
    """And in how many seeds, where that is not the same in all of them."""
    outcomes = tuple(
        GoalOutcome(candidate=name, value=1, passes=passes, seeds_passing=seeds, against="unknown")
        for name, passes, seeds in (
            ("today", True, 2), ("more", True, 1), ("lean", False, 0), ("mixed", False, 1), ("none", None, 1)
        )
    )  # fmt: skip
    goal = GoalReport(metric="wait", limit=300, tolerance="", outcomes=outcomes, best=())
    lines = lines_of(comparison(goals=(goal,), metrics=(metric("wait", "s"),)))
    assert (
        "- wait, at most 5 min: today 1 s (passes, met in 2 of 2 seeds), more 1 s (passes, met in 1 of 2 seeds), "
        "lean 1 s (fails, met in 0 of 2 seeds), mixed 1 s (fails, met in 1 of 2 seeds), none 1 s "
    ) in " ".join(lines)


def test_a_cell_has_the_median_the_band_and_the_difference() -> None:
    today = candidate("today", metrics={"wait": band(20, 30, 40), "used": band(0.25, 0.5, 0.75)})
    lean = candidate("lean", metrics={"wait": band(60, 60, 60)})
    metrics = (metric("wait", "s"), metric("used", "share", "packing"))
    found = (difference("worse", share=1.0, is_indicative=True),)
    lines = lines_of(comparison(today, lean, metrics=metrics, differences=found))
    head = lines.index("waiting (baseline) lean")
    assert lines[head + 1 : head + 3] == ["wait 30 s [20 s to 40 s] 60 s", "+100%? (worse)"]
    assert lines[lines.index("packing (baseline) lean") + 1] == "used 50.0% [25.0% to 75.0%] -"


def test_only_a_difference_that_is_not_sure_has_a_question_mark_and_none_is_not_shown() -> None:
    """Sure: better; none: nothing below the number."""
    today, lean = (candidate(name, metrics={"wait": band(60, 60, 60)}) for name in ("today", "lean"))
    sure = difference("better", share=-0.5, is_indicative=False)
    none = difference("no difference", share=0.001, is_indicative=False)
    shown = comparison(today, lean, metrics=(metric("wait", "s"),))
    assert "-50.0% better" in lines_of(replace(shown, differences=(sure,)))
    assert not any("0.1%" in line for line in lines_of(replace(shown, differences=(none,))))


def test_metrics_that_are_zero_are_counted_unless_they_are_goals() -> None:
    """Three are 0, one of them a goal, and one has no number at all."""
    zero = band(0, 0, 0)
    today, lean = (candidate(name, metrics={"a": zero, "b": zero, "goal": zero}) for name in ("today", "lean"))
    goal = GoalReport(metric="goal", limit=None, tolerance="", outcomes=(), best=())
    metrics = tuple(metric(name, "count") for name in ("a", "b", "goal", "no number"))
    lines = lines_of(comparison(today, lean, metrics=metrics, goals=(goal,)))
    assert "goal 0 0" in lines
    assert "The 3 metrics that are 0 or unknown are left out." in " ".join(lines)
    assert "a 0 0" not in lines


def test_a_narrow_terminal_has_all_candidates_below_each_other(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "60")
    made = [candidate(name, metrics={"wait": band(20, 30, 40)}) for name in ("today", "more", "lean")]
    lines = lines_of(comparison(*made, metrics=(metric("wait", "s"),)))
    assert [line for line in lines if line.startswith("waiting")] == ["waiting (baseline) more", "waiting lean"]


def test_curves_end_with_their_least_and_their_most() -> None:
    """Demand once for all, replicas per candidate; a curve of zeros is left out."""
    today = candidate(
        "today",
        curves=(curve("demand.visits", "/s", 9, 3), curve("replicas", "pods", 2, 8), curve("cost", "USD", 0, 0)),
    )
    lean = candidate("lean", curves=(curve("demand.visits", "/s", 9, 3), curve("replicas", "pods", 1, 4)))
    lines = lines_of(comparison(today, lean))
    assert [line.split()[-2:] for line in lines if line.startswith("the demand.visits all")] == [["3.0", "9.0"]]
    [row] = [index for index, line in enumerate(lines) if line.startswith("the replicas today")]
    assert lines[row].split()[-2:] == ["2", "8"]
    assert lines[row + 1].split()[0] == "lean"
    assert lines[row + 1].split()[-2:] == ["1", "4"]
    assert not any("the cost" in line for line in lines)


def test_settings_show_the_value_of_each_candidate_and_what_it_moved() -> None:
    values = {"today": "2", "lean": "3"}
    settings = (
        SettingReport(path="count", values=values, is_alone=True, mattered=("wait",)),
        SettingReport(path="cpu", values={"lean": "1"}, is_alone=False, mattered=("wait",)),
        SettingReport(path="idle", values=values, is_alone=True, mattered=()),
    )
    shown = comparison(metrics=(metric("wait", "s"),), settings=settings)
    lines = lines_of(shown)
    head = lines.index("Settings that differ")
    assert lines[head + 1 : head + 4] == [
        "- count: 2 (today), 3 (lean). It affects wait.",
        "- cpu: not set (today), 1 (lean). It affects wait, together with other settings.",
        "- idle: 2 (today), 3 (lean). It affects no goal.",
    ]
    many = tuple(replace(settings[0], path=f"s{number}") for number in range(102))
    text = " ".join(lines_of(replace(shown, settings=many)))
    assert "s99: " in text
    assert "s100: " not in text
    assert "comparison.json has 2 more settings." in text


def test_candidates_with_the_same_value_of_a_setting_share_it() -> None:
    values = {"today": "2", "more": "3", "lean": "2"}
    settings = (SettingReport(path="count", values=values, is_alone=True, mattered=()),)
    lines = lines_of(replace(comparison(*map(candidate, values)), settings=settings))
    assert "- count: 2 (today, lean), 3 (more). It affects no goal." in lines


@pytest.mark.parametrize(("kind", "words"), [("min-max", "min to max"), ("5-95 %", "p5 to p95")])
def test_notes_name_findings_with_their_seeds_and_say_what_brackets_are(kind: str, words: str) -> None:
    """One seed, or seeds."""
    findings = (
        Finding(title="Oscillates", text="oscillates", seeds=(4,)),
        Finding(title="Is late", text="is late", seeds=(4, 5)),
    )
    lean = candidate("lean", findings=findings, metrics={"wait": replace(band(1, 2, 3), kind=kind)})
    lines = lines_of(comparison(candidate("today"), lean))
    text = " ".join(lines).lower()
    assert "lean: oscillates why this happened in 1 of 2 seeds." in text
    assert text.count("lean: is late") == text.count("this happened in") == 1
    assert f"the median of 2 seeds, with {words} in brackets." in " ".join(lines)


def test_curves_below_each_other_have_one_scale() -> None:
    """One node must not look like more than two."""
    today = candidate("today", curves=(curve("nodes", "nodes", 2, 8),))
    lean = candidate("lean", curves=(curve("nodes", "nodes", 1, 1),))
    lines = lines_of(comparison(today, lean))
    assert {"the nodes today ▂█ 2 8", "lean ▁▁ 1 1"} <= set(lines)


def test_demand_that_a_candidate_changes_is_not_that_of_all() -> None:
    today = candidate("today", curves=(curve("demand.visits", "/s", 9, 3),))
    grown = candidate("grown", curves=(curve("demand.visits", "/s", 18, 6),))
    assert any(line.startswith("the demand.visits today") for line in lines_of(comparison(today, grown)))


def test_a_demand_of_a_few_an_hour_is_not_shown_as_none() -> None:
    rare = candidate("today", curves=(curve("demand.reports", "/s", 1 / 600, 1 / 30),))
    found = [line.split()[-2:] for line in lines_of(comparison(rare)) if line.startswith("the demand.reports")]
    assert found == [["0.0017", "0.033"]]
