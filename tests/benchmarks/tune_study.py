"""The advice of `stowplan tune` on a generated day, played by the real controllers, beside the percentile rule.

    PYTHONPATH=tests .venv/bin/python tests/benchmarks/tune_study.py [DAY [ARGUMENTS OF stowplan tune...]]

DAY is `clean`, or switches of support/recorded_day.py joined by +. A real Prometheus holds the day, real kustomize
applies the patches, and the real controllers (make oracle) play the true load, which `tune` has not seen. The exit code
is 1 if the predicted replica-hours are off by over 5%.
"""

import json
import math
import subprocess
import sys
import tempfile
from copy import deepcopy
from pathlib import Path

import requests

from conformance.differential import program_path
from stowplan_autoscaling.questions.fitting.snapshot import amount_of
from support import recorded_day
from support.processes import CLI, environment
from support.prometheus import serving
from support.tuning import kustomized

SEED, MI = 1, 2**20


class Recording:
    """A day that is recorded into a folder."""

    def __init__(self, folder, switches):
        self.folder, self.day = folder, recorded_day.day_of(SEED, switches)
        recorded_day.record(program_path("cluster"), SEED, folder, switches, "change")
        self.truth = json.loads((folder / "truth.json").read_text())

    def served(self):
        return serving(self.folder / "history.om", self.folder / "prometheus")

    def tuned(self, url, *more):
        """The report of `stowplan tune`, and the day with its patches."""
        arguments = ["--snapshot", self.folder / "cluster.json.gz", "--prometheus-url", url, "-o", "json"]
        arguments += ["--history", self.truth["history"], "--end", self.truth["end"], "--results", self.folder / "out"]
        # The nodes are fixed, so HPAs are tuned only on request. This is the default bound for their targets of 60%.
        arguments += ["--max-target", "75%"]
        command = [sys.executable, "-c", CLI, "tune", *arguments, *more]
        report = json.loads(subprocess.run(command, stdout=subprocess.PIPE, env=environment(), check=True).stdout)
        assert report["status"] == "tuned", report["summary"]
        day = deepcopy(self.day)
        built = kustomized(self.folder / "overlay", recorded_day.repository(day), "../out/patches")
        for (kind, name), each in built.items():
            if kind == "HorizontalPodAutoscaler":
                day.apps[name].hpa = each["spec"]
            elif app := day.apps.get(name):
                resources = each["spec"]["template"]["spec"]["containers"][0]["resources"]
                asked, app.limits = (_amounts(resources.get(part, {})) for part in ("requests", "limits"))
                app.cpu, app.memory = asked["cpu"], asked["memory"]
        return report, day

    def by_percentile(self, url, *, under_hpa):
        """As the defaults of Robusta KRR: the largest 95th percentile of a pod's CPU, and peak memory plus 15%."""
        day, window = deepcopy(self.day), self.truth["history"]

        def largest(query):
            query = {"query": f"max({query})", "time": self.truth["end"]}
            found = requests.get(f"{url}/api/v1/query", query, timeout=60).json()
            return float(found["data"]["result"][0]["value"][1])

        for name, app in day.apps.items():
            pods = f'{{pod=~"{name}-.*",container="app"}}'
            rate = f"max by (pod) (rate(container_cpu_usage_seconds_total{pods}[75s]))"
            if under_hpa or not app.hpa:
                app.cpu = max(math.ceil(1000 * largest(f"quantile_over_time(0.95, {rate}[{window}:75s])")), 10)
            peak = largest(f"max_over_time(container_memory_working_set_bytes{pods}[{window}])")
            app.memory = max(math.ceil(1.15 * peak / MI), 100)
        return day


def played(day):
    """What the real controllers make of a day, with the mean memory requests in bytes."""
    found = recorded_day.Played(program_path("cluster"), day).figures()
    held = sum(hours * day.apps[name].memory * MI for name, hours in found["byWorkload"].items())
    return found | {"memory": held / recorded_day.HOURS}


def _amounts(resources):
    return {name: round(amount_of(text) * (1000 if name == "cpu" else 1 / MI)) for name, text in resources.items()}


def _row(title, hours, cores, memory, risk):
    print(f"| {title} | {hours:.1f} | {cores:.1f} | {memory / 2**30:.1f} GiB | {risk:.2%} |", flush=True)


def main(name="clean", *arguments):
    with tempfile.TemporaryDirectory() as temporary:
        recording = Recording(Path(temporary), [] if name == "clean" else name.split("+"))
        with recording.served() as url:
            report, tuned = recording.tuned(url, *arguments)
            days = {
                "today": recording.day,
                "percentile rule": recording.by_percentile(url, under_hpa=False),
                "percentile rule, under HPAs too": recording.by_percentile(url, under_hpa=True),
                "tune": tuned,
            }
    print(report["summary"], end="\n\n")
    print("| requests | replica-hours | cores | memory | CPU use above requests |\n" + "|---" * 5 + "|")
    for title, day in days.items():
        real = played(day)
        _row(title, real["replicaHours"], real["coresRequested"], real["memory"], real["cpuAboveRequests"])
    for title, predicted in zip(("today, as tune predicted", "tune, as it predicted"), report["totals"], strict=True):
        _row(title, *(predicted[each] for each in ("replicaHours", "cpu", "memory", "risk")))
    return int(abs(predicted["replicaHours"] / real["replicaHours"] - 1) > 0.05)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
