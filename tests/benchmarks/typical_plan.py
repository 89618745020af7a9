"""The headline benchmark: a whole `stowplan plan` on the typical cluster, against a real Prometheus.

    python tests/benchmarks/typical_plan.py [--hours 24] [--scale 1] [--autoscaler cluster-autoscaler] [-- PLAN ARGS]

It runs `plan` twice with different changes, as for two pushes to a pull request. It needs prometheus and promtool.
The instance types are those of AWS if STOWPLAN_DATA holds their catalog, and twelve made-up ones otherwise.
With --against COMMIT it needs no Prometheus: `stowplan simulate` of that commit and of the working tree take turns.
The commit must know the fields that the working tree fits.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))  # as a program it has only its own folder on the path

from benchmarks.run_turns import ROOT, compile_tree, export, take_turns
from benchmarks.typical_cluster import TypicalCluster, aws_catalog
from benchmarks.typical_history import write_open_metrics, write_simulation
from stowplan_autoscaling.fitting.output import timestamp
from support.processes import CLI, environment
from support.prometheus import serving


class Figures(NamedTuple):
    """Seconds, and megabytes. `memory` is the peak of the largest process; `provisional` is None without a figure."""

    first_line: float
    history: float
    provisional: float | None
    verdict: float
    cpu: float
    memory: float
    disk: float

    def __str__(self) -> str:
        early = "" if self.provisional is None else f"provisional figure {self.provisional:.0f} s, "
        return (
            f"first line {self.first_line:.0f} s, history read {self.history:.0f} s, {early}"
            f"verdict {self.verdict:.0f} s; CPU time {self.cpu:.0f} s, "
            f"memory {self.memory:.0f} MB, disk {self.disk:.0f} MB"
        )


def timed_plan(arguments: Sequence[object], results: Path) -> Figures:
    """Run `stowplan plan`, and keep what it prints beside its results. Raises CalledProcessError."""
    command = [sys.executable, "-c", CLI, "plan", "--results", str(results), *map(str, arguments)]
    began = time.monotonic()
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=environment()
    ) as process:
        lines = [(time.monotonic() - began, line) for line in process.stdout]
        _, status, used = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    output = "".join(line for _, line in lines)
    results.with_suffix(".log").write_text(output)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, "stowplan plan", output)
    return Figures(
        first_line=lines[0][0],
        history=next(at for at, line in lines if line.startswith("stowplan: wrote ")),
        provisional=next((at for at, line in lines if "provisional" in line), None),
        verdict=lines[-1][0],
        cpu=used.ru_utime + used.ru_stime,
        memory=used.ru_maxrss / 1024,
        disk=sum(path.stat().st_size for path in results.rglob("*") if path.is_file()) / 1e6,
    )


def plan_twice(cluster: TypicalCluster, folder: Path, more: Sequence[str]) -> None:
    """Print the figures of a plan, and of a second one with half of the change."""
    (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": cluster.objects}))
    (folder / "catalog.csv").write_bytes(cluster.catalog)
    write_open_metrics(cluster, folder / "history.om")
    arguments = ["--snapshot", folder / "cluster.json", "--catalog", folder / "catalog.csv"]
    arguments += ["--history", f"{cluster.end - cluster.start}s", "--end", timestamp(cluster.end)]
    with serving(folder / "history.om", folder / "prometheus") as url:
        arguments += ["--prometheus-url", url, "-f", folder / "change.yaml", *more]
        for name, change in (("first push", cluster.change), ("second push", cluster.change[::2])):
            (folder / "change.yaml").write_text("\n---\n".join(map(json.dumps, change)))
            print(f"{name}: {timed_plan(arguments, folder / 'plan')}", flush=True)


def against(commit: str, cluster: TypicalCluster, folder: Path) -> int:
    """Print what one run costs, beside a commit. Return the exit code."""
    other = export(commit, folder / "tree")
    if other is None:
        print(f"git does not have commit {commit}", file=sys.stderr)
        return 1
    source = write_simulation(cluster, folder / "simulation")
    trees = {"working tree": ROOT, commit: other}
    runs = []
    for number, tree in enumerate(trees.values()):
        compile_tree(tree)
        runs.append((tree, ["simulate", "-f", source, "-q", "--results", str(folder / f"run-{number}")]))
    for name, cost in zip(trees, take_turns(runs), strict=True):
        print(f"{name}: CPU time {cost.seconds:.1f} s, without start-up {cost.engine:.1f} s, {cost.memory:.0f} MB")
    return 0


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--scale", type=float, default=1, help="times the workloads, CronJobs and nodes")
    parser.add_argument("--from-hour", type=float, default=0, help="the window begins so long after midnight")
    parser.add_argument("--hours", type=float, default=24, help="a week at most")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--cores", default="8,16", help="instance sizes of the pools; with 2,4,8 the nodes double")
    parser.add_argument("--autoscaler", choices=("karpenter", "cluster-autoscaler"), default="karpenter")
    parser.add_argument("--against", metavar="COMMIT")
    parser.add_argument("--keep", metavar="FOLDER", type=Path, help="a new folder for the inputs and results")
    parser.add_argument("more", nargs="*", metavar="PLAN ARGS")
    options = vars(parser.parse_args(arguments))
    commit, keep, more = (options.pop(name) for name in ("against", "keep", "more"))
    catalog = aws_catalog()
    cluster = TypicalCluster(**options, catalog=catalog)
    pods = sum(each["kind"] == "Pod" for each in cluster.objects)
    types = "AWS" if catalog else "made-up"
    print(f"{len(cluster.workloads)} workloads, {pods} pods, {len(cluster.nodes)} nodes, {types} types", flush=True)
    with tempfile.TemporaryDirectory() as temporary:
        folder = keep or Path(temporary)
        folder.mkdir(parents=True, exist_ok=True)
        try:
            if commit:
                return against(commit, cluster, folder)
            plan_twice(cluster, folder, more)
        except subprocess.CalledProcessError as error:
            print(error.output or error, file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
