"""A credential in a plugin's args reaches no stored copy of a cluster and no output, and no plugin gets the mask."""

import base64
import gzip
import json
import sys
from dataclasses import replace
from types import SimpleNamespace

import pytest

from stowplan_autoscaling.cosim.loading.schedulers import credentials
from stowplan_autoscaling.inputs import config_maps
from stowplan_autoscaling.questions.runs.executors import runner
from stowplan_operator.handlers.simulations.runner import live, running
from stowplan_operator.handlers.simulations.runner.messages import Live, Request, Trial
from stowplan_operator.sources.snapshot.writing import SnapshotResult, _active
from stowplan_scheduler.framework.interface import Inputs, PerNodeScore
from support.commands import invoke
from support.drill_clusters import Cluster
from support.short_plans import shorten_runs, write_simulation
from support.tuning import usage

pytestmark = pytest.mark.slow

SECRET = "made-up"
CREDENTIALS = {"url": f"https://reader:{SECRET}-password@grid.example.com/v1", "apiToken": f"{SECRET}-token"}
HARMLESS = {"topologyKey": "topology.kubernetes.io/zone", "weight": 2}
MORE_CPU = ("--set", "deploy/shop/web:cpu=300m")
FROZEN = 'a credential in the args of the profile "{}" is masked'


class Grid(PerNodeScore):
    name, score_inputs = "Grid", Inputs.NODE
    scored_with = None

    def __init__(self, args, handle):
        self.args = args.value

    def score_node(self, state, node):
        Grid.scored_with.append(self.args)
        return 50


@pytest.fixture(autouse=True)
def scored_with(monkeypatch, tmp_path):
    """The args with which the plugin has scored nodes."""
    entry = SimpleNamespace(name="Grid", value=f"{__name__}:Grid", load=lambda: Grid, dist=None)
    monkeypatch.setattr("stowplan_scheduler.plugins.registry.entry_points", lambda *, group: [entry])
    monkeypatch.setattr(Grid, "scored_with", [])
    monkeypatch.chdir(tmp_path)
    shorten_runs(monkeypatch, 5)
    yield Grid.scored_with
    assert "masked" not in str(Grid.scored_with)


def spec_of(args=CREDENTIALS, weight=2, name="grid"):
    plugins = {"score": {"enabled": [{"name": "Grid", "weight": weight}]}}
    return {"schedulerName": name, "plugins": plugins, "pluginConfig": [{"name": "Grid", "args": args}]}


def profile(**fields):
    head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile", "metadata": {"name": "grid"}}
    return {**head, "spec": spec_of(**fields)}


def configuration(**fields):
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    return {**head, "profiles": [spec_of(name="default-scheduler", **fields)]}


