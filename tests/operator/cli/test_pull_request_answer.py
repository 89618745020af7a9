"""The comment on a pull request is about the change, and what was wrong before is folded."""

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.base.text.blocks import Answer, Cell, Column, Listing, Table
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim.results.notes import note
from stowplan_autoscaling.cosim.results.report import FindingCost
from stowplan_autoscaling.cosim.results.review import FieldChange, ObjectChange, Review, StaticFinding
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.judge.aggregation.reviewing import without_runs
from stowplan_autoscaling.questions.report.write import render
from stowplan_autoscaling.questions.runs.storage.comparison import Finding, Rank, Ruling
from support.comparisons import BACKTEST

from .made_comparisons import band, candidate, comparison, difference, metric

WEB = "Deployment shop/web"
CONTAINER = "spec.template.spec.containers[web]"
HARM = Ruling(
    candidate="lean",
    kind="harm",
    text="raises OOM kills of shop/web from 0 to 3",
    metric="oomKills.shop/web",
    workload=WEB,
    blocks=True,
)


def changed(path=f"{CONTAINER}.resources.limits.memory", old="8Gi", new="4Gi", name="web", action="changed"):
    field = FieldChange(path=path, old=old, new=new, bearing="capacity")
    return ObjectChange(
        kind="Deployment", namespace="shop", name=name, action=action, bearing="capacity", fields=(field,)
    )


def killed(workload):
    text = f"{workload} was OOM-killed. Fix: raise its limit"
    return Finding(
        code="oom-killed",
        objects=(workload,),
        title=text,
        text=text,
        is_verbatim=True,
        seeds=(4, 5),
        cost=FindingCost(outage_seconds=9),
    )


def simulated(diff, rulings=(), status="worse"):
    cost, old = {"costPerMonth": band(100, 100, 100)}, killed("Deployment shop/legacy")
    report = comparison(
        candidate("today", metrics=cost, findings=(old,)),
        candidate("lean", metrics={"costPerMonth": band(110, 110, 110)}, findings=(old, killed(WEB))),
        metrics=(metric("costPerMonth", "USD"),),
        differences=(replace(difference("worse", share=0.1, is_indicative=False), metric="costPerMonth"),),
        review=Review(diff=tuple(diff)),
        rulings=tuple(rulings),
        backtest=BACKTEST,
    )
    return replace(report, verdict=replace(report.verdict, ranking=(Rank(candidate="lean", status=status),)))


def reviewed(diff, findings=(), gaps=()):
    review = Review(stage="static", diff=tuple(diff), findings=findings)
    return without_runs(review, gaps, (), name="plan", baseline="today", candidate="lean")


def comment(report):
    shown, _, folded = markdown(answer_of(report)).partition("<details>")
    return shown, folded


def test_it_has_the_verdict_the_change_the_cost_and_the_new_harm_with_its_fix():
    shown, folded = comment(simulated([changed()], [HARM]))
    for text in (
        "Harm: the change raises OOM kills",
        f"{WEB}: limits.memory 8Gi → 4Gi",
        "| 100 | 110 |",
        "0 to 3",
        killed(WEB).text,
    ):
        assert text in shown
    assert "legacy" not in shown
    assert "legacy" in folded


def test_a_large_change_stays_short_and_loses_nothing():
    diff = [changed(new=f"{number}Mi", name=f"w{number}") for number in range(200)]
    shown, folded = comment(simulated(diff, [HARM] * 50))
    assert len(shown.split()) < 175
    assert "shop/w199" in folded


@pytest.mark.parametrize(
    ("report", "verdict"),
    [
        (simulated([changed()], [replace(HARM, kind="price", blocks=False)]), "Caution: the change raises OOM kills"),
        (simulated([changed()], [replace(HARM, kind="undecided")]), "Not evaluated: 2 runs cannot rule out harm"),
        (simulated([changed()], status="no results"), "Not evaluated"),
        (replace(simulated([changed()]), is_complete=False), "Not evaluated"),
        (reviewed([changed()], gaps=[new_gap("kueue", "a reason")]), "Not evaluated"),
        (reviewed([changed()], gaps=[new_gap("usage-unknown", "a reason")]), "Not evaluated: a reason"),
        (reviewed([changed()], gaps=[new_gap("usage-unknown", "long " * 40)]), "Not evaluated: the change depends on"),
    ],
)
def test_only_a_decided_and_covered_change_is_called_harmless(report, verdict):
    assert f"\n**{verdict}" in comment(report)[0]


@pytest.mark.parametrize(
    ("diff", "line"),
    [
        ([changed(f"{CONTAINER}.image", "r.test/web:1.2", "r.test/web:1.3")], "image 1.2 → 1.3"),
        ([changed(f"{CONTAINER}.image", "a:1", "b:1")], "image a:1 → b:1"),
        ([changed("data.url", "(hidden)", "(hidden)")], "data.url changed"),
        ([changed("spec.replicas", None, "2")], "replicas unset → 2"),
        ([changed("spec.replicas", None, "2", action="added")], "added, replicas 2"),
        ([changed("spec.replicas", "1", "2", name) for name in "abcdef"], "6 Deployments in shop: replicas 1 → 2"),
    ],
)
def test_fields_are_shown_as_old_and_new(diff, line):
    assert f" {line}\n" in comment(reviewed(diff))[0]


def test_a_failed_check_is_told_once_and_its_page_needs_no_charts(tmp_path):
    found = StaticFinding(candidate="lean", check="fit", workload=WEB, title="<fits> no node", fix="lower it")
    report = reviewed([changed()], (found,))
    assert comment(report)[0].count("&gt; no node") == 1
    page = render(report, tmp_path)
    assert "&lt;fits&gt; no node" in page
    assert "Lower it. Then plan again." in page
    assert "Bokeh" not in page
    assert len(page) < 100_000


def test_a_long_table_gives_way_to_githubs_limit_and_a_short_list_stays():
    table = Table("Savings", [Column("object")], [[Cell("→" * 100)]] * 1000)
    text = markdown(Answer("tuning", [table, Listing("By hand", ["first", "last"])]))
    assert 30_000 < len(text.encode()) < 65_536
    assert text.endswith(" more |\n\n**By hand**\n\n- first\n- last\n")


def test_a_finding_about_another_workload_is_not_given_as_the_cause():
    throttled = replace(HARM, metric="throttledShare.shop/api", workload="Deployment shop/api")
    shown, _ = comment(simulated([changed()], [throttled]))
    assert "was OOM-killed" not in shown
    assert "**Try:**" not in shown


def test_a_pass_states_what_it_assumes_about_the_change():
    notes = note("spot", "No interruptions.", is_decisive=True), note("prices", "Prices.")
    report = replace(simulated([changed()]), notes=notes)
    shown, folded = comment(report)
    assert "No interruptions." in shown
    assert "Prices." not in shown
    assert "Prices." in folded


def test_the_edit_that_does_harm_is_listed_first():
    diff = [changed(new=f"{number}Mi", name=f"app{number}") for number in range(3)]
    shown, _ = comment(simulated([*diff, changed(f"{CONTAINER}.resources.limits.cpu")], [HARM]))
    assert shown.partition("**Change**")[2].split("- ")[1].startswith(WEB)
