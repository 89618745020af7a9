"""Drills in the operator: their status, their metrics, and a gate that requires them."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml
from prometheus_client import CollectorRegistry

from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.simulations.metrics import SimulationMetrics
from stowplan_operator.handlers.simulations.runner import running
from stowplan_operator.handlers.simulations.runner.messages import Request, Trial
from stowplan_operator.handlers.simulations.runs import Known, progress_of, result_of
from stowplan_operator.handlers.simulations.status import expires_at, run_status
from stowplan_operator.resources.run_status import LastResult
from stowplan_scheduler.timestamps import parse_time

PACK = {
    "schedulerName": "packer",
    "scoringStrategy": {"type": "MostAllocated"},
    "plugins": {"score": {"disabled": [{"name": "PodTopologySpread"}, {"name": "NodeResourcesBalancedAllocation"}]}},
}


def simulation(spec, result):
    status = {"observedGeneration": 1, "result": result}
    return observed({"metadata": {"name": "daily", "uid": "u", "generation": 1}, "spec": spec, "status": status})


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)
    return lambda spec, trial=None: running.run_request(
        Request(name="daily", spec=spec, seconds=60, memory=0, trial=trial), tmp_path
    )


def test_the_drills_of_a_simulation_become_status_and_metrics(run, repository):
    spec = yaml.safe_load((repository / "examples/drills/simulation.yaml").read_text())["spec"]
    result = {**result_of(run(spec)), "completionTime": "1970-01-01T00:01:00Z"}
    assert LastResult.model_validate({**result, "generation": 1}).drills[0].status == "failed"
    registry, found = CollectorRegistry(), [simulation(spec, result)]
    SimulationMetrics(registry, SimpleNamespace(of=lambda kind: found * (kind == "Simulation")))

    def value(name, **labels):
        return registry.get_sample_value(name, {"simulation": "daily", **labels})

    zones = [value("stowplan_drill_status", drill="zone", target=each, status="failed") for each in ("a", "b")]
    assert (zones, value("stowplan_simulation_succeeded")) == ([1, 0], 1)
    assert value("stowplan_simulation_cost_per_hour") == pytest.approx(0.4)
    # At most four pods of one core serve the load of two cores.
    assert 1.8 <= value("stowplan_drill_headroom_ratio") <= 2.02
    assert value("stowplan_drill_upgrade_seconds") > 0
    # The alerts must not end because the next run cannot read the cluster.
    found[0] = replace(found[0], status=run_status(found[0], {"reason": "ClusterUnavailable"}, 0))
    assert value("stowplan_drill_status", drill="zone", target="a", status="failed") == 1
    assert value("stowplan_simulation_succeeded") == 0
    assert value("stowplan_simulation_last_result_timestamp_seconds") == 60


@pytest.mark.parametrize(("drills", "verdict"), [([], "Passed"), (["node"], "Failed")])
def test_a_gate_refuses_a_profile_that_packs_all_replicas_onto_one_node(run, repository, drills, verdict):
    spec = yaml.safe_load((repository / "examples/gate/scenario.yaml").read_text())["spec"]
    spec["workloads"]["objects"][0]["spec"]["replicas"] = 2
    trial = Trial(current=None, proposed=PACK, require="NoWorse", max_backtest_error_percent=25, drills=drills)
    outcome = run(spec, trial)
    assert outcome.verdict == verdict
    assert ("gets worse" in outcome.message) == bool(drills), outcome.message


def test_a_scheduled_simulation_runs_again_and_keeps_its_result_meanwhile():
    stored = {"reason": "Completed", "completionTime": "2026-01-05T03:02:00Z"}
    each = simulation({"run": {"schedule": "0 3 * * *"}, "ttlSecondsAfterFinished": 0}, stored)
    due = parse_time("2026-01-06T03:00:00Z")
    before, after = (progress_of("Simulation", each, each, None, stored, Known(), now) for now in (due - 1, due))
    assert (before.run, before.due, expires_at(each)) == (None, due, None)
    assert (after.run.simulation, after.result) == (each, {**stored, "progress": "queued"})