def snapshot_map(data):
    metadata = {"name": config_maps.SNAPSHOT, "namespace": "default", "uid": "1"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def write(folder, name, value):
    (folder / name).write_text(json.dumps(value))
    return name


def write_cluster(folder, *more, scheduler="grid"):
    cluster = Cluster(3).deployment("web", 2, schedulerName=scheduler)
    write(folder, "cluster.json", {"apiVersion": "v1", "kind": "List", "items": [*cluster.items, *more]})


def answer_of(*arguments):
    options = ("--snapshot=cluster.json", "--no-prometheus", "--seeds=1", "-j1", "--results=out", "-o", "markdown")
    answer = " ".join(invoke("plan", *options, *arguments).output.split())
    assert SECRET not in answer
    return answer


def ask(*arguments):
    """Return the answer without writing the report, whose charts take longer than the runs."""
    return answer_of("--no-report", *arguments)


def plan(folder, *arguments):
    """Return the answer, and the names of the results that hold the credential."""
    answer = answer_of(*arguments)
    assert (folder / "out/report.html").exists()
    return answer, holders_in(folder / "out")


def holders_in(folder):
    return [path.name for path in folder.rglob("*") if path.is_file() and SECRET.encode() in path.read_bytes()]


def test_the_pods_of_a_dumped_profile_are_frozen_and_no_result_holds_its_credential(tmp_path):
    write_cluster(tmp_path, profile())
    answer, holders = plan(tmp_path, *MORE_CPU)
    assert "Not evaluated" in answer
    assert (FROZEN.format("grid") in answer, holders) == (True, [])


def test_a_snapshot_masks_it_too(tmp_path):
    data = _active([profile()], SnapshotResult())
    assert SECRET not in str(data)
    write_cluster(tmp_path, snapshot_map(data))
    assert FROZEN.format("grid") in ask(*MORE_CPU)


def test_a_plugin_without_a_credential_still_runs_from_a_snapshot(tmp_path, scored_with):
    write_cluster(tmp_path, snapshot_map(_active([profile(args=HARMLESS)], SnapshotResult())))
    assert "frozen" not in ask(*MORE_CPU)
    assert HARMLESS in scored_with


def test_an_older_snapshot_still_runs_with_its_credential(tmp_path, scored_with):
    stored = {**configuration(), "profiles": [spec_of()]}
    write_cluster(tmp_path, snapshot_map({config_maps.SCHEDULER_CONFIGURATION: json.dumps(stored)}))
    assert "frozen" not in ask(*MORE_CPU)
    assert CREDENTIALS in scored_with


def test_the_configuration_of_kube_scheduler_is_masked_too(tmp_path):
    write_cluster(tmp_path, scheduler="default-scheduler")
    answer, holders = plan(tmp_path, *MORE_CPU, "--scheduler-config", write(tmp_path, "today.json", configuration()))
    assert (FROZEN.format("default-scheduler") in answer, holders) == (True, [])


def test_a_proposed_profile_runs_as_given_and_no_result_holds_its_credential(tmp_path, scored_with):
    write_cluster(tmp_path, scheduler="default-scheduler")
    answer, holders = plan(tmp_path, "-f", write(tmp_path, "new.json", profile()))
    assert ("No harm found" in answer, holders) == (True, [])
    assert CREDENTIALS in scored_with
    assert (tmp_path / "out/undo-manifests/edits.json").exists()


def test_another_process_asks_for_the_file_of_a_masked_profile(tmp_path, monkeypatch):
    write_cluster(tmp_path, scheduler="default-scheduler")
    write_simulation(tmp_path, files=[write(tmp_path, "new.json", profile())])
    monkeypatch.setattr(credentials, "_given", {})
    error = invoke("compare", "-f", "out/simulation.yaml", "--results=again", code=2).stderr
    assert "the profile grid cannot run, since results do not hold its credentials: plan its file again" in error


def test_a_run_with_another_masked_setting_is_not_reused(tmp_path, scored_with):
    write_cluster(tmp_path, scheduler="default-scheduler")
    for key in ("rack", "row"):
        ask("-f", write(tmp_path, "new.json", profile(args={"rackKey": key})))
    assert scored_with[-1] == {"rackKey": "row"}


def test_the_simulation_of_an_earlier_release_is_masked_as_it_moves_aside(tmp_path):
    write_cluster(tmp_path, scheduler="default-scheduler")
    write_simulation(tmp_path, files=[write(tmp_path, "new.json", profile(args={"apiToken": "web"}))])
    masked = (simulation := tmp_path / "out/simulation.yaml").read_text() + "# mine\n"
    simulation.write_text(masked.replace("(masked)", "web"))
    ask(*MORE_CPU)
    assert (tmp_path / "out/kept/1/simulation.yaml").read_text() == masked.replace("(masked)", '"(masked)"')


def test_the_args_of_a_simulation_that_moves_aside_do_not_replace_the_proposed_ones(tmp_path, scored_with):
    write_cluster(tmp_path, scheduler="default-scheduler")
    write_simulation(tmp_path, files=[write(tmp_path, "new.json", profile(args={"rackKey": "rack"}))])
    simulation = tmp_path / "out/simulation.yaml"
    simulation.write_text(simulation.read_text().replace("(masked)", "rack"))
    ask("-f", write(tmp_path, "new.json", profile(args={"rackKey": "row"})))
    assert scored_with[-1] == {"rackKey": "row"}


def test_a_simulation_file_and_its_change_keep_args_that_differ_only_under_the_mask(tmp_path, scored_with):
    spec = {"duration": "10m", "schedulerProfiles": {"configuration": configuration(args={"rackKey": "rack"})}}
    change = {"manifests": json.dumps(configuration(args={"rackKey": "row"})), "wholeCluster": True, "failOn": []}
    source = Cluster(4).deployment("web", 2).write(tmp_path, change=change, seeds=1, **spec)
    invoke("compare", "-f", source, "-j1", "--no-report", "--results=out")
    assert {args["rackKey"] for args in scored_with} == {"rack", "row"}


def test_the_change_of_a_simulation_file_runs_with_its_profile_and_stores_no_credential(tmp_path, scored_with):
    spec = {"duration": "10m", "seeds": 1, "schedulerProfiles": {"configuration": configuration()}}
    change = {"set": ["deploy/shop/web:cpu=300m"], "wholeCluster": True}
    source = Cluster(4).deployment("web", 2).write(tmp_path, change=change, demand=[usage("web", 0.2)], **spec)
    output = invoke("compare", "-f", source, "-j1", "--results=out").output
    assert (SECRET in output, holders_in(tmp_path / "out")) == (False, [])
    assert "No harm found" in output
    assert CREDENTIALS in scored_with


@pytest.mark.parametrize("command", [("tune", "--quick"), ("drill", "node")])
def test_the_results_of_a_simulation_file_hold_no_credential_of_its_profiles(tmp_path, command):
    spec = {"duration": "30m", "demand": [usage("web", 0.2)], "schedulerProfiles": {"configuration": configuration()}}
    source = Cluster(4).deployment("web", 2).write(tmp_path, **spec)
    invoke(*command, "-f", source, "-j1", "--no-report", "--results=out")
    assert any("(masked)" in file.read_text() for file in (tmp_path / "out").rglob("*.yaml"))
    assert holders_in(tmp_path / "out") == []


def test_a_gate_passes_after_the_operator_has_restarted_in_its_run(tmp_path, monkeypatch, scored_with):
    write_cluster(tmp_path, scheduler="default-scheduler")
    sources = live.live_sources
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)
    monkeypatch.setattr(live, "load_connection", lambda *_: None)
    monkeypatch.setattr(live, "live_sources", lambda *given: replace(sources(*given), snapshot="cluster.json"))
    trial = Trial(
        current=None, proposed=spec_of(), require="NoWorse", max_backtest_error_percent=25, allow_without_backtest=True
    )
    request = Request(name="x", spec={"duration": "5m", "seeds": 1}, seconds=3600, memory=0, live=Live(), trial=trial)
    with monkeypatch.context() as killed:
        killed.setattr(runner, "run_cell", lambda *_, **__: sys.exit())
        with pytest.raises(SystemExit):
            running.run_request(request, tmp_path / "gate")
    assert (tmp_path / "gate/request.sha256").exists()
    monkeypatch.setattr(credentials, "_given", {})
    assert running.run_request(request, tmp_path / "gate").verdict == "Passed"
    assert CREDENTIALS in scored_with
    assert holders_in(tmp_path / "gate") == []


