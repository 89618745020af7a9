"""A profile's gate on a quiet cluster is decided by rehearsed releases."""

import json

import pytest

from stowplan_operator.handlers.simulations.runner.messages import Trial
from support.placebo_trial import PACKING, PLACEBO, loose, manifests, sparse

pytestmark = pytest.mark.slow


def gate(run, folder, cluster, scoring):
    cluster.write(folder)
    proposed = {"schedulerName": "pack", **scoring}
    trial = Trial(
        current=None, proposed=proposed, require="NoWorse", max_backtest_error_percent=25, allow_without_backtest=True
    )
    return run({"duration": "30m", "seeds": 1}, folder / "cluster.json", trial)


def test_a_gate_credits_packing_with_its_saving_after_rollouts(run, tmp_path):
    outcome = gate(run, tmp_path, loose(), PACKING)
    assert outcome.verdict == "Passed"
    assert "Saves" in outcome.message
    assert "once rollouts have replaced the pods" in outcome.message


def test_a_gate_passes_a_placebo_without_a_saving(run, tmp_path):
    outcome = gate(run, tmp_path, sparse(), PLACEBO)
    assert outcome.verdict == "Passed"
    assert "No clear saving" in outcome.message


def test_a_simulation_of_a_change_is_rehearsed_without_whole_cluster(run, tmp_path):
    loose().write(tmp_path)
    change = {"manifests": json.dumps(*manifests("named", PACKING))}
    outcome = run({"duration": "30m", "seeds": 1, "change": change}, tmp_path / "cluster.json")
    assert "once rollouts have replaced the pods" in outcome.message
