"""spec.change gets the answer of `stowplan plan`, and the status shows it."""

import gzip
import json
import shlex
import tomllib
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml
from click.testing import CliRunner
from prometheus_client import CollectorRegistry

from live.applies.edits import EDITS, draw
from live.applies.objects import key
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.experiment import plan_of, read_comparison
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_operator.cli import cli
from stowplan_operator.handlers.conditions import conditions_of
from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.simulations import runs
from stowplan_operator.handlers.simulations.metrics import SimulationMetrics
from stowplan_operator.handlers.simulations.runner.messages import Outcome, Trial
from stowplan_operator.handlers.simulations.runs import result_of
from stowplan_operator.handlers.simulations.status import asks_to_run, run_status
from stowplan_operator.handlers.transitions import happenings
from stowplan_operator.planning import statuses_of
from stowplan_operator.resources.simulation import SimulationStatus
from support.drill_clusters import Cluster
from support.four_ways import manifests, options_by_way, write_cluster
from support.sweeps import sampled
from support.undo_records import SMALLER_REQUEST

ROOT = Path(__file__).parents[5]
EXAMPLE = ROOT / "examples/question/simulation.yaml"
PATCH_CASES = sorted((ROOT / "tests/cases/patches").iterdir())
PACK = {"schedulerName": "pack", "scoringStrategy": {"type": "MostAllocated"}}
PROFILE = {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile", "metadata": {"name": "pack"}, "spec": PACK}
HEAP = """
kind: Deployment
metadata: {name: web}
spec: {template: {spec: {containers: [{name: web, env: [{name: JAVA_OPTS, value: -Xmx2g -Dkey=hunter2}]}]}}}
"""


def example(**fields):
    return {**yaml.safe_load(EXAMPLE.read_text())["spec"], "duration": "10m", "seeds": 1, **fields}


def inlined(path):
    """Return the fields of a change for a file or a folder of --patch."""
    file = path / "kustomization.yaml" if path.is_dir() else path
    if file.name != "kustomization.yaml":
        return {"patches": file.read_text()}
    component = yaml.safe_load(file.read_text())
    for entry in component["patches"]:
        if "path" in entry:
            entry["patch"] = (file.parent / entry.pop("path")).read_text()
    added = "\n---\n".join((file.parent / name).read_text() for name in component.pop("resources", ()))
    return {"patches": json.dumps(component) if component["patches"] else "", "manifests": added}


def change_of(options):
    change, words = {}, iter(options)
    for word in words:
        if word.startswith("--set="):
            change.setdefault("set", []).append(word.removeprefix("--set="))
        elif word == "--patch":
            change |= inlined(Path(next(words)))
        elif word in {"-f", "--base"}:
            change["manifests" if word == "-f" else "base"] = Path(next(words)).read_text()
    return change


def assert_same_answer(run, snapshot, options, folder):
    """Return the outcome of the operator's run."""
    common = ["--no-prometheus", "--seeds=1", "-j1", "-q", "--no-report", "--fail-on=harm,not-evaluated"]
    done = CliRunner().invoke(cli, ["plan", f"--snapshot={snapshot}", *options, *common, f"--results={folder}/plan"])
    # Without a history, `plan` runs a changed CronJob until it is due.
    fitted = folder / "plan/simulation.yaml"
    duration = yaml.safe_load(fitted.read_text())["spec"]["duration"] if fitted.exists() else "1h"
    outcome = run({"duration": duration, "seeds": 1, "change": change_of(options)}, snapshot)
    if done.exit_code == 2:
        assert outcome.reason == "Invalid"
        assert outcome.message.rpartition(": ")[2] == done.stderr.strip().rpartition(": ")[2]
        return outcome
    assert outcome.message == " ".join(done.stdout.partition("\n\n")[0].split()).replace("->", "→")
    statuses = statuses_of(read_comparison((folder / "plan/comparison.json").read_bytes()))
    expected = "Harm" if "harm" in statuses else "NotEvaluated" if done.exit_code else "NoHarm"
    assert (outcome.summary["outcome"], bool(outcome.summary["failedOn"])) == (expected, done.exit_code == 3)
    return outcome


@pytest.mark.slow
@pytest.mark.parametrize("number", range(sampled(2 * len(EDITS))))
def test_a_random_edit_gets_the_headline_and_outcome_of_plan(run, tmp_path, number):
    old = {key(value): value for value in manifests()}
    write_cluster(old, tmp_path)
    ways = list(options_by_way(old, draw(old, 1, number)[1], tmp_path).values())
    assert_same_answer(run, tmp_path / "cluster.json", ways[number % len(ways)], tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("case", PATCH_CASES, ids=lambda case: case.name)
def test_a_users_patch_gets_the_headline_and_outcome_of_plan(run, tmp_path, monkeypatch, case):
    monkeypatch.chdir(case)
    words = shlex.split(tomllib.loads((case / "case.toml").read_text())["run"])
    assert_same_answer(run, case / "cluster.json", words[words.index("harm,not-evaluated") + 1 :], tmp_path)


@pytest.mark.slow
def test_a_gate_and_a_change_give_a_profile_the_headline_of_plan(run, tmp_path):
    write_cluster({key(value): value for value in manifests()}, tmp_path)
    (tmp_path / "pack.json").write_text(json.dumps(PROFILE))
    asked = assert_same_answer(run, tmp_path / "cluster.json", ["-f", str(tmp_path / "pack.json")], tmp_path)
    spec = {"duration": "1h", "seeds": 1}
    trial = Trial(current=None, proposed=PACK, require="NoWorse", max_backtest_error_percent=25)
    assert run({**spec, "settle": "0s"}, tmp_path / "cluster.json", trial).message.startswith(asked.message)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "outcome", "failed_on", "code"),
    [
        ({"set": ["hpa/web:max=14"]}, "NoHarm", [], None),
        ({"set": ["deploy/web:cpu=20"]}, "Harm", ["harm"], "fit"),
        ({"set": ["deploy/web:cpu=20"], "failOn": []}, "Harm", [], "fit"),
        ({"patches": HEAP}, "NotEvaluated", ["not-evaluated"], "field-not-simulated"),
        ({"set": ["hpa/web:min=12"], "maxCostIncrease": "5%"}, "NoHarm", ["max-cost-increase"], "side-effect"),
    ],
)
def test_a_change_of_an_inline_cluster_is_judged(run, change, outcome, failed_on, code):
    summary = run(example(change=change)).summary
    assert (summary["outcome"], summary["failedOn"]) == (outcome, failed_on)
    assert next((finding["code"] for finding in summary["findings"]), None) == code
    assert "shop/web" in summary["candidates"][0]["changes"][0]


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"set": ["hpa/wbe:target=80"]}, "spec.change.set hpa/wbe:target: "),
        ({"patches": "patches: [{path: /etc/hostname}]"}, "spec.change.patches: patches[0]: names a file"),
        ({"patches": "{kind: Component, resources: [a.yaml]}"}, "spec.change.patches: resources: names a file"),
        ({"manifests": "{kind: Kustomization, resources: [a]}"}, "spec.change.manifests: a Kustomization names files"),
        ({"manifests": "kind: [a"}, "spec.change.manifests: "),
        ({"manifests": "hunter2 " * 30_000}, "spec.change.manifests: has 240,000 characters: at most 200,000"),
        ({"set": ["hpa/web:max=14"], "failOn": ["ham"]}, "spec.change.failOn[0]: "),
        ({}, "spec.change: at least one of set, manifests, patches must be set"),
    ],
)
def test_a_mistake_is_invalid_and_says_where(run, change, message):
    outcome = run(example(change=change))
    assert (outcome.reason, outcome.message[: len(message)]) == ("Invalid", message)


