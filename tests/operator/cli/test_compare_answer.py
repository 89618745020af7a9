"""The answer fits one screen, and users' text stays text in the terminal and in a pull-request comment."""

import re
from io import StringIO
from types import SimpleNamespace

import pytest
from markdown_it import MarkdownIt
from msgspec.structs import replace

from stowplan_autoscaling.base.text.blocks import Answer, Paragraph
from stowplan_autoscaling.base.text.markdown import escaped, markdown
from stowplan_autoscaling.cosim.results.notes import note
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.answer.explanations import change_explanations, replicas_for_requests
from stowplan_autoscaling.questions.answer.parts import ranking_table
from stowplan_autoscaling.questions.runs.storage.comparison import (
    Finding,
    Rank,
    SettingReport,
    VerdictReport,
    WorkloadEffect,
    WorkloadSize,
)
from stowplan_operator.cli.output.answer import print_answer
from stowplan_operator.cli.output.compare_tables import print_comparison
from support.comparisons import BACKTEST

from .made_comparisons import band, candidate, comparison, difference, metric

HOSTILE = "\x1b[31m\x1b]0;x\r\n# a | b <img src=x> [c](http://e.test) **d** `e` ~~f~~ $g$ &amp; \\ \u202e"


def crowd(text="a long sentence " * 20, count=20):
    """Candidates with long names and findings of their own; the baseline ranks last."""
    names = [*(f"most-allocated-with-spot-and-short-consolidation-{number}" for number in range(count - 1)), "today"]
    units = {"costPerMonth": "USD", "downtime": "s", "capacityWait": "s", "replicaHours": "h", "latency.checkout": "s"}
    candidates = [
        candidate(
            name,
            description=text,
            metrics=dict.fromkeys(units, band(12_000, 12_345, 13_000)),
            findings=(Finding(title=f"{place} {text}", text=f"{place} {text}", seeds=(4, 5)),),
            warnings=(text,),
        )
        for place, name in enumerate(names)
    ]
    worse = difference("worse", share=0.5, is_indicative=False)
    ranking = tuple(Rank(candidate=name, status="misses a limit") for name in names)
    return comparison(
        *candidates,
        name=text,
        metrics=tuple(metric(name, unit) for name, unit in units.items()),
        differences=tuple(replace(worse, candidate=names[0], metric=name) for name in units),
        verdict=VerdictReport(recommended="", passes=None, summary=text[:240], lines=(text,), ranking=ranking),
        settings=(SettingReport(path=text, values={names[0]: text}, is_alone=True, mattered=()),),
        backtest=BACKTEST,
        notes=(note("assumed", text),) * 5,
        is_estimate=True,
    )


def print_short(report, file, root, page):
    print_answer(answer_of(report), file, {"results": root, "report": page})


def shown(report, printer=print_short):
    screen = StringIO()
    printer(report, screen, "out", "out/report.html")
    return screen.getvalue()


@pytest.mark.parametrize("columns", [60, 80, 200])
@pytest.mark.parametrize("count", [1, 2, 20])
@pytest.mark.parametrize("text", ["short", "a long sentence " * 40, "x" * 900])
def test_the_answer_has_at_most_30_lines_of_80_columns(monkeypatch, columns, count, text):
    monkeypatch.setenv("COLUMNS", str(columns))
    lines = shown(crowd(text, count)).splitlines()
    assert len(lines) <= 30
    assert max(map(len, lines)) <= min(columns, 80)
    assert lines[0].startswith(text[:5])
    assert any(line.startswith("today ") for line in lines)
    assert [line.split()[0] for line in lines if line.startswith(("Findings", "Assumptions"))] == [
        "Findings",
        "Assumptions",
    ]


def test_what_is_left_out_is_counted_and_estimates_are_labelled():
    text = shown(crowd("short"))
    for words in ("and 12 more", " of 20, --details shows all)\n1. ", "Costs are estimates.", "12,345 +50.0%"):
        assert words in text


