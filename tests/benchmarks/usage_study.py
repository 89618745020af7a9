"""The sizing rule of `stowplan tune` beside the percentile rule, on ten days of real CPU and memory use.

    .venv/bin/python tests/benchmarks/usage_study.py DATA/usage/google_2011_jobs.csv.gz

Both rules see days 1 to 7 and are judged on days 8 to 10. The margins of `tune` were chosen on every second job, so the
table has the others. The last rows scale the percentile rule to the same requests, and give `tune` one day only.
"""

import csv
import gzip
import sys
from collections import defaultdict

import numpy as np

from stowplan_autoscaling.questions.fitting.lookback.records import cpu_use, memory_use
from stowplan_autoscaling.questions.tune.sizing import needed
from stowplan_autoscaling.tuning import Rules

STEP, DAY, SEEN = 300, 288, 7 * 288
HELD_OUT = slice(1, None, 2)
CORES, BYTES = 0.02, 60 * 2**20
"""The trace has percentages of an unknown machine, so one percent is taken to be this much."""


def read(path, which=HELD_OUT):
    """Cores and bytes by job and time, by default of the jobs that the margins were not chosen on."""
    jobs = defaultdict(list)
    with gzip.open(path, "rt") as file:
        for row in csv.DictReader(file):
            jobs[row["job"]].append((float(row["cpu_percent"]) * CORES, float(row["memory_percent"]) * BYTES))
    return np.array([jobs[name] for name in sorted(jobs)[which]]).transpose(2, 0, 1)


def tuned(cpu, memory):
    times, length = np.arange(cpu.shape[1]) * float(STEP), cpu.shape[1] * STEP
    cores = [needed("cpu", cpu_use(times, each), length, Rules()) / 1000 for each in cpu]
    return np.array(cores), np.array([needed("memory", memory_use(times, each), length, Rules()) for each in memory])


def table(path):
    """Requested cores and bytes, the share of CPU use above requests, and the jobs that pass their memory request."""
    cpu, memory = read(path)
    rule = np.quantile(cpu[:, :SEEN], 0.95, axis=1), 1.15 * memory[:, :SEEN].max(axis=1)
    ours = tuned(cpu[:, :SEEN], memory[:, :SEEN])
    requests = {
        "percentile rule": rule,
        "tune": ours,
        "percentile rule, scaled to the same requests": [
            a * b.sum() / a.sum() for a, b in zip(rule, ours, strict=True)
        ],
        "tune, from one day": tuned(cpu[:, SEEN - DAY : SEEN], memory[:, SEEN - DAY : SEEN]),
    }
    return {
        name: (
            cores.sum(),
            size.sum(),
            np.maximum(cpu[:, SEEN:] - cores[:, None], 0).sum() / cpu[:, SEEN:].sum(),
            int((memory[:, SEEN:].max(axis=1) > size).sum()),
        )
        for name, (cores, size) in requests.items()
    }


def above_usual_peak(usage):
    """Return how many jobs later exceed the second-highest daily maximum of their first week by over a tenth."""
    daily = usage[:, :SEEN].reshape(len(usage), -1, DAY).max(axis=2)
    usual = np.sort(daily, axis=1)[:, -2]
    return int((usage[:, SEEN:].max(axis=1) > 1.1 * usual).sum())


def main(path):
    print(
        "| requests | cores | memory | CPU use above requests | jobs above their memory request |\n" + "|---" * 5 + "|"
    )
    for name, (cores, size, risk, over) in table(path).items():
        print(f"| {name} | {cores:.1f} | {size / 2**30:.0f} GiB | {risk:.2%} | {over} |")
    cpu, memory = read(path, slice(None))
    counts = f"{above_usual_peak(cpu)} in CPU and {above_usual_peak(memory)} in memory"
    print(f"\nOf all {len(cpu)} jobs, these exceed their usual peak by over a tenth: {counts}.")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if sys.argv[1:] else __doc__)