@pytest.mark.slow
def test_no_hidden_value_reaches_the_status_or_the_report(run):
    spec = example(change={"patches": HEAP.replace("-Xmx2g", "-Xmx100m"), "set": ["deploy/web:cpu=800m"]})
    spec["workloads"]["objects"][0]["spec"]["template"]["spec"]["containers"][0]["args"] = ["--password=hunter2"]
    outcome = run(spec, has_page=True)
    assert outcome.summary["outcome"] == "NoHarm"
    assert "hunter2" not in json.dumps(result_of(outcome)) + gzip.decompress(outcome.report).decode()


@pytest.mark.slow
def test_the_report_has_the_patches_and_the_command_that_saves_them(run):
    page = gzip.decompress(run(example(change={"set": ["hpa/web:min=12"]}), has_page=True).report).decode()
    assert "apply the patches in stowplan-x/patches/proposed" in page
    assert ">stowplan report x --context CONTEXT<" in page
    assert "minReplicas: 12" in page


def test_a_pool_that_the_spec_replaces_is_not_evaluated(run):
    pool = {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "general"}}
    pool["spec"] = {"limits": {"cpu": 2}, "template": {"spec": {"requirements": []}}}
    summary = run(example(change={"manifests": json.dumps(pool)})).summary
    assert (summary["outcome"], summary["failedOn"]) == ("NotEvaluated", ["not-evaluated"])
    assert "spec.nodePools" in summary["findings"][0]["fix"]


