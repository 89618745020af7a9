"""The speed of the screen of `stowplan tune` against the exact engine, in CPU time, on the same 50 workloads.

    PYTHONPATH=tests .venv/bin/python tests/benchmarks/tune_rate.py [--hours H]

The screen ranks its whole grid over seven days. The exact engine runs H hours, which are scaled to two days.
"""

import argparse
import tempfile
import time
from pathlib import Path

import numpy as np

from stowplan_autoscaling.tuning.figures import Demanded, read_samples
from stowplan_autoscaling.tuning.finalists import grids_of
from stowplan_autoscaling.tuning.trials import Trial
from support.recorded_cluster import hpa
from support.tuning import NODES, deployment, prepared, simulation, usage

WORKLOADS = 50
WEEK = 7 * 86_400


def cluster(hours):
    objects, demand = [], []
    for number in range(WORKLOADS):
        objects += [deployment(f"w{number}", "500m", replicas=6), hpa(f"w{number}", 60, minReplicas=4)]
        day = {"low": "1", "high": "4", "peak": f"{number % 24}h", "noise": "0.05"}
        demand.append({**usage(f"w{number}", 0), "series": {"diurnal": day}})
    nodes = {"nodeGroups": [{**NODES["nodeGroups"][0], "count": 16}]}
    return simulation(objects, demand, duration=f"{hours}h", cluster=nodes)


def main(hours):
    with tempfile.TemporaryDirectory() as temporary:
        search = prepared(Path(temporary), cluster(hours))
        began = time.process_time()
        (run,) = search.trials.run("", [Trial()], lambda: False)
        exact = (time.process_time() - began) * 48 / hours
        samples, demanded = read_samples(run.folder), Demanded(search.trials.load(Trial(seconds=WEEK)))
    began = time.process_time()
    starts = [(each, each.today) for each in search.inventory.workloads.values()]
    grids = grids_of(starts, samples, demanded, WEEK, lambda: False)
    lean = time.process_time() - began
    fewest = np.min([len(each.settings) for each in grids.values()])
    print(f"screen: {fewest:,} settings for each of {len(grids)} workloads over 7 days: {lean:.1f} s")
    print(f"exact engine: 2 days, from {hours} h: {exact:.0f} s; ratio {lean / exact:.2f}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--hours", type=int, default=2)
    main(parser.parse_args().hours)
