"""`stowplan plan` with nothing but a kubeconfig: the real API server, and nginx and Prometheus behind its proxy."""

import json
from contextlib import ExitStack, closing

import pytest
import yaml

from integration.control_plane import ControlPlane
from integration.kube_api import sure
from integration.service_proxy import add_service, forwarding_to
from support.commands import invoke
from support.prometheus import behind_nginx, serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, hpa

pytestmark = [pytest.mark.rig, pytest.mark.slow]


def plan(kubeconfig, results, *arguments, code=0):
    command = ["plan", "--kubeconfig", kubeconfig, "--results", results, *arguments]
    return invoke(*command, "--seeds", "1", "--no-report", "-o", "json", code=code)


def test_prometheus_is_found_and_read_through_the_api_server(rig, tmp_path):
    cluster = RecordedCluster(900)
    cluster.node("node-0")
    cluster.workload("web", [Life()] * 4, 1.3)
    cluster.add(hpa("web"))
    for number in range(30):
        cluster.job(f"refresh-prices-{29460000 + number}", 20 * number, 100, cores=0.01)
    with ExitStack() as stack:
        url = stack.enter_context(serving(cluster.write(tmp_path)[1], tmp_path / "prometheus"))
        url = stack.enter_context(behind_nginx(url, tmp_path / "nginx"))
        with forwarding_to(url):
            plane = stack.enter_context(ControlPlane(rig, tmp_path / "plane", components=()))
        api = stack.enter_context(closing(plane.api))
        sure(api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}))
        for each in cluster.objects:
            if each["kind"] in {"Node", "Deployment", "HorizontalPodAutoscaler"}:
                made = sure(api.create(each))
                if each["kind"] == "Node":
                    sure(api.patch(made, {"spec": {"taints": None}}))

        without = plan(plane.kubeconfig, tmp_path / "without")
        assert "no Prometheus was found" in without.stderr
        assert json.loads(without.stdout).get("backtest") is None

        add_service(api, "down", {"app": "prometheus-server"}, has_pod=False)
        down = plan(plane.kubeconfig, tmp_path / "down", *cluster.window, code=1)
        assert "Service default/down:9090: HTTP 503 (no endpoints available" in down.stderr

        add_service(api, "up", {"app": "kube-prometheus-stack-prometheus"})
        done = plan(plane.kubeconfig, tmp_path / "out", *cluster.window)
        totals = {each["name"]: each for each in json.loads(done.stdout)["backtest"]["totals"]}
        assert (totals["replicaHours"]["recorded"], totals["replicaHours"]["predicted"]) == (1, 1)
        assert '"POST ' not in (tmp_path / "nginx/access.log").read_text()
        assert not any(plane.token.encode() in each.read_bytes() for each in (tmp_path / "out").rglob("*.*"))

        config = yaml.safe_load(plane.kubeconfig.read_text())
        account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "reader", "namespace": "default"}}
        sure(api.create(account))
        path = "/api/v1/namespaces/default/serviceaccounts/reader/token"
        config["users"][0]["user"] = {"token": sure(api.request("POST", path, {"spec": {}}))["status"]["token"]}
        limited = plane.kubeconfig.with_name("limited")
        limited.write_text(json.dumps(config))
        more = ["--snapshot", tmp_path / "cluster.json", "--prometheus-service", "default/up:9090", *cluster.window]
        refused = plan(limited, tmp_path / "refused", *more, code=1)
        assert "RBAC permission to get services/proxy in default" in refused.stderr
