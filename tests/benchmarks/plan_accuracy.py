"""How well `stowplan plan` predicts the real controllers, on recordings that it has never seen.

    PYTHONPATH=tests .venv/bin/python tests/benchmarks/plan_accuracy.py --seeds 1 2 3

The real HPA and Deployment controllers (make oracle) play a random load twice: as it is, and with other HPAs. The first
run becomes the history, and the second is the truth for the change.
"""

import argparse
import json
import math
import subprocess
import sys
import tempfile
from pathlib import Path

import numpy as np

from conformance.differential import program_path
from support.processes import CLI, environment
from support.prometheus import serving
from support.recorded_cluster import Life, RecordedCluster, hpa

LEAD = 1800
"""Seconds that the controllers run before the history begins."""


def loads(rng, minutes):
    """Cores by the minute: a wave, a random walk, spikes, a sawtooth and a slow wave, all with noise."""
    time = np.arange(minutes)
    walk = np.zeros(minutes)
    for minute in time[1:]:
        walk[minute] = 0.97 * walk[minute - 1] + rng.normal(0, 0.1)
    spikes = np.full(minutes, 0.5)
    for begin in rng.integers(0, minutes, minutes // 45):
        spikes[begin : begin + 7] = 2
    shapes = {
        "wave": 1 + 0.6 * np.sin(time / 35 + rng.uniform(0, 6)),
        "walk": 0.8 * np.exp(walk),
        "spikes": spikes,
        "saw": 0.5 + (time + rng.integers(90)) % 90 / 70,
        "day": 1 + 0.7 * np.sin(time / 70 + rng.uniform(0, 6)),
    }
    return {name: each * rng.uniform(1, 2.2) * rng.normal(1, 0.025, minutes) for name, each in shapes.items()}


def played(cluster, demand, idle, hpas):
    """The oracle's timeline."""
    objects = {
        "nodes": [
            {**each, "metadata": {"name": each["metadata"]["name"]}}
            for each in cluster.objects
            if each["kind"] == "Node"
        ],
        "deployments": [_bare(each) for each in cluster.objects if each["kind"] == "Deployment"],
        "hpas": [_bare(each) for each in hpas],
    }
    workloads = {
        name: {
            "cpu": {
                "demand": [[60 * at, round(1000 * value)] for at, value in enumerate(cores)],
                "linear": True,
                "idle": idle[name],
            }
        }
        for name, cores in demand.items()
    }
    scenario = {"id": "plan", "objects": objects, "workloads": workloads, "until": LEAD + cluster.length, "sample": 15}
    scenario |= {"kubelet": {"startup": 4.2, "ready": 6.3, "terminate": 3.1}, "cycle": 0.001, "hpaStart": 33}
    scenario |= {"metrics": {"interval": 15, "phase": 2, "delay": 1.2, "window": 15, "warmup": 10}}
    command = [program_path("cluster"), "cluster"]
    return json.loads(
        subprocess.run(command, input=json.dumps(scenario), text=True, capture_output=True, check=True).stdout
    )


def _bare(value):
    return {"metadata": {"name": value["metadata"]["name"]}, "spec": value["spec"]}


def _replica_hours(result):
    samples = [each["deployments"] for each in result["timeline"] if each["t"] > LEAD]
    return sum(counts[0] for each in samples for counts in each.values()) * 15 / 3600


def recording(seed, hours):
    """The cluster with its history, the change, and the true replica-hours by candidate."""
    rng = np.random.default_rng(seed)
    length = round(hours * 3600)
    demand = loads(rng, (LEAD + length) // 60 + 1)
    idle = {name: int(rng.choice([5, 20, 40, 60])) for name in demand}
    requests = {name: str(rng.choice(["200m", "250m", "500m"])) for name in demand}

    def cluster_of(lives):
        cluster = RecordedCluster(length)
        for number in range(9):
            cluster.node(f"node-{number}")
        for name, cores in demand.items():
            containers = [{"name": "app", "image": "app", "resources": {"requests": {"cpu": requests[name]}}}]
            load = lambda at, cores=cores: np.interp((at + LEAD) / 60, np.arange(len(cores)), cores)  # noqa: E731
            cluster.workload(name, lives(name), load, idle=idle[name] / 1000, containers=containers)
        return cluster

    first = cluster_of(lambda _: [Life()] * 3)
    current = [hpa(name, int(rng.choice([50, 60, 70]))) for name in demand]
    change = [hpa(name, 85, behavior={"scaleDown": {"stabilizationWindowSeconds": 120}}) for name in demand]
    results = {"current": played(first, demand, idle, current), "proposed": played(first, demand, idle, change)}
    cluster = cluster_of(
        lambda name: [
            Life(*(each.get(field, math.inf) - LEAD for field in ("created", "ready", "deleted")), each["node"])
            for each in results["current"]["pods"]
            if each["name"].startswith(name) and "ready" in each
        ]
    )
    for each in current:
        cluster.add(each)
    return cluster, change, {name: _replica_hours(each) for name, each in results.items()}


def errors(seed, hours, folder):
    """Predicted replica-hours over the true ones, less 1, by candidate."""
    cluster, change, truth = recording(seed, hours)
    snapshot, history = cluster.write(folder)
    (folder / "change.yaml").write_text("\n---\n".join(map(json.dumps, change)))
    with serving(history, folder / "prometheus") as url:
        arguments = [
            "plan",
            "--snapshot",
            snapshot,
            "--prometheus-url",
            url,
            *cluster.window,
            "-f",
            folder / "change.yaml",
        ]
        arguments += ["--results", folder / "out", "--seeds", "1", "--no-report", "-q", "-o", "json"]
        done = subprocess.run(
            [sys.executable, "-c", CLI, *arguments], stdout=subprocess.PIPE, env=environment(), check=True
        )
    predicted = {
        each["name"]: each["metrics"]["replicaHours"]["median"] for each in json.loads(done.stdout)["candidates"]
    }
    return {name: predicted[name] / truth[name] - 1 for name in truth}


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--seeds", type=int, nargs="+", default=[1])
    parser.add_argument("--hours", type=float, default=6)
    options = parser.parse_args()
    for number in options.seeds:
        with tempfile.TemporaryDirectory() as temporary:
            found = errors(number, options.hours, Path(temporary))
        print(f"seed {number}:", ", ".join(f"{name} {error:+.1%}" for name, error in found.items()), flush=True)
