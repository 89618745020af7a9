"""CPU time and memory of whole simulations, as ratios to commit 22ccad4; the two take turns in one run.

    python tests/benchmarks/run_rate.py [--size NAME]... [--hours H | --short] [--scale S] [--with FEATURE]...
                                        [--against COMMIT | --alone] [--keep FOLDER]

| size | what | length | target |
|---|---|---|---|
| constant | ten services under constant load | a day | 0.25 |
| a | 50 services, 2,000 pods at the peak | a day | 0.70 |
| bookshop | the example | a day | 0.85 |
| b | 300 services, 30,000 pods at the peak | 340 minutes | 0.85 |

Memory is to stay within 10 %. `--hours` and `--short` (two hours) shorten the runs, `--scale` multiplies the services
and nodes, and `--with` adds what many real clusters have (`run_features.py`); targets do not apply then. `--keep`
leaves the simulations and their results in a folder.

Exit codes: 0 everything ran, 1 something could not run, 2 bad use.
"""

from __future__ import annotations

import argparse
import csv
import json
import math
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import yaml

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))  # as a program it has only its own folder on the path

from benchmarks.run_features import FEATURES
from benchmarks.run_turns import ROOT, Cost, compile_tree, export, take_turns

RELEASED = "22ccad4"

TARGETS = {"constant": 0.25, "a": 0.70, "bookshop": 0.85, "b": 0.85}
MOST_MEMORY = 1.1

DAY = 24.0
SHORT = 2.0
"""Hours of `--short`."""

COST = 0.01
"""Core seconds of a request."""

