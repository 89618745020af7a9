"""A status never passes off an old answer, or a comparison of a change with itself, as a new answer."""

import json
import shutil
from copy import deepcopy
from dataclasses import replace

import pytest

from live.applies.objects import key
from stowplan_operator.handlers.conditions import conditions_of
from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.reconcile import differs
from stowplan_operator.handlers.simulations.applied import kept_answer, new_answer
from stowplan_operator.handlers.simulations.last_result import last_result
from stowplan_operator.handlers.simulations.runs import Known, result_of, time_of
from stowplan_operator.handlers.simulations.status import run_status, simulation_progress
from stowplan_operator.resources.simulation import SimulationStatus
from support.four_ways import manifests, write_cluster


class Scheduled:
    """A Simulation that gets one result after another."""

    def __init__(self, change):
        self.spec, self.status, self.generation, self.day = {"duration": "10m", "seeds": 1, "change": change}, {}, 1, 0

    def read(self):
        metadata = {"name": "a", "uid": "u", "generation": self.generation}
        return observed({"metadata": metadata, "spec": self.spec, "status": self.status})

    def after(self, result):
        """Return the outcome in `kubectl get` and the status of Harmless."""
        self.day += 1
        result = kept_answer(self.read(), result) or new_answer(self.read(), result)
        self.status = run_status(self.read(), {**result, "completionTime": f"2026-01-{self.day:02}T03:00:00Z"}, 0)
        SimulationStatus.model_validate(self.status)
        assert not differs(run_status(self.read(), self.status["result"], 0), self.status)
        return self.status["summary"].get("outcome"), conditions_of(self.status)["Harmless"]["status"]


def answer(outcome, unapplied):
    return {
        "reason": "Completed",
        "message": f"{outcome}.",
        "outcome": outcome,
        "candidates": [{"name": "proposed", "outcome": outcome}],
        "failedOn": ["harm"] if outcome == "Harm" else [],
        "findingCount": 0,
        "unappliedEdits": unapplied,
    }


INVALID = {"reason": "Invalid", "message": "no such Service"}


def test_harm_stays_while_the_cluster_has_any_part_of_the_change():
    simulation = Scheduled({"set": ["a", "b"]})
    assert simulation.after(answer("Harm", 2)) == ("Harm", "False")
    assert simulation.after(answer("NoHarm", 1)) == ("PartlyApplied", "False")
    assert simulation.after(answer("NoHarm", 0)) == ("Applied", "False")
    simulation.generation += 1
    assert simulation.after(answer("NoHarm", 0)) == ("Applied", "False")
    assert simulation.status["summary"]["message"] == "The cluster has this change now. The answer before: Harm."
    assert simulation.after(INVALID) == ("Applied", "False")
    assert simulation.after(answer("NoHarm", 2)) == ("NoHarm", "True")


def test_a_harmless_change_passes_until_its_spec_is_invalid():
    simulation = Scheduled({"set": ["a", "b"]})
    for unapplied, outcome in ((0, "Applied"), (2, "NoHarm"), (1, "NoHarm"), (0, "Applied")):
        assert simulation.after(answer("NoHarm", unapplied)) == (outcome, "True")
    assert simulation.after(INVALID) == (None, "Unknown")
    assert conditions_of(simulation.status)["Finished"]["status"] == "True"
    assert simulation.status["summary"] == {"state": INVALID["reason"], "message": "no such Service"}


@pytest.mark.parametrize(
    ("running", "state"), [({}, "Queued"), ({"reason": "Running", "progress": "loading"}, "Running")]
)
def test_the_state_column_shows_a_requested_run_while_the_conditions_keep_the_last_answer(running, state):
    simulation = Scheduled({"set": ["a"]})
    simulation.after(answer("NoHarm", 1))
    assert simulation.status["summary"]["state"] == "Completed"
    requested = replace(simulation.read(), requested_at="now")
    key = simulation_progress(requested, Known(), 0).run.key
    progress = simulation_progress(requested, Known(results={key: running} if running else {}), 0)
    status = run_status(requested, progress.result, 0)
    assert (status["summary"]["state"], conditions_of(status)["Harmless"]["status"]) == (state, "True")


def test_the_answer_to_an_earlier_change_is_neither_shown_nor_kept():
    simulation = Scheduled({"set": ["a"]})
    simulation.after(answer("Harm", 1))
    simulation.spec["change"], simulation.generation = {"set": ["b"]}, 2
    assert simulation.after({"reason": "Running", "progress": "loading"}) == (None, "Unknown")
    assert conditions_of(simulation.status)["Finished"]["status"] == "False"
    assert simulation.status["lastResult"]["outcome"] == "Harm"
    assert simulation.after(answer("NoHarm", 0)) == ("Applied", "True")