@pytest.mark.parametrize(("document", "scheduler"), [(profile, "grid"), (configuration, "default-scheduler")])
def test_a_change_of_a_masked_profile_is_not_evaluated(tmp_path, document, scheduler):
    write_cluster(tmp_path, scheduler=scheduler)
    new = document(weight=7, args={**CREDENTIALS, "auth": {"user": SECRET}})
    answer, holders = plan(
        tmp_path, "--base", write(tmp_path, "old.json", document()), "-f", write(tmp_path, "new.json", new)
    )
    assert ("Not evaluated" in answer, holders) == (True, [])
    assert f"no run shows what the profile {scheduler} does today" in answer


@pytest.mark.parametrize("base", [(), ("--base", "old.json")])
@pytest.mark.parametrize(
    ("key", "old", "new", "verdict"),
    [
        ("rackKey", "rack", "row", "Not evaluated"),
        ("feed", "https://grid.example.com/v1?zone=a", "https://grid.example.com/v1?zone=b", "Not evaluated"),
        ("apiToken", SECRET, f"{SECRET}-rotated", "No harm found"),
        ("url", f"https://u:{SECRET}@grid.example.com", f"https://u:{SECRET}-2@grid.example.com", "No harm found"),
    ],
)
def test_a_change_of_a_masked_text_passes_only_if_that_is_a_credential(tmp_path, base, key, old, new, verdict):
    write_cluster(tmp_path, profile(args={key: old}))
    write(tmp_path, "old.json", profile(args={key: old}))
    assert verdict in ask(*base, "-f", write(tmp_path, "new.json", profile(args={key: new})))


def test_applying_the_same_profile_again_is_no_change(tmp_path):
    write_cluster(tmp_path, profile())
    assert "No harm found" in ask("-f", write(tmp_path, "same.json", profile()))


def test_applying_the_same_configuration_of_kube_scheduler_again_is_no_change(tmp_path):
    write_cluster(tmp_path, scheduler="default-scheduler")
    same = write(tmp_path, "same.json", configuration())
    assert "No harm found" in ask("--scheduler-config", same, "-f", same)


