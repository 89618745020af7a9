"""Six faults whose Events the real controllers write, from a snapshot with the shipped role to the answer."""

import json
from datetime import datetime, timedelta
from pathlib import Path

import pytest
import yaml

from autoscaling.cosim.engine.scenes import daemon_set, deployment, hpa
from integration.accounts import kubeconfig_of
from integration.control_plane import CONTROLLER_MANAGER, SCHEDULER, ControlPlane
from integration.kubectl import Kubectl
from integration.operator_bench import until
from integration.scheduling_load import create_all, node
from live.peers import Peers
from support.commands import invoke

pytestmark = [pytest.mark.rig, pytest.mark.slow]

ROLE = Path(__file__).parents[2] / "examples/ci/role.yaml"
CAUSES = {
    "shop/large": ("FailedScheduling", "Insufficient cpu"),
    "shop/ledger": ("ProvisioningFailed", '"fast" not found'),
    "shop/mailer": ("FailedCreate", "no PriorityClass with name absent"),
    "capped/batch": ("FailedCreate", "exceeded quota"),
    "strict/agent": ("FailedCreate", "violates PodSecurity"),
    "shop/web": ("FailedGetResourceMetric", "unable to fetch metrics"),
}


def plain(kind, name, namespace="", labels=None, **parts):
    metadata = {"name": name, "labels": labels or {}} | ({"namespace": namespace} if namespace else {})
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, **parts}


def changed(workload, namespace="shop", **pod_spec):
    workload["metadata"]["namespace"] = namespace
    workload["spec"]["template"]["spec"] |= pod_spec
    return workload


def broken_objects():
    claim = {
        "storageClassName": "fast",
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
    }
    return [
        plain("Namespace", "shop"),
        plain("Namespace", "capped"),
        plain("Namespace", "strict", labels={"pod-security.kubernetes.io/enforce": "baseline"}),
        plain("ResourceQuota", "none", "capped", spec={"hard": {"pods": "0"}}),
        plain("PersistentVolumeClaim", "data", "shop", spec=claim),
        deployment("large", resources={"requests": {"cpu": "64"}}),
        changed(deployment("ledger"), volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]),
        changed(deployment("mailer"), priorityClassName="absent"),
        changed(deployment("batch", 0), "capped"),
        changed(daemon_set(), "strict", hostNetwork=True),
        deployment("web"),
        hpa("web"),
    ]


def has_all_events(kubectl):
    events = kubectl.get("events", "-A")["items"]
    return all(
        any(found["reason"] == reason and words in found["message"] for found in events)
        for reason, words in CAUSES.values()
    )


def an_hour_later(path):
    """Date a snapshot an hour ahead, since a fault of a few seconds is no finding."""
    document = json.loads(path.read_text())
    data = document["items"][-1]["data"]
    data["takenAt"] = (datetime.fromisoformat(data["takenAt"]) + timedelta(hours=1)).strftime("%Y-%m-%dT%H:%M:%SZ")
    path.write_text(json.dumps(document))


def test_each_cause_is_quoted_in_the_answer(rig, kwok, tmp_path):
    path = tmp_path / "cluster.json"
    (tmp_path / "objects.yaml").write_text(yaml.safe_dump_all(broken_objects()))
    with (
        ControlPlane(rig, tmp_path, components=(CONTROLLER_MANAGER, SCHEDULER)) as plane,
        Peers(plane, kwok.parent) as peers,
    ):
        kubectl = Kubectl(plane)
        peers.start_kwok()
        create_all(plane, [node("alpha", fake=True)])
        kubectl("apply", "-f", str(ROLE), "-f", "objects.yaml")
        kubectl("create", "serviceaccount", "reader")
        role = yaml.safe_load(ROLE.read_text())["metadata"]["name"]
        kubectl("create", "clusterrolebinding", "reader", f"--clusterrole={role}", "--serviceaccount=default:reader")
        until(lambda: kubectl.get("quota", "none", "-n", "capped")["status"], "the quota is in force")
        kubectl("scale", "-n", "capped", "deployment/batch", "--replicas=1")
        until(lambda: has_all_events(kubectl), "the controllers have written their Events")
        taken = invoke("snapshot", "--kubeconfig", kubeconfig_of(plane, "reader", "default", tmp_path), path)
    assert "warning" not in taken.stderr
    an_hour_later(path)
    arguments = ("--no-replay", "--snapshot", path, "-j1", "--no-report", "--results", tmp_path / "out", "-o", "json")
    findings = json.loads(invoke("plan", *arguments).stdout)["candidates"][0]["findings"]
    quotes = {
        name.partition(" ")[2]: found["quote"] for found in findings if found["quote"] for name in found["objects"]
    }
    assert {
        name: words in str(quotes.get(name, {}).get("text")) for name, (_, words) in CAUSES.items()
    } == dict.fromkeys(CAUSES, True)
