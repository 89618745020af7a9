"""`stowplan drill` and `stowplan plan --migrate`, from the arguments to the output."""

import json
import shlex
from pathlib import Path
from zipfile import ZipFile

import pytest
import yaml

from stowplan_operator.cli.example import example_directory
from support.commands import invoke
from support.drill_clusters import ZONE, Cluster
from support.eks_dump import workload

SNAPSHOT = ("--snapshot", "cluster.json", "--no-prometheus", "-j1", "--results", "out")


@pytest.fixture(autouse=True)
def no_cluster(monkeypatch, tmp_path):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "no-kubeconfig"))
    monkeypatch.chdir(tmp_path)


@pytest.mark.smoke("drill")
def test_all_drills_fit_on_one_screen_and_their_simulation_runs_again(tmp_path):
    Cluster().deployment("login", 1).deployment("web", 3).write(tmp_path)
    lines = invoke("drill", *SNAPSHOT, "--fail-on", "failed").stdout.splitlines()
    assert len(lines) <= 40, lines
    assert any(line.split()[:3] == ["zone", "b", "degraded"] for line in lines)
    assert any(line.startswith("1. Deployment shop/login had no ready replica") for line in lines)
    assert "Time since the fault" in Path("out/report.html").read_text()
    again = invoke("simulate", "-f", "out/drills/current.yaml", "--candidate", "current-zone-b", "-o", "json").stdout
    first = next(each for each in json.loads(Path("out/drills.json").read_text())["drills"] if each["target"] == "b")
    assert json.loads(again)["recovery"]["harms"] == first["harms"]


def test_a_change_that_makes_a_drill_worse_fails_the_gate(tmp_path):
    Cluster().deployment("web", 3).write(tmp_path)
    Path("change.json").write_text(json.dumps(workload("Deployment", "web", 1)))
    arguments = ("drill", "zone", "-f", "change.json", *SNAPSHOT, "--no-report", "--no-confirm")
    answer = json.loads(invoke(*arguments, "-o", "json", "--fail-on", "worse", code=3).stdout)
    assert sorted((each["before"]["status"], each["status"]) for each in answer["drills"]) == [
        ("passed", "degraded"),
        ("passed", "passed"),
        ("passed", "passed"),
    ]
    assert "| degraded (was passed) |" in invoke(*arguments, "-o", "markdown").stdout.replace("\\", "")
    screen = invoke(*arguments).stdout
    assert screen.startswith("Harm: shop/web would be down for ")
    assert "Next: do not apply it." in screen


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (("flood",), "is not one of"),
        (("zone", "--drain"), "options of the drill node"),
        (("-f", "simulation.yaml", "--node", "ip-10-0-0-7.ec2.internal"), "did you mean ip-10-0-0-"),
        (("-f", "simulation.yaml", "--only", "node/a"), 'to lose a node, use --node "a"'),
        (("--factor", "nan"), "must be above 1"),
        (("--max-surge", "0"), "must not both be 0"),
        (("--max-unavailable", "200%"), "a number or a percentage"),
        (("--example", "--snapshot", "cluster.json"), "cannot be used with --example"),
        (("--example", "-f", "cluster.json", "--snapshot", "cluster.json"), "cannot be used with --example"),
        (("--example", "-f", "simulation.yaml"), "--example: cannot be used with a Simulation in -f"),
        (("--example", "--fail-on", "worse"), "needs a change"),
        (("node", "-f", "simulation.yaml", "--fail-on", "worse"), "needs a change"),
        (("node", "-f", "simulation.yaml", "--history", "48h"), "--history: cannot be used with a Simulation"),
        (("node", "-f", "simulation.yaml", "--cluster-label", "a=b"), "--cluster-label: cannot be used"),
        (("node", "-f", "simulation.yaml", "--prometheus-url", "http://127.0.0.1:1"), "--prometheus-url: cannot be"),
        (("node", "-f", "simulation.yaml", "-j2", "--executor", "dask://127.0.0.1:1"), "--jobs applies to local runs"),
    ],
)
def test_bad_arguments_get_one_error(tmp_path, arguments, said):
    Cluster().deployment("web", 3).write(tmp_path)
    assert said in invoke("drill", *arguments, code=2).stderr


