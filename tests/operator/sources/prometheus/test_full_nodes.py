"""Nodes whose CPU was full, from a real Prometheus to the answer."""

import json

import numpy as np
import pytest

from support.commands import invoke
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container

pytestmark = pytest.mark.slow


def add(cluster, name, node, request, cores, minutes=20):
    """Add a pod that uses `cores` from the tenth minute on, and otherwise a tenth of a core."""

    def load(times):
        return np.where((times >= 600) & (times < 600 + 60 * minutes), cores, 0.1)

    cluster.workload(name, [Life(node=node)], load, containers=[container(cpu=str(request))])
    # A restart must not move the pod to the node of another test.
    for value in cluster.objects[-3:]:
        pod = value["spec"].get("template", value)
        pod["spec"]["nodeSelector"] = {"kubernetes.io/hostname": node}
    labels = {"namespace": NAMESPACE, "pod": f"{name}-abc-0"}
    cluster.series("kube_pod_info", 1, node=node, **labels)
    cluster.series("kube_pod_container_resource_requests", request, container="app", resource="cpu", **labels)


@pytest.fixture(scope="module")
def recording(tmp_path_factory):
    folder, cluster = tmp_path_factory.mktemp("full-nodes"), RecordedCluster(3600)
    for node, request, cores, minutes in (
        ("full", 1.5, 7, 20),
        ("at-84-percent", 1, 5.7, 20),
        ("burst", 1, 7, 6),
        ("within-requests", 7, 7, 20),
    ):
        cluster.node(node)
        add(cluster, f"big-{node}", node, request, cores, minutes)
        add(cluster, f"small-{node}", node, 1, 1, minutes)
    cluster.node("alone")
    add(cluster, "lonely", "alone", 1, 8)
    dump, history = cluster.write(folder)
    with serving(history, folder / "prometheus") as url:
        invoke("snapshot", f"--snapshot={dump}", f"--prometheus-url={url}", *cluster.window, folder / "r.stowplan")
    return folder / "r.stowplan"


def plan(recording, results, *options):
    common = f"--snapshot={recording}", f"--results={results}", "--no-report", "-j1", "--seeds=1", "-q"
    return " ".join(invoke("plan", *common, *options).stdout.split())


def test_only_a_node_that_pods_filled_above_their_requests_is_named(recording, tmp_path):
    answer = plan(recording, tmp_path)
    assert answer.startswith("Node full had no CPU left for 20 min")
    assert "Deployment shop/big-full used more CPU than they request, by 5.5 cores" in answer
    findings = json.loads((tmp_path / "comparison.json").read_text())["candidates"][0]["findings"]
    assert {found["code"]: found["objects"] for found in findings if found["code"].endswith("-node")} == {
        "recorded-full-node": ["Deployment shop/big-full"],
        "recorded-busy-node": ["Deployment shop/lonely"],
    }


@pytest.mark.parametrize(
    ("setting", "start", "has_doubt"),
    [
        ("big-full:cpu=500m", "Not evaluated: pods of Deployment shop/big-full ran on a node with no CPU left", False),
        ("big-full:cpu=2", "No harm found", True),
        ("big-full:memory=200Mi", "No harm found", True),
        ("small-burst:cpu=900m", "No harm found", False),
    ],
)
def test_only_a_cut_of_the_cpu_of_such_pods_is_not_evaluated(recording, tmp_path, setting, start, has_doubt):
    answer = plan(recording, tmp_path, f"--set=deploy/{setting}")
    assert answer.startswith(start)
    assert ("The cost assumes the usage on a full node" in answer) == has_doubt
