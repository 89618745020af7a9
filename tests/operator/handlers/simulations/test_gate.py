"""What `reconcile` makes of gates and Simulations, with the runs played by hand."""

from copy import deepcopy
from dataclasses import replace

import pytest

from stowplan_operator.handlers.model_checks import check_model
from stowplan_operator.handlers.model_status import ModelVerdict, verdict_key
from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.simulations.runner.messages import Outcome
from stowplan_operator.handlers.simulations.runs import Known, result_of, timestamp
from stowplan_operator.handlers.simulations.settings import SimulationSettings
from stowplan_operator.resources.profile_status import SchedulerProfileStatus
from stowplan_operator.resources.simulation import SimulationStatus
from stowplan_operator.worker.configuration import parse_configuration
from support.situations import BAD, PACK, SPREAD, Cluster, profile

GATE = {"gate": {"simulation": "scenario"}}
PASS = Outcome(reason="Completed", message="cheaper", verdict="Passed", duration=600, predicted={"nodes": 2.5})
FAIL = Outcome(reason="Completed", message="cost +66%", verdict="Failed", duration=600, predicted={"nodes": 4})
DOWN = Outcome(reason="PrometheusUnavailable", message="cannot be reached")


class Gated(Cluster):
    """`objects` holds the profile dense and the Simulation scenario."""

    def __init__(self, spec=None, scenario=None, **settings):
        super().__init__(profile("dense", {**PACK, "rollout": GATE} if spec is None else spec), profile("scenario"))
        self.objects["scenario"]["spec"] = {"duration": "10m", **(scenario or {})}
        self.settings = SimulationSettings(**settings)
        self.restart()

    def restart(self):
        self.results, self.samples, self.unserved = {}, {}, {}

    def situation(self, reports=None):
        simulations = [observed(deepcopy(self.objects["scenario"]))] if "scenario" in self.objects else []
        return replace(
            super().situation(reports),
            profiles=[observed(deepcopy(self.objects["dense"]))],
            simulations=simulations,
            verdicts={verdict_key("Simulation", each): ModelVerdict(None) for each in simulations},
            runs=Known(settings=self.settings, results=self.results, samples=self.samples),
            unserved_pods=self.unserved,
        )

    def settle(self):
        super().settle()
        SchedulerProfileStatus.model_validate(self.status("dense"))
        if "scenario" in self.objects:
            SimulationStatus.model_validate(self.status("scenario"))

    @property
    def work(self):
        self.settle()
        return self.desired().simulations

    def finish(self, outcome):
        (run,) = self.work.runs
        self.results[run.key] = {**result_of(outcome), "completionTime": timestamp(self.now)}
        return run

    @property
    def scheduling(self):
        """Generation and mode that the worker has."""
        self.settle()
        files = self.files.values()
        return [
            (each.generation, each.mode) for f in files for each in parse_configuration(f.text.encode(), "").profiles
        ]


def running(**settings):
    cluster = Gated(**settings)
    cluster.finish(PASS)
    assert cluster.scheduling == [(1, "Active")]
    return cluster


def test_nothing_runs_before_the_first_generation_has_passed():
    cluster = Gated()
    assert cluster.scheduling == []
    assert cluster.shown("dense").startswith("Ready=False/GatePending@1 Accepted=True/Accepted@1")
    assert cluster.finish(PASS).trial.current is None
    assert cluster.scheduling == [(1, "Active")]
    assert cluster.condition("dense", "Ready")["status"] == "True"


def test_a_refused_generation_stays_refused_after_a_restart_and_a_revert_heals_at_once():
    cluster = running()
    cluster.edit("dense", **SPREAD)
    trial = cluster.finish(FAIL).trial
    assert (trial.current["scoringStrategy"], trial.proposed["scoringStrategy"]) == (*PACK.values(), *SPREAD.values())
    cluster.settle()
    cluster.restart()
    assert (cluster.scheduling, cluster.work.runs) == ([(1, "Active")], [])
    assert "Accepted=False/GateFailed@2" in cluster.shown("dense")
    assert "failed Simulation scenario: cost +66%" in cluster.condition("dense", "Degraded")["message"]
    assert cluster.status("dense")["prediction"]["predicted"] == {"nodes": "2.5"}
    cluster.edit("dense", **PACK)
    assert (cluster.scheduling, cluster.work.runs) == ([(3, "Active")], [])


