"""The sentences of a review agree with each other, and with its outcome."""

import re

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.questions.tune.checks import Harm
from stowplan_autoscaling.questions.tune.quick.saving import Saving
from stowplan_operator.handlers.simulations.runner import live, review
from stowplan_operator.resources.run_status import AdviceStatus
from support.prometheus import serving
from support.recorded_cluster import START, Life, RecordedCluster


@pytest.mark.slow
def test_the_share_is_of_the_stated_cost_and_a_repair_is_not_called_fine(run, tmp_path, monkeypatch):
    cluster = RecordedCluster(3600)
    cluster.node("node-0")
    cluster.workload("web", [Life(created=0, ready=10)], 1.5)
    snapshot, history = cluster.write(tmp_path / "cluster")
    monkeypatch.setattr(live, "latest_end", lambda: START + 3600)
    message_of = review._message
    monkeypatch.setattr(review, "_message", lambda *parts: message_of(*parts[:2], replace(parts[2], saving=50.0)))
    with serving(history, tmp_path / "prometheus") as url:
        outcome = run({"run": {"live": {}, "tune": {}}, "duration": "50m"}, snapshot, prometheus_url=url)
    assert outcome.summary["advice"]["repairCount"] == 1, outcome.message
    cost, share = re.match(
        r"This cluster costs an estimated (\d+) USD .* 50\S* USD a month \((\d+)%\)", outcome.message
    ).groups()
    assert int(share) == pytest.approx(100 * 50 / int(cost), abs=1)


@pytest.mark.slow
def test_harm_in_a_run_of_the_advice_is_in_the_answer_and_leaves_only_repairs(run, tmp_path, monkeypatch):
    cluster = RecordedCluster(3600)
    cluster.node("node-0")
    cluster.workload("web", [Life(created=0, ready=10)], 1.5)
    cluster.workload("idle", [Life(created=0, ready=10)], 0.01)
    snapshot, history = cluster.write(tmp_path / "cluster")
    monkeypatch.setattr(live, "latest_end", lambda: START + 3600)
    saving = Saving(doubt="one run showed downtime", harms=[Harm("Deployment shop/web", "downtime got worse")])
    monkeypatch.setattr("stowplan_autoscaling.questions.tune.quick.search.saving_of", lambda *_: saving)
    with serving(history, tmp_path / "prometheus") as url:
        outcome = run({"run": {"live": {}, "tune": {}}, "duration": "50m"}, snapshot, prometheus_url=url)
    advice = AdviceStatus.model_validate(outcome.summary["advice"])
    assert "A run of the advice showed harm, so its savings are left out. Costs" in advice.summary
    assert "one run showed downtime" in advice.doubt
    assert (advice.repair_count, advice.change_count) == (1, 0)
