"""The headline benchmark: whole `plan`, `drill` and `tune` commands at 60 and 600 nodes, and on a day of Jobs.

    python tests/benchmarks/typical_plan.py [--only ROW]... [--baseline COMMIT|FOLDER|none] [-- STOWPLAN ARGS]

Each command runs in the working tree and in --baseline at the same time, so that both see the same machine. It gets
`-j 1 --seeds 1`, unless STOWPLAN ARGS say otherwise; the rows about one HPA and first answers get the default seeds.
Those that read Prometheus take turns, so that its CPU time can be told apart.
A second question reuses the results of the first.
It needs Linux and two idle cores, and prometheus and promtool for the recordings that are not given.
The instance types are those of AWS if STOWPLAN_DATA holds their catalog, and twelve made-up ones otherwise.
With --against COMMIT it needs no Prometheus: `stowplan simulate` of that commit and of the working tree take turns.
The commit must know the fields that the working tree fits.
"""

from __future__ import annotations

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple
from urllib.request import urlopen

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))  # as a program it has only its own folder on the path

from benchmarks.command_cost import CommandCost, measure
from benchmarks.job_day import write_job_day
from benchmarks.run_turns import ROOT, compile_tree, export, take_turns
from benchmarks.typical_cluster import TypicalCluster, aws_catalog
from benchmarks.typical_history import write_open_metrics, write_simulation
from benchmarks.typical_recording import write_quiet_day
from stowplan_autoscaling.questions.fitting.output import timestamp
from support.prometheus import serving

JOBS_A_DAY = 20_000
SIZES = {
    "typical": {},
    "large": {"scale": 10, "from_hour": 9, "hours": 0.5},
    "day": {"from_hour": 0, "hours": 24},
    "weeks": {"from_hour": 0, "hours": 24},
    "jobs": {"scale": 0.04, "from_hour": 0, "hours": 24},
}
"""How each generated cluster differs from the one that the options describe."""


def has_printed(pattern: str, results: Path) -> bool:
    return re.search(pattern, results.with_suffix(".log").read_text(errors="replace"), re.MULTILINE) is not None


def has_answered(results: Path) -> bool:
    return has_printed("^(No harm found|Caution|Harm|Not evaluated)", results)


def has_begun_to_run(results: Path) -> bool:
    return any(results.glob("runs/proposed/seed-*"))


class Row(NamedTuple):
    """A command on a cluster, timed until `mark` holds for its results. It reuses the results of `follows`."""

    title: str
    cluster: str
    command: str
    mark: Callable[[Path], bool] | None = None
    follows: str = ""
    ends_at_mark: bool = False
    own_options: str = ""
    """Only the working tree gets these."""
    seeds: str = "--seeds 1"


def first_answer_row(title: str, change: str) -> Row:
    return Row(
        f"{title}, until the first answer", "day", f"plan --set {change}", has_answered, ends_at_mark=True, seeds=""
    )


