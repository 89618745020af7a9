"""The backtest on real parts: HPA, scheduler, Karpenter with kwok nodes, kube-state-metrics and Prometheus.

    PYTHONPATH=tests python tests/live/plan_backtest.py [--results DIR]

A driver plays 40 minutes of load. Then `stowplan plan`, given only the kubeconfig, must find Prometheus through the API
server's proxy and reproduce the node-hours within 5 %. Exit codes: 0 it did, 1 it did not.
"""

import argparse
import json
import math
import subprocess
import sys
import time
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from conftest import REPOSITORY, build_folder
from integration.control_plane import CONTROLLER_MANAGER, HOST, SCHEDULER, ControlPlane, free_ports
from integration.kube_api import ANYTHING, sure
from integration.service_proxy import add_service, forwarding_to
from live.peers import Peers, aggregation, make_certificates
from live.prediction import manifests, write_catalogue
from live.run import fresh
from support.processes import CLI, environment
from support.prometheus import serving

WARM_UP = 360
HISTORY = 2400
TOLERANCE = 0.05

_METRICS_PATH = "metrics.k8s.io/resource-metrics-path"
_SHARE = "stowplan.io/cpu-per-pod"


def demand_at(seconds):
    """Cores in all: two waves between 4 and 16."""
    return 10 - 6 * math.cos(4 * math.pi * max(seconds - WARM_UP, 0) / HISTORY)


def objects():
    """Pods of one core, and nodes of four cores, so that nodes follow the replicas."""
    node_class, pool = manifests("nodepool.yaml")
    pool["spec"]["template"]["spec"]["requirements"][-1] |= {"operator": "In", "values": ["4"]}
    pool["spec"]["disruption"]["consolidateAfter"] = "30s"
    deployment, autoscaler = manifests("web.yaml")
    deployment["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "1"
    autoscaler["spec"]["maxReplicas"] = 60
    return [node_class, pool], [deployment, autoscaler]


def prometheus_config(folder, authority, state_port):
    """Kubelets are in a file, which the driver rewrites as nodes come and go."""
    files = [{"files": [str(folder / "kubelets.json")], "refresh_interval": "5s"}]
    jobs = [
        {"job_name": "kube-state-metrics", "static_configs": [{"targets": [f"{HOST}:{state_port}"]}]},
        {"job_name": "kubelet", "scheme": "https", "tls_config": {"ca_file": str(authority)}, "file_sd_configs": files},
    ]
    return json.dumps({"global": {"scrape_interval": "15s"}, "scrape_configs": jobs})


def drive(api, peers, folder):
    """Divides the demand among the running pods once a second; see hpa_step.py for why kubelets are read so often."""
    begun, names = time.monotonic(), None
    with closing(peers.kubelets) as kubelets:
        while (seconds := time.monotonic() - begun) < WARM_UP + HISTORY + 60:
            running = sum(each["status"].get("phase") == "Running" for each in api.all("v1", "Pod", "default"))
            share = f"{round(demand_at(seconds) / max(running, 1) * 1000)}m"
            nodes = sure(api.request("GET", "/api/v1/nodes"))["items"]
            paths = {
                each["metadata"]["name"]: f"/metrics/nodes/{each['metadata']['name']}/metrics/resource"
                for each in nodes
            }
            for each in nodes:
                meta = each["metadata"]
                # A node may go at any moment.
                with suppress(OSError):
                    kubelets.request("GET", paths[meta["name"]], accept=ANYTHING)
                if (meta.get("annotations") or {}).get(_SHARE) != share:
                    change = {"metadata": {"annotations": {_SHARE: share, _METRICS_PATH: paths[meta["name"]]}}}
                    api.patch({"apiVersion": "v1", "kind": "Node", "metadata": meta}, change)
            if names != set(paths):
                names, address = set(paths), f"{HOST}:{peers.kubelet_port}"
                targets = [
                    {"targets": [address], "labels": {"node": name, "__metrics_path__": path}}
                    for name, path in paths.items()
                ]
                (folder / "kubelets.part").write_text(json.dumps(targets))
                (folder / "kubelets.part").replace(folder / "kubelets.json")
            time.sleep(1)


def backtest(folder):
    """The totals of plan's backtest, by name."""
    programs, certificates = build_folder(), make_certificates(folder / "certificates")
    (state_port,) = free_ports(1)
    config = prometheus_config(folder, certificates.kubelets.certificate, state_port)
    components, flags = (CONTROLLER_MANAGER, SCHEDULER), {"kube-apiserver": aggregation(certificates)}
    pools, workload = objects()
    with ExitStack() as stack:
        url = stack.enter_context(serving(None, folder / "prometheus", config=config))
        with forwarding_to(url):
            plane = stack.enter_context(
                ControlPlane(programs / "rig", folder / "control-plane", components=components, flags=flags)
            )
        peers = stack.enter_context(Peers(plane, programs, certificates))
        api = stack.enter_context(closing(plane.api))
        peers.start_kwok()
        peers.start_karpenter(pools)
        for each in workload:
            sure(api.create(each))
        peers.start_kube_state_metrics(state_port)
        peers.start_metrics_server()
        drive(api, peers, folder)
        add_service(api, "prometheus", {"app": "prometheus-server"})
        write_catalogue(folder / "catalog.json")
        arguments = ["plan", "--kubeconfig", plane.kubeconfig, "--history", f"{HISTORY}s", "-o", "json"]
        arguments += ["--catalog", folder / "catalog.json", "--results", folder / "plan"]
        done = subprocess.run(
            [sys.executable, "-c", CLI, *arguments], stdout=subprocess.PIPE, env=environment(), check=True
        )
    return {each["name"]: each for each in json.loads(done.stdout)["backtest"]["totals"]}


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--results", type=Path, default=REPOSITORY / "build" / "live")
    totals = backtest(fresh(parser.parse_args().results.absolute() / "plan"))
    for figure in totals.values():
        print(f"{figure['title']}: recorded {figure['recorded']:.2f}, predicted {figure['predicted']:.2f}")
    sys.exit(abs(totals["nodeHours"]["error"]) > TOLERANCE)
