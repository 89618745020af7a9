"""What an answer says about the bill, on made-up costs of two seeds. The untouched cluster costs 700."""

from types import SimpleNamespace

import pytest

from stowplan_autoscaling.cosim.results.cost_choice import CostChoice
from stowplan_autoscaling.questions.answer.parts import MONTHLY, ranking_table
from stowplan_autoscaling.questions.answer.payback import _cost, _costs, _measured
from stowplan_autoscaling.questions.answer.restarts import bill_sentences, surge_advice
from stowplan_autoscaling.questions.judge.verdicts.statistics import band, paired
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import Control

from .made_comparisons import candidate, comparison, metric


def subject_of(restarted, changed, against):
    sides = {"baseline": [700, 700], "control": restarted, "neither": changed}
    control = Control(
        workloads=("web",), nodes=0, metrics={MONTHLY: band(restarted)}, moves_cost=True, cost_against=against
    )
    today = candidate("today", metrics={MONTHLY: band(sides["baseline"])})
    lean = candidate("lean", metrics={MONTHLY: band(changed)}, control=control, cost_choice=CostChoice(against=against))
    cost = paired(
        "lean", "today", MONTHLY, list(zip(changed, sides[against], strict=True)), better="lower", tolerance=7
    )
    return Subject(comparison(today, lean, differences=(cost,), metrics=(metric(MONTHLY, "USD"),)), lean)


@pytest.mark.parametrize(("restarted", "words"), [([900, 900], "would rise by 200"), ([700, 900], "may rise by 100")])
def test_only_a_decided_figure_of_the_control_is_a_fact(restarted, words):
    text = bill_sentences(subject_of(restarted, [600, 600], "baseline"))
    assert text.startswith("The bill would fall by 100 USD.")
    assert words in text


def test_only_a_rollout_that_leaves_nodes_gets_advice():
    assert "maxSurge" in surge_advice(subject_of([900, 900], [800, 800], "neither"))
    assert not surge_advice(subject_of([600, 600], [600, 600], "control"))


def test_a_table_has_the_cost_of_the_runs():
    table = ranking_table(subject_of([500, 500], [550, 550], "control").report, [MONTHLY])
    assert [(row[2].text, row[2].change) for row in table.rows] == [("700", ""), ("550", "+10.0% vs. restart")]


@pytest.mark.parametrize(("restarted", "saving"), [([800, 800], 100), ([900, 900], 0), ([1000, 1000], 0)])
def test_the_surge_nodes_of_a_rollback_are_no_payback(restarted, saving):
    assert _cost(subject_of(restarted, [900, 900], "baseline").report).median == saving


@pytest.mark.parametrize(("restarted", "outcome"), [([800, 800], "MayPay"), ([700, 900], "NoClearEffect")])
def test_a_payback_is_only_as_sure_as_its_own_part_of_the_bill(restarted, outcome):
    report = subject_of(restarted, [900, 900], "baseline").report
    assert _measured(report, _cost(report)).outcome == outcome


@pytest.mark.parametrize(("restarted", "amounts"), [([800, 800], ["800 USD", "900 USD"]), ([1000, 1000], [])])
def test_a_payback_lists_only_costs_of_runs(restarted, amounts):
    report = subject_of(restarted, [900, 900], "baseline").report
    lines = _costs(report, SimpleNamespace(predicted_saving=None), _cost(report))
    assert [line.split(": ")[1] for line in lines] == amounts
