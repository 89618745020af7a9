"""`stowplan snapshot` on a real control plane with Karpenter's kinds, and runs of what it writes."""

import gzip
import json
from collections import Counter

import pytest
import yaml
from click.testing import CliRunner

from autoscaling.cosim.engine.scenes import daemon_set, deployment, hpa, play, stateful_set
from autoscaling.cosim.loading.pools.objects import node_class, node_pool
from gitops.definitions import wait_established
from integration.accounts import kubeconfig_of
from integration.control_plane import CONTROLLER_MANAGER, SCHEDULER, ControlPlane, free_ports
from integration.crds import schemaless
from integration.kubectl import Kubectl
from integration.operator_bench import until
from integration.scheduling_load import create_all, node
from live.peers import Peers
from stowplan_operator.cli import cli
from stowplan_operator.sources.snapshot import listing
from stowplan_operator.sources.snapshot.writing import OPENING

pytestmark = [pytest.mark.rig, pytest.mark.slow]

SECRET = "hunter2"


@pytest.fixture(scope="module")
def plane(rig, kwok, tmp_path_factory):
    """Two nodes with a Deployment after a rollout, a StatefulSet, a DaemonSet, a Secret and a Karpenter NodePool."""
    folder = tmp_path_factory.mktemp("snapshot")
    karpenter = [node_pool(name="general-purpose"), node_class()]
    definitions = [schemaless(each["apiVersion"], each["kind"], "Cluster") for each in karpenter]
    (folder / "crds.yaml").write_text(yaml.safe_dump_all(definitions))
    objects = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}},
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}, "stringData": {"password": SECRET}},
        deployment("storefront", 3, env=[{"name": "PASSWORD", "value": SECRET}]),
        stateful_set("ledger", 2),
        daemon_set(),
        hpa("storefront"),
        *karpenter,
    ]
    (folder / "objects.yaml").write_text(yaml.safe_dump_all(objects))
    with (
        ControlPlane(rig, folder, components=(CONTROLLER_MANAGER, SCHEDULER)) as plane,
        Peers(plane, kwok.parent) as peers,
    ):
        kubectl = Kubectl(plane)
        peers.start_kwok()
        create_all(plane, [node(name, cpu="16", memory="64Gi", fake=True) for name in ("alpha", "bravo")])
        kubectl("apply", "--server-side", "-f", "crds.yaml")
        wait_established(kubectl)
        kubectl("apply", "-f", "objects.yaml")
        kubectl("set", "env", "-n", "shop", "deployment/storefront", "VERSION=2")
        for name in ("deployment/storefront", "statefulset/ledger", "daemonset/agent"):
            kubectl("rollout", "status", "-n", "shop", "--timeout=55s", name)
        until(lambda: len(kubectl.get("pods", "-n", "shop", "-l", "app=storefront")["items"]) == 3, "old pods are gone")
        yield plane


def snapshot(kubeconfig, *arguments):
    return CliRunner().invoke(cli, ["snapshot", "--kubeconfig", str(kubeconfig), *map(str, arguments)])


def run_of(path):
    head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "now"}}
    spec = {"duration": "5m", "cluster": {"snapshot": path.name}, "supply": {"none": {}}}
    return play(path.parent, {**head, "spec": spec}).report


def test_it_writes_every_kind_page_by_page_and_no_secret(plane, tmp_path, monkeypatch):
    monkeypatch.setattr(listing, "PAGE_SIZE", 2)
    result = snapshot(plane.kubeconfig, path := tmp_path / "cluster.json.gz")
    assert result.exit_code == 0, result.output
    text = gzip.decompress(path.read_bytes()).decode()
    kinds = Counter(each["kind"] for each in json.loads(text)["items"])
    expected = {"Node": 2, "Pod": 7, "ReplicaSet": 1, "HorizontalPodAutoscaler": 1, "NodePool": 1, "EC2NodeClass": 1}
    assert {kind: kinds[kind] for kind in expected} == expected
    assert [word for word in (SECRET, "managedFields", '"Secret"') if word in text] == []
    assert "scaledobjects.keda.sh" not in result.stderr
    report = run_of(path)
    assert (report.scheduling.scheduled, sum(each.ready.final for each in report.workloads)) == (0, 7)


def test_an_anonymized_snapshot_has_no_name_and_runs_the_same(plane, tmp_path):
    path = tmp_path / "cluster.json"
    assert snapshot(plane.kubeconfig, path, "--anonymize").exit_code == 0
    text = path.read_text()
    assert [word for word in ("shop", "storefront", "ledger", "alpha", "general-purpose") if f'"{word}' in text] == []
    report = run_of(path)
    assert (report.scheduling.scheduled, sorted(each.ready.final for each in report.workloads)) == (0, [2, 2, 3])


def test_a_forbidden_kind_is_a_warning_of_the_snapshot_and_of_its_runs(plane, tmp_path):
    kubectl = Kubectl(plane)
    kubectl("create", "serviceaccount", "viewer")
    kubeconfig = kubeconfig_of(plane, "viewer", "default", tmp_path)
    refused = snapshot(kubeconfig, path := tmp_path / "cluster.json")
    assert refused.exit_code == 1
    assert "RBAC forbids listing pods and nodes" in refused.stderr
    assert list(tmp_path.glob("cluster.*")) == []

    resources = "pods,nodes,deployments,replicasets,statefulsets,daemonsets"
    kubectl("create", "clusterrole", "viewer", "--verb=list", f"--resource={resources}")
    kubectl("create", "clusterrolebinding", "viewer", "--clusterrole=viewer", "--serviceaccount=default:viewer")
    while plane.kubectl("auth", "can-i", "list", "pods", "--as=system:serviceaccount:default:viewer").returncode:
        pass
    result = snapshot(kubeconfig, path)
    assert result.exit_code == 0, result.output
    (forbidden,) = (line for line in result.stderr.splitlines() if "RBAC forbids" in line and "events" not in line)
    assert "nodepools.karpenter.sh" in forbidden
    assert "keda" not in forbidden
    assert any("poddisruptionbudgets.policy" in each for each in run_of(path).warnings)


@pytest.mark.parametrize("fault", ["token", "port"])
def test_a_cluster_that_cannot_be_read_is_one_line_and_the_old_file_stays(plane, tmp_path, fault):
    old, new = (plane.token, SECRET) if fault == "token" else (f":{plane.port}", f":{free_ports(1)[0]}")
    (kubeconfig := tmp_path / "kubeconfig").write_text(plane.kubeconfig.read_text().replace(old, new))
    (path := tmp_path / "cluster.json").write_bytes(OPENING)
    result = snapshot(kubeconfig, path)
    assert (result.exit_code, path.read_bytes(), list(tmp_path.glob("*.part"))) == (1, OPENING, [])
    assert ("HTTP 401" if fault == "token" else "cannot be reached: Connection refused") in result.stderr
    assert SECRET not in result.output
