"""Make up a recording of a day on which a small cluster with Karpenter runs many Jobs. It needs no Prometheus."""

from dataclasses import replace
from pathlib import Path

import numpy as np

from benchmarks.typical_cluster import MIB, TypicalCluster
from benchmarks.typical_history import history_of
from stowplan_autoscaling.questions.fitting import Series, Signal
from stowplan_operator.sources.recording import Contents, write_recording
from stowplan_operator.sources.snapshot.writing import SnapshotResult

PIPELINES = 10


def write_job_day(cluster: TypicalCluster, jobs: int, path: Path) -> None:
    """Record the cluster with so many Jobs of one pod. They arrive at random, and the median one runs three minutes."""
    history, rng = history_of(cluster), cluster.rng
    series, end = list(history.of(Signal.ONE_OFF_PODS)), history.times[-1:]
    for number, created in enumerate(np.sort(rng.integers(cluster.start, cluster.end - 60, jobs)).tolist()):
        pipeline = number % PIPELINES
        name, cores = f"build-{number:05d}", 0.25 * (1 + pipeline % 4)
        ended = min(created + round(180 * rng.lognormal(0, 0.7)), cluster.end)
        pod = {"namespace": f"ci-{pipeline}", "owner_kind": "Job", "owner_name": name, "pod": f"{name}-x"}
        facts = dict.fromkeys(("appeared", "created", "scheduled", "first"), created)
        facts |= dict.fromkeys(("last", "completed", "vanished"), ended)
        facts |= {"cpu_first": 0, "cpu_last": 0.7 * cores * (ended - created), "memory": 600 * MIB}
        for fact, value in facts.items():
            series.append(Series(pod | {"fact": fact}, end, np.array([float(value)])))
        for resource, amount in (("cpu", cores), ("memory", 1024.0 * MIB)):
            labels = pod | {"fact": "requests", "container": "build", "resource": resource}
            series.append(Series(labels, end, np.array([amount])))
    contents = Contents(
        taken=cluster.end,
        objects=cluster.objects,
        listing=SnapshotResult(),
        histories=[replace(history, signals={**history.signals, Signal.ONE_OFF_PODS: series})],
        usage=None,
        is_generated=True,
    )
    with path.open("wb") as file:
        write_recording(contents, file)
