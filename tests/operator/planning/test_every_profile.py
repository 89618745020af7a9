"""Each kind of profile goes through each command, as a proposal and as a profile that already runs."""

import json
from importlib.metadata import EntryPoint
from pathlib import Path

import pytest
import yaml

from stowplan_operator.handlers.simulations.runner import running
from stowplan_operator.handlers.simulations.runner.messages import Request, RunError, Trial
from stowplan_scheduler.config.missing_plugins import ENTRY_POINT_GROUP
from support.commands import invoke
from support.drill_clusters import Cluster
from support.placebo_trial import write_inputs
from support.short_plans import shorten_runs

pytestmark = [pytest.mark.slow, pytest.mark.shares_runs]

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
PROFILES = {
    **{
        path.stem: next(filter(None, yaml.safe_load_all(path.read_text())))["spec"]
        for path in sorted(EXAMPLES.glob("profiles/*.yaml"))
    },
    "plugin": {"schedulerName": "own", "plugins": {"multiPoint": {"enabled": [{"name": "TeamNodes"}]}}},
    "extender": {
        "schedulerName": "own",
        "callExtenders": True,
        "extenders": [{"urlPrefix": "https://cards.gpu.svc", "filterVerb": "filter"}],
    },
    "dropped-filter": {"schedulerName": "own", "plugins": {"multiPoint": {"disabled": [{"name": "NodeAffinity"}]}}},
}
PASSES, BAD_INPUT, FAILS_GATE = 0, 2, 3


@pytest.fixture(autouse=True)
def _example_plugin(monkeypatch):
    entry = EntryPoint("TeamNodes", "stowplan_example_plugins.team_nodes:TeamNodes", ENTRY_POINT_GROUP)
    monkeypatch.syspath_prepend(str(EXAMPLES / "plugins/src"))
    monkeypatch.setattr("stowplan_scheduler.plugins.registry.entry_points", lambda *, group: [entry])
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)


@pytest.fixture(autouse=True)
def short_runs(monkeypatch):
    shorten_runs(monkeypatch, 15)


def objects_of(spec):
    """Return a SchedulerProfile, and the namespace that is routed to it."""
    profile = {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile", "metadata": {"name": "own"}}
    metadata = {"name": "shop", "labels": {"stowplan.io/profile": "own"}}
    return [profile | {"spec": spec}, {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}]


def cluster_with(spec=None):
    """Return a cluster whose best node is not for `web`. With `spec`, that profile runs in it."""
    cluster = Cluster(3).deployment("web", 2, nodeSelector={"tier": "web"}).deployment("api", 2)
    cluster.hpa("api", 2, "100m", 4)
    large, *others = cluster.of("Node")
    for node in others:
        node["metadata"]["labels"]["tier"] = "web"
    for amounts in ("capacity", "allocatable"):
        large["status"][amounts] = {"cpu": "96", "memory": "384Gi", "pods": "58"}
    if spec is None:
        cluster.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
        return cluster
    cluster.items += objects_of(spec)
    for pod in cluster.of("Pod"):
        pod["spec"]["schedulerName"] = spec["schedulerName"]
    return cluster


def ask(folder, *command, code=PASSES):
    inputs = ["--snapshot", folder / "cluster.json", "--no-prometheus", "--catalog", folder / "types.csv"]
    return " ".join(invoke(*command, *inputs, "-j1", "--no-report", code=code).output.split())


def judge(folder, cluster, *change, code):
    """Run the three commands that judge a change, and return their answers."""
    gate = [*change, "--seeds=1", "--fail-on=harm,not-evaluated"]
    return [
        ask(folder, "plan", *gate, "--results", folder / "plan", code=code),
        ask(folder, "plan", "--quick", *gate, "--results", folder / "quick", code=code),
        ask(folder, "drill", "node", "--node", cluster.nodes[1], *gate, "--results", folder / "drill", code=code),
    ]


def gate(folder, current, proposed):
    spec = {"duration": "10m", "seeds": 1, "cluster": {"objects": cluster_with().items}}
    trial = Trial(current=current, proposed=proposed, require="NoWorse", max_backtest_error_percent=25)
    return running.run_request(Request(name="x", spec=spec, seconds=60, memory=0, trial=trial), folder / "gate")


@pytest.mark.parametrize("kind", PROFILES)
def test_a_proposed_profile(tmp_path, kind):
    spec, cluster = PROFILES[kind], cluster_with()
    write_inputs(tmp_path, cluster, objects_of(spec))
    profile = tmp_path / "profile.json"
    profile.write_text(json.dumps(objects_of(spec)[0]))
    code = FAILS_GATE if kind in {"extender", "dropped-filter"} else PASSES

    assert ("turns off the filter" in invoke("profile", "lint", profile).output) == (kind == "dropped-filter")
    invoke("simulate", tmp_path / "cluster.json", "--config", profile, code=BAD_INPUT if kind == "extender" else PASSES)
    answers = judge(tmp_path, cluster, "-f", tmp_path / "new.yaml", code=code)
    current = {"schedulerName": spec["schedulerName"]}
    if kind == "extender":
        assert all("Not evaluated" in answer and "extenders" in answer for answer in answers)
        with pytest.raises(RunError, match="extenders"):
            gate(tmp_path, current, spec)
        return
    outcome = gate(tmp_path, current, spec)
    if kind == "dropped-filter":
        assert all("Harm:" in answer and "NodeAffinity" in answer for answer in answers)
        assert outcome.verdict == "Failed"
        return
    assert outcome.reason == "Completed"
    assert "default-scheduler" not in answers[0].partition("Change")[2].partition("Simulated")[0]
    invoke("tune", "--quick", "-f", tmp_path / "plan/simulation.yaml", "-j1", "--results", tmp_path / "tune")
    write_inputs(tmp_path, cluster_with(spec), [])
    undo = ask(
        tmp_path, "plan", "--patch", tmp_path / "plan/undo-manifests", "--seeds=1", "--results", tmp_path / "undo"
    )
    assert "Do not apply this undo" not in undo


@pytest.mark.parametrize("kind", PROFILES)
def test_a_profile_that_runs(tmp_path, kind):
    spec = PROFILES[kind]
    cluster = cluster_with(spec)
    write_inputs(tmp_path, cluster, [])
    more = "--set", "deploy/shop/web:replicas=3"

    answers = judge(tmp_path, cluster, *more, code=FAILS_GATE if kind == "extender" else PASSES)
    assert all(("Not evaluated" in answer) == (kind == "extender") for answer in answers)
    assert all(("frozen" in answer) == (kind == "extender") for answer in answers)
    invoke("simulate", "-f", tmp_path / "plan/simulation.yaml", "--results", tmp_path / "simulate")
    invoke("tune", "--quick", "-f", tmp_path / "plan/simulation.yaml", "-j1", "--results", tmp_path / "tune")
    edited = spec | {"percentageOfNodesToScore": 100}
    if kind == "extender":
        with pytest.raises(RunError, match="extenders"):
            gate(tmp_path, spec, edited)
        return
    assert gate(tmp_path, spec, edited).verdict == "Passed"
    cluster.of("Deployment")[0]["spec"]["replicas"] = 3
    write_inputs(tmp_path, cluster, [])
    ask(tmp_path, "plan", "--patch", tmp_path / "plan/undo/proposed", "--seeds=1", "--results", tmp_path / "undo")
