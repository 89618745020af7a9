"""Today's answer, `tune` and the review offer the same setting for pods that run once, and only a run prices it."""

from dataclasses import replace
from pathlib import Path

import pytest

from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.tuning import Budget, Rules
from stowplan_operator.handlers.simulations.advice import advice_outcome
from stowplan_operator.handlers.simulations.runner.review import review_outcome
from stowplan_operator.planning import Inputs, Proposal, plan
from stowplan_operator.planning.driver import advised
from stowplan_operator.planning.question import Question, TuningOptions
from stowplan_operator.resources.run_status import AdviceStatus
from support.job_pools import HOUR, record_spread_jobs

pytestmark = pytest.mark.slow

PACK = "scheduler/default-scheduler:scoring=MostAllocated"
INPUTS = Inputs(snapshot="hour.stowplan", prices="prices.csv", history=HOUR)
QUESTION = Question(about=lambda: INPUTS, results="out", third_party={}, quick=True, executor=InProcess)
OPTIONS = TuningOptions(rules=Rules(trials=0), budget=Budget(), lookback=HOUR, picks_days=False)


@pytest.fixture(autouse=True)
def _recorded(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    record_spread_jobs(tmp_path)


def test_the_review_has_the_edit_of_todays_answer_with_the_amount_of_its_plan():
    with advised(QUESTION, replace(OPTIONS, describes_cluster=True)) as answer:
        offered = [list(map(set_argument, found.edits)) for found in answer.cluster.candidates[0].findings]
        advice = review_outcome(answer).summary["advice"]
    planned = plan(INPUTS, "plan", Proposal(sets=[PACK]), quick=True, executor=InProcess())
    saving = -planned.candidates[1].outcome.cost.monthly
    assert saving > 730
    assert [PACK] in offered
    (entry,) = AdviceStatus.model_validate(advice).for_jobs
    assert (entry.set, float(entry.saving_per_month)) == ((PACK,), pytest.approx(saving))
    assert f"Packing the pods that run once would save about {saving:,.0f} USD a month" in advice["summary"]
    assert advice_outcome(advice) == "HasAdvice"
    assert not Path("out/patches").exists()
    # As a second scheduler, the setting is offered for the Jobs, and not for the Deployment beside them.
    (offer,) = [note for note in planned.notes if note.code == "as-profile"]
    assert [Key.parse(workload).path for workload in offer.workloads] == ["shop/build"]


@pytest.mark.parametrize("rules", [Rules(keep=["scheduler"]), Rules(only=["shop/web"])], ids=["keep", "only"])
def test_the_users_limits_leave_the_setting_out(rules):
    with advised(QUESTION, replace(OPTIONS, rules=rules)) as answer:
        assert answer.tuning.job_savings == ()


def test_a_setting_that_had_no_time_to_run_has_no_amount():
    with advised(QUESTION, replace(OPTIONS, budget=Budget(left=lambda: 0.0))) as answer:
        (saving,) = answer.tuning.job_savings
        assert (saving.settings, saving.monthly) == ((PACK,), None)
        assert "save" not in answer.tuning.headline