@pytest.mark.parametrize("has_simulation", [True, False])
def test_a_gate_that_cannot_run_lets_nothing_pass_and_names_the_way_out(has_simulation):
    cluster = Gated()
    if has_simulation:
        cluster.finish(DOWN)
    else:
        cluster.delete("scenario")
    assert cluster.scheduling == []
    assert cluster.condition("dense", "Ready")["message"].endswith("To override the gate, remove rollout.gate.")
    cluster.edit("dense", rollout={})
    assert cluster.scheduling == [(2, "Active")]


def test_a_pass_of_an_earlier_generation_counts_for_nothing():
    cluster = running()
    cluster.edit("dense", percentageOfNodesToScore=50)
    cluster.finish(PASS)
    cluster.edit("dense", **SPREAD)
    assert cluster.scheduling == [(1, "Active")]
    assert [run.owner.generation for run in cluster.work.runs] == [3]


@pytest.mark.parametrize("writes", range(1, 4))
def test_a_crash_after_any_write_of_a_pass_ends_with_that_generation_running(writes):
    cluster = running()
    cluster.edit("dense", **SPREAD)
    cluster.finish(PASS)
    list(zip(range(writes), cluster.carry_out(cluster.desired()), strict=False))
    cluster.restart()
    assert (cluster.scheduling, cluster.work.runs) == ([(2, "Active")], [])
    assert cluster.status("dense")["gate"]["verdict"] == "Passed"


def test_a_pause_acts_at_once_and_smuggles_no_spec_past_the_gate():
    cluster = running()
    cluster.edit("dense", **SPREAD, rollout={**GATE, "mode": "Paused"})
    assert (cluster.scheduling, cluster.work.runs) == ([(1, "Paused")], [])
    cluster.edit("dense", rollout=GATE)
    assert cluster.scheduling == [(1, "Active")]
    assert cluster.finish(FAIL).trial.current["scoringStrategy"] == PACK["scoringStrategy"]


def test_a_shadow_needs_no_simulation_but_its_promotion_does():
    cluster = Gated({**PACK, "rollout": {**GATE, "mode": "Shadow"}})
    assert (cluster.scheduling, cluster.work.runs) == ([(1, "Shadow")], [])
    cluster.edit("dense", rollout=GATE)
    assert cluster.finish(FAIL).trial.current is None
    assert cluster.scheduling == [(1, "Shadow")]


@pytest.mark.parametrize("detour", [["Shadow"], ["Shadow", "Paused"], ["Paused", "Shadow", "Paused", "Shadow"]])
def test_a_detour_through_shadow_keeps_the_spec_that_the_gate_compares_with(detour):
    cluster = running()
    for mode in detour:
        cluster.edit("dense", **SPREAD, rollout={**GATE, "mode": mode})
        cluster.settle()
        cluster.restart()
    cluster.edit("dense", rollout=GATE)
    assert cluster.finish(FAIL).trial.current["scoringStrategy"] == PACK["scoringStrategy"]
    assert [mode for _, mode in cluster.scheduling] == ["Shadow"]
    cluster.edit("dense", **PACK)
    assert ([mode for _, mode in cluster.scheduling], cluster.work.runs) == (["Active"], [])


def test_a_generation_that_an_earlier_release_passed_keeps_running_when_the_scenario_is_live():
    cluster = running(live=True)
    cluster.edit("scenario", run={"live": {}})
    cluster.restart()
    assert cluster.scheduling == [(1, "Active")]
    assert [run.kind for run in cluster.work.runs] == ["Simulation"]


@pytest.mark.parametrize(("gate", "allowed"), [({}, False), ({"allowWithoutBacktest": True}, True)])
def test_only_the_profile_can_waive_the_backtest(gate, allowed):
    cluster = Gated({**PACK, "rollout": {"gate": {**GATE["gate"], **gate}}})
    assert cluster.finish(PASS).trial.allow_without_backtest is allowed


def test_an_invalid_generation_is_not_simulated():
    cluster = running()
    cluster.edit("dense", **BAD)
    assert cluster.work.runs == []
    assert "Accepted=False/Invalid@2" in cluster.shown("dense")


