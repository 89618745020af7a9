"""Peak memory of a live gate with drills, or of a review, on the typical cluster under the operator's default limits.

    python tests/benchmarks/typical_gate.py [--minutes 30] [--scale 1] [--review] [--gib 1]
    python tests/benchmarks/typical_gate.py --days 14 --scale 0.1
    python tests/benchmarks/typical_gate.py --days 14 --scale 3.5 --recorded

The gate runs in a process of its own, as in the operator. It reads a real Prometheus, and a snapshot file in place of
an API server. It needs Linux, prometheus and promtool. With --days it runs the default review on that much history.
The last line is the load on Prometheus, from its query log and its own metrics. With --recorded it reads a
generated recording, and needs no Prometheus.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import requests

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))  # as a program it has only its own folder on the path

from benchmarks.typical_cluster import TypicalCluster
from benchmarks.typical_history import write_open_metrics
from benchmarks.typical_recording import write_weeks
from stowplan_operator.handlers.simulations.child import ONE_THREAD, _size
from stowplan_operator.handlers.simulations.settings import SimulationSettings
from support.processes import environment
from support.prometheus import serving

GATE = """
import os, sys
from dataclasses import replace
from pathlib import Path
from stowplan_operator.sources.recording import Recording
from stowplan_operator.handlers.simulations.runner import live
from stowplan_operator.handlers.simulations.runner.__main__ import run_limited
from stowplan_operator.handlers.simulations.runner.messages import Live, Request, Trial

folder, url = Path(sys.argv[1]), sys.argv[2]
start, end, seconds, memory, is_review, days = map(int, sys.argv[3:])
source, live_sources = Live(prometheus_url=url), live.live_sources
live.load_connection, live.latest_end = lambda *_: None, lambda: end
recorded = {} if url else {"recording": Recording(str(folder / "weeks.stowplan")), "absence": ""}
live.live_sources = lambda *given: replace(live_sources(*given), snapshot=str(folder / "cluster.json"), **recorded)

def tell(line):
    status = dict(row.split(":", 1) for row in Path("/proc/self/status").read_text().splitlines())
    peak, data = (int(status[name].split()[0]) >> 10 for name in ("VmHWM", "VmData"))
    print(f"CPU {sum(os.times()[:4]):4.0f} s, peak resident {peak}Mi, data segment {data}Mi: {line}", flush=True)

# Below 100 nodes this edit changes no placement, so the gate needs no further seed.
proposed = {"schedulerName": "gated", "percentageOfNodesToScore": 50}
drills = ["zone", "node"]
trial = Trial(current=None, proposed=proposed, require="NoWorse", max_backtest_error_percent=25, drills=drills)
spec = {"duration": f"{end - start}s", "seeds": 1}
if is_review:
    spec, trial = {"duration": spec["duration"], "run": {"live": {}, "tune": {}}}, None
if days:
    del spec["duration"]
request = Request(name="typical", spec=spec, seconds=seconds, memory=memory, live=source, trial=trial)
outcome = run_limited(request, folder / "run", tell)
tell(f"{outcome.reason} {outcome.verdict}, {len(outcome.drills)} drills: {outcome.message}")
sys.exit(outcome.reason != "Completed")
"""


def load_on(url: str, log: Path) -> str:
    """Return what the queries have cost a Prometheus since it started."""
    samples = [json.loads(line)["stats"]["samples"] for line in log.read_text().splitlines()]
    lines = requests.get(f"{url}/metrics", timeout=60).text.splitlines()
    own = {line.split()[0]: float(line.split()[1]) for line in lines if line.startswith("process_")}
    read = [query["totalQueryableSamples"] for query in samples]
    return (
        f"Prometheus: {len(read)} queries read {sum(read):,} samples, the largest {max(read):,}; one held at most "
        f"{max(query['peakSamples'] for query in samples):,} at a time. CPU {own['process_cpu_seconds_total']:.0f} s, "
        f"resident {own['process_resident_memory_bytes'] / 2**20:.0f}Mi at the end"
    )


def run_measured(folder: Path, url: str, settings: list[int]) -> int:
    """Run the gate or the review, and print the peaks of what the operator limits."""
    work = folder / "run"
    work.mkdir()
    command = [sys.executable, "-c", GATE, str(folder), url, *map(str, settings)]
    data = files = 0
    with subprocess.Popen(command, env=environment(**ONE_THREAD, TMPDIR=str(work))) as process:
        while process.poll() is None:
            status = dict(row.split(":", 1) for row in Path(f"/proc/{process.pid}/status").read_text().splitlines())
            data = max(data, int(status.get("VmData", "0").split()[0]))
            files = max(files, _size(str(work)))
            time.sleep(2)
    print(f"Sampled every 2 s: the data segment reached {data >> 10}Mi, and the files {files >> 20}Mi")
    return process.returncode


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--minutes", type=int, default=30)
    parser.add_argument("--scale", type=float, default=1, help="times the workloads, CronJobs and nodes")
    parser.add_argument("--review", action="store_true", help="run spec.run.tune instead of the gate")
    parser.add_argument("--gib", type=int, default=1, help="the memory limit")
    parser.add_argument("--days", type=int, default=0, help="run the default review on this much history")
    parser.add_argument("--recorded", action="store_true", help="with --days, read a recording and not Prometheus")
    options = parser.parse_args()
    cluster = TypicalCluster(scale=options.scale, from_hour=8, hours=options.minutes / 60)
    if options.days:
        cluster.end = cluster.start + options.days * 86_400
    pods = sum(each["kind"] == "Pod" for each in cluster.objects)
    print(f"{len(cluster.workloads)} workloads, {pods} pods, {len(cluster.nodes)} nodes", flush=True)
    seconds, is_review = int(SimulationSettings().max_seconds), int(options.review or options.days > 0)
    settings = [cluster.start, cluster.end, seconds, options.gib << 30, is_review, options.days]
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        if options.recorded:
            write_weeks(cluster, folder / "weeks.stowplan")
            return run_measured(folder, "", settings)
        (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": cluster.objects}))
        write_open_metrics(cluster, folder / "history.om")
        config = json.dumps({"global": {"query_log_file": str(folder / "queries.log")}})
        with serving(folder / "history.om", folder / "prometheus", config=config) as url:
            code = run_measured(folder, url, settings)
            print(load_on(url, folder / "queries.log"))
            return code


if __name__ == "__main__":
    sys.exit(main())
