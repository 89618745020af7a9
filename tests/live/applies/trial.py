"""Compare the pull-request check with applying random edits to a real control plane.

    python -m live.applies.trial record FOLDER --seed N [--count N]
    python -m live.applies.trial check FOLDER [--no-history] [--only NUMBER ...] [--keep FOLDER]

`record` installs the applications and takes a snapshot. It applies each change with kubectl, prunes,
observes, and puts every pod back on its node. A change is

    refused    if `kubectl apply` fails;
    harmful    if a rollout does not finish, a Service is left without endpoints, an HPA without its target, a pod
               cannot be evicted, or a following restart or the next run of a CronJob hangs;
    doubtful   (not scored) if none of that happens, but a Service is briefly down or removed, a pod is preempted, a
               workload is scaled to zero, a DaemonSet leaves nodes, or one disk is wanted on two nodes;
    harmless   otherwise.

It needs $STOWPLAN_DATA, $STOWPLAN_RIG, prometheus and promtool. In a folder that has a trial, it adds the missing
changes and takes the snapshots again. The folder holds third-party manifests, so keep it out of the repository.

`check` is offline. No container ran, so the recording has a made-up hour of light, flat usage; --no-history uses the
bare snapshot. It exits with 1 if more than 2% of the harmful changes or 15% of the refused ones pass, or if more than
4% of the harmless ones do not. Only an API server can find every refusal.
"""

from __future__ import annotations

import argparse
import contextlib
import gzip
import io
import json
import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from random import Random

from support.prometheus import serving

from .cluster import Cluster, affected
from .edits import draw
from .objects import CLAIM, Manifests, Object, applications, infrastructure, key

STOWPLAN = Path(sys.executable).with_name("stowplan")
TRUTHS, ANSWERS = ("refused", "harmful", "harmless", "doubtful"), ("pass", "harm", "not-evaluated", "error")
ALLOWED = {"harmful": 0.02, "refused": 0.15, "harmless": 0.04}
END = datetime(2026, 12, 1, tzinfo=UTC)


def save(file: Path, content: Object) -> None:
    file.write_bytes(gzip.compress(json.dumps(content).encode(), mtime=0))


def load(file: Path) -> Object:
    content: Object = json.loads(gzip.decompress(file.read_bytes()))
    return content


def try_out(cluster: Cluster, trial: Object, new: Manifests) -> Object:
    """Applies the change, prunes, observes, and restores the cluster."""
    old: Manifests = trial["manifests"]
    applied = [item for name, item in new.items() if item != old.get(name)]
    pruned = [name for name in old if name not in new]
    dirty = {*map(key, applied), *pruned}
    truth: Object = {"applied": applied, "pruned": pruned, "harm": [], "reasons": [], "doubts": []}
    before = {name: cluster.call("GET", name) for name in dirty}
    cluster.doubts.clear()
    truth["refused"] = cluster.kubectl("apply", "-f-", objects=applied) if applied else ""
    if truth["refused"]:
        dirty = {name for name in dirty if cluster.call("GET", name) != before[name]}
    else:
        cluster.delete(pruned)
        truth["harm"] = cluster.observe(old, new, dirty)
        truth["reasons"] = cluster.reasons()
        now = cluster.placement()
        doubts = cluster.doubts - set(trial["usual doubts"])
        doubts |= {f"removed: {name}" for name in pruned if name.startswith(("Service/", CLAIM))}
        for name, nodes in trial["placement"].items():
            if name in new and len(now.get(name, [])) < (len(nodes) if name.startswith("DaemonSet") else 1):
                doubts.add(f"withdrawn: {name}")
        truth["doubts"] = sorted(doubts)
    if dirty:
        dirty.update(affected(old, {name for name in dirty if name.startswith((CLAIM, "Horizontal"))}))
        cluster.restore(old, dirty, trial["placement"], set(trial["disks"]))
    return truth