def test_a_changed_scenario_judges_a_refused_generation_again_but_not_one_that_runs():
    cluster = running()
    cluster.edit("scenario", seeds=2)
    assert cluster.work.runs == []
    cluster.edit("dense", **SPREAD)
    cluster.finish(FAIL)
    cluster.settle()
    cluster.edit("scenario", seeds=3)
    cluster.finish(PASS)
    cluster.settle()
    cluster.delete("scenario")
    assert cluster.scheduling == [(2, "Active")]
    assert cluster.condition("dense", "Ready")["status"] == "True"


def test_prometheus_down_holds_the_rollout_and_is_tried_again():
    cluster = running()
    cluster.edit("dense", **SPREAD)
    cluster.finish(DOWN)
    assert cluster.work.runs == []
    cluster.later(121)
    assert len(cluster.work.runs) == 1
    assert "Accepted=False/PrometheusUnavailable@2" in cluster.shown("dense")
    cluster.finish(PASS)
    assert cluster.scheduling == [(2, "Active")]


def test_the_observed_figures_are_a_mean_over_the_simulated_time():
    cluster = running()
    for nodes in (2, 3, 7):
        (watch,) = cluster.work.watches
        cluster.samples[watch.key] = {"nodes": nodes, "pendingSeconds": nodes}
        assert cluster.work.watches == []
        cluster.later(50)
    cluster.later(600)
    assert cluster.work.watches == []
    assert cluster.status("dense")["prediction"]["observed"] == {"nodes": "5", "pendingSeconds": "7"}
    cluster.edit("dense", **SPREAD, rollout={})
    cluster.settle()
    assert "prediction" not in cluster.status("dense")


def test_a_simulation_of_an_earlier_release_does_not_start_and_is_not_ready():
    cluster = Gated(PACK)
    ready = {"type": "Ready", "status": "True", "reason": "Ready", "message": "it can be simulated"}
    cluster.objects["scenario"]["status"] = {"observedGeneration": 1, "conditions": [ready]}
    assert cluster.work.runs == []
    assert cluster.shown("scenario") == "Ready=False/NotRequested@1 Accepted=True/Accepted@1"


def test_a_simulation_runs_once_for_each_generation_and_expires():
    cluster = Gated(PACK, {"run": {}, "ttlSecondsAfterFinished": 60})
    cluster.finish(Outcome(reason="Completed", message="fine", verdict="NoLimits", backtest_error_percent=0))
    cluster.settle()
    cluster.restart()
    assert (cluster.work.runs, cluster.work.expired) == ([], [])
    assert cluster.desired().next_at <= cluster.now + 60 * 10**9
    cluster.later(60)
    assert [each.name for each in cluster.work.expired] == ["scenario"]
    cluster.edit("dense", **SPREAD, rollout=GATE)
    assert cluster.work.expired == []
    cluster.edit("scenario", seeds=2)
    assert {run.kind for run in cluster.work.runs} == {"Simulation", "SchedulerProfile"}


@pytest.mark.parametrize(
    ("run", "settings", "reason", "field"),
    [
        ({"live": {}}, {}, "NotAllowed", "live"),
        ({"executor": "Job"}, {}, "NotAllowed", "executor"),
        ({"executor": "Dask"}, {}, "Invalid", "daskAddress"),
        ({"executor": "Dask", "daskAddress": "tcp://b.test:1"}, {"dask": ("tcp://a.test:1",)}, "UrlRefused", "dask"),
        ({"live": {"prometheusURL": "http://a.test"}}, {"live": True}, "UrlRefused", "live.prometheusURL"),
        (
            {"live": {"prometheusURL": "http://a.test/other"}},
            {"live": True, "prometheus": ("http://a.test",)},
            "UrlRefused",
            "live.prometheusURL",
        ),
        ({"live": {"clusterLabels": {'a="b"}': "c"}}}, {"live": True}, "Invalid", "live.clusterLabels"),
        ({"live": {"clusterLabels": {"a": "b"}}}, {"live": True, "cluster_labels": {"a": "c"}}, "NotAllowed", "live"),
        ({"timeout": "121m"}, {}, "LimitExceeded", "timeout"),
        ({"timeout": "0s"}, {}, "Invalid", "timeout"),
        ({"memory": "2Gi"}, {}, "LimitExceeded", "memory"),
        ({"memory": "1Mi"}, {}, "Invalid", "memory"),
    ],
)
def test_what_the_administrator_did_not_allow_is_never_started(run, settings, reason, field):
    cluster = Gated(scenario={"run": run}, **settings)
    assert (cluster.work.runs, cluster.scheduling) == ([], [])
    for name, type in (("scenario", "Succeeded"), ("dense", "Ready")):
        found = cluster.condition(name, type)
        assert (found["status"], found["reason"]) == ("False", reason)
        assert f"spec.run.{field}" in found["message"]


