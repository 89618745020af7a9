"""Checks `stowplan plan` against the real controllers, on days that have what production days have.

    PYTHONPATH=tests .venv/bin/python tests/benchmarks/production_days.py [--seed N] [--keep FOLDER] [TRIAL...]

A trial is DAY/CHANGE: switches of support/recorded_day.py joined by +, and one of the changes that they offer. Without
arguments, all of TRIALS run; a single trial also prints the answer of `plan`. They need Prometheus and `make oracle`.

The replica-hours of both candidates must be within 5 % of the truth, those of each workload within 10 % or half an
hour. Today's node-hours must be within 10 % or one node, since the recorded nodes come from a stub and not from
Karpenter. Harm that the truth has must show in the metrics and in the verdict.
"""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from conformance.differential import program_path
from support import recorded_day
from support.processes import CLI, environment
from support.prometheus import serving

TRIALS = """
    clean/change rollouts+statefulset/change istio/requests cpu-memory-hpa/change ha-pair+two-ksm/change
    karpenter+daemonset/change karpenter+cronjob/limit hot-pod/limits oom/change memory-hpa/lower jvm/change
    jvm+rollouts/change bare-pods/grow workflows/grow karpenter+bare-pods/limit spot+daemonset/change
    downscaler/stage downscaler-start/stage created/launch previews/change hpa-edit/change request-edit/change
    external-average/queue external-value/change
    spot+daemonset+rollouts+statefulset+workflows+previews+downscaler+created+hpa-edit+two-ksm/grow
""".split()
ACCEPTED = {"recommended", "better", "no difference"}


def misses(what, predicted, true, share, slack=0):
    if abs(predicted - true) > max(share * true, slack):
        yield f"{what} {predicted:.1f}, truly {true:.1f}"


def faults_of_plan(source, folder, change, errors):
    """Yield what is wrong with the answer, and add its errors to `errors`."""
    results = folder / f"plan-{change}"
    shutil.rmtree(results, ignore_errors=True)
    options = ["-f", folder / f"{change}.yaml", "--seeds", "1", "-j", "1", "--no-report", "--results", results]
    done = subprocess.run(
        [sys.executable, "-c", CLI, "plan", *source, *options],
        env=environment(),
        capture_output=True,
        text=True,
        check=False,
    )
    results.with_suffix(".txt").write_text(done.stdout)
    if not (results / "comparison.json").exists():
        yield f"exit code {done.returncode}: {done.stderr.strip()[-200:]}"
        return
    answer, about = (json.loads(file.read_text()) for file in (results / "comparison.json", folder / "truth.json"))
    truth = about["truth"]
    medians = {
        each["name"]: {name: value["median"] for name, value in each["metrics"].items()}
        for each in answer["candidates"]
    }
    now, then = medians["current"], medians["proposed"]
    status = next(each["status"] for each in answer["verdict"]["ranking"] if each["candidate"] == "proposed")
    for name, predicted, true in (("current", now, truth["current"]), ("proposed", then, truth[change])):
        yield from misses(f"{name} replica-hours", predicted["replicaHours"], true["replicaHours"], 0.05)
        errors[name] = predicted["replicaHours"] / true["replicaHours"] - 1
        for metric, hours in predicted.items():
            if metric.startswith("replicaHours.") and (workload := metric.split("/")[-1]) in true["byWorkload"]:
                yield from misses(f"{name} {workload}", hours, true["byWorkload"][workload], 0.10, 0.5)
    yield from misses("current node-hours", now["nodeHours"], truth["current"]["nodeHours"], 0.10, recorded_day.HOURS)
    errors["node-hours"] = now["nodeHours"] / truth["current"]["nodeHours"] - 1
    if "poor match" in done.stdout and not {"karpenter", "spot"} & set(about["switches"]):
        yield "the backtest is called a poor match"
    if "spot" in about["switches"] and not now["interrupted"] + now["nodesLost"]:
        yield "three nodes were reclaimed, and none is in the run"
    if truth["current"]["oomKills"] and not re.search("oom.?kill", done.stdout, re.IGNORECASE):
        yield f"{truth['current']['oomKills']} recorded OOM kills are not mentioned"
    more = {name: truth[change][name] - truth["current"][name] for name in ("oomKills", "pendingPodMinutes")}
    if more["oomKills"] > 0 and (then["oomKills"] <= now["oomKills"] or status in ACCEPTED):
        yield f"{more['oomKills']} more OOM kills; predicted {then['oomKills'] - now['oomKills']:.0f}, {status!r}"
    waits = any(then[metric] > now[metric] for metric in ("capacityWait", "notRunning", "unschedulable"))
    if more["pendingPodMinutes"] > 60 and (not waits or status in ACCEPTED):
        yield f"{more['pendingPodMinutes']:.0f} more pending pod-minutes; predicted: {waits}, {status!r}"


def faults_of(trial, seed, root, errors):
    name, change = trial.split("/")
    folder = root / f"{seed}-{name}"
    if not (folder / f"{change}.yaml").exists():
        recorded_day.record(program_path("cluster"), seed, folder, [] if name == "clean" else name.split("+"), change)
    about = json.loads((folder / "truth.json").read_text())
    with tempfile.TemporaryDirectory() as store, serving(folder / "history.om", Path(store)) as url:
        source = [
            "--snapshot",
            folder / "cluster.json.gz",
            "--prometheus-url",
            url,
            "--history",
            about["history"],
            "--end",
            about["end"],
        ]
        return list(faults_of_plan(source, folder, change, errors))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--keep", type=Path, help="work in this folder, and reuse the recordings in it")
    parser.add_argument("trials", nargs="*", default=TRIALS)
    arguments, failed = parser.parse_args(), []
    with tempfile.TemporaryDirectory() as temporary:
        for trial in arguments.trials:
            errors, root = {}, arguments.keep or Path(temporary)
            faults = faults_of(trial, arguments.seed, root, errors)
            if len(arguments.trials) == 1:
                print((root / f"{arguments.seed}-{trial.replace('/', '/plan-')}.txt").read_text())
            figures = ", ".join(f"{name} {error:+.1%}" for name, error in errors.items())
            print(f"{trial}: {'; '.join(faults) or 'holds'} ({figures})", flush=True)
            failed += [trial] * bool(faults)
    print(
        f"{len(arguments.trials) - len(failed)} of {len(arguments.trials)} trials hold"
        + (f"; not: {', '.join(failed)}" if failed else "")
    )
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
