"""Helpers for a node pool in mode Scale on a real control plane."""

from __future__ import annotations

from integration.cluster_api import API_VERSION, FLEET
from integration.kube_api import sure

SCALE = "machinedeployments.cluster.x-k8s.io"


def run(bench, name, replicas, cpu="1500m"):
    """A Deployment whose pods need nodes labelled team=NAME; two of them fill a node."""
    labels = {"app": name}
    container = {"name": "app", "image": "app", "resources": {"requests": {"cpu": cpu}}}
    template = {"metadata": {"labels": labels}, "spec": {"nodeSelector": {"team": name}, "containers": [container]}}
    manifest = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "default", "name": name}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    if not bench.api.create({**manifest, "spec": spec}).is_success:
        sure(bench.api.patch(manifest, {"spec": spec}))


def pods(bench, name):
    return sure(bench.api.request("GET", f"/api/v1/namespaces/default/pods?labelSelector=app={name}"))["items"]


def cordoned(bench, name):
    found = sure(bench.api.request("GET", f"/api/v1/nodes?labelSelector=team={name}"))["items"]
    return [each["metadata"]["name"] for each in found if each["spec"].get("unschedulable")]


def target(name):
    return {"apiVersion": API_VERSION, "kind": "MachineDeployment", "namespace": FLEET, "name": name}


def wait_for_scans(operator, count=2):
    goal = operator.metric("stowplan_pool_scan_duration_seconds_count") + count
    operator.until(lambda: operator.metric("stowplan_pool_scan_duration_seconds_count") >= goal, "it has scanned")
