"""`stowplan plan` from the arguments to the output, with a snapshot file and a real Prometheus."""

import json
import re

import pytest
import yaml

from benchmarks.plan_accuracy import errors
from conformance.differential import program_path
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.fitting import read_objects
from stowplan_operator.resources.documents import configuration_of
from support.commands import invoke
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, hpa

SECRET = "s3cr3t-value"
QUICK = ("--seeds", "1", "--jobs", "1", "--no-report")
PACKING = {
    "apiVersion": "stowplan.io/v1alpha1",
    "kind": "SchedulerProfile",
    "metadata": {"name": "packer"},
    "spec": {"schedulerName": "packer", "scoringStrategy": {"type": "MostAllocated"}},
}


@pytest.fixture(autouse=True)
def no_cluster(monkeypatch, tmp_path):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "no-kubeconfig"))
    monkeypatch.delenv("STOWPLAN_PROMETHEUS_URL", raising=False)
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    """The arguments that name a quarter of an hour of four pods at 65 % of their requests."""
    cluster, folder = RecordedCluster(900), tmp_path_factory.mktemp("recorded")
    cluster.node("node-0")
    cluster.workload("web", [Life()] * 4, 1.3)
    cluster.add(hpa("web"))
    cluster.add({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": {"password": SECRET}})
    cluster.objects[1]["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "KEY", "value": SECRET}]
    snapshot, history = cluster.write(folder)
    with serving(history, folder) as url:
        yield ["--snapshot", str(snapshot), "--prometheus-url", url, *cluster.window, *QUICK]


def replica_hours(comparison):
    return {each["name"]: each["metrics"]["replicaHours"]["median"] for each in comparison["candidates"]}


@pytest.mark.slow
def test_a_change_from_standard_input_is_compared_and_compare_repeats_it_offline(recorded, tmp_path):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "new"}, "stringData": {"key": SECRET}}
    change = yaml.safe_dump_all([hpa("web", minReplicas=8), secret])
    environment = {"STOWPLAN_PROMETHEUS_TOKEN": SECRET}
    done = invoke("plan", *recorded, "-f", "-", "--results", "out", "-o", "json", input=change, env=environment)
    comparison = json.loads(done.stdout)
    assert replica_hours(comparison) == {"current": 1, "proposed": pytest.approx(2, rel=0.02)}
    assert comparison["backtest"]["totals"][0]["error"] == 0
    offline = invoke("compare", "-f", "out/simulation.yaml", "--results", "again", "--no-report", "-o", "json")
    assert offline.stdout == done.stdout
    assert SECRET not in done.output
    assert [path for path in tmp_path.rglob("*.*") if SECRET.encode() in path.read_bytes()] == []


@pytest.mark.slow
def test_the_answer_has_the_backtest_and_an_edited_simulation_is_kept(recorded, tmp_path):
    assert "The replay matches" in invoke("plan", *recorded, "--details").stdout
    assert "The replay matches" in invoke("plan", *recorded, "-o", "markdown").stdout
    simulation = tmp_path / "stowplan-plan" / "simulation.yaml"
    simulation.write_text(edited := simulation.read_text().partition("\n")[2])
    assert "may not replace" in invoke("plan", *recorded, code=2).stderr
    assert simulation.read_text() == edited


@pytest.mark.slow
def test_a_new_scheduler_profile_takes_the_workloads(recorded, tmp_path):
    (tmp_path / "change").mkdir()
    (tmp_path / "change" / "profile.yaml").write_text(yaml.safe_dump(PACKING))
    done = invoke("plan", *recorded, "-f", "change", "--scheduler-for", NAMESPACE, "--results", "out")
    assert f"Workloads of {NAMESPACE} schedulerName unset" in " ".join(done.stdout.split())
    proposed = yaml.safe_load((tmp_path / "out" / "simulation.yaml").read_text())["spec"]["candidates"][1]
    assert (proposed["schedulerName"], proposed["schedulerFor"]) == ("packer", [NAMESPACE])
    (web,) = load_simulation("out/simulation.yaml", candidate="proposed").of("Deployment")
    assert web.value["spec"]["template"]["spec"]["schedulerName"] == "packer"


@pytest.mark.slow
def test_without_prometheus_it_runs_on_the_present_load_and_says_so(recorded):
    done = invoke("plan", *recorded[:2], *QUICK)
    assert "history (--snapshot without --prometheus-url)" in " ".join(done.stdout.split())


def web(recorded, **resources):
    """The Deployment of the snapshot, with other resources."""
    (found,) = (each for each in read_objects(recorded[1]) if each["kind"] == "Deployment")
    found["metadata"] = {"name": "web", "namespace": NAMESPACE}
    found["spec"]["template"]["spec"]["containers"][0]["resources"] = resources
    return found


def planned(arguments, change):
    return json.loads(invoke("plan", *arguments, "-f", "-", "-o", "json", input=json.dumps(change)).stdout)


@pytest.mark.slow
def test_an_object_without_a_namespace_is_not_added_beside_the_one_it_means(recorded):
    change = web(recorded)
    del change["metadata"]["namespace"]
    assert replica_hours(planned(recorded, change)) == {"current": 1, "proposed": 1}
    change["metadata"]["namespace"] = "default"
    assert replica_hours(planned(recorded, change)) == {"current": 1, "proposed": 2}


@pytest.mark.slow
def test_fewer_but_larger_replicas_on_fixed_nodes_are_said_to_save_nothing(recorded):
    answer = planned(recorded, web(recorded, requests={"cpu": "1500m"}))
    assert answer["verdict"]["recommended"] == "current"
    assumptions = answer["assumptions"]
    assert assumptions[0].startswith("Candidate proposed has fewer replicas but requests")
    assert "No node autoscaler is simulated, so fewer replicas do not lower the cost." in assumptions


@pytest.mark.slow
def test_the_answer_says_that_a_change_to_a_frozen_autoscaler_is_not_simulated(recorded):
    comparison = planned([*recorded[:2], *QUICK], hpa("web", target=90))
    assert {each["candidate"]: each["status"] for each in comparison["verdict"]["ranking"]}[
        "proposed"
    ] == "not evaluated"
    gap = comparison["coverage"]["gaps"][0]
    assert (gap["code"], gap["workloads"]) == ("workload-frozen", [f"Deployment {NAMESPACE}/web"])


@pytest.mark.slow
def test_findings_count_no_requests_in_recorded_usage(recorded):
    change = web(recorded, requests={"cpu": "100m"}, limits={"cpu": "100m"})
    change = {"apiVersion": "v1", "kind": "List", "items": [change, hpa("web", maxReplicas=2)]}
    comparison = planned(recorded, change)
    assert any(f"raises CPU not served in {NAMESPACE}/web" in ruling["text"] for ruling in comparison["rulings"])
    texts = [each["text"] for each in comparison["candidates"][1]["findings"]]
    assert any("core-seconds of CPU went unserved" in text for text in texts)
    assert not any("requests failed" in text or "of its requests" in text for text in texts)


@pytest.mark.parametrize(
    ("arguments", "text", "said"),
    [
        (["--history", "1m"], "", "between 5m and 31d"),
        (["--end", "yesterday"], "", "is not a time such as"),
        (["--cluster-label", "a-b=c"], "", "is not LABEL=VALUE"),
        (["--prometheus-header", SECRET], "", "must look like"),
        (["--prometheus-token-file", SECRET], "", "cannot be read"),
        (["--snapshot", "missing.json"], "", "missing.json: no such file"),
        (["--snapshot", "file.yaml"], "kind: Node\napiVersion: v1\nmetadata: 7", "file.yaml"),
        (["--snapshot", "file.yaml"], "- 1", "file.yaml: must hold Kubernetes objects"),
        (["--prices", "file.yaml"], "type,price\nm5.large,abc", "error: file.yaml: line 2: price"),
        (["--catalog", "file.yaml"], "type,price\nm5.large,1", "error: file.yaml: line 1: no column vcpus"),
        (["-f", "file.yaml"], "", "file.yaml"),
        (["-f", "file.yaml"], "replicas: 3", "file.yaml: kind: must be set"),
        (["-f", "file.yaml"], json.dumps(hpa("web", maxReplicas=1)), "error: file.yaml: candidate proposed, Hor"),
        (["-f", "file.yaml"], json.dumps({**PACKING, "spec": {"schedulerName": "a", "plugin": 1}}), "spec.plugin"),
        (["-f", "file.yaml", "--scheduler-for", "shop"], json.dumps(hpa("web")), "needs a scheduler profile"),
    ],
)
def test_bad_input_is_one_line(recorded, tmp_path, arguments, text, said):
    (tmp_path / "file.yaml").write_text(text)
    sources = [] if "--snapshot" in arguments else recorded
    error = invoke("plan", *sources, *arguments, "-q", code=2).stderr
    assert said in error
    assert SECRET not in error


@pytest.mark.oracle
@pytest.mark.slow
@pytest.mark.usefixtures("oracle")
def test_a_recording_of_the_real_controllers_is_predicted(tmp_path):
    assert program_path("cluster").exists()
    found = errors(11, 2, tmp_path)
    assert abs(found["current"]) < 0.02
    assert abs(found["proposed"]) < 0.05


@pytest.mark.slow
def test_a_gang_profile_runs_beside_the_other_profiles_of_a_snapshot(tmp_path):
    """In a cluster it has its own worker group and queue; a simulation has one queue for all."""
    on = {"enabled": [{"name": "Coscheduling"}]}

    def gangs(seconds):
        plugins = {"multiPoint": on, "queueSort": {**on, "disabled": [{"name": "*"}]}}
        config = [{"name": "Coscheduling", "args": {"permitWaitingTimeSeconds": seconds}}]
        return {"schedulerName": "gangs", "plugins": plugins, "pluginConfig": config}

    running = configuration_of([{"schedulerName": "default-scheduler"}, gangs(60)])
    metadata = {"name": "stowplan-snapshot", "namespace": "default", "uid": "stowplan-snapshot"}
    data = {"schedulerConfiguration": json.dumps(running)}
    cluster = RecordedCluster(900)
    cluster.node("node-0")
    cluster.workload("web", [Life()], 1.3)
    cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
    snapshot, _ = cluster.write(tmp_path)
    change = json.dumps(configuration_of([gangs(30)]))
    done = invoke("plan", "--snapshot", snapshot, *QUICK, "-f", "-", "--results", "out", input=change)
    assert "left out" not in done.output
    for candidate in ("current", "proposed"):
        profiles = load_simulation("out/simulation.yaml", candidate=candidate).scheduler.profiles
        assert [each.scheduler_name for each in profiles] == ["default-scheduler", "gangs"]
    simulation = yaml.safe_load((tmp_path / "out/simulation.yaml").read_text())
    simulation["spec"]["schedulerProfiles"] = {"configuration": configuration_of([{}])}
    (tmp_path / "out/own.yaml").write_text(yaml.safe_dump(simulation))
    profiles = load_simulation("out/own.yaml").profiles
    assert {name: profile.points["queueSort"] for name, profile in profiles.items()} == {
        "default-scheduler": ("Coscheduling",),
        "gangs": ("Coscheduling",),
    }
    simulation["spec"]["schedulerProfiles"] = {"configuration": configuration_of([gangs(30) | {"schedulerName": "b"}])}
    (tmp_path / "out/own.yaml").write_text(yaml.safe_dump(simulation))
    assert any("sort the queue differently" in text for text in load_simulation("out/own.yaml").warnings)


@pytest.mark.parametrize("command", ["plan", "tune"])
def test_without_a_cluster_it_points_to_snapshots(command, monkeypatch, tmp_path):
    monkeypatch.delenv("KUBECONFIG")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    (line,) = invoke(command, code=2).stderr.splitlines()
    assert "no cluster" in line
    assert "--snapshot FILE" in line


@pytest.mark.parametrize(
    ("versions", "said"),
    [(["v1.32.9-eks-113cf36", "v1.33.5-gke.1080000"], "1.33"), (["v1.99.0+k3s1"], "1.99"), (["fake", 7], None)],
)
def test_it_simulates_the_version_of_the_cluster_and_warns_of_one_that_is_too_new(versions, said, tmp_path):
    cluster = RecordedCluster(900)
    for number, version in enumerate(versions):
        cluster.node(f"node-{number}")
        cluster.objects[-1]["status"]["nodeInfo"] = {"kubeletVersion": version}
    done = invoke("plan", "--snapshot", cluster.write(tmp_path)[0], *QUICK)
    simulation = yaml.safe_load((tmp_path / "stowplan-plan" / "simulation.yaml").read_text())
    assert simulation["spec"].get("kubernetesVersion") == said
    assert re.findall(r"Kubernetes ([0-9.]+) is newer", " ".join(done.output.split())) == [said] * (said == "1.99")
