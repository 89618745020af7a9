"""What a workload kind or a cloud is stands in its record, and nowhere else."""

import ast
import json
import os
import re
import subprocess
import sys

import pytest
import yaml

from stowplan_autoscaling.cosim.results.report import Finding, FixEdit
from stowplan_autoscaling.inputs.ecosystem.clouds import CLOUDS, cloud_of, group_labels, group_of
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames, converted_among
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import traits_of
from stowplan_autoscaling.inputs.keys import CONVERTED
from support.priced_clusters import grouped, write_catalog

OF_UPSTREAM = {"node_autoscaler_settings.py", "similar_groups.py"}
"""These copy the Cluster Autoscaler's lists of labels, and follow its source."""


def strings_in(path):
    """Return the string literals of a module, without its docstrings."""
    nodes = list(ast.walk(ast.parse(path.read_text(encoding="utf-8"))))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    literals = (node.value for node in nodes if isinstance(node, ast.Constant) and node not in docstrings)
    return [value for value in literals if isinstance(value, str)]


def mentions(path, words):
    """Return whether a module's text has one of the words, even in a literal that is split. Parsing takes longer."""
    text = re.sub(r'"\s+[fr]*"', "", path.read_text(encoding="utf-8"))
    return any(word in text for word in words)


@pytest.mark.slow
def test_no_other_package_names_a_converted_kind_or_recognizes_a_cloud(repository):
    labels = [*group_labels(), *(traits_of(kind).revision_label for kind in CONVERTED)]
    labels += [key for cloud in CLOUDS for key, _ in cloud.spot_labels]
    words = {*CONVERTED, *labels, *(cloud.id_prefix for cloud in CLOUDS)}
    qualified = [label for label in labels if "/" in label]
    found = [
        f"{path.name}: {text}"
        for package in ("autoscaling", "operator")
        for path in (repository / package).rglob("*.py")
        if "ecosystem" not in path.parts and path.name not in OF_UPSTREAM and mentions(path, words)
        for text in strings_in(path)
        if text.strip() in words or any(label in text for label in qualified)
    ]
    assert found == []


@pytest.mark.parametrize(
    ("labels", "provider_id", "cloud", "group"),
    [
        ({"kops.k8s.io/instancegroup": "a"}, "aws:///a/i-1", "aws", "a"),
        ({"alpha.eksctl.io/nodegroup-name": "a"}, "", "aws", "a"),
        ({"cloud.google.com/gke-nodepool": "a"}, "", "gcp", "a"),
        ({"agentpool": "a"}, "azure:///subscriptions/1", "azure", "a"),
        ({"topology.ebs.csi.aws.com/zone": "a"}, "digitalocean://1", "digitalocean", ""),
        ({"kops.k8s.io/instancegroup": "a", "notazure.com/x": "y"}, "kind://docker/a", "", "a"),
    ],
)
def test_a_node_s_id_names_its_cloud_and_otherwise_its_labels_do(labels, provider_id, cloud, group):
    assert (cloud_of(labels, provider_id).name, group_of(labels)) == (cloud, group)


def test_a_view_has_the_real_names_in_keys_and_values_but_of_no_namesake():
    stored = {"Deployment shop/web": ("Deployment shop/web-2", "StatefulSet shop/web", 1.5, "Deployment shop/web.")}
    assert RealNames(converted_among([("Rollout", "shop/web"), ("Deployment", "shop/web-2")])).view(stored) == {
        "Rollout shop/web": ("Deployment shop/web-2", "StatefulSet shop/web", 1.5, "Rollout shop/web.")
    }


def test_the_edit_of_a_fix_keeps_the_deployment_that_has_a_rollout_s_name():
    edit = FixEdit(object="Deployment shop/web", key="cpu", value="1")
    names = RealNames(converted_among([("Rollout", "shop/web"), ("Deployment", "shop/web")]))
    shown = names.view(Finding(objects=("Deployment shop/web",), edits=(edit,)))
    assert (shown.objects, shown.edits) == (("Rollout shop/web",), (edit,))


@pytest.fixture
def made_up(tmp_path, repository):
    """Return a function that runs a command on a cluster of the cloud Nimbus, which has the Flock shop/web."""
    cluster = grouped([("work", 2, 2, 2)], "nimbus.example/pool", None).deployment("web", 1)
    for node in cluster.of("Node"):
        node.setdefault("spec", {})["providerID"] = "nimbus://1"
    flock = cluster.of("Deployment")[0]
    flock |= {"apiVersion": "birds.example/v1", "kind": "Flock"}
    flock["spec"]["secretSauce"] = "hunter2"
    cluster.of("ReplicaSet")[0]["metadata"]["ownerReferences"][0] |= {"apiVersion": "birds.example/v1", "kind": "Flock"}
    cluster.write(tmp_path)
    write_catalog(tmp_path)
    inputs = ["--snapshot=cluster.json", "--no-prometheus", "--catalog=types.csv", "-j1", "--results=out"]

    def run(*arguments):
        command = [sys.executable, "-m", "support.made_up", *arguments, *inputs]
        environment = {**os.environ, "PYTHONPATH": str(repository / "tests")}
        done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
        return " ".join((done.stdout + done.stderr).split())

    return run


@pytest.mark.slow
@pytest.mark.further_case
def test_a_new_kind_and_cloud_get_through_snapshot_set_and_patch(made_up, tmp_path):
    said = made_up("plan", "--seeds=1", "--set=fl/web:cpu=400m", "--set=nodepool/work:max=3")
    assert "Flock shop/web requests.cpu" in said
    page = (tmp_path / "out/report.html").read_text()
    assert "Flock shop/web" in page
    assert "Deployment shop/web" not in said + page
    results = [path.read_text(errors="replace") for path in (tmp_path / "out").rglob("*") if path.is_file()]
    assert not any("hunter2" in text for text in results)
    assert json.loads((tmp_path / "out/comparison.json").read_text())["rollouts"] == ["Flock shop/web"]
    (patch,) = (tmp_path / "out/patches/proposed").glob("flock*")
    assert "400m" in [operation.get("value") for operation in yaml.safe_load(patch.read_text())]
    assert "Give work max 3 in the tool" in (tmp_path / "out/patches/proposed/node-groups.sh").read_text()


@pytest.mark.slow
def test_a_drill_knows_the_new_kind_s_traits_and_the_new_service_s_limits(made_up, tmp_path):
    said = made_up("drill", "node", "upgrade", "--no-report", "--details")
    assert "Flock shop/web" in said
    assert "Deployment shop/web" not in said
    assert "after which NKS by default stops the upgrade" in said
    assert "Fix Run at least 2 replicas" in said
    assert list((tmp_path / "out/patches").rglob("flock*"))


@pytest.mark.slow
def test_migrate_refuses_a_cloud_without_a_known_provider_of_karpenter(made_up):
    assert "node group work runs on Nimbus" in made_up("plan", "--migrate", "karpenter")