def test_the_last_line_drills_the_confirmed_fixes(tmp_path):
    Cluster().deployment("web", 1).write(tmp_path)
    screen = invoke("drill", "node", *SNAPSHOT, "--no-report").stdout
    (command,) = (shlex.split(line) for line in screen.splitlines() if line.lstrip().startswith("stowplan "))
    again = invoke(*command[1:], "-j1", "--no-report").stdout
    assert again.startswith("No harm found, and no drill gets worse. The cluster survives")


def test_drills_that_pass_end_with_a_next_step(tmp_path):
    Cluster().deployment("web", 3).write(tmp_path)
    assert "Next: nothing needs a fix." in invoke("drill", "zone", *SNAPSHOT, "--no-report").stdout


@pytest.mark.slow
def test_an_edit_of_the_recorded_example_is_drilled_on_that():
    options = ("upgrade", "--example", "-j1", "--no-report", "--no-confirm", "--set")
    assert "Harm: bookshop/checkout would be down" in invoke("drill", *options, "deploy/checkout:replicas=1").stdout
    refusal = invoke("drill", *options, "deploy/checkout:replicas=many", code=2).stderr
    assert "In the cluster of `plan --example`" in refusal


@pytest.mark.slow
def test_a_file_is_drilled_on_the_example_that_plan_shows():
    pool = {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "batch"}}
    with ZipFile(example_directory() / "generated.stowplan") as recording:
        objects = json.loads(recording.read("cluster.json"))["items"]
    (pool["spec"],) = (
        found["spec"] for found in objects if (found["kind"], found["metadata"]["name"]) == ("NodePool", "batch")
    )
    pool["spec"]["disruption"]["consolidateAfter"] = "5m"
    Path("pool.json").write_text(json.dumps(pool))
    result = invoke(
        "drill", "upgrade", "--example", "-f", "pool.json", "-j1", "--no-report", "--no-confirm", "-o", "json"
    )
    assert "plan --example" in result.stderr
    assert "proposed" in {drill["candidate"] for drill in json.loads(result.stdout)["drills"]}


@pytest.mark.slow
def test_a_migration_keeps_what_the_node_groups_have_and_retires_their_nodes(tmp_path):
    taint = {"key": "batch", "value": "true", "effect": "NoSchedule"}
    cluster = Cluster(9)
    for number, node in enumerate(cluster.items):
        labels = node["metadata"]["labels"]
        labels["eks.amazonaws.com/nodegroup"] = labels["team"] = "web" if number < 8 else "batch"
    labels["eks.amazonaws.com/capacityType"], node["spec"]["taints"] = "SPOT", [taint]
    cluster.daemons("agent")
    cluster.deployment("web", 6, "1500m").deployment("login", 1)
    cluster.deployment("jobs", 1, nodeSelector={"eks.amazonaws.com/nodegroup": "batch"}, tolerations=[taint])
    cluster.write(tmp_path)
    result = invoke("plan", "--migrate", "karpenter", *SNAPSHOT, "--seeds", "1", "--no-report", "-o", "json")
    batch, web = (each["spec"]["template"] for each in yaml.safe_load_all(Path("out/data/nodepools.yaml").read_text()))
    assert batch["metadata"]["labels"] == {"eks.amazonaws.com/nodegroup": "batch", "team": "batch"}
    assert batch["spec"]["taints"] == [taint]
    assert "taints" not in web["spec"]
    wanted = [{each["key"]: each["values"] for each in one["spec"]["requirements"]} for one in (batch, web)]
    assert [(each[ZONE], each["karpenter.sh/capacity-type"]) for each in wanted] == [
        (["c"], ["spot"]),
        (["a", "b", "c"], ["on-demand"]),
    ]
    answer = json.loads(result.stdout)
    current, proposed = (each["metrics"] for each in answer["candidates"])
    assert proposed["cost"]["median"] < 0.7 * current["cost"]["median"]
    assert (proposed["stuck"]["median"], answer["verdict"]["recommended"]) == (0, "proposed")
    assert "consolidation can take down Deployment shop/jobs, Deployment shop/login" in result.stderr


def test_a_migration_needs_node_groups(tmp_path):
    Cluster().deployment("web", 3).write(tmp_path)
    assert "no node is in a node group" in invoke("plan", "--migrate", "karpenter", *SNAPSHOT, code=2).stderr