@pytest.mark.parametrize(("other_lines", "has_room"), [(1, True), (40, False)])
def test_the_explanations_of_a_change_have_no_title_without_room_for_one(other_lines, has_room):
    held = Finding(
        code="replicas-held",
        cause="min",
        objects=("web", "hpa"),
        title="At its minimum",
        text="at its minimum",
        seeds=(1,),
    )
    why, _ = change_explanations(SimpleNamespace(explanations=[held]), {"hpa"})
    screen = StringIO()
    print_answer(Answer("plan", [*[Paragraph("a line")] * other_lines, why]), screen, {})
    assert (why.title in screen.getvalue()) == has_room
    assert (held.title in screen.getvalue()) == has_room


@pytest.mark.parametrize(
    ("replicas", "request_cores", "unit", "is_explained"),
    [(20, 0.5, "%", True), (20, 1, "%", False), (10, 0.5, "%", False), (0, 0.5, "%", False), (20, 0.5, "", False)],
)
def test_replicas_that_a_lower_request_adds_are_explained(replicas, request_cores, unit, is_explained):
    held = Finding(objects=("web", "hpa"), evidence={"metric": "cpu", "metric_unit": unit}, text="", seeds=(1,))
    before = WorkloadSize(replicas=10, cpu=10, memory=0, monthly=0)
    after = replace(before, replicas=replicas, cpu=replicas * request_cores)
    effect = WorkloadEffect(workload="web", before=before, after=after)
    paragraph = replicas_for_requests(SimpleNamespace(explanations=[held], workloads=[effect]))
    assert ("a lower request adds replicas" in paragraph.text) == is_explained


def test_a_finding_of_all_candidates_is_shown_once():
    findings = (Finding(title="Node churn", text="node churn", seeds=(4, 5)),)
    text = shown(comparison(candidate("today", findings=findings), candidate("lean", findings=findings)))
    assert text.lower().count("node churn") == text.count("\n1. Node churn\n") == 1


@pytest.mark.parametrize("printer", [print_short, print_comparison])
def test_control_characters_are_made_visible(printer):
    text = shown(crowd(HOSTILE, 2), printer)
    assert text.replace("\n", "").isprintable()
    assert "\\x1b[31m" in text


def test_no_markup_comes_of_users_text():
    def elements(text):
        tokens = MarkdownIt("commonmark").enable(["table", "strikethrough"]).parse(markdown(answer_of(crowd(text, 2))))
        return [each.type for token in tokens for each in (token, *(token.children or ())) if each.type != "text"]

    assert elements(HOSTILE) == elements("- 1. plain") == elements("12. plain") == elements("plain")
    assert markdown(answer_of(crowd(HOSTILE, 2))).replace("\n", "").isprintable()


@pytest.mark.parametrize("text", ["@team", "#12", "https://example.test", "www.example.test", ":tada:", "GH-12"])
def test_nobody_is_mentioned_and_nothing_linked(text):
    rendered = MarkdownIt().renderInline(escaped(text))
    assert text not in rendered
    assert rendered.replace("\u200b", "") == text


def test_a_comment_starts_with_the_verdict_and_stays_below_githubs_limit():
    text = markdown(answer_of(crowd("<>" * 2000, 200)))
    assert text.split("\n\n")[1].startswith("**&lt;&gt;")
    assert " more |" in text
    assert "| today |" in text
    assert len(text) < 65_536


@pytest.mark.parametrize(("error", "is_poor"), [(0.09, False), (-0.29, True)])
def test_a_poor_backtest_is_called_poor(error, is_poor):
    backtest = replace(BACKTEST, totals=(replace(BACKTEST.totals[0], error=error),))
    text = shown(replace(crowd(), backtest=backtest))
    assert ("do not rely on the figures" in " ".join(text.split())) == is_poor
    assert len(text.splitlines()) <= 30


def test_columns_keep_their_order_whatever_differs_and_a_loss_is_the_last_to_go(monkeypatch):
    monkeypatch.setenv("COLUMNS", "70")
    report = crowd("short", 2)
    reports = [replace(report, differences=(found,)) for found in report.differences]
    assert len({tuple(ranking_table(one).columns) for one in reports}) == 1
    assert all(
        re.search(r" \(worse\)  +\d|[\dsh%] +\(worse\)$|\d \+50.0%", shown(one), re.MULTILINE) for one in reports
    )
