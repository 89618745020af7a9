"""`stowplan plan` predicts what a SchedulerProfile, an HPA and a NodePool together do on a real control plane."""

import json
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from integration.control_plane import API_SERVER, CONTROLLER_MANAGER
from integration.kube_api import sure
from integration.pool_bench import pool_bench, pool_manifest
from live.peers import aggregation, make_certificates
from scaling.load import cpu_load, load
from support.processes import CLI, environment

pytestmark = [pytest.mark.rig, pytest.mark.slow]

CORES = 5.1
"""At 50% of 1500m, this takes 7 replicas: 6 or 8 would be outside the HPA's tolerance."""
META = {"name": "web", "namespace": "default"}
PROFILE = {
    "apiVersion": "stowplan.io/v1alpha1",
    "kind": "SchedulerProfile",
    "metadata": {"name": "packer"},
    "spec": {
        "schedulerName": "packer",
        "pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}],
    },
}


def web(scheduler):
    container = {"name": "web", "image": "web", "resources": {"requests": {"cpu": "1500m"}}}
    pod = {"schedulerName": scheduler, "terminationGracePeriodSeconds": 1, "containers": [container]}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod}
    spec = {"strategy": {"type": "Recreate"}, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": META, "spec": spec}


def hpa(most):
    cpu = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}
    spec = {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "minReplicas": 2,
        "maxReplicas": most,
        "metrics": [{"type": "Resource", "resource": cpu}],
        "behavior": {"scaleDown": {"stabilizationWindowSeconds": 5}},
    }
    return {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": META, "spec": spec}


def pool(most):
    return pool_manifest("general", mode="Kwok", min=2, max=most)


def written(path, *objects):
    path.write_text(yaml.safe_dump_all(objects))
    return str(path)


def predicted(bench, change):
    """The replicas, the ready ones, the nodes and the cost per hour at the end of the proposed run."""
    results = change.removesuffix(".yaml")
    command = [sys.executable, "-c", CLI, "plan", "--kubeconfig", bench.plane.kubeconfig, "--no-prometheus"]
    command += ["-f", change, "--results", results, "--seeds", "1", "-j", "1", "--no-report"]
    done = subprocess.run(command, capture_output=True, text=True, env=environment(), check=False)
    assert done.returncode == 0, done.stderr
    (summary,) = Path(results).glob("runs/proposed/**/summary.json")
    report = json.loads(summary.read_text())
    (workload,), (nodes,) = report["workloads"], report["pools"]
    cost = round(report["cost"]["hourly"]["final"], 2)
    return workload["replicas"]["final"], workload["ready"]["final"], nodes["nodes"]["final"], cost


def observed(bench):
    deployment, status = sure(bench.api.read(web(""))), bench.pools.status("general")
    is_rolled_out = deployment["status"].get("updatedReplicas") == deployment["spec"]["replicas"]
    ready = deployment["status"].get("readyReplicas", 0) * is_rolled_out
    return deployment["spec"]["replicas"], ready, status.get("nodes"), float(status.get("costPerHour", 0))


def is_measured(bench):
    """Whether the HPA's status shows the whole load, which is all that a plan without history knows of it."""
    metrics = sure(bench.api.read(hpa(2))).get("status", {}).get("currentMetrics") or [{}]
    return metrics[0].get("resource", {}).get("current", {}).get("averageUtilization") in {169, 170}


@pytest.mark.further_case
def test_a_profile_an_hpa_and_a_pool_do_what_was_planned(rig, kwok, metrics_server, repository, tmp_path):
    certificates = make_certificates(tmp_path / "certificates")
    flags = {API_SERVER: aggregation(certificates), CONTROLLER_MANAGER: ("--horizontal-pod-autoscaler-sync-period=2s",)}
    with ExitStack() as stack:
        bench = stack.enter_context(pool_bench(rig, kwok, repository, tmp_path / "plane", flags, certificates))
        operator = stack.enter_context(bench.operator(tmp_path))
        operator.patience = 240
        bench.peers.start_metrics_server(resolution="10s")
        now = written(tmp_path / "now.yaml", pool(3), web("default-scheduler"), hpa(2), load(CORES, 0))
        bench.kubectl("apply", "--filename", now)
        operator.until(lambda: observed(bench) == (2, 2, 2, 0.4), "two replicas run on two nodes")
        stack.enter_context(cpu_load(bench.plane, bench.peers))
        operator.until(lambda: is_measured(bench), "the HPA has measured the load")

        # Without its manifest, the pool is the cluster's: it stops at three nodes.
        assert predicted(bench, written(tmp_path / "two.yaml", PROFILE, web("packer"), hpa(10)))[1:] == (6, 3, 0.6)
        change = written(tmp_path / "three.yaml", PROFILE, web("packer"), hpa(10), pool(6))
        prediction = predicted(bench, change)
        assert prediction == (7, 7, 4, 0.8)

        bench.kubectl("apply", "--filename", change)
        operator.until(lambda: observed(bench) == prediction, f"the cluster is at {prediction}")
        assert {each["spec"]["schedulerName"] for each in bench.api.all("v1", "Pod", "default")} == {"packer"}