def set_up(cluster: Cluster, folder: Path, seed: int) -> Object:
    """Installs the applications. If the folder has a trial already, its pods get their recorded nodes."""
    cluster.install(infrastructure())
    if (folder / "truth.json.gz").exists():
        trial = load(folder / "truth.json.gz")
        cluster.restore(trial["manifests"], set(trial["manifests"]), trial["placement"], set())
        return trial
    old = applications(Random(seed))
    cluster.install(old.values())
    faults = cluster.settle(cluster.faults, 120) or cluster.observe(old, old, set(old))
    if faults:
        raise RuntimeError(f"the unchanged cluster fails the trial: {faults} {cluster.reasons()}")
    trial = {"seed": seed, "manifests": old, "placement": cluster.placement(), "disks": sorted(cluster.seen[CLAIM])}
    return trial | {"usual doubts": sorted(cluster.doubts), "changes": []}


def light_usage(objects: list[Object]) -> Iterator[str]:
    """OpenMetrics in which each container uses 4m of CPU and 16Mi of memory, less than any edit leaves it."""

    def series(metric: str, value: float, rate: float = 0, **labels: str) -> Iterator[str]:
        name = metric + "{" + ",".join(f'{label}="{text}"' for label, text in labels.items()) + "}"
        return (f"{name} {value + rate * t:.3f} {END.timestamp() - 5400 + t:.0f}\n" for t in range(0, 5401, 30))

    for item in objects:
        kind, namespace, name = key(item).lower().split("/")
        who = {"namespace": namespace, kind: name}
        if kind == "node":
            yield from series("kube_node_info", 1, 0, node=name)
        if metric := {"deployment": "kube_deployment_spec_replicas", "statefulset": "kube_statefulset_replicas"}.get(
            kind
        ):
            yield from series(metric, item["spec"]["replicas"], 0, **who)
        if kind in ("pod", "replicaset"):
            [boss] = item["metadata"]["ownerReferences"]
            owned = {"owner_kind": boss["kind"], "owner_name": boss["name"], "owner_is_controller": "true"}
            yield from series(f"kube_{kind}_owner", 1, 0, **who, **owned)
        for container in item["spec"]["containers"] if kind == "pod" else []:
            yield from series("container_cpu_usage_seconds_total", 0, 0.004, **who, container=container["name"])
            for metric in ("working_set_bytes", "rss", "max_usage_bytes"):
                yield from series(f"container_memory_{metric}", 16 << 20, 0, **who, container=container["name"])
    yield "# EOF\n"


def add_history(folder: Path, work: Path) -> None:
    """Writes the recording. Its objects are backdated, so that they are older than their history."""
    text = re.sub(r'"\d{4}-\d\d-\d\dT', '"2026-11-01T', json.dumps(load(folder / "cluster.json.gz")))
    (work / "cluster.json").write_text(text)
    (work / "history.om").write_text("".join(light_usage(json.loads(text)["items"])))
    with serving(work / "history.om", work / "prometheus") as url:
        sources = [f"--snapshot={work}/cluster.json", f"--prometheus-url={url}", "--history=1h", f"--end={END:%FT%TZ}"]
        subprocess.run([STOWPLAN, "snapshot", *sources, folder / "hour.stowplan"], check=True)


def truth_of(change: Object) -> str:
    return (
        "refused"
        if change["refused"]
        else "harmful"
        if change["harm"]
        else "doubtful"
        if change["doubts"]
        else "harmless"
    )


def described(change: Object) -> str:
    facts = [change["refused"][-200:], *(change["harm"][:2] or change["doubts"]), *change["reasons"][:1]]
    return f"{change['number']} {'+'.join(change['edits'])}: {truth_of(change)}. {' | '.join(filter(None, facts))}"