@pytest.mark.parametrize("change", [("-f", "moved.json"), ("-f", "same.json", "--scheduler-for", "shop/web")])
def test_a_move_to_a_masked_profile_is_not_evaluated(tmp_path, change):
    write_cluster(tmp_path, profile(), scheduler="default-scheduler")
    write(tmp_path, "same.json", profile())
    items = Cluster(3).deployment("web", 2, schedulerName="grid").items
    (moved,) = (item for item in items if item["kind"] == "Deployment")
    metadata = {"name": "web", "namespace": "shop"}
    write(
        tmp_path,
        "moved.json",
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": moved["spec"]},
    )
    answer = ask(*change)
    assert "Not evaluated" in answer
    assert "let the plugin read its credential from a file" in answer


def test_the_error_of_a_plugin_that_quotes_its_args_has_no_credential(tmp_path, monkeypatch):
    def refuse(self, args, handle):
        raise ValueError(f"{args.value['url']} refuses {args.value['apiToken']}")

    monkeypatch.setattr(Grid, "__init__", refuse)
    write_cluster(tmp_path)
    output = invoke("plan", "--snapshot=cluster.json", "-f", write(tmp_path, "new.json", profile()), code=2).output
    assert "plugin Grid: ValueError: https://(masked)@grid.example.com/v1 refuses (masked)" in output


def test_an_undo_lists_the_masked_args_to_restore_by_hand(tmp_path):
    write_cluster(tmp_path, profile())
    assert plan(tmp_path, "-f", write(tmp_path, "new.json", profile(weight=7)))[1] == []
    (line,) = json.loads((tmp_path / "out/undo-manifests/edits.json").read_text())["byHand"]
    assert line.startswith("pluginConfig[Grid].args.url, pluginConfig[Grid].args.apiToken of the scheduler grid")


def test_both_sides_of_a_gate_run_as_given_and_its_outcome_holds_no_credential(tmp_path, monkeypatch, scored_with):
    write_cluster(tmp_path, snapshot_map(_active([profile()], SnapshotResult())))
    sources = live.live_sources
    monkeypatch.setattr(live, "load_connection", lambda *_: None)
    monkeypatch.setattr(live, "live_sources", lambda *given: replace(sources(*given), snapshot="cluster.json"))
    rotated = {**CREDENTIALS, "apiToken": f"{SECRET}-rotated"}
    trial = Trial(
        current=spec_of(),
        proposed=spec_of(rotated, weight=3),
        require="NoWorse",
        max_backtest_error_percent=25,
        allow_without_backtest=True,
    )
    spec = {"duration": "5m", "seeds": 1}
    request = Request(name="x", spec=spec, seconds=0, memory=0, live=Live(profiles=[spec_of()]), trial=trial)
    outcome = running.run_request(request, tmp_path / "gate")
    assert outcome.verdict == "Passed"
    assert CREDENTIALS in scored_with
    assert rotated in scored_with
    assert SECRET not in f"{outcome} {gzip.decompress(outcome.report)}"


CLIENT_KEY = base64.b64encode(b"the key of a client").decode()
EXTENDER = {
    "urlPrefix": f"https://reader:{SECRET}@gpus.example.com/v1?token={SECRET}",
    "filterVerb": "filter",
    "nodeCacheCapable": True,
    "tlsConfig": {"certData": "Y2VydA==", "keyData": CLIENT_KEY},
}
WITH_EXTENDER = {"schedulerProfiles": {"configuration": {**configuration(args=HARMLESS), "extenders": [EXTENDER]}}}


@pytest.mark.parametrize(
    "spec",
    [
        {"candidates": [{"name": "today"}, {"name": "new", "spec": WITH_EXTENDER}]},
        {**WITH_EXTENDER, "change": {"set": ["deploy/shop/web:replicas=3"]}},
    ],
    ids=["candidate", "change"],
)
def test_the_results_of_a_simulation_file_hold_no_credential_of_its_extender(tmp_path, spec):
    (tmp_path / "answers.py").write_text("def answer(request):\n    return {'NodeNames': request.args['NodeNames']}\n")
    source = Cluster(3).deployment("web", 2).write(tmp_path, duration="10m", seeds=1, **spec)
    output = invoke("compare", "-f", source, "-j1", "--results=out", "--details", "--extender=answers.py:answer").output
    stored = b"".join(path.read_bytes() for path in (tmp_path / "out").rglob("*") if path.is_file())
    shown = output + stored.decode(errors="replace")
    assert (SECRET in shown, CLIENT_KEY in shown, "gpus.example.com" in shown) == (False, False, True)


def test_the_refusal_to_call_an_extender_has_no_credential(tmp_path):
    source = Cluster(3).deployment("web", 2).write(tmp_path, duration="10m", **WITH_EXTENDER)
    error = invoke("drill", "node", "-f", source, code=2).stderr
    assert ("extenders[0]: its URL is not called unless you allow it" in error, SECRET in error) == (True, False)
