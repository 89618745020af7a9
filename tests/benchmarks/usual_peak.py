"""What the levels of two weeks cost Prometheus beside the lookback of tune, and what the peak adds to a quick plan.

    python tests/benchmarks/usual_peak.py [--namespaces 4] [--scrape 60]

Each namespace has a Deployment of four pods, whose load is three times as high on weekdays. It needs Linux, prometheus
and promtool. The samples are those of `stats=all`, from the query log.
"""

import argparse
import json
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import numpy as np

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))  # as a program it has only its own folder on the path

from benchmarks.command_cost import measure
from stowplan_operator.planning import Inputs
from support import recorded_cluster
from support.prometheus import serving
from support.recorded_cluster import START, Life, RecordedCluster, container, hpa

DAY = 86_400
LENGTH = 14 * DAY


def load(seconds):
    is_weekday = seconds // DAY % 7 < 5
    return 0.3 + np.where(is_weekday, 0.9, 0.1) * np.sin(np.pi * seconds / DAY) ** 2


def cluster_of(namespaces, scrape):
    cluster, box = RecordedCluster(LENGTH, interval=scrape), container()
    box["resources"]["limits"] = {"memory": "256Mi"}
    for number in range(namespaces):
        name = recorded_cluster.NAMESPACE = f"team-{number}"
        cluster.node(f"node-{number}")
        cluster.workload(name, [Life(node=f"node-{number}")] * 4, load, containers=[box])
        cluster.add(hpa(name, minReplicas=4))
        for pod in range(4):
            labels = {"namespace": name, "pod": f"{name}-abc-{pod}", "container": "app"}
            cluster.series("kube_pod_container_status_restarts_total", 0, **labels)
            cluster.series("kube_pod_container_resource_limits", 2**28, resource="memory", **labels)
    return cluster


def print_samples(sources, log):
    def samples_of(read):
        before = len(log.read_text().splitlines())
        read()
        queries = map(json.loads, log.read_text().splitlines()[before:])
        return sum(query["stats"]["samples"]["totalQueryableSamples"] for query in queries)

    window = sources.read_history()
    of_tune = samples_of(lambda: sources.read_long_history(sources.read_days(LENGTH, picks=True).first))
    print(f"The lookback of tune: {of_tune:,} samples")
    for title, namespaces in (("a recording", ()), ("one workload", ("team-0",))):
        count = samples_of(lambda own=namespaces: sources.read_weeks(replace(window, namespaces=own)))
        print(f"The levels for {title}: {count:,} samples, {count / of_tune:.2f} of tune's")


def print_plans(folder, options):
    """Run the two plans side by side."""
    question = ["plan", "--quick", "-q", "-j1", "--no-report", *options, "--set=hpa/team-0/team-0:target=75"]

    def cost_of(name, more):
        return measure(Path(__file__).parents[2], [*question, "--results", folder / name, *more], folder / name)

    with ThreadPoolExecutor() as threads:
        peak, window = threads.map(cost_of, ("with", "without"), ([], ["--no-peak"]))
    assert json.loads((folder / "with/comparison.json").read_text())["usualPeak"]["replayed"]
    print(f"plan --quick: {peak.cpu:.1f} CPU-seconds, {peak.cpu / window.cpu:.2f} of --no-peak")
    print(f"plan --quick: {peak.memory:.0f} MB, {peak.memory / window.memory:.2f} of --no-peak")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--namespaces", type=int, default=4)
    parser.add_argument("--scrape", type=int, default=60, help="seconds between two samples")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        folder, cluster = Path(temporary), cluster_of(options.namespaces, options.scrape)
        snapshot, history = cluster.write(folder)
        config = json.dumps({"global": {"query_log_file": str(folder / "queries.log")}})
        with serving(history, folder / "prometheus", config=config) as url:
            inputs = Inputs(snapshot=str(snapshot), prometheus_url=url, end=START + LENGTH)
            print_samples(inputs.connect(), folder / "queries.log")
            print_plans(folder, ["--snapshot", snapshot, "--prometheus-url", url, *cluster.window[2:]])


if __name__ == "__main__":
    main()