def test_the_operator_s_cluster_labels_apply_whatever_a_simulation_adds():
    cluster = Gated(
        PACK, {"run": {"live": {"clusterLabels": {"env": "a"}}}}, live=True, cluster_labels={"cluster": "b"}
    )
    assert [run.allowance.live.labels for run in cluster.work.runs] == [{"env": "a", "cluster": "b"}]


@pytest.mark.parametrize("settings", [{}, {"allow_new_queries": True}])
def test_a_run_may_use_new_queries_only_if_the_operator_allows_them(settings):
    cluster = Gated(PACK, {"run": {"live": {}}}, live=True, **settings)
    assert [run.allowance.live.allows_new_queries for run in cluster.work.runs] == [bool(settings)]


def test_a_simulation_that_will_be_tried_again_does_not_expire():
    cluster = Gated(PACK, {"run": {}, "ttlSecondsAfterFinished": 60})
    cluster.finish(DOWN)
    cluster.settle()
    cluster.later(121)
    assert (len(cluster.work.runs), cluster.work.expired) == (1, [])


def events(cluster):
    """Reconcile once, and return the types and reasons of the events."""
    return [(each.type, each.reason) for write in cluster.step().statuses for each in write.happenings]


def test_a_refused_promotion_shows_the_shadow_that_runs_and_counts_the_pods_that_wait():
    cluster = running()
    cluster.edit("dense", **SPREAD, rollout={**GATE, "mode": "Shadow"})
    cluster.settle()
    cluster.edit("dense", rollout=GATE)
    cluster.finish(FAIL)
    cluster.settle()
    assert "in mode Shadow, which schedules no pod" in cluster.condition("dense", "Degraded")["message"]
    assert cluster.desired().unserved == {"dense"}
    assert "Unserved" not in cluster.shown("dense")
    cluster.unserved["dense"] = 2
    assert events(cluster) == [("Warning", "PodsNotScheduled")]
    cluster.restart()
    assert cluster.desired().statuses == ()
    assert (cluster.status("dense")["running"]["mode"], cluster.status("dense")["pending"]) == ("Shadow", 2)
    cluster.edit("dense", **PACK)
    cluster.settle()
    assert "Unserved" not in cluster.shown("dense")
    assert (cluster.desired().unserved, cluster.status("dense").get("pending", 0)) == (set(), 0)


def test_the_columns_follow_the_leading_worker_and_not_the_spec():
    cluster = Gated()
    cluster.unserved["dense"] = 1
    cluster.finish(PASS)
    assert (cluster.status("dense")["running"], cluster.status("dense")["pending"]) == ({"mode": "Stopped"}, 1)
    cluster.settle()
    cluster.edit("dense", **SPREAD)
    cluster.finish(PASS)
    cluster.step()
    expected = {"mode": "Active", "strategy": "MostAllocated", "group": "default", "workers": 1}
    assert cluster.status("dense")["running"] == expected
    cluster.settle()
    assert cluster.status("dense")["running"]["strategy"] == "LeastAllocated"
    cluster.step(cluster.reports(is_leading=False))
    assert cluster.status("dense")["running"]["mode"] == "Stopped"
    assert "Unserved=True" in cluster.shown("dense")


def test_a_shadow_does_not_claim_the_pending_pods_of_kube_scheduler():
    cluster = Gated({"schedulerName": "default-scheduler", "takeOver": True, "rollout": {"mode": "Shadow"}})
    cluster.settle()
    assert cluster.desired().unserved == set()


def test_the_progress_of_a_gate_does_not_hold_back_the_figures():
    cluster = running()
    cluster.edit("dense", **SPREAD)
    (run,) = cluster.work.runs
    for count in (1, 2):
        cluster.later(10)
        cluster.results[run.key] = {"reason": "Running", "progress": f"{count}%"}
        cluster.step(cluster.reports(pending={"dense": count}))
    assert (cluster.status("dense")["gate"]["progress"], cluster.status("dense")["pending"]) == ("2%", 2)


