"""`plan --no-replay` and `tune --quick` answer from the recording, and are shown first without those options."""

import json
import re
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

import pytest

from stowplan_autoscaling.cosim.loading.owners import template_in
from stowplan_autoscaling.questions.fitting.output import timestamp
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.questions.tune.quick.search import QuickSearch
from stowplan_autoscaling.tuning import Budget, Rules
from stowplan_operator.cli.example import example_directory
from stowplan_operator.planning import Inputs, plan
from stowplan_operator.planning.driver import advised
from stowplan_operator.planning.question import Question, TuningOptions
from stowplan_operator.sources.recording import Contents, write_recording
from stowplan_operator.sources.snapshot.writing import SnapshotResult
from support import broken_dumps
from support.commands import invoke
from support.recorded_cluster import hpa
from support.tuning import deployment
from support.varied_clusters import cluster_named

pytestmark = pytest.mark.slow

EXAMPLE = Inputs(snapshot=str(example_directory() / "generated.stowplan"))


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def recorded(shape, objects=None):
    cluster, history = cluster_named(shape)
    contents = Contents(
        taken=history.end, objects=objects or cluster.objects, listing=SnapshotResult(), histories=[history],
        usage=None, is_generated=True,
    )  # fmt: skip
    with Path("day.stowplan").open("wb") as file:
        write_recording(contents, file)
    Path("types.csv").write_bytes(cluster.catalog)
    return Inputs(snapshot="day.stowplan", catalog="types.csv")


def findings(inputs):
    return {found.code: found for found in plan(inputs, "out", replays=False).candidates[0].findings}


def on_one_line(text):
    return " ".join(text.split())


@pytest.mark.shares_runs
@pytest.mark.parametrize("shape", ["example", "roomy fixed nodes"])
def test_costs_and_shares_are_those_of_the_replay(shape):
    inputs = EXAMPLE if shape == "example" else recorded(shape)
    (ours,) = plan(inputs, "ours", replays=False).candidates
    (replayed,) = plan(inputs, "replayed", seeds=1).candidates
    for name in ("costPerMonth", "requested.cpu", "requested.memory", "used.cpu", "used.memory"):
        assert ours.metrics[name].median == pytest.approx(replayed.metrics[name].median, rel=0.1), name
    costs, true_costs = ({row.name: row.monthly for row in side.allocation.by_workload} for side in (ours, replayed))
    assert costs == pytest.approx(true_costs, rel=0.1, abs=1)


def test_a_standing_cause_and_the_single_replicas_are_named():
    stuck = deployment("stuck")
    template_in(stuck)["spec"]["nodeSelector"] = {"disk": "ssd"}
    cluster, _ = cluster_named("three nodes")
    single = broken_dumps.workload({"phase": "Running"}, "single", cluster.nodes[0].name)
    for value in single:
        value["metadata"]["creationTimestamp"] = timestamp(cluster.start - 3600)
    objects = [*cluster.objects, stuck, *single]
    found = findings(recorded("three nodes", objects))
    assert found["no-spare-replica"].objects == ("Deployment shop/single",)
    assert any("shop/stuck" in finding.text and "disk" in finding.text for finding in found.values())
    shares = json.loads(Path("out/comparison.json").read_text())["candidates"][0]["allocation"]["byWorkload"]
    assert "Deployment shop/stuck" not in {share["name"] for share in shares}
    assert not Path("out/runs").exists()


def test_an_hpa_that_was_short_of_replicas_earlier_in_the_history_is_named():
    cluster, _ = cluster_named("three nodes")
    assert findings(recorded("three nodes")).keys().isdisjoint({"hpa-at-max", "hpa-at-min", "no-spare-replica"})
    objects, workload = deepcopy(cluster.objects), cluster.workloads[0]
    spec = next(value["spec"] for value in objects if value["kind"] == "HorizontalPodAutoscaler")
    spec["maxReplicas"] = int(workload.replicas.max())
    spec["metrics"][0]["resource"]["target"]["averageUtilization"] = 42
    assert findings(recorded("three nodes", objects))["hpa-at-max"].evidence["wanted"] > spec["maxReplicas"]