def test_an_inline_workload_keeps_the_size_of_its_heap(run):
    spec = example()
    heap = {"name": "JAVA_OPTS", "value": "-Xmx512m"}
    web = spec["workloads"]["objects"][0]
    container = web["spec"]["template"]["spec"]["containers"][0]
    container["env"] = [heap, {"name": "LOG_LEVEL", "value": "debug"}]
    spec["change"] = {"manifests": json.dumps(web)}
    container["env"] = [heap]
    assert run(spec).summary["outcome"] == "NoHarm"


def test_a_gate_does_not_route_the_namespace_of_another_profile(run):
    spec = yaml.safe_load((ROOT / "examples/gate/scenario.yaml").read_text())["spec"]
    packs = yaml.safe_load((ROOT / "examples/gate/profile.yaml").read_text())["spec"]
    del spec["workloads"]["objects"][0]["spec"]["template"]["spec"]["schedulerName"]
    metadata = {"name": "default", "labels": {"stowplan.io/profile": "profile"}}
    spec["cluster"] = {"objects": [{"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}]}
    spreads = {"schedulerName": "packer"}
    trial = Trial(current=packs, proposed=spreads, require="NoWorse", max_backtest_error_percent=25)
    assert run(spec, trial=trial).verdict == "Failed"


def one_replica_with_drills():
    change = {"set": ["hpa/web:min=1", "hpa/web:max=1", "deploy/web:replicas=1"]}
    spec = example(change=change, run={"drills": ["node"]})
    spec["demand"][0]["series"]["constant"]["value"] = "0.1"
    spec["workloads"]["objects"][1]["spec"]["minReplicas"] = 6
    return spec


def compare(spec, folder):
    (folder / "a.json").write_text(json.dumps({**yaml.safe_load(EXAMPLE.read_text()), "spec": spec}))
    options = [f"-f{folder}/a.json", f"--results={folder}/out", "--no-report", "-q", "-j1"]
    return CliRunner().invoke(cli, ["compare", *options])


@pytest.mark.slow
def test_compare_runs_the_drills_of_a_change(tmp_path):
    done = compare(one_replica_with_drills(), tmp_path)
    assert done.exit_code == 3
    assert done.stdout.startswith("Harm: shop/web would be down for ")


def test_compare_refuses_a_change_of_the_live_cluster(tmp_path):
    done = compare(example(run={"live": {}}), tmp_path)
    assert done.exit_code == 2
    assert "spec.run.live: only the operator" in done.stderr


@pytest.mark.slow
def test_drills_run_on_the_change(run):
    outcome = run(one_replica_with_drills())
    worst = outcome.drills[0]
    assert (worst["candidate"], worst["before"], worst["status"]) == ("proposed", "passed", "degraded")
    assert outcome.message.startswith("Harm: shop/web would be down for ")
    assert "The change makes 1 drill worse." in outcome.message
    assert (outcome.summary["outcome"], outcome.summary["failedOn"]) == ("Harm", ["harm"])


@pytest.mark.slow
@pytest.mark.parametrize(("live", "expected"), [({}, "NotEvaluated"), ({"peak": False}, "NoHarm")])
def test_a_live_cut_without_a_history_passes_only_if_the_window_is_accepted(run, tmp_path, live, expected):
    Cluster(3).deployment("web", 3).hpa("web", 3, "100m", 40).write(tmp_path)
    spec = {"duration": "10m", "seeds": 1, "run": {"live": live}, "change": {"set": ["hpa/web:max=5"]}}
    summary = run(spec, tmp_path / "cluster.json").summary
    assert summary["outcome"] == expected
    assert ("spec.run.live.peak: false" in json.dumps(summary)) == (not live)


def test_a_candidate_keeps_its_null_on_a_live_cluster(run, tmp_path):
    objects = {key(value): value for value in manifests()}
    web = next(
        value for value in objects.values() if (value["kind"], value["metadata"]["name"]) == ("Deployment", "web")
    )
    web["spec"]["template"]["spec"]["nodeSelector"] = {"pool": "general"}
    write_cluster(objects, tmp_path)
    target = {"kind": "Deployment", "namespace": "shop", "name": "web"}
    patches = [{"target": target, "patch": {"spec": {"template": {"spec": {"nodeSelector": None}}}}}]
    candidates = [{"name": "today"}, {"name": "free", "patches": patches}]
    outcome = run({"duration": "5m", "seeds": 1, "candidates": candidates}, tmp_path / "cluster.json")
    assert outcome.summary["candidates"][0]["changes"] == ["Deployment shop/web: nodeSelector.pool general → unset"]


@pytest.mark.parametrize(
    "edit",
    [
        {"objects": [PROFILE]},
        {
            "patches": [
                {"target": {"kind": "Deployment", "namespace": "shop", "name": "web"}, "patch": yaml.safe_load(HEAP)}
            ]
        },
    ],
    ids=["an ignored profile", "a heap above its limit"],
)
def test_a_candidate_that_no_run_can_judge_is_not_evaluated(run, edit):
    outcome = run(example(change=None, candidates=[{"name": "today"}, {"name": "other", **edit}]))
    assert outcome.summary["outcome"] == "NotEvaluated"
    assert "failedOn" not in outcome.summary


@pytest.mark.parametrize(
    ("setting", "code", "headline"),
    [("hpa/web:max=14", 0, "Caution: the change never took effect"), ("deploy/web:cpu=20", 3, "Harm: ")],
)
def test_compare_asks_the_change_of_a_file(tmp_path, setting, code, headline):
    done = compare(example(change={"set": [setting]}), tmp_path)
    assert done.exit_code == code
    assert headline in done.stdout.splitlines()[0]


@pytest.mark.parametrize("function", [load_simulation, plan_of])
def test_functions_below_the_driver_refuse_a_change(function):
    with pytest.raises(InputError, match=r"spec\.change: only `stowplan compare -f` and the operator"):
        function(str(EXAMPLE))


def simulation(status=None, generation=1, spec=None):
    metadata = {"name": "cheaper", "uid": "u", "generation": generation}
    return observed({"metadata": metadata, "spec": spec or {"change": {"set": ["a"]}}, "status": status or {}})


def completed(outcome, failed_on, time="2026-01-05T03:00:00Z"):
    candidate = {"name": "proposed", "outcome": outcome, "savingPerMonth": "-12.50"}
    finding = {"code": "oom", "message": "Killed.", "fix": "raise the limit", "costPerMonth": "3.00"}
    summary = {"outcome": outcome, "failedOn": failed_on, "candidates": [candidate], "findingCount": 2}
    result = result_of(Outcome(reason="Completed", message="Headline.", summary={**summary, "findings": [finding] * 2}))
    return {**result, "completionTime": time}


def harmless(status):
    found = conditions_of(status)["Harmless"]
    return found["status"], found["reason"]


def test_the_condition_is_unknown_until_this_generation_has_its_answer():
    assert asks_to_run(simulation())
    assert harmless(run_status(simulation(), {"reason": "Running", "message": "it runs"}, 0)) == ("Unknown", "Running")
    passed = run_status(simulation(), completed("NoHarm", []), 0)
    assert harmless(passed) == ("True", "Passed")
    assert json.dumps(SimulationStatus.model_validate(passed).result.model_dump()).count("Headline") == 0
    # After a restart, only the status knows the answer.
    assert run_status(simulation(passed), passed["result"], 0) == passed
    unavailable = {"reason": "PrometheusUnavailable", "message": "down"}
    assert harmless(run_status(simulation(passed), unavailable, 0)) == ("True", "Passed")
    assert harmless(run_status(simulation(passed, 2), unavailable, 0)) == ("Unknown", "PrometheusUnavailable")


def test_an_answer_keeps_the_version_that_gave_it(monkeypatch):
    monkeypatch.setattr(runs, "__version__", "1.0.0")
    answer = runs.result_of(Outcome(reason="Completed", message="")) | completed("NoHarm", [])
    status = run_status(simulation(), answer, 0)
    monkeypatch.setattr(runs, "__version__", "2.0.0")
    upgraded = run_status(simulation(status), status["result"], 0)
    assert SimulationStatus.model_validate(upgraded).last_result.version == "1.0.0"


def test_an_event_has_the_word_that_the_column_showed():
    caution = run_status(simulation(), completed("NoHarm", []) | {"headline": "Caution"}, 0)
    harmful = run_status(simulation(caution), completed("Harm", ["harm"], "2026-01-06T03:00:00Z"), 0)
    (event,) = happenings("Simulation", "a", "u", caution, harmful)
    assert event.note.startswith("The outcome changed from Caution to Harm.")


def test_harm_is_one_warning_and_has_its_series():
    passed = run_status(simulation(), completed("NoHarm", []), 0)
    harmful = run_status(simulation(passed), completed("Harm", ["harm"], "2026-01-06T03:00:00Z"), 0)
    assert harmless(harmful) == ("False", "Harm")
    events = [(event.type, event.reason, event.note) for event in happenings("Simulation", "a", "u", passed, harmful)]
    note = "The outcome changed from NoHarm to Harm. Headline. Fails on: harm. Killed. Try: raise the limit"
    assert events == [("Warning", "Harm", note)]
    registry = CollectorRegistry()
    SimulationMetrics(registry, SimpleNamespace(of=lambda kind: [simulation(harmful)] if kind == "Simulation" else []))

    def value(name, **labels):
        return registry.get_sample_value(f"stowplan_simulation_{name}", {"simulation": "cheaper", **labels})

    assert [value("outcome", candidate="proposed", outcome=name) for name in ("NoHarm", "Harm")] == [0, 1]
    assert (value("saving_per_month", candidate="proposed"), value("finding_cost_per_month", code="oom")) == (-12.5, 6)


def test_a_simulation_without_a_change_keeps_its_conditions_and_its_result():
    status = run_status(simulation(spec={"run": {}}), completed("Harm", []), 0)
    assert list(conditions_of(status)) == ["Ready", "Accepted", "Succeeded", "Finished"]
    assert (status["result"]["message"], status["lastResult"]["outcome"]) == ("Headline.", "Harm")
    assert "outcome" not in status["result"]


@pytest.mark.slow
def test_a_doubt_stays_with_its_saving(run):
    outcome = run(example(change={"set": ["hpa/web:target=80"], "wholeCluster": True}, duration="30m"))
    assert outcome.summary["saving"].endswith(" USD (uncertain)")
    status = run_status(simulation(), result_of(outcome), 0)
    registry = CollectorRegistry()
    SimulationMetrics(registry, SimpleNamespace(of=lambda kind: [simulation(status)] if kind == "Simulation" else []))
    labels = {"simulation": "cheaper", "candidate": "proposed", "doubt": "too few seeds to be sure"}
    assert registry.get_sample_value("stowplan_simulation_saving_per_month", labels) > 0


@pytest.mark.slow
def test_an_undo_gives_the_saving_of_its_change_beside_the_predicted_one(run):
    outcome = run(example(change={"patches": SMALLER_REQUEST, "wholeCluster": True, "failOn": []}))
    status = run_status(simulation(), result_of(outcome), 0)
    SimulationStatus.model_validate(status)
    registry = CollectorRegistry()
    SimulationMetrics(registry, SimpleNamespace(of=lambda kind: [simulation(status)] if kind == "Simulation" else []))
    replayed, predicted = (
        registry.get_sample_value("stowplan_simulation_payback_per_month", {"simulation": "cheaper", "source": source})
        for source in ("replayed", "predicted")
    )
    assert (replayed > 0, predicted) == (True, 70)
    assert status["summary"]["saving"].startswith(f"{replayed:.0f}")
    assert (status["summary"]["outcome"], status["lastResult"]["outcome"]) == ("MayPay", "NoHarm")
    assert float(status["lastResult"]["candidates"][0]["savingPerMonth"]) == -replayed
    assert "Raises cost" not in str(status)


@pytest.mark.slow
def test_the_drills_of_an_undo_are_not_taken_for_those_of_its_change(run):
    outcome = run(example(change={"patches": SMALLER_REQUEST, "failOn": []}, run={"drills": ["node"]}))
    paid, _, drills = outcome.message.partition(" In the drills, the change is the rollback. ")
    assert "the change saves" in paid
    assert "drill" in drills


@pytest.mark.slow
def test_a_saving_that_is_too_small_to_be_called_one_is_zero_in_the_status(run, monkeypatch):
    monkeypatch.setattr("stowplan_autoscaling.questions.answer.payback.LEAST_SAVING", 0.99)
    outcome = run(example(change={"patches": SMALLER_REQUEST, "wholeCluster": True, "failOn": []}))
    assert outcome.message.startswith("The change has no clear effect")
    assert outcome.summary["payback"].items() >= {("outcome", "NoClearEffect"), ("savingPerMonth", "0.00")}


def test_a_hidden_value_is_not_called_unset_nor_a_secret_applied(run):
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: key, namespace: shop}\nstringData: {a: b}"
    spec = example(change={"patches": HEAP, "manifests": secret})
    container = spec["workloads"]["objects"][0]["spec"]["template"]["spec"]["containers"][0]
    container["env"] = [{"name": "JAVA_OPTS"}]
    outcome = run(spec)
    assert outcome.reason == "Completed", outcome.message
    web, key = outcome.summary["candidates"][0]["changes"]
    assert "set to (hidden)" in web
    assert key.startswith("Secret shop/key: added or replaced")