STRICTER = {"gate": {**GATE["gate"], "maxBacktestErrorPercent": 10}}


@pytest.mark.parametrize(
    "edit",
    [
        {"rollout": STRICTER},
        {"workers": {"group": "other"}},
        {"scoringStrategy": None, "pluginConfig": [{"name": "NodeResourcesFit", "args": PACK}]},
    ],
)
def test_an_edit_that_compiles_to_the_same_profile_needs_no_run(edit):
    cluster = running()
    cluster.edit("dense", **edit)
    assert (cluster.work.runs, cluster.scheduling) == ([], [(2, "Active")])
    assert cluster.status("dense")["gate"]["reason"] == "Unchanged"


def test_an_edit_of_the_gate_alone_does_not_pass_a_refused_profile():
    cluster = running()
    cluster.edit("dense", **SPREAD)
    cluster.finish(FAIL)
    cluster.settle()
    cluster.edit("dense", rollout=STRICTER)
    assert (len(cluster.work.runs), cluster.scheduling) == (1, [(1, "Active")])


@pytest.mark.parametrize(("mode", "expected"), [("Active", (3, "Active")), ("Shadow", (2, "Shadow"))])
def test_an_upgrade_clears_a_needless_refusal_unless_the_profile_would_start_to_bind(mode, expected):
    cluster = running()
    cluster.edit("dense", rollout={**GATE, "mode": mode})
    cluster.settle()
    cluster.edit("dense", rollout=STRICTER)
    about = {"generation": 3, "simulation": "scenario", "simulationVersion": "uid-scenario/1"}
    cluster.status("dense")["gate"] = {**about, "reason": "Invalid", "completionTime": timestamp(cluster.now)}
    assert cluster.scheduling == [expected]


@pytest.mark.parametrize(
    ("more", "live", "reason", "runs"),
    [({}, True, "NotRequested", 1), ({}, False, "NotAllowed", 0), ({"drills": ["zone"]}, True, "Invalid", 0)],
)
def test_a_live_scenario_can_run_for_gates_only(more, live, reason, runs):
    cluster = Gated(scenario={"run": {"live": {}, "gateOnly": True, **more}}, live=live)
    check_model("Simulation", "scenario", cluster.objects["scenario"]["spec"])
    assert [run.kind for run in cluster.work.runs] == ["SchedulerProfile"] * runs
    assert cluster.condition("scenario", "Ready")["reason"] == reason


def drilled(status):
    drills = [{"kind": "zone", "target": "a", "status": status}, {"kind": "spot", "status": "not applicable"}]
    return Outcome(reason="Completed", message="drilled", verdict="NoLimits", drills=drills)


@pytest.mark.parametrize(
    ("status", "verdict", "event"),
    [("failed", "Failed", ("Warning", "DrillFailed")), ("passed", "NoLimits", ("Normal", "Completed"))],
)
def test_every_scheduled_run_is_an_event_and_a_failed_drill_fails_the_verdict(status, verdict, event):
    cluster = Gated(PACK, {"run": {"schedule": "0 * * * *"}})
    for _ in range(2):
        cluster.finish(drilled(status))
        assert (events(cluster), events(cluster)) == ([event], [])
        found = cluster.status("scenario")
        assert found["result"]["verdict"] == verdict
        assert "progress" not in found["result"]
        assert found["lastResult"]["drillSummary"] == f"1 {status}, 1 not applicable"
        cluster.later(3600)


def test_the_last_result_outlasts_a_run_that_fails_and_an_edit():
    cluster = Gated(PACK, {"run": {"schedule": "0 * * * *"}})
    cluster.finish(drilled("failed"))
    cluster.settle()
    # Release 0.2.0 stored it like this.
    last = cluster.status("scenario").pop("lastResult")
    cluster.status("scenario")["result"]["verdict"] = "NoLimits"
    cluster.later(3600)
    cluster.finish(DOWN)
    cluster.settle()
    assert "Succeeded=False/PrometheusUnavailable" in cluster.shown("scenario")
    cluster.edit("scenario", seeds=2)
    cluster.settle()
    assert (cluster.status("scenario")["lastResult"], last["generation"]) == (last, 1)
