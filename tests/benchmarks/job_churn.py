"""Measure whether Job pods that have ended make a worker slower or larger.

    python tests/benchmarks/job_churn.py [--pods 50000] [--only RULE]

Pods with labels of their own pass through a worker's state machine, with 200 alive. Each rule runs in a new process.
Exits with 1 if the last tenth takes over 1.2 times the CPU of the second, or if the last third adds over 5% of memory.
"""

import argparse
import subprocess
import sys
import time
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import msgspec

from benchmarks.worker_memory import HOSTNAME, ZONE, churn, peak_mib
from stowplan_operator.garbage import relax_collector
from stowplan_scheduler.objects import Pod

RULES = ("plain", "affinity", "anti-affinity", "spread")
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
APP = {"matchLabels": {"app": "report"}}


def job_pod(rule, number):
    """Return the only pod of a Job. The rule `other-jobs` selects all Jobs but its own, as mismatchLabelKeys does."""
    name = f"report-{number}"
    spec = {
        "schedulerName": "pack",
        "containers": [{"name": "main", "image": "report", "resources": {"requests": {"cpu": "100m"}}}],
    }
    if rule == "affinity":
        spec["affinity"] = {"podAffinity": {REQUIRED: [{"topologyKey": ZONE, "labelSelector": APP}]}}
    elif rule in {"anti-affinity", "other-jobs"}:
        others = {"matchExpressions": [{"key": "job-name", "operator": "NotIn", "values": [name]}]}
        term = {"topologyKey": HOSTNAME, "labelSelector": APP if rule == "anti-affinity" else others}
        database = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": "database"}}}
        terms = {PREFERRED: [{"weight": 100, "podAffinityTerm": term}], REQUIRED: [database]}
        spec["affinity"] = {"podAntiAffinity": terms}
    elif rule == "spread":
        spread = {"maxSkew": 1, "labelSelector": APP}
        spec["topologySpreadConstraints"] = [
            {**spread, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule"},
            {**spread, "topologyKey": HOSTNAME, "whenUnsatisfiable": "ScheduleAnyway", "matchLabelKeys": ["job-name"]},
        ]
    labels = {"app": "report", "job-name": name, "controller-uid": f"uid-{number}"}
    metadata = {"name": name, "namespace": "default", "uid": name, "labels": labels}
    return msgspec.convert({"metadata": metadata, "spec": spec}, Pod)


def measure(rule, pods):
    """Print the CPU and the memory of each tenth of the pods, and return the exit code."""
    # A node holds ten pods, and the affinity keeps all pods in one of the three zones.
    nodes = 90 if rule == "affinity" else 30
    steps = churn(nodes=nodes, make_pod=partial(job_pod, rule), alive=200)
    next(steps)
    relax_collector()
    batch, costs, peaks = pods // 10, [], []
    for _ in range(10):
        began = time.process_time()
        for _ in range(batch):
            next(steps)
        costs.append(1000 * (time.process_time() - began) / batch)
        peaks.append(peak_mib())
    ratio = costs[-1] / costs[1]
    print(f"{rule}: the last tenth takes {ratio:.2f} times the CPU of the second")
    print("  ms a pod", *(f"{cost:6.2f}" for cost in costs))
    print("  MiB     ", *(f"{peak:6.0f}" for peak in peaks))
    return int(ratio > 1.2 or peaks[-1] > 1.05 * peaks[6])


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--pods", type=int, default=50_000)
    parser.add_argument("--only", choices=(*RULES, "other-jobs"))
    arguments = parser.parse_args()
    if arguments.only:
        return measure(arguments.only, arguments.pods)
    codes = [
        subprocess.call([sys.executable, __file__, f"--pods={arguments.pods}", f"--only={rule}"]) for rule in RULES
    ]
    return int(any(codes))


if __name__ == "__main__":
    sys.exit(main())