@pytest.mark.parametrize("way", ["patches", "manifests", "base"])
@pytest.mark.parametrize("kind", ["Service", pytest.param("Deployment", marks=pytest.mark.slow)])
def test_an_applied_change_is_recognized_however_it_is_given(run, tmp_path, kind, way):
    objects = {key(value): value for value in manifests()}
    old = next(value for value in objects.values() if (value["kind"], value["metadata"]["name"]) == (kind, "web"))
    new = deepcopy(old)
    if kind == "Service":
        new["spec"]["selector"] = {"app": "wbe"}
    else:
        new["spec"]["template"]["spec"]["nodeSelector"] = {"disk": "sdd"}
    change = {"base": json.dumps(old), "manifests": json.dumps(new)} if way == "base" else {way: json.dumps(new)}
    simulation = Scheduled(change)
    for version, outcome in ((old, "Harm"), (new, "Applied")):
        write_cluster(objects | {key(old): version}, tmp_path)
        assert simulation.after(result_of(run(simulation.spec, tmp_path / "cluster.json"))) == (outcome, "False")


@pytest.mark.slow
def test_a_side_effect_is_a_finding(run, tmp_path):
    write_cluster({key(value): value for value in manifests() if value["kind"] != "Service"}, tmp_path)
    spec = Scheduled({"set": ["deploy/web:spec.strategy={type: Recreate}"]}).spec
    summary = run(spec, tmp_path / "cluster.json").summary
    assert summary["outcome"] == "NoHarm"
    assert [finding["code"] for finding in summary["findings"]] == ["side-effect"]


@pytest.mark.parametrize(("failures", "minutes"), [(0, 2), (1, 2), (2, 4), (4, 16), (1000, 16)])
def test_retries_back_off(failures, minutes):
    simulation = Scheduled({"set": ["a"]})
    simulation.after({"reason": "PrometheusUnavailable", "failures": failures})
    ended = time_of(simulation.status["result"], "completionTime")
    assert simulation_progress(simulation.read(), Known(), ended).due == ended + minutes * 60 * 10**9


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ({"set": ["deploy/web:cpu=1,memory=1Gi"]}, "repeat spec.change.set for another key"),
        ({"set": ["use --set -f"]}, 'spec.change.set: "use --set -f"'),
    ],
)
def test_advice_names_what_a_resource_can_use(run, tmp_path, change, expected):
    write_cluster({key(value): value for value in manifests()}, tmp_path)
    assert expected in run(Scheduled(change).spec, tmp_path / "cluster.json").message


def night_of_an_undo(run, simulation, folder, cpu):
    """Run the undo of `cpu: 1500m` to `400m` on a cluster with this request, and return the status."""
    objects = {key(value): value for value in manifests() if value["metadata"]["name"] in {"shop", "default", "web"}}
    web = next(value for value in objects.values() if value["kind"] == "Deployment")
    (container,) = web["spec"]["template"]["spec"]["containers"]
    container["resources"] = {"requests": {"cpu": cpu}}
    path = ["spec", "template", "spec", "containers", {"name": container["name"]}, "resources", "requests", "cpu"]
    record = {"apiVersion": "apps/v1", "target": ["Deployment", "shop", "web"]}
    record["fields"] = [{"path": path, "old": "1500m", "new": "400m"}]
    undo = json.dumps({"schema": "stowplan.io/undo/v1", "digest": "", "objects": [record]})
    simulation.spec["change"] = {"patches": undo, "wholeCluster": True, "failOn": []}
    write_cluster(objects, folder)
    shutil.rmtree(folder / "run", ignore_errors=True)
    simulation.after(result_of(run(simulation.spec, folder / "cluster.json")))
    return simulation.status


@pytest.mark.slow
def test_an_undo_says_what_became_of_its_change_night_after_night(run, tmp_path):
    simulation = Scheduled({})
    for cpu, outcome, saving, opening in (
        ("1500m", "NotApplied", None, "There is no saving to measure"),
        ("400m", "NoClearEffect", "0.00", "The change makes no difference"),
        ("1500m", "RolledBack", None, "Rolled back"),
        ("1500m", "RolledBack", None, "Rolled back"),
        ("700m", "ChangedSince", None, "There is no saving to measure"),
    ):
        status = night_of_an_undo(run, simulation, tmp_path, cpu)
        summary, payback = status["summary"], status["lastResult"]["payback"]
        assert (summary["outcome"], payback["outcome"], payback.get("savingPerMonth")) == (outcome, outcome, saving)
        assert ("saving" in summary) == (saving is not None)
        assert summary["message"].startswith(opening)


@pytest.mark.parametrize(("message", "word"), [("Caution: pods wait.", "Caution"), ("No harm found.", "NoHarm")])
def test_an_answer_of_an_earlier_release_gets_its_word_from_its_message(message, word):
    simulation = Scheduled({})
    simulation.after({**answer("NoHarm", 1), "message": message})
    assert simulation.status["summary"]["headline"] == word


@pytest.mark.parametrize(("outcome", "savings"), [("Applied", {}), ("NoHarm", {"savingPerMonth": 40})])
def test_a_stored_saving_ends_once_its_change_is_rolled_back(outcome, savings):
    stored = {"outcome": outcome, "payback": {"outcome": "Paid", "savingPerMonth": 40}}
    assert last_result({"lastResult": stored})["payback"] == {"outcome": "Paid", **savings}
