"""Files as people and tools save them, through the commands that read them."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from autoscaling.cosim.engine.scenes import deployment, node, scene, visits
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.load import load_cluster
from stowplan_autoscaling.resources import load_simulation
from stowplan_operator.cli import cli
from stowplan_operator.planning.proposal.change import Proposal, ProposedChange

CLUSTER = yaml.safe_dump_all([node("n1"), node("n2"), deployment(replicas=2)])
PACKING = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [
        {
            "schedulerName": "default-scheduler",
            "pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}],
        }
    ],
}


@pytest.fixture(autouse=True)
def _in_a_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def save(name, content):
    Path(name).parent.mkdir(exist_ok=True)
    content = content if isinstance(content, str | bytes) else yaml.safe_dump(content)
    Path(name).write_bytes(content.encode() if isinstance(content, str) else content)
    return name


def stowplan(*arguments):
    result = CliRunner().invoke(cli, arguments)
    assert result.exit_code == 0, result.output
    return result


def simulation(**spec):
    return load_simulation(save("sim.yaml", scene(deployment(), duration="3m", **spec)))


# ---- manifests and dumps -------------------------------------------------------------------------------------------


def typed_list(kind, *items):
    bare = [{key: value for key, value in item.items() if key not in {"kind", "apiVersion"}} for item in items]
    return json.dumps({"kind": f"{kind}List", "apiVersion": "apps/v1" if kind == "Deployment" else "v1", "items": bare})


LOGS = '\n==== START logs for container a of pod b/c ====\n{"level": [\n==== END logs for container a of pod b/c ====\n'
NODES, WORKLOADS = typed_list("Node", node("n1"), node("n2")), typed_list("Deployment", deployment(replicas=2))
DUMPS = {
    "utf-16.yaml": CLUSTER.replace("\n", "\r\n").encode("utf-16"),
    "utf-16.json": (NODES + WORKLOADS).encode("utf-16-be"),
    "appended.json": NODES + "\n" + WORKLOADS,
    "appended.yaml": NODES + "\n" + WORKLOADS,
    "lines.jsonl": "\n".join(map(json.dumps, yaml.safe_load_all(CLUSTER))),
    "cluster-info.json": NODES + LOGS + typed_list("Event") + LOGS + WORKLOADS + LOGS,
    "cluster-info.yaml": CLUSTER.replace("\n---\n", LOGS + "---\n"),
}


def both_readers(name):
    """(nodes, warnings) of a static run and of a Simulation."""
    static = load_cluster([name])
    assert len(static.pods) == 2
    loaded = load_simulation(save("sim.yaml", scene(cluster={"files": [name]})))
    return [
        (len(static.nodes), static.warnings),
        (sum(each.kind == "Node" for each in loaded.objects), loaded.warnings),
    ]


@pytest.mark.parametrize("name", DUMPS)
def test_every_form_of_a_dump_is_read_whole(name):
    assert [nodes for nodes, _ in both_readers(save(name, DUMPS[name]))] == [2, 2]


def test_a_broken_later_document_is_an_error_with_its_line():
    with pytest.raises(InputError, match=r"not valid JSON \(line 3, column 10\)"):
        load_cluster([save("dump.json", f'{NODES}\n\n{{"kind": }}')])


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("values.yaml", "replicaCount: 2\ncontroller:\n  kind: Deployment\n"),
        ("Chart.yaml", "apiVersion: v2\nname: web\n"),
        ("policy.json", '{"Version": "2012-10-17", "Statement": []}'),
        ("patch.json", '[{"op": "add"}]'),
        ("stack.yaml", "Resources:\n  Role: !Ref Name\n"),
        ("settings.json", "{ // a comment\n}"),
        ("scheduler.yaml", PACKING),
    ],
)
def test_a_stray_file_is_skipped_in_a_directory_and_refused_by_name(name, content):
    save("k8s/APP.YAML", CLUSTER)
    save(f"k8s/{name}", content)
    for nodes, warnings in both_readers("k8s"):
        assert nodes == 2
        assert any(f"{name}: skipped" in each for each in warnings)
    with pytest.raises(InputError):
        load_cluster(["k8s/APP.YAML", f"k8s/{name}"])


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("kind: Pod\nmetadata:\n  name: {{ .Values.name }}\n", "render it first, as with helm template"),
        ("kind:\xa0Pod\nmetadata: {}\n", "replace the no-break space"),
        ('// a node\n{\n"kind": "Node"}', "remove the comment"),
        ("kind: Pod\nmetadata:\n\tname: a\n", "indent with spaces, not tabs"),
        ("apiVersion: v1\nkind: Pod\napiVersion: v1\n", "is --- missing between two objects?"),
        ("metadata: {name: a}\n---\nkind: Namespace\nmetadata: {name: b}\n", "document 1: object a: kind: must be set"),
    ],
)
def test_a_broken_manifest_in_a_directory_is_not_skipped(content, message):
    save("k8s/app.yaml", CLUSTER)
    save("k8s/broken.yaml", content)
    with pytest.raises(InputError) as caught:
        load_cluster(["k8s"])
    assert message in str(caught.value)


def test_an_openb_list_from_a_spreadsheet():
    text = "Nodes\nSN;CPU_milli;memory_mib;gpu;model;\nn1;64.000;1.024E+03;2,0;T4;\n"
    (found,) = load_cluster([save("nodes.csv", text.encode("utf-16"))]).nodes
    assert (found.status.allocatable["cpu"], found.status.allocatable["stowplan.io/gpu-milli"]) == ("64000m", "2000")


# ---- scheduler configurations --------------------------------------------------------------------------------------


def config_map(*configurations):
    data = {f"config-{index}.yaml": yaml.safe_dump(each) for index, each in enumerate(configurations)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "packer"}, "data": data}


def beta(version):
    found = yaml.safe_load(yaml.safe_dump(PACKING).replace("/v1\n", f"/{version}\n"))
    found["profiles"][0]["pluginConfig"][0]["args"] |= {
        "apiVersion": found["apiVersion"],
        "kind": "NodeResourcesFitArgs",
    }
    found["profiles"][0]["plugins"] = {"score": {"enabled": [{"name": "SelectorSpread"}]}}
    return found


ACCOUNT = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "packer"}}
CONFIGURATIONS = {
    "utf-16": yaml.safe_dump(PACKING).encode("utf-16"),
    "config map": yaml.safe_dump_all([ACCOUNT, config_map(PACKING)]),
    "list": json.dumps({"kind": "List", "items": [ACCOUNT, config_map(PACKING)]}),
    "appended json": json.dumps(ACCOUNT) + json.dumps(config_map(PACKING)),
    "v1beta3": beta("v1beta3"),
    "v1beta2 in a config map": config_map(beta("v1beta2")),
}


@pytest.mark.parametrize("form", CONFIGURATIONS)
def test_every_command_finds_the_configuration(form):
    path, clean = save("config.yaml", CONFIGURATIONS[form]), save("clean.yaml", PACKING)
    assert "MostAllocated has a weight of 1" in stowplan("profile", "lint", path).stdout
    stowplan("profile", "diff", path, clean)
    converted = stowplan("profile", "convert", path, "--name", "packer")
    assert "MostAllocated" in converted.stdout
    placed = stowplan("simulate", save("cluster.yaml", CLUSTER), "-c", path, "-c", clean, "-o", "json")
    first, second = json.loads(placed.stdout)["configurations"]
    assert first["nodes"] == second["nodes"]
    loaded = simulation(schedulerProfiles={"file": path})
    assert "MostAllocated" in repr(loaded.scheduler)
    for said in (converted.stderr, placed.stderr, "\n".join(loaded.warnings)):
        assert ("upgraded from" in said) == ("SelectorSpread was left out" in said) == ("beta" in form)


@pytest.mark.parametrize("form", CONFIGURATIONS)
def test_plan_finds_it_in_a_directory(form):
    save("change/config.yaml", CONFIGURATIONS[form])
    save("change/values.yaml", "replicaCount: 2\n")
    proposed = ProposedChange(Proposal(files=["change"]), {})
    assert "MostAllocated" in repr(proposed.against(()).scheduler)
    assert any("values.yaml: skipped" in each for each in proposed.warnings)


def test_two_configurations_in_one_file_are_ambiguous():
    with pytest.raises(
        InputError, match=r"holds 2 KubeSchedulerConfigurations \(data\[config-0.yaml\]; data\[config-1"
    ):
        simulation(schedulerProfiles={"file": save("config.yaml", config_map(PACKING, PACKING))})


# ---- Simulations ---------------------------------------------------------------------------------------------------


def test_a_simulation_may_be_utf_16_and_have_plain_numbers():
    types = [{"name": "m5.large", "capacity": {"cpu": 1.5, "memory": 8e9}, "price": 0.096, "spotPrice": 0.035}]
    demand = [visits({"constant": {"value": 0.5}}, cpuPerRequest=0.00001)]
    text = yaml.safe_dump(scene(deployment(), demand=demand, instanceTypes=types, settle=0))
    spec = load_simulation(save("sim.yaml", text.encode("utf-16"))).spec
    assert (spec.instance_types[0].price, spec.demand[0].web.cpu_per_request, spec.settle) == (0.096, 0.00001, 0)


@pytest.mark.parametrize(
    ("content", "settings"),
    [
        ("time;value\r\n0;10\r\n60;20\r\n120;30\r\n", {}),
        ("time;value\n0;10,000\n60;20,000\n120;30,000\n", {"decimalMark": "Comma"}),
        ("t,pod,value\n0,a,10\n0,b,10\n60,a,20\n120,a,20\n", {"equal": "Add"}),
        ("t,pod,value\n0,a,10\n0,b,20\n60,a,20\n120,a,20\n", {"equal": "Last"}),
    ],
)
def test_the_settings_of_a_demand_file_reach_the_reader(content, settings):
    loaded = simulation(demand=[visits({"csv": {"file": save("rps.csv", content), **settings}})])
    assert loaded.loads["visits"].curve.integral(0, 180) == 3600


@pytest.mark.parametrize(
    ("content", "settings"),
    [
        ('"Name","API Name","Instance Memory","On Demand"\n"General large","m5.large","8 GiB","$1.0960 hourly"\n', {}),
        ("type;price\nm5.large;1,096\n", {"decimalMark": "Comma"}),
    ],
)
def test_a_price_list_prices_the_nodes(content, settings):
    group = {"name": "g", "count": 3, "instanceType": "m5.large", "capacity": {"cpu": 2, "memory": "8Gi"}}
    loaded = simulation(cluster={"nodeGroups": [group]}, prices={"file": save("prices.csv", content), **settings})
    assert [offer.price for offer in loaded.node_offers.values()] == [1.096] * 3


def test_a_catalog_may_be_pages_that_were_appended():
    def page(name, **more):
        entry = {"InstanceType": name, "VCpuInfo": {"DefaultVCpus": 2}, "MemoryInfo": {"SizeInMiB": 8192}}
        return json.dumps({"InstanceTypes": [entry], **more})

    path = save("types.json", page("x1.large", NextToken="more") + "\n" + page("x2.large"))
    pool = {"name": "main", "instanceTypes": ["x1.large", "x2.large"]}
    loaded = simulation(instanceTypesFile=path, nodePools=[pool], supply={"karpenter": {}})
    assert [each.name for each in loaded.pools[0].types] == ["x1.large", "x2.large"]


def test_too_fine_a_noise_names_its_field():
    demand = [visits({"diurnal": {"low": 1, "high": 5, "noise": 0.1, "noiseStep": "1ms"}})]
    with pytest.raises(InputError, match=r"series\.diurnal\.noiseStep: "):
        load_simulation(save("sim.yaml", scene(deployment(), demand=demand, duration="240h")))