def record(folder: Path, seed: int, count: int, work: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    with Cluster(work).running() as cluster:
        trial = set_up(cluster, folder, seed)
        save(folder / "truth.json.gz", trial)
        subprocess.run(
            [STOWPLAN, "snapshot", "--kubeconfig", cluster.kubeconfig, folder / "cluster.json.gz"], check=True
        )
        for number in sorted(set(range(count)) - {change["number"] for change in trial["changes"]}):
            edits, new = draw(trial["manifests"], trial["seed"], number)
            trial["changes"].append({"number": number, "edits": edits, **try_out(cluster, trial, new)})
            save(folder / "truth.json.gz", trial)
            print(described(trial["changes"][-1]), flush=True)
    add_history(folder, work)


def after(old: Manifests, change: Object) -> Manifests:
    kept = {name: item for name, item in old.items() if name not in change["pruned"]}
    return kept | {key(item): item for item in change["applied"]}


def write(file: Path, manifests: Manifests) -> Path:
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": list(manifests.values())}, indent=1))
    return file


def ask(source: list[str], old: Path, new: Path) -> tuple[str, str]:
    """Runs the check in this process, to save its start-up. Returns one of ANSWERS, and Stowplan's words."""
    from stowplan_operator.cli import main as stowplan

    sys.argv = ["stowplan", "plan", *source, f"--base={old}", f"--file={new}", "--fail-on=harm,not-evaluated"]
    sys.argv += ["-j1", "-q", "--no-report", "-ojson", f"--results={new.parent}/results"]
    answer, errors, code = new.with_suffix(".answer"), io.StringIO(), None
    with answer.open("w") as output, contextlib.redirect_stdout(output), contextlib.redirect_stderr(errors):
        try:
            stowplan()
        except SystemExit as end:
            code = end.code
    if code not in (0, 3):
        return "error", errors.getvalue().strip()
    words = f"{json.loads(answer.read_text())['verdict']['summary']} {errors.getvalue().strip()}"
    return "pass" if code == 0 else "harm" if "gate failed: harm" in words else "not-evaluated", words


def check(folder: Path, source: list[str], only: list[int], work: Path) -> bool:
    trial = load(folder / "truth.json.gz")
    old = write(work / "old.json", trial["manifests"])
    matrix: Counter[tuple[str, str]] = Counter()
    kinds: dict[str, Counter[str]] = {}
    for change in trial["changes"]:
        if only and change["number"] not in only:
            continue
        answer, words = ask(source, old, write(work / f"{change['number']}.json", after(trial["manifests"], change)))
        truth, fault = truth_of(change), ""
        matrix[truth, answer] += 1
        if truth in ("refused", "harmful") and answer == "pass":
            fault = "false pass"
        elif truth == "harmless" and answer != "pass":
            fault = "needless block"
        if fault or only:
            print(f"{fault or 'right'}: {described(change)}\n    {answer}: {words[:400]}", flush=True)
        for edit in change["edits"]:
            kinds.setdefault(edit, Counter()).update(["changes", fault, answer])
    columns = ("changes", "false pass", "needless block", "not-evaluated")
    rows = [
        ["", *columns],
        *([edit, *(str(kinds[edit][name] or "") for name in columns)] for edit in sorted(kinds)),
        [""],
    ]
    rows += [["", *ANSWERS], *([truth, *(str(matrix[truth, answer]) for answer in ANSWERS)] for truth in TRUTHS)]
    for title, *cells in rows:
        print(f"{title:18}{''.join(cell.rjust(16) for cell in cells)}".rstrip())
    total = {truth: sum(matrix[truth, answer] for answer in ANSWERS) for truth in TRUTHS}
    wrong = {"harmful": matrix["harmful", "pass"], "refused": matrix["refused", "pass"]}
    wrong["harmless"] = total["harmless"] - matrix["harmless", "pass"]
    print(
        "wrong:",
        "; ".join(
            f"{count} of {total[truth]} {truth} ({ALLOWED[truth]:.0%} allowed)" for truth, count in wrong.items()
        ),
    )
    return all(count <= ALLOWED[truth] * total[truth] for truth, count in wrong.items())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("command", choices=["record", "check"])
    parser.add_argument("folder", type=Path)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=100, help="changes to record")
    parser.add_argument("--no-history", action="store_true", help="check with the bare snapshot")
    parser.add_argument("--only", type=int, nargs="+", default=[], help="check and print these changes")
    parser.add_argument("--keep", type=Path, help="a folder for the inputs and answers of the check")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        if options.command == "record":
            record(options.folder, options.seed, options.count, Path(temporary))
            return 0
        work = options.keep or Path(temporary)
        work.mkdir(parents=True, exist_ok=True)
        bare = [f"--snapshot={options.folder}/cluster.json.gz", "--no-prometheus"]
        source = bare if options.no_history else [f"--snapshot={options.folder}/hour.stowplan"]
        return 0 if check(options.folder, source, options.only, work) else 1


if __name__ == "__main__":
    sys.exit(main())
