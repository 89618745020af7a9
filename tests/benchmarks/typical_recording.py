"""Write weeks of the typical cluster as a recording, for sizes whose samples take too long to load into Prometheus."""

from collections import defaultdict
from copy import copy

import numpy as np

from benchmarks.typical_cluster import MIB, MIDNIGHT, SIDECAR
from benchmarks.typical_history import history_of, repeating
from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_autoscaling.questions.fitting.history import multiples
from stowplan_autoscaling.questions.fitting.levels.records import STEP, TWO_WEEKS, WEEK
from stowplan_autoscaling.questions.fitting.lookback.records import DAY
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory
from stowplan_operator.sources.prometheus.lookback import HOUR, rate_step
from stowplan_operator.sources.recording import Contents, Days, Usage, write_recording
from stowplan_operator.sources.snapshot.writing import SnapshotResult

RATE_WINDOW = 300
BUSIER = 1.3


def write_weeks(cluster, path):
    """Write the worst case for a review, in which the latest, the typical and the most demanding day all differ."""
    days = Days(first=cluster.start, typical=cluster.end - DAY, peak=cluster.end - 2 * DAY)
    contents = Contents(
        taken=cluster.end,
        objects=cluster.objects,
        listing=SnapshotResult(),
        histories=[_day(cluster, end) for end in (cluster.end, days.typical, days.peak)],
        usage=Usage(lookback=cluster.end - cluster.start, days=days, history=_usage(cluster)),
        is_generated=True,
    )
    with path.open("wb") as file:
        write_recording(contents, file)


def write_quiet_day(cluster, path):
    """Write a window whose earlier days were busier, so that a plan has to replay the usual peak too."""
    contents = Contents(
        taken=cluster.end,
        objects=cluster.objects,
        listing=SnapshotResult(),
        histories=[history_of(cluster)],
        usage=None,
        levels=_two_weeks(cluster),
        is_generated=True,
    )
    with path.open("wb") as file:
        write_recording(contents, file)


def _two_weeks(cluster):
    """Return the CPU, memory and replicas that `read_weeks` would."""
    start, end = cluster.end - TWO_WEEKS, cluster.end
    times, hours = multiples(STEP, start, end), multiples(HOUR, start, end)
    minutes, hourly = (((stamps - MIDNIGHT) % WEEK // 60).astype(int) for stamps in (times, hours))
    signals = defaultdict(list)
    for workload in cluster.workloads:
        owner = {"namespace": workload.namespace, "owner_kind": workload.kind, "owner_name": workload.name}
        cores = workload.cores[minutes] * np.where(times < cluster.start, BUSIER, 1)
        if workload.kind == "DaemonSet":
            cores *= len(cluster.nodes)
        else:
            signal = Signal.DEPLOYMENT_REPLICAS if workload.kind == "Deployment" else Signal.STATEFULSET_REPLICAS
            labels = {"namespace": workload.namespace, workload.kind.lower(): workload.name}
            signals[signal].append(Series(labels, hours, workload.replicas[hourly].astype(float)))
        signals[Signal.CPU].append(Series(owner, times, cores.round(4)))
        for name, (_, memory) in workload.containers.items():
            signals[Signal.LARGEST_MEMORY].append(Series(owner | {"container": name}, hours, memory[hourly].round()))
    return History(start=start, end=end, step=STEP, coarse_step=HOUR, rate_window=RATE_WINDOW, signals=signals)


def _day(cluster, end):
    day = copy(cluster)
    day.start, day.end = end - DAY, end
    return history_of(day)


def _usage(cluster):
    """Return the series of `read_long_history`, with the steps that it would choose."""
    start, end = cluster.start, cluster.end
    containers = sum(len(workload.containers) for workload in cluster.workloads)
    step = rate_step(containers * (end - start), RATE_WINDOW)
    times, hours = multiples(step, start, end), multiples(HOUR, start, end)
    minutes, hourly = (repeating(((stamps - MIDNIGHT) // 60).astype(int)) for stamps in (times, hours))
    series = defaultdict(list)
    for workload in cluster.workloads:
        owner = {"namespace": workload.namespace, "owner_kind": workload.kind, "owner_name": workload.name}
        if workload.kind == "DaemonSet":
            pods, cores = len(cluster.nodes), workload.cores[minutes] * len(cluster.nodes)
        else:
            pods, cores = workload.replicas[minutes], workload.cores[minutes]
        for name, (share, memory) in workload.containers.items():
            labels = owner | {"container": name}
            series["busiest"].append(Series(labels, times, (share * cores / pods).round(4)))
            series["total"].append(Series(labels, times, (share * cores).round(4)))
            series["memory"].append(Series(labels, hours, memory[hourly].round()))
            millicores, mib = (workload.cpu, workload.memory) if name == "app" else SIDECAR
            for resource, amount in (("cpu", millicores / 1000), ("memory", float(mib * MIB))):
                series["requests"].append(Series(labels | {"resource": resource}, hours, np.full(len(hours), amount)))
    signals = {Signal.REQUESTS: series.pop("requests")}
    owners = History(start=start, end=end, step=step, coarse_step=HOUR, rate_window=RATE_WINDOW, signals=signals)
    return LongHistory(**series, throttled=[], oom_kills=[], limits=[], owners=owners)