TARGET = "hpa/web-003:target=80"
ONE_HPA = "plan -f one-hpa.yaml --no-report"
AS_IT_IS = "plan --no-report"
FIRST_ADVICE = "tune --trials 0 --no-report"
ROWS = {
    "diff": Row("plan --base that ends at the diff", "typical", "plan --base old.yaml -f new.yaml"),
    "plan": Row("a whole plan", "typical", "plan -f change.yaml"),
    "second-plan": Row("a whole second plan", "typical", "plan -f second-change.yaml", follows="plan"),
    "pool": Row("a pool's limit", "typical", "plan --set nodepool/general:spec.limits.cpu=2000 --no-report"),
    "size": Row("one workload's size", "typical", "plan --set deploy/fixed-003:cpu=+10% --no-report"),
    "drill-node": Row("drill node --no-confirm", "typical", "drill node --no-confirm"),
    "drill": Row("drill", "typical", "drill"),
    "tune": Row("tune --trials 0", "typical", "tune --trials 0"),
    "large-plan": Row("plan, until it prints the cost", "large", "plan", partial(has_printed, r"USD\s+a\s+month")),
    "large-second": Row(
        "a second question, until its first run",
        "large",
        "plan -f change.yaml",
        has_begun_to_run,
        "large-plan",
        ends_at_mark=True,
    ),
    "large-drill": Row("drill node --no-confirm", "large", "drill node --no-confirm"),
    "large-tune": Row("tune --trials 0", "large", "tune --trials 0"),
    "example": Row("a first question", "example", "plan --set hpa/storefront:target=70"),
    "example-second": Row(
        "a second question, until its answer",
        "example",
        "plan --set hpa/storefront:target=80",
        partial(has_printed, "^(results:|The (results are|report is) in )"),
        "example",
    ),
    "quick": Row("one HPA, --quick", "typical", ONE_HPA, own_options="--quick", seeds=""),
    "large-quick": Row("one HPA, --quick", "large", ONE_HPA, own_options="--quick", seeds=""),
    "prometheus-quick": Row(
        "one HPA, --quick, with Prometheus's time", "served", ONE_HPA, own_options="--quick", seeds=""
    ),
    "both-runs": Row("one HPA, without --quick", "typical", ONE_HPA, seeds=""),
    "no-replay": Row("plan --no-replay", "typical", AS_IT_IS, own_options="--no-replay", seeds=""),
    "both-plans": Row("plan, without --no-replay", "typical", AS_IT_IS, seeds=""),
    "quick-tune": Row("tune --quick", "typical", FIRST_ADVICE, own_options="--quick", seeds=""),
    "both-tunes": Row("tune --trials 0, without --quick", "typical", FIRST_ADVICE, seeds=""),
    "large-quick-tune": Row("tune --quick", "large", FIRST_ADVICE, own_options="--quick", seeds=""),
    "prometheus-no-replay": Row(
        "plan --no-replay, with Prometheus's time", "served", AS_IT_IS, own_options="--no-replay", seeds=""
    ),
    "prometheus-quick-tune": Row(
        "tune --quick, with Prometheus's time", "served", FIRST_ADVICE, own_options="--quick", seeds=""
    ),
    "day": Row("one HPA, until the first answer and to the end", "day", f"plan --set {TARGET}", has_answered, seeds=""),
    "day-first": first_answer_row("one HPA", TARGET),
    "day-image": first_answer_row("a new image", "deploy/svc-003:spec.template.spec.containers[0].image=app:next"),
    "day-limit": first_answer_row("a pool's limit that is too low", "nodepool/general:spec.limits.cpu=200"),
    "day-quick": Row("one HPA, --quick", "day", f"plan --quick --set {TARGET}", seeds=""),
    "day-harm": Row("a maximum that is too low, --quick", "day", "plan --quick --set hpa/web-003:max=21", seeds=""),
    "day-price": Row("a small price, --quick", "day", "plan --quick --set deploy/svc-003:cpu=-20%", seeds=""),
    "peak": Row("one HPA, --quick", "weeks", f"plan --quick --set {TARGET}", seeds=""),
    "no-peak": Row("the same with --no-peak", "weeks", f"plan --quick --no-peak --set {TARGET}", seeds=""),
    "jobs": Row(f"plan, a day with {JOBS_A_DAY:,} Jobs", "jobs", "plan"),
}
DEFAULT_ROWS = ("large-second", "large-drill", "example-second", "plan", "jobs")
WITHOUT_BASELINE = (
    "jobs", "large-tune", "large-quick-tune", "prometheus-no-replay", "prometheus-quick-tune",
    "day", "day-image", "day-limit", "day-price",
)  # fmt: skip
"""The whole command of an earlier release takes too long for these rows, or refuses their input."""


def write_inputs(cluster: TypicalCluster, folder: Path) -> None:
    """Write the catalog and the changes. Files that are there already stay."""
    folder.mkdir(exist_ok=True)
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings", "namespace": "shop"}}
    manifests = {
        "change.yaml": cluster.change,
        "second-change.yaml": cluster.change[::2],
        "one-hpa.yaml": cluster.change[3:4] or cluster.change[:1],
        "old.yaml": [*cluster.change, settings | {"data": {"greeting": "hello"}}],
        "new.yaml": [*cluster.change, settings | {"data": {"greeting": "welcome"}}],
    }
    files = {name: "\n---\n".join(map(json.dumps, objects)).encode() for name, objects in manifests.items()}
    for name, content in (files | {"catalog.csv": cluster.catalog}).items():
        if not (folder / name).exists():
            (folder / name).write_bytes(content)


