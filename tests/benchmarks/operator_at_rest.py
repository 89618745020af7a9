"""Memory and CPU of an idle operator with 20 profiles, 20 pools and 1,000 nodes, on a real API server.

    PYTHONPATH=tests python -m benchmarks.operator_at_rest [--nodes 1000] [--pods-per-node 3] [--seconds 60]

Half of the pools recommend and half are Kwok pools, so both engines run. A tenth of the recommending pools' nodes is
empty, which gives them something to recommend. Nodes update their status every five minutes, as kubelets do. The
worker is a process of its own and is not counted. Exit code 1 if the operator exceeds 250 MB or 3% of a core.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

from conftest import build_folder
from integration.control_plane import API_SERVER, ControlPlane
from integration.crds import wait_until_served
from integration.kube_api import sure
from integration.kubectl import Kubectl
from integration.operator_process import OperatorProcess, Profiles
from integration.pool_bench import Pools
from integration.scheduling_load import create_all, node, pod
from stowplan_operator.resources.definitions import KINDS

COUNT = 20
MOST_MEGABYTES = 250
MOST_PERCENT = 3.0
HEARTBEAT_SECONDS = 300
REPOSITORY = Path(__file__).resolve().parents[2]


def populate(plane, api, nodes, pods_per_node):
    modes = ["Kwok", "Recommend"]
    pools = [Pools(api).create(f"pool-{number}", mode=modes[number % 2]) for number in range(COUNT)]
    objects = []
    for number in range(nodes):
        pool, made = pools[number % COUNT], node(f"node-{number}", cpu="4", memory="16Gi")
        name, is_kwok = pool["metadata"]["name"], pool["spec"]["mode"] == "Kwok"
        made["metadata"].setdefault("labels", {})["stowplan.io/node-pool"] = name
        made["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
        if is_kwok:
            owner = {"apiVersion": pool["apiVersion"], "kind": "NodePool", "name": name, "uid": pool["metadata"]["uid"]}
            made["metadata"]["ownerReferences"] = [{**owner, "controller": True}]
        objects.append(made)
        for index in range(pods_per_node if is_kwok or number // COUNT % 10 else 0):
            bound = pod(f"pod-{number}-{index}", "default-scheduler", cpu=f"{3000 // pods_per_node}m", memory="64Mi")
            bound["spec"]["nodeName"] = made["metadata"]["name"]
            objects.append(bound)
    create_all(plane, objects)
    for number in range(COUNT):
        Profiles(api).create(f"profile-{number}")
    return len(objects) - nodes


def measure(api, operator, nodes, seconds):
    """Percent of a core, and MB resident."""
    before, began = operator.metric("process_cpu_seconds_total"), time.monotonic()
    beats = 0
    while (elapsed := time.monotonic() - began) < seconds:
        while beats < elapsed * nodes / HEARTBEAT_SECONDS:
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            status = {"conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": now}]}
            named = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node-{beats % nodes}"}}
            sure(api.patch(named, {"status": status}, subresource="status"))
            beats += 1
        time.sleep(0.2)
    used = operator.metric("process_cpu_seconds_total") - before
    return 100 * used / (time.monotonic() - began), operator.metric("process_resident_memory_bytes") / 1e6


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--pods-per-node", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=60)
    options = parser.parse_args()
    flags = {API_SERVER: ("--disable-admission-plugins", "TaintNodesByCondition")}
    with (
        tempfile.TemporaryDirectory() as folder,
        ControlPlane(build_folder() / "rig", Path(folder), components=(), flags=flags) as plane,
        closing(plane.api) as api,
    ):
        Kubectl(plane)("apply", "--kustomize", str(REPOSITORY / "deploy/kustomize/default"))
        for kind in KINDS:
            wait_until_served(api, kind)
        pods = populate(plane, api, options.nodes, options.pods_per_node)
        leases = ("--leader-elect-lease-duration", "15s", "--leader-elect-renew-deadline", "10s")
        arguments = ("--allow-kwok-pools", *leases, "--leader-elect-retry-period", "2s")
        with OperatorProcess(plane, Path(folder), options=arguments) as operator:
            last = COUNT - 1
            operator.until(lambda: Profiles(api).shows(f"profile-{last}", Ready="True"), "the profiles run")
            operator.until(lambda: operator.metric("stowplan_pool_scan_duration_seconds_count") >= 3, "pools scan")
            assert operator.metric("stowplan_pool_nodes") == options.nodes
            percent, megabytes = measure(api, operator, options.nodes, options.seconds)
            operator.stop()
    print(f"{COUNT} profiles, {COUNT} pools, {options.nodes} nodes, {pods} pods, {options.seconds} s at rest")
    print(f"memory: {megabytes:.0f} MB (at most {MOST_MEGABYTES}); CPU: {percent:.1f}% (at most {MOST_PERCENT:g}%)")
    return int(megabytes > MOST_MEGABYTES or percent > MOST_PERCENT)


if __name__ == "__main__":
    sys.exit(main())
