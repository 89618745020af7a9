"""`stowplan snapshot` beside `kubectl get -o json` for the same kinds, and how loading a dump grows with its size.

    python tests/benchmarks/dump_rate.py [--nodes 5000] [--pods 50000]

The cluster is a real control plane without controllers. Loading is measured on the snapshot and on a tenth of it.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from conftest import build_folder
from integration.control_plane import ControlPlane
from integration.scheduling_load import create_all, node, pod
from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS

BUILT_IN = {"", "apps", "batch", "autoscaling", "policy", "storage.k8s.io", "resource.k8s.io", "scheduling.k8s.io"}
LOAD = """
import sys, time
from stowplan_autoscaling.resources import load_simulation
from stowplan_operator.garbage import relax_collector
relax_collector()
began = time.process_time()
load_simulation(sys.argv[1])
print(time.process_time() - began)
"""


def measured(command, output):
    """Wall seconds, CPU seconds and peak megabytes of a command."""
    began = time.monotonic()
    with output.open("wb") as file, subprocess.Popen(command, stdout=file) as process:
        _, status, usage = os.wait4(process.pid, 0)
    assert status == 0, command
    return time.monotonic() - began, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def load_seconds(folder, items):
    """CPU seconds to load a Simulation of these objects."""
    (folder / "dump.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "dump"}}
    spec = {"duration": "1m", "cluster": {"snapshot": "dump.json"}}
    (folder / "simulation.json").write_text(json.dumps({**head, "spec": spec}))
    return float(subprocess.check_output([sys.executable, "-c", LOAD, folder / "simulation.json"]))


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--nodes", type=int, default=5000)
    parser.add_argument("--pods", type=int, default=50000)
    size = parser.parse_args()
    rig = build_folder() / "rig"
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        with ControlPlane(rig, folder, components=()) as plane:
            create_all(plane, (node(f"n{each}") for each in range(size.nodes)))
            pods = (pod(f"p{each}", "default-scheduler", nodeName=f"n{each % size.nodes}") for each in range(size.pods))
            create_all(plane, pods)
            access = ["--kubeconfig", plane.kubeconfig]
            kinds = ",".join(kind.resource for kind in KINDS if kind.group in BUILT_IN and not kind.name)
            commands = {
                "kubectl": [rig, "kubectl", *access, "get", kinds, "-A", "-o", "json"],
                "stowplan": [sys.executable, "-m", "stowplan_operator", "snapshot", *access, "-q", "-"],
            }
            for label, command in commands.items():
                wall, cpu, memory = measured(command, folder / f"{label}.json")
                print(f"{label:<9} {wall:6.1f} s, {cpu:6.1f} s of CPU, {memory:6,.0f} MB")
        items = json.loads((folder / "stowplan.json").read_bytes())["items"]
        tenth = [
            each
            for each in items
            if each["kind"] not in {"Pod", "Node"} or int(each["metadata"]["name"][1:]) % size.nodes < size.nodes // 10
        ]
        small, large = load_seconds(folder, tenth), load_seconds(folder, items)
        print(f"loading   {large:6.1f} s of CPU, {large / small:.1f} times as long as a tenth of the objects")


if __name__ == "__main__":
    main()