UTILIZATION = 0.6
"""What autoscalers aim at."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Size:
    """A cluster: how large, and its load."""

    services: int
    pods: int
    """Of each service at its peak."""
    cores: tuple[float, ...]
    """What pods request; services take turns."""
    initial: int
    """Nodes that are there at the start: room for the pods of the start."""
    period: int | None
    """Minutes from peak to peak; the run begins where the load is lowest. None: it stays there."""
    hours: float = DAY
    settle: int = 10
    """Minutes for the first pods to come up. At 20 requests a second the ReplicaSet controller makes 700 a minute."""

    def scaled(self, factor: float) -> Size:
        """With so many times the services and nodes."""
        services = max(round(self.services * factor), 1)
        settle = max(self.settle, math.ceil(self.settle * factor))
        return replace(self, services=services, initial=math.ceil(self.initial * factor), settle=settle)


SIZES = {
    "constant": Size(services=10, pods=40, cores=(1.0, 0.5, 0.5), initial=6, period=None),
    "a": Size(services=50, pods=40, cores=(1.0, 0.5, 0.5), initial=30, period=1440),
    "b": Size(services=300, pods=100, cores=(0.53,), initial=340, period=340, hours=340 / 60, settle=20),
}


def simulation(size: Size) -> dict[str, Any]:
    """The document. Each service has a Deployment, an HPA and a load that swings between a third and its peak."""
    objects: list[dict[str, Any]] = []
    demand: list[dict[str, Any]] = []
    for number in range(size.services):
        cores = size.cores[number % len(size.cores)]
        objects += [deployment(number, size.pods, cores), autoscaler(number, size.pods)]
        demand.append(load(number, round(size.pods * cores * UTILIZATION / COST), size.period))
    return {
        "apiVersion": "stowplan.io/v1alpha1",
        "kind": "Simulation",
        "metadata": {"name": f"day-of-{size.services}-services"},
        "spec": {
            "duration": "24h",
            "seed": 1,
            "settle": f"{size.settle}m",
            "cluster": {},
            "bounds": {"pods": 4 * size.services * size.pods},
            "instanceTypes": [
                {"name": "n16", "capacity": {"cpu": "16", "memory": "64Gi", "pods": "110"}, "price": "0.768"},
                {"name": "c16", "capacity": {"cpu": "16", "memory": "32Gi", "pods": "110"}, "price": "0.68"},
            ],
            "nodePools": [
                {
                    "name": "general",
                    "instanceTypes": ["n16", "c16"],
                    "zones": ["a", "b", "c"],
                    "initial": size.initial,
                    "disruption": {"consolidateAfter": "5m", "budgets": [{"nodes": "10%"}]},
                }
            ],
            "supply": {"karpenter": {}},
            "workloads": {"objects": objects},
            "demand": demand,
            "sampling": {"period": "60s"},
        },
    }


def name_of(number: int) -> str:
    """Of a service."""
    return f"service-{number:03d}"


def deployment(number: int, pods: int, cores: float) -> dict[str, Any]:
    """With the pods that the load of midnight needs, about."""
    name = name_of(number)
    container = {
        "name": "web",
        "image": f"shop/{name}:1",
        "resources": {"requests": {"cpu": f"{round(cores * 1000)}m", "memory": "512Mi"}},
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {
            "replicas": max(pods // 3, 2),
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}},
        },
    }


def autoscaler(number: int, pods: int) -> dict[str, Any]:
    """On cpu."""
    name = name_of(number)
    target = {"type": "Utilization", "averageUtilization": round(100 * UTILIZATION)}
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": name},
            "minReplicas": 2,
            "maxReplicas": 2 * pods,
            "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}],
        },
    }


def load(number: int, peak: int, period: int | None) -> dict[str, Any]:
    """Requests; peaks come within half an hour of each other, so that nearly all pods are there at once."""
    series: dict[str, Any] = {"constant": {"value": round(peak / 3)}}
    if period is not None:
        timing = {"peak": f"{period // 2 + number % 30}m", "period": f"{period}m"}
        series = {"diurnal": {"low": round(peak / 3), "high": peak, **timing, "noise": "0.03"}}
    return {
        "name": f"load-{number:03d}",
        "target": {"namespace": "shop", "name": name_of(number)},
        "series": series,
        "web": {"cpuPerRequest": f"{round(COST * 1000)}m", "waitPerRequest": "20ms", "threads": 64, "memory": "200Mi"},
    }


@dataclass(frozen=True, slots=True, kw_only=True)
class Measured:
    """A run: what it cost, and how much there was to do. `unready`: replicas that were not ready at the start."""

    hours: float
    cost: Cost
    bindings: int
    attempts: int
    syncs: int
    pods: int
    nodes: int
    unready: int

    def text(self, name: str) -> str:
        """What was simulated, and its cost."""
        unsettled = f"; {self.unready:,} replicas were not ready at the start" if self.unready else ""
        return (
            f"{name}: {self.hours:.3g} h, {self.pods:,} pods and {self.nodes:,} nodes at the peak, {self.bindings:,} "
            f"bindings of {self.attempts:,} attempts, {self.syncs:,} syncs: {self.cost.seconds:.1f} s, "
            f"{self.cost.memory:.0f} MB{unsettled}"
        )


def ratios(ours: Cost, theirs: Cost, commit: str, target: float | None) -> str:
    """The line of a comparison."""
    time, memory = ours.seconds / theirs.seconds, ours.memory / theirs.memory
    text = (
        f"  ratio to {commit} ({theirs.seconds:.1f} s, {theirs.memory:.0f} MB): CPU time {time:.2f}, "
        f"without start-up {ours.engine / theirs.engine:.2f}, memory {memory:.2f}"
    )
    if target is None:
        return text
    verdicts = ["reached" if is_reached else "missed" for is_reached in (time <= target, memory <= MOST_MEMORY)]
    return f"{text} (target {target:.2f} {verdicts[0]}, memory {MOST_MEMORY:.2f} {verdicts[1]})"


def write(size: Size, folder: Path, features: Sequence[str] = ()) -> Path:
    """The file of a size."""
    folder.mkdir(parents=True, exist_ok=True)
    document = simulation(size)
    for feature in sorted(set(features), key=list(FEATURES).index):
        FEATURES[feature](document["spec"])
    source = folder / "simulation.yaml"
    source.write_text(yaml.safe_dump(document, sort_keys=False))
    return source


def measure(source: Path, hours: float, folder: Path, other: Path | None = None) -> list[Measured]:
    """Simulate with this tree, and in turns with another one. Raises CalledProcessError."""
    trees = {"results": ROOT} if other is None else {"results": ROOT, "results-before": other}
    arguments = ["simulate", "-f", str(source), "-o", "json", "-q", "--duration", f"{round(hours * 3600)}s"]
    costs = take_turns([(tree, [*arguments, "--results", str(folder / name)]) for name, tree in trees.items()])
    return [read(folder / name, hours, cost) for name, cost in zip(trees, costs, strict=True)]


def read(results: Path, hours: float, cost: Cost) -> Measured:
    """What a results folder says of the work that was done."""
    summary = json.loads((results / "summary.json").read_text())
    with (results / "series" / "cluster.csv").open(newline="") as file:
        rows = list(csv.DictReader(file))
    with (results / "series" / "workloads.csv").open(newline="") as file:
        first = [row for row in csv.DictReader(file) if row["seconds"] == "0"]
    return Measured(
        hours=hours,
        cost=cost,
        bindings=summary["scheduling"]["scheduled"],
        attempts=summary["scheduling"]["attempts"],
        syncs=sum(each["syncs"] for each in summary["autoscalers"]),
        pods=max(int(row["pods"]) for row in rows),
        nodes=max(int(row["nodes"]) for row in rows),
        unready=sum(int(row["replicas"]) - int(row["ready"]) for row in first),
    )


def _positive(text: str) -> float:
    number = float(text)
    if not 0 < number < math.inf:
        raise argparse.ArgumentTypeError("must be above 0")
    return number


def _options(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--size", action="append", choices=list(TARGETS), help="which (default: all)")
    parser.add_argument("--hours", type=_positive, help="simulate so many hours")
    parser.add_argument("--short", action="store_const", dest="hours", const=SHORT, help=f"{SHORT:g} hours")
    parser.add_argument("--scale", type=_positive, default=1.0, help="times the services and nodes; not the bookshop")
    parser.add_argument("--with", dest="features", action="append", default=[], choices=FEATURES, help="what to add")
    parser.add_argument("--against", default=RELEASED, metavar="COMMIT", help=f"default: {RELEASED}")
    parser.add_argument("--alone", action="store_true", help="measure only this tree")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="where to leave simulations and results")
    return parser.parse_args(arguments)


def _run(name: str, options: argparse.Namespace, folder: Path, other: Path | None) -> None:
    if name in SIZES:
        size = SIZES[name].scaled(options.scale)
        source, hours = write(size, folder, options.features), size.hours
    else:
        # Today's example may have fields that the older commit does not know.
        source, hours = (other or ROOT) / "examples" / name / "simulation.yaml", DAY
    ours, *theirs = measure(source, options.hours or hours, folder, other)
    print(ours.text(name), flush=True)
    is_plain = (options.hours, options.scale, options.features, options.against) == (None, 1.0, [], RELEASED)
    for each in theirs:
        print(ratios(ours.cost, each.cost, options.against, TARGETS[name] if is_plain else None), flush=True)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the benchmark; returns the exit code."""
    options = _options(arguments)
    with tempfile.TemporaryDirectory() as scratch:
        try:
            other = None if options.alone else export(options.against, Path(scratch) / "tree")
            if other is None and not options.alone:
                advice = "fetch it (git fetch --unshallow), or use --alone"
                print(f"run_rate: git does not have commit {options.against}: {advice}", file=sys.stderr)
                return 1
            for tree in filter(None, (ROOT, other)):
                compile_tree(tree)
            for name in options.size or TARGETS:
                _run(name, options, (options.keep or Path(scratch)) / name, other)
        except (OSError, subprocess.CalledProcessError) as failure:
            print(f"run_rate: {failure}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
