"""The gate of a profile that replaces another one with the same schedulerName."""

from dataclasses import replace
from functools import partial

import pytest

from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.profiles.compiling import ProfileCompiler
from stowplan_operator.handlers.simulations.runner.messages import Outcome
from stowplan_operator.handlers.simulations.runs import Known, result_of, timestamp
from stowplan_operator.resources.profile_status import SchedulerProfileStatus
from stowplan_scheduler.framework.interface import Inputs, PerNodeScore
from stowplan_scheduler.profiles import plugin_traits
from support import situations
from support.situations import BAD, PACK, SPREAD, Cluster, profile

GATE = {"gate": {"simulation": "scenario"}}
SCENARIO = observed({**profile("scenario"), "spec": {"duration": "10m"}})
FAIL = Outcome(reason="Completed", message="cost +66%", verdict="Failed")
DAY = 86_400


class Renaming(Cluster):
    """The profile `old` packs pods under the schedulerName `dense`."""

    def __init__(self):
        super().__init__(profile("old", {**PACK, "schedulerName": "dense"}))
        self.results = {}
        self.settle()

    def situation(self, reports=None):
        return replace(super().situation(reports), simulations=[SCENARIO], runs=Known(results=self.results))

    def create(self, name, spec):
        spec = {"schedulerName": "dense", "rollout": GATE, **spec}
        self.objects[name] = profile(name, spec, creationTimestamp=timestamp(self.now))

    def runs(self):
        self.settle()
        return self.desired().simulations.runs

    def strategies(self):
        self.settle()
        return [spec["scoringStrategy"]["type"] for spec in self.desired().simulations.active]


def renamed(spec, order="prune first", seconds=5):
    cluster = Renaming()
    steps = [lambda: cluster.delete("old"), lambda: cluster.create("new", spec)]
    for step in reversed(steps) if order == "prune last" else steps:
        step()
        if order != "no operator runs":
            cluster.settle()
        cluster.later(seconds)
    return cluster


ORDERS = pytest.mark.parametrize("order", ["prune first", "prune last", "no operator runs"])


@ORDERS
def test_a_rename_alone_needs_no_simulation(order):
    cluster = renamed(PACK, order)
    assert (cluster.runs(), cluster.strategies()) == ([], ["MostAllocated"])
    assert cluster.shown("new").startswith("Ready=True/Ready@1")
    assert cluster.desired().predecessors == {}


@ORDERS
def test_a_rename_with_an_edit_is_compared_with_the_last_good_spec_which_keeps_running(order):
    cluster = renamed(SPREAD, order)
    (run,) = cluster.runs()
    assert run.trial.current["scoringStrategy"] == PACK["scoringStrategy"]
    cluster.results[run.key] = {**result_of(FAIL), "completionTime": timestamp(cluster.now)}
    cluster.later(DAY)
    assert cluster.strategies() == ["MostAllocated"]
    assert "Accepted=False/GateFailed@1" in cluster.shown("new")
    assert cluster.condition("new", "Degraded")["message"].startswith("the spec of the profile that it replaced is")
    SchedulerProfileStatus.model_validate(cluster.status("new"))

    cluster.delete("new")
    cluster.create("reverted", PACK)
    assert (cluster.runs(), cluster.strategies()) == ([], ["MostAllocated"])


def test_a_spec_that_was_deleted_long_ago_is_compared_with_but_does_not_start_again():
    cluster = renamed(SPREAD, seconds=DAY)
    (run,) = cluster.runs()
    assert run.trial.current["scoringStrategy"] == PACK["scoringStrategy"]
    assert cluster.strategies() == []


@pytest.mark.parametrize("seconds", [5, DAY])
@pytest.mark.parametrize("rollout", [{"mode": "Shadow"}, {**GATE, "mode": "Shadow"}, {**GATE, "mode": "Paused"}])
def test_a_rename_in_another_mode_takes_no_spec_past_the_gate(rollout, seconds):
    cluster = renamed({**SPREAD, "rollout": rollout}, seconds=seconds)
    assert cluster.strategies() == []
    cluster.edit("new", rollout=GATE)
    (run,) = cluster.runs()
    assert run.trial.current["scoringStrategy"] == PACK["scoringStrategy"]


@pytest.mark.parametrize("rollout", [{**GATE, "mode": "Shadow"}, {}])
def test_an_invalid_shadow_or_ungated_profile_does_not_start_the_deleted_spec(rollout):
    assert renamed({**BAD, "rollout": rollout}).strategies() == []


def test_a_paused_spec_stays_paused_while_the_gate_runs():
    cluster = Renaming()
    cluster.edit("old", rollout={"mode": "Paused"})
    cluster.settle()
    cluster.delete("old")
    cluster.create("new", SPREAD)
    assert (len(cluster.runs()), cluster.strategies()) == (1, [])


class Grid(PerNodeScore):
    name, score_inputs = "Grid", Inputs.NODE

    def __init__(self, args, handle):
        pass

    def score_node(self, state, node):
        return 50


def with_token(spec, token="made-up-token"):
    plugins = {"score": {"enabled": [{"name": "Grid", "weight": 2}]}}
    return {**spec, "plugins": plugins, "pluginConfig": [{"name": "Grid", "args": {"apiToken": token}}]}


@pytest.fixture
def deleted(monkeypatch):
    """A cluster whose profile with a token has just been deleted."""
    monkeypatch.setattr(situations, "COMPILER", ProfileCompiler({"Grid": Grid}))
    monkeypatch.setattr(
        situations,
        "parse_configuration",
        partial(situations.parse_configuration, plugins=plugin_traits({"Grid": Grid})),
    )
    cluster = Renaming()
    cluster.edit("old", **with_token(PACK))
    cluster.settle()
    assert "made-up-token" in cluster.config_map["old"]
    cluster.delete("old")
    cluster.settle()
    return cluster


def test_a_deleted_profile_is_kept_without_its_token(deleted):
    assert ("(masked)" in deleted.predecessors, "made-up" in deleted.predecessors) == (True, False)
    assert deleted.config_map == {}


def test_a_token_that_an_earlier_release_kept_is_masked(deleted):
    masked = deleted.predecessors
    deleted.predecessors = masked.replace("(masked)", "made-up-token")
    deleted.settle()
    assert deleted.predecessors == masked


@pytest.mark.parametrize(("spec", "runs"), [(PACK, 0), (SPREAD, 1)])
def test_a_renamed_profile_keeps_running_with_its_token(deleted, spec, runs):
    deleted.create("new", with_token(spec))
    assert (len(deleted.runs()), deleted.strategies()) == (runs, ["MostAllocated"])
    assert "made-up-token" in deleted.files["default"].text


@pytest.mark.parametrize("spec", [with_token(PACK, "rotated"), PACK])
def test_a_masked_spec_neither_starts_nor_is_compared_with(deleted, spec):
    deleted.create("new", spec)
    (run,) = deleted.runs()
    assert (run.trial.current, deleted.strategies(), deleted.files) == (None, [], {})


def test_another_scheduler_name_inherits_nothing():
    cluster = renamed({**PACK, "schedulerName": "other"})
    (run,) = cluster.runs()
    assert (run.trial.current, cluster.strategies()) == (None, [])


def test_only_the_oldest_of_two_replacements_inherits():
    cluster = Renaming()
    cluster.delete("old")
    for name in ("first", "second"):
        cluster.create(name, SPREAD)
        cluster.later(1)
    cluster.settle()
    assert set(cluster.config_map) == {"first"}