@contextmanager
def served(cluster: TypicalCluster, folder: Path) -> Iterator[tuple[str, list[str | Path]]]:
    """Yield the URL of a real Prometheus with the cluster's history, and the options that name both."""
    (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": cluster.objects}))
    write_open_metrics(cluster, folder / "history.om")
    with serving(folder / "history.om", folder / "prometheus") as url:
        source = ["--snapshot", folder / "cluster.json", "--prometheus-url", url, "--prometheus-timeout", "10m"]
        yield url, [*source, "--history", f"{cluster.end - cluster.start}s", "--end", timestamp(cluster.end)]


def cpu_seconds_of(prometheus: str) -> float:
    with urlopen(f"{prometheus}/metrics") as page:
        return float(re.search(rb"^process_cpu_seconds_total (.*)", page.read(), re.MULTILINE)[1])


def costs_with_prometheus(
    name: str, options: argparse.Namespace, folder: Path, trees: dict[str, Path]
) -> list[CommandCost]:
    """Run a row in each tree in turn, and add the server's CPU time to the command's."""
    cluster, inputs, costs = cluster_of(options, "typical"), folder / ROWS[name].cluster, []
    write_inputs(cluster, inputs)
    with served(cluster, inputs) as (url, source):
        for side, tree in trees.items():
            before = cpu_seconds_of(url)
            cost = cost_of(name, folder, [*source, "--catalog", inputs / "catalog.csv", *options.more], side, tree)
            server = cpu_seconds_of(url) - before
            print(f"{side}: Prometheus took {server:.1f} CPU s", file=sys.stderr)
            costs.append(replace(cost, cpu=cost.cpu + server))
    return costs


def record(cluster: TypicalCluster, recording: Path) -> None:
    """Record the cluster through a real Prometheus."""
    with served(cluster, recording.parent) as (_, source):
        cost = measure(ROOT, ["snapshot", *source, recording], recording)
    print(f"recording: {recording.stat().st_size / 1e6:.2f} MB in {cost.elapsed:.0f} s", flush=True)


def input_options(name: str, options: argparse.Namespace, folder: Path, oldest: Path) -> list[str | Path]:
    """Write what is missing of a cluster's inputs, and return the options that name them."""
    if name == "example":
        return ["--snapshot", oldest / "examples/bookshop/generated.stowplan"]
    cluster, given = cluster_of(options, name), vars(options)[name]
    write_inputs(cluster, folder / name)
    recording = given or folder / name / f"{name}.stowplan"
    if not given and not recording.exists():
        if name == "jobs":
            write_job_day(cluster, JOBS_A_DAY, recording)
        elif name == "weeks":
            write_quiet_day(cluster, recording)
        else:
            record(cluster, recording)
    return ["--snapshot", recording, "--catalog", options.catalog or folder / name / "catalog.csv"]


def cluster_of(options: argparse.Namespace, name: str) -> TypicalCluster:
    shape = {key: vars(options)[key] for key in ("scale", "from_hour", "hours", "seed", "cores", "autoscaler")}
    return TypicalCluster(**shape | SIZES[name], catalog=aws_catalog())


def cost_of(name: str, folder: Path, more: Sequence[str | Path], side: str, tree: Path) -> CommandCost:
    """Run a row in one tree. Raises CalledProcessError."""
    row = ROWS[name]
    results = folder / side / (row.follows or name)
    results.parent.mkdir(exist_ok=True)
    if not row.follows:
        shutil.rmtree(results, ignore_errors=True)
    command = [folder / row.cluster / word if word.endswith(".yaml") else word for word in row.command.split()]
    arguments = [*command, "--results", results, "-j", "1", *row.seeds.split(), *more]
    if side == "ours":
        arguments += row.own_options.split()
    if row.mark is None:
        return measure(tree, arguments, results)
    cost = measure(tree, arguments, results, partial(row.mark, results), ends_at_mark=row.ends_at_mark)
    if not cost.cpu_until_mark:
        raise subprocess.CalledProcessError(1, name, f"{name}: the moment to measure never came in {tree}")
    return cost


def table_row(row: Row, ours: CommandCost, theirs: CommandCost | None = None) -> str:
    timed = ours.cpu_until_mark or ours.cpu
    cells = [f"{row.cluster}: {row.title}", f"{timed:.1f}", "", "", f"{ours.memory:.0f}", "", "", "", ""]
    if theirs is not None:
        before = theirs.cpu_until_mark or theirs.cpu
        cells[2:4] = f"{before:.1f}", f"{timed / before:.2f}"
        cells[5:7] = f"{theirs.memory:.0f}", f"{ours.memory / theirs.memory:.2f}"
    if not row.ends_at_mark:
        cells[7:9] = f"{ours.cpu:.1f}", f"{ours.elapsed:.1f}"
    return f"| {' | '.join(cells)} |"


def time_commands(options: argparse.Namespace, folder: Path) -> int:
    """Print a Markdown table of the working tree beside the baseline. Return the exit code."""
    trees = {"ours": ROOT}
    if Path(options.baseline).is_dir():
        trees["baseline"] = Path(options.baseline).resolve()
    elif options.baseline != "none":
        shutil.rmtree(folder / "tree", ignore_errors=True)
        if (exported := export(options.baseline, folder / "tree")) is None:
            print(f"git does not have commit {options.baseline}; use --baseline none", file=sys.stderr)
            return 1
        trees["baseline"] = exported
    if "baseline" in trees:
        for tree in trees.values():
            compile_tree(tree)
    names = dict.fromkeys(
        name for asked in options.only or DEFAULT_ROWS for name in (ROWS[asked].follows, asked) if name
    )
    clusters = dict.fromkeys(ROWS[name].cluster for name in names if ROWS[name].cluster != "served")
    inputs = {cluster: input_options(cluster, options, folder, trees.get("baseline", ROOT)) for cluster in clusters}
    print("| Command | CPU s | baseline | ratio | Peak MB | baseline | ratio | Whole command: CPU s | elapsed s |")
    print("|---" * 9 + "|", flush=True)
    for name in names:
        sides = {"ours": ROOT} if name in WITHOUT_BASELINE else trees
        if ROWS[name].cluster == "served":
            print(table_row(ROWS[name], *costs_with_prometheus(name, options, folder, sides)), flush=True)
            continue
        run = partial(cost_of, name, folder, [*inputs[ROWS[name].cluster], *options.more])
        with ThreadPoolExecutor() as pool:
            print(table_row(ROWS[name], *pool.map(run, sides.keys(), sides.values())), flush=True)
    return 0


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
    parser.add_argument("--baseline", default="057cf21c", help="a commit, a checkout or none; default: release 0.13.0")
    parser.add_argument("--only", choices=ROWS, action="append", help=f"default: {', '.join(DEFAULT_ROWS)}")
    for name in SIZES:
        parser.add_argument(f"--{name}", metavar="RECORDING", type=Path, help="an existing recording of that cluster")
    parser.add_argument("--catalog", metavar="FILE", type=Path, help="the instance types for existing recordings")
    parser.add_argument("--against", metavar="COMMIT")
    parser.add_argument("--keep", metavar="FOLDER", type=Path, help="for inputs and results; inputs there are reused")
    parser.add_argument("more", nargs="*", metavar="STOWPLAN ARGS")
    options = parser.parse_args(arguments)
    with tempfile.TemporaryDirectory() as temporary:
        folder = options.keep or Path(temporary)
        folder.mkdir(parents=True, exist_ok=True)
        try:
            if options.against:
                return against(options.against, cluster_of(options, "typical"), folder)
            return time_commands(options, folder)
        except subprocess.CalledProcessError as error:
            print(error.output or error, file=sys.stderr)
            return 1


if __name__ == "__main__":
    sys.exit(main())
