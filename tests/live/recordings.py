"""What a live trial keeps of a cluster, and the questions that `stowplan` is asked about it later.

The objects come from kubectl and the series stay in Prometheus' own format. So a bug in Stowplan cannot spoil a
recording, and a later version can query other series.
"""

import gzip
import json
import shutil
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from click.testing import CliRunner

from stowplan_operator.cli import cli
from support.prometheus import serving

STOWPLAN = Path(sys.executable).with_name("stowplan")
STOPPED = 3
RESOURCES = {
    *("namespaces", "nodes", "pods", "deployments", "replicasets", "jobs", "priorityclasses", "poddisruptionbudgets"),
    *("horizontalpodautoscalers", "nodepools", "nodeclaims", "schedulerprofiles"),
    *("daemonsets", "controllerrevisions", "configmaps"),
}


def keep(twin, begin, seconds):
    """Write the cluster's objects and the window beside the data of its Prometheus."""
    end = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(begin + seconds))
    (twin.work / "window.json").write_text(json.dumps({"end": end, "seconds": seconds}))
    keep_objects(twin, twin.work / "cluster.json.gz")


def keep_objects(twin, path):
    # Discovery fails in part while an aggregated API is down, and still lists the rest.
    served = twin.plane.kubectl("api-resources", "--verbs=list", "--output=name").stdout.split()
    wanted = [name for name in served if name.split(".")[0] in RESOURCES and not name.endswith("metrics.k8s.io")]
    objects = twin.kubectl("get", ",".join(wanted), "--all-namespaces", "--output=json")
    path.write_bytes(gzip.compress(objects.encode()))


def write_recording(work, path):
    """Run `stowplan snapshot` on what was kept in `work`."""
    window = json.loads((work / "window.json").read_text())
    with TemporaryDirectory() as scratch:
        shutil.copytree(work / "prometheus/data", Path(scratch, "data"))
        with serving(None, Path(scratch)) as url:
            sources = ["--snapshot", work / "cluster.json.gz", "--prometheus-url", url]
            times = ["--history", f"{window['seconds']}s", "--end", window["end"]]
            subprocess.run([STOWPLAN, "snapshot", *sources, *times, path], check=True)


def plan(recording, results, *options):
    """Return the answer of `stowplan plan`. The added key `stopped` says whether `--fail-on harm` failed."""
    output = ["--results", results, "--fail-on=harm", "--no-report", "-q", "-o", "json"]
    arguments = ["plan", "--snapshot", recording, *options, *output]
    done = CliRunner().invoke(cli, list(map(str, arguments)), prog_name="stowplan", catch_exceptions=False)
    sys.stderr.write(done.stderr)
    assert done.exit_code in {0, STOPPED}
    return json.loads(done.stdout) | {"stopped": done.exit_code == STOPPED}


def status_of(answer):
    return next(row["status"] for row in answer["verdict"]["ranking"] if row["candidate"] == "proposed")


def before_and_after(answer, metric):
    """Return the metric's median without and with the change."""
    before, after = (candidate["metrics"][metric]["median"] for candidate in answer["candidates"])
    return before, after


def percent(before, after):
    return 100 * (after / before - 1)