def test_a_minimum_that_the_recorded_load_never_needed_is_named():
    cluster, _ = cluster_named("pod limit")
    workload = max(cluster.workloads, key=lambda workload: workload.replicas.max())
    scaler = hpa(workload.name, 150)
    scaler["metadata"]["namespace"] = workload.namespace
    scaler["spec"]["minReplicas"] = int(workload.replicas.max())
    found = findings(recorded("pod limit", [*cluster.objects, scaler]))["hpa-at-min"]
    assert found.evidence["wanted"] <= scaler["spec"]["minReplicas"] / 2
    assert found.edits


def test_a_recording_gives_the_end_of_its_window():
    inputs = recorded("three nodes")
    whole, last = (replace(inputs, history=seconds).connect().read_history() for seconds in (2400, 900))
    assert (last.start, last.end) == (whole.end - 900, whole.end)
    assert min(series.times[0] for found in last.signals.values() for series in found) == last.start
    assert plan(replace(inputs, history=900), "out", seeds=1, executor=InProcess()).backtest.duration == 900


def test_a_change_is_refused_before_anything_is_written():
    result = invoke("plan", "--example", "--no-replay", "--set", "hpa/storefront:target=70", code=2)
    assert "for a fast answer about a change, use --quick" in result.stderr
    assert not Path("stowplan-plan").exists()


def test_the_example_is_described_without_its_change_and_says_what_a_replay_adds():
    result = invoke("plan", "--example", "--no-replay", "--details")
    assert "This cluster costs" in result.stdout
    assert "were not checked, because they need a replay" in on_one_line(result.stdout)
    assert "now has 14 nodes, at 2,044 USD a month, above its average\nPool " in result.stdout
    assert "proposed change" not in result.stderr
    assert "Who costs what" in Path("stowplan-plan/report.html").read_text()


@pytest.mark.shares_runs
def test_without_the_option_that_answer_comes_first_on_standard_error():
    result = invoke("plan", "--snapshot", EXAMPLE.snapshot, "--seeds=1", "-j1", "--no-report", "-o", "json")
    assert "This cluster costs" in result.stderr.partition("--no-replay would stop at it")[2]
    assert json.loads(result.stdout)["scope"]["isReplayed"]


@pytest.mark.further_case
def test_quick_advice_after_a_short_wait_is_printed_once_and_names_the_command_that_merges_it():
    result = invoke("tune", "--example", "--quick", "--only", "bookshop/search", "--margin", "20%")
    assert "so far: this advice" not in result.stderr
    assert "stowplan tune --example --margin 20% --only bookshop/search --quick --merge-into" in on_one_line(
        result.stdout
    )
    written = {path.name for path in Path("stowplan-tune").iterdir()}
    assert written >= {"patches", "undo", "tuning.json", "comparison.json", "simulation.yaml", "report.html"}
    assert re.search(r'aria-label="CPU over \d+ min: 1800m → \d+m', Path("stowplan-tune/report.html").read_text())


def test_before_a_long_wait_quick_advice_is_first_provisional(monkeypatch):
    monkeypatch.setattr(QuickSearch, "takes_long", True)
    result = invoke("tune", "--example", "--quick", "--only", "bookshop/checkout", "--no-report", "--budget", "1ms")
    assert "bookshop/checkout" in result.stderr.partition("so far: this advice")[2]


def test_one_reading_of_a_shorter_window_gives_the_advice_and_the_costs():
    inputs = replace(EXAMPLE, history=2400)
    question = Question(about=inputs.connect, results="out", third_party={}, quick=True, executor=InProcess)
    options = TuningOptions(
        rules=Rules(only=["bookshop/search"]), budget=Budget(), lookback=2400, picks_days=False, describes_cluster=True
    )
    with advised(question, options) as answer:
        assert answer.tuning.status == "tuned"
        assert 1800 <= answer.tuning.history <= 2400
        assert answer.cluster.candidates == plan(inputs, "plan", replays=False).candidates
