"""What the API server's admission does to real pods reaches the answers, and what Kubernetes always adds does not."""

import json

import pytest
import yaml

from autoscaling.cosim.engine.scenes import daemon_set, deployment, stateful_set
from integration.control_plane import API_SERVER, CONTROLLER_MANAGER, SCHEDULER, ControlPlane
from integration.kubectl import Kubectl
from integration.scheduling_load import create_all, node
from live.peers import Peers
from stowplan_autoscaling.cosim.loading.load import load_simulation
from support.admitted_pods import TAINT, merged, spread
from support.commands import invoke

pytestmark = [pytest.mark.rig, pytest.mark.slow]

PLUGINS = "PodNodeSelector,PodTolerationRestriction"
OF_PAY = {
    "scheduler.alpha.kubernetes.io/node-selector": "team=pay",
    "scheduler.alpha.kubernetes.io/defaultTolerations": json.dumps([TAINT]),
}


def objects():
    by_revision = spread("web", "ScheduleAnyway", matchLabelKeys=["pod-template-hash"])
    web = merged(
        deployment("web", 2), {"spec": {"template": merged(by_revision, {"spec": {"runtimeClassName": "runc"}})}}
    )
    runtime = {"handler": "runc", "scheduling": {"nodeSelector": {"team": "shop"}}}
    default = {"value": 5, "globalDefault": True}
    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}},
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "pay", "annotations": OF_PAY}},
        {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "runc"}, **runtime},
        {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "usual"}, **default},
        web,
        stateful_set("store", 2),
        daemon_set(),
        merged(deployment("ledger", 2), {"metadata": {"namespace": "pay"}}),
    ]


def test_the_selector_of_a_namespace_limits_the_replicas_as_in_the_real_cluster(rig, kwok, tmp_path):
    (tmp_path / "objects.yaml").write_text(yaml.safe_dump_all(objects()))
    flags = {API_SERVER: ["--enable-admission-plugins", PLUGINS]}
    with (
        ControlPlane(rig, tmp_path, components=(CONTROLLER_MANAGER, SCHEDULER), flags=flags) as plane,
        Peers(plane, kwok.parent) as peers,
    ):
        kubectl = Kubectl(plane)
        peers.start_kwok()
        large = node("alpha", cpu="32", memory="64Gi", labels={"team": "shop"}, fake=True)
        create_all(plane, [large, node("bravo", cpu="4", labels={"team": "pay"}, taints=[TAINT], fake=True)])
        kubectl("apply", "-f", "objects.yaml")
        for name in ("deployment/web", "statefulset/store", "daemonset/agent"):
            kubectl("rollout", "status", "-n", "shop", "--timeout=55s", name)
        kubectl("rollout", "status", "-n", "pay", "--timeout=55s", "deployment/ledger")
        invoke("snapshot", "--kubeconfig", plane.kubeconfig, tmp_path / "cluster.json")
        kubectl("scale", "-n", "pay", "deployment/ledger", "--replicas=5")
        kubectl("wait", "-n", "pay", "deployment/ledger", "--for=jsonpath={.status.readyReplicas}=4", "--timeout=55s")
        kubectl("wait", "-n", "pay", "deployment/ledger", "--for=jsonpath={.status.replicas}=5", "--timeout=55s")
        assert [bool(pod["spec"].get("nodeName")) for pod in kubectl.get("pods", "-n", "pay")["items"]].count(
            False
        ) == 1

    def planned(replicas, code):
        source = ["--snapshot", tmp_path / "cluster.json", "--no-prometheus", "--results", tmp_path / "out"]
        options = ["--quick", "--seeds", 1, "-j1", "--no-report", "--fail-on", "harm,not-evaluated"]
        return invoke("plan", *source, *options, "--set", f"deploy/pay/ledger:replicas={replicas}", code=code).stdout

    assert planned(4, code=0).startswith("No harm found")
    text = " ".join(planned(5, code=3).split())
    assert text.startswith("Harm: Deployment pay/ledger")
    assert "Admission adds the nodeSelector team=pay to the pods of Deployment pay/ledger" in text
    added = load_simulation(str(tmp_path / "out/simulation.yaml")).added_rules
    assert {name: [rule.name for rule in rules] for name, rules in added.items()} == {
        "Deployment pay/ledger": ["nodeSelector team", "toleration team"]
    }
