"""The advice of `stowplan tune` on the shared history, played by the real controllers, beside other ways to choose.

    PYTHONPATH=tests .venv/bin/python tests/benchmarks/tune_study.py DATA/history [ARGUMENTS OF stowplan tune...]

A real Prometheus is backfilled, real kustomize applies the patches, and the real HPA and Deployment controllers (make
oracle) play the true load, which `tune` has not seen. Exit code 1 if the predicted replica-hours are off by over 5 %.
"""

import gzip
import json
import math
import subprocess
import sys
import tempfile
from copy import deepcopy
from pathlib import Path

import numpy as np
import requests
import yaml

from conformance.differential import program_path
from stowplan_autoscaling.fitting.snapshot import amount_of
from support.processes import CLI, environment
from support.prometheus import serving
from support.tuning import kustomized

LEAD = 1800
"""Seconds of the scenario before the history begins."""
KINDS = {"deployments": ("apps/v1", "Deployment"), "hpas": ("autoscaling/v2", "HorizontalPodAutoscaler")}


class Recording:
    """The directory with the history, its snapshot and the oracle's scenario."""

    def __init__(self, folder):
        self.folder = folder
        self.truth = json.loads((folder / "truth.json").read_text())
        self.scenario = json.loads(gzip.decompress((folder / "scenario.json.gz").read_bytes()))

    def served(self, work):
        (work / "history.om").write_bytes(gzip.decompress((self.folder / "history.om.gz").read_bytes()))
        return serving(work / "history.om", work / "prometheus")

    def objects(self):
        """Today's, by kind and name."""
        return {
            (kind, each["metadata"]["name"]): {"apiVersion": version, "kind": kind, **deepcopy(each)}
            for part, (version, kind) in KINDS.items()
            for each in self.scenario["objects"][part]
        }

    def tuned(self, url, work, *more):
        """The report of `stowplan tune`, and the objects with its patches."""
        arguments = ["--snapshot", self.folder / "cluster.json.gz", "--prometheus-url", url, "--results", work / "out"]
        arguments += ["--history", self.truth["history"], "--end", self.truth["end"], "-o", "json", *more]
        command = [sys.executable, "-c", CLI, "tune", *arguments]
        report = json.loads(subprocess.run(command, stdout=subprocess.PIPE, env=environment(), check=True).stdout)
        assert report["status"] == "tuned", report["summary"]
        return report, kustomized(work / "overlay", self.objects().values(), "../out/patches")

    def hand_picked(self):
        changes = yaml.safe_load_all((self.folder / "change.yaml").read_text())
        return self.objects() | {(each["kind"], each["metadata"]["name"]): each for each in changes}

    def by_percentile(self, url, *, under_hpa):
        """As the defaults of Robusta KRR: the largest 95th percentile of a pod's CPU, and peak memory plus 15 %."""
        objects, window = self.objects(), self.truth["history"]

        def largest(query):
            found = requests.get(
                f"{url}/api/v1/query", {"query": f"max({query})", "time": self.truth["end"]}, timeout=60
            )
            return float(found.json()["data"]["result"][0]["value"][1])

        for name in self.scenario["workloads"]:
            pods, amounts = f'{{pod=~"{name}-.*",container="app"}}', _requests(objects, name)
            rate = f"max by (pod) (rate(container_cpu_usage_seconds_total{pods}[75s]))"
            if under_hpa or ("HorizontalPodAutoscaler", name) not in objects:
                amounts["cpu"] = (
                    f"{max(math.ceil(1000 * largest(f'quantile_over_time(0.95, {rate}[{window}:75s])')), 10)}m"
                )
            peak = largest(f"max_over_time(container_memory_working_set_bytes{pods}[{window}])")
            amounts["memory"] = f"{max(math.ceil(1.15 * peak / 2**20), 100)}Mi"
        return objects

    def played(self, objects):
        """What the real controllers make of the objects: figures as in the report of `tune`."""
        scenario = deepcopy(self.scenario)
        for part, (_, kind) in KINDS.items():
            names = [each["metadata"]["name"] for each in scenario["objects"][part]]
            scenario["objects"][part] = [
                {"metadata": {"name": name}, "spec": objects[kind, name]["spec"]} for name in names
            ]
        command = [program_path("cluster"), "cluster"]
        done = subprocess.run(command, input=json.dumps(scenario), text=True, capture_output=True, check=True)
        samples = [each for each in json.loads(done.stdout)["timeline"] if each["t"] > LEAD]
        hours, cpu, memory, wanted, above = np.zeros(5)
        for name, workload in scenario["workloads"].items():
            replicas, _, ready, _ = np.array([each["deployments"][name] for each in samples]).T
            cores, size = (amount_of(_requests(objects, name)[each]) for each in ("cpu", "memory"))
            load = np.interp([each["t"] for each in samples], *np.array(workload["cpu"]["demand"]).T)
            used = (load + workload["cpu"]["idle"] * ready) / 1000
            hours += replicas.sum() * scenario["sample"] / 3600
            cpu, memory = cpu + cores * replicas.mean(), memory + size * replicas.mean()
            wanted, above = wanted + used.sum(), above + np.maximum(used - cores * ready, 0).sum()
        return {"replicaHours": hours, "cpu": cpu, "memory": memory, "risk": above / wanted}


def _requests(objects, name):
    return objects["Deployment", name]["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]


def _row(title, found):
    figures = (
        f"{found['replicaHours']:.1f} | {found['cpu']:.1f} | {found['memory'] / 2**30:.1f} GiB | {found['risk']:.2%}"
    )
    print(f"| {title} | {figures} |", flush=True)


def main(folder, *arguments):
    recording = Recording(Path(folder).resolve())
    with tempfile.TemporaryDirectory() as temporary, recording.served(Path(temporary)) as url:
        report, tuned = recording.tuned(url, Path(temporary), *arguments)
        others = {
            "today": recording.objects(),
            "hand-picked": recording.hand_picked(),
            "percentile": recording.by_percentile(url, under_hpa=False),
            "percentile, under HPAs too": recording.by_percentile(url, under_hpa=True),
        }
    for change in report["changes"]:
        print(
            change["subject"],
            *(f"{each['field']} {each['before']} -> {each['after']}" for each in change["edits"]),
            sep="; ",
        )
    print("| settings | replica-hours | cores requested | memory requested | risk |\n|---|---|---|---|---|")
    for title, objects in others.items():
        _row(title, recording.played(objects))
    real, predicted = recording.played(tuned), report["totals"][1]
    _row("tune", real)
    _row("tune, as it predicted", predicted)
    error = predicted["replicaHours"] / real["replicaHours"] - 1
    print(f"seeds: {report['seeds']}, trials: {report['trials']}, error of replica-hours: {error:+.1%}")
    return int(abs(error) > 0.05)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
