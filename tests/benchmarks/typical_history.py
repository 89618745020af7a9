"""The history of the typical cluster: as series for a real Prometheus, or as `plan` would have read them."""

from __future__ import annotations

import json
import math
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from benchmarks.typical_cluster import LONG_AGO, MIB, MIDNIGHT, MINUTES, SIDECAR, TypicalCluster, Workload, packed
from stowplan_autoscaling.questions.fitting import Change, History, Series, Settings, Signal, fit, write_directory
from stowplan_autoscaling.questions.fitting.history import multiples


def write_simulation(cluster: TypicalCluster, folder: Path, change: list[dict] | None = None) -> str:
    """Write the Simulation that `plan` would write, without a Prometheus, and return its path."""
    proposed = Change(files={"change.yaml": change or cluster.change})
    files = fit(cluster.objects, history_of(cluster), proposed, Settings(catalog=cluster.catalog))
    return write_directory(str(folder), files)


def history_of(cluster: TypicalCluster) -> History:
    """Return what `read_history` would for a scrape every minute. The recorded nodes are those of the start."""
    nodes, start, end, rng = cluster.nodes, cluster.start, cluster.end, cluster.rng
    step = 15 * math.ceil(max(60, (end - start) / 2880) / 15)
    coarse_step = step * math.ceil(300 / step)
    times, coarse = multiples(step, start, end), multiples(coarse_step, start, end)
    fine_at, coarse_at = (repeating(((each - MIDNIGHT) // 60).astype(int)) for each in (times, coarse))
    signals: dict[Signal, list[Series]] = defaultdict(list)

    def once(signal: Signal, value: float, **labels: str) -> None:
        signals[signal].append(Series(labels, times[-1:], np.array([float(value)])))

    for each in cluster.workloads:
        owner = {"namespace": each.namespace, "owner_kind": each.kind, "owner_name": each.name}
        is_daemon = each.kind == "DaemonSet"
        pods = np.full(len(MINUTES), len(nodes)) if is_daemon else each.replicas
        cores = each.cores * (len(nodes) if is_daemon else 1)
        for name, (share, memory) in each.containers.items():
            labels = owner | {"container": name}
            signals[Signal.CPU].append(Series(labels, times, share * cores[fine_at]))
            signals[Signal.MEMORY].append(Series(labels, coarse, memory[coarse_at]))
            once(Signal.PEAK_MEMORY, 1.05 * memory.max(), **labels)
        signals[Signal.PODS].append(Series(owner, coarse, pods[coarse_at].astype(float)))
        if not is_daemon:
            signal = Signal.DEPLOYMENT_REPLICAS if each.kind == "Deployment" else Signal.STATEFULSET_REPLICAS
            signals[signal].append(
                Series({"namespace": each.namespace, each.kind.lower(): each.name}, times, pods[fine_at].astype(float))
            )
            usual = rng.uniform(10, 45)
            for pod in "abc":
                once(Signal.POD_SCHEDULED, LONG_AGO, pod=f"{each.name}-{pod}", **owner)
                once(Signal.POD_READY, LONG_AGO + usual * rng.lognormal(0, 0.15), pod=f"{each.name}-{pod}", **owner)
    for node in nodes:
        signals[Signal.NODES].append(Series({"node": node.name}, times, np.ones(len(times))))
    for job in cluster.cron_jobs:
        name, usual = job["metadata"]["name"], rng.uniform(20, 200)
        for run in range(3):
            job_name, seconds = f"{name}-{run}", usual * rng.lognormal(0, 0.2)
            once(Signal.JOB_OWNERS, 1, namespace="batch", job_name=job_name, owner_kind="CronJob", owner_name=name)
            pod = {"namespace": "batch", "owner_kind": "Job", "owner_name": job_name, "pod": f"{job_name}-x"}
            facts = dict.fromkeys(("appeared", "created", "scheduled", "first"), start)
            facts |= dict.fromkeys(("last", "completed", "vanished"), start + seconds)
            facts |= {"cpu_first": 0, "cpu_last": 0.2 * seconds, "memory": 200 * MIB}
            for fact, value in facts.items():
                once(Signal.ONE_OFF_PODS, value, fact=fact, **pod)
    for condition, seconds in (("Launched", 3), ("Registered", 30), ("Initialized", 50)):
        once(Signal.NODE_CLAIM_SECONDS, seconds, type=condition)
    return History(
        start=start, end=end, step=step, coarse_step=coarse_step, rate_window=max(180, step + 60), signals=signals
    )


def write_open_metrics(cluster: TypicalCluster, path: Path) -> None:
    """Write what cAdvisor and kube-state-metrics would show in a scrape every minute."""
    times = np.arange(cluster.start - 600, cluster.end + 1, 60)
    stamps = np.array([f" {time}\n" for time in times.tolist()], object)
    with path.open("w") as file:
        for name, labels, values in _series(cluster, times):
            head = name + "{" + ",".join(f"{key}={json.dumps(value)}" for key, value in labels.items()) + "} "
            column = np.broadcast_to(values, times.shape)
            there = ~np.isnan(column)
            file.writelines(f"{head}{v}{at}" for v, at in zip(column[there].tolist(), stamps[there], strict=True))
        file.write("# EOF\n")


def _series(cluster: TypicalCluster, times: np.ndarray) -> Iterator[tuple[str, dict[str, str], np.ndarray | float]]:
    """Yield names, labels and values. A value is NaN while its series is absent."""
    nodes = needed_nodes(cluster, times)
    yield from _of_nodes(cluster, nodes, times)
    for each in cluster.workloads:
        yield from _of_workload(cluster, each, nodes, times)
    for job in cluster.cron_jobs:
        name, usual = job["metadata"]["name"], cluster.rng.uniform(60, 200)
        for run, began in enumerate(np.linspace(cluster.start, cluster.end, 5)[:3].round()):
            ended, labels = round(began + usual), {"namespace": "batch", "job_name": f"{name}-{run}"}
            exists = np.where((times >= began) & (times < ended + 300), 1, np.nan)
            yield "kube_job_owner", labels | {"owner_kind": "CronJob", "owner_name": name}, exists
            yield "kube_job_created", labels, began * exists
            yield "kube_job_status_start_time", labels, began * exists
            yield "kube_job_status_completion_time", labels, np.where(times >= ended, ended * exists, np.nan)
            pod = {"namespace": "batch", "pod": f"{name}-{run}-x"}
            yield "kube_pod_owner", pod | {"owner_kind": "Job", "owner_name": f"{name}-{run}"}, exists
            runs, pod = np.where(times < ended, exists, np.nan), pod | {"container": "job"}
            yield "container_cpu_usage_seconds_total", pod, 0.2 * (times - began) * runs
            yield "container_memory_working_set_bytes", pod, 200 * MIB * runs


def needed_nodes(cluster, times):
    """Return how many nodes the pods fill at each time, if they are packed first-fit every ten minutes."""
    services = [workload for workload in cluster.workloads if workload.kind != "DaemonSet"]
    minutes = repeating((cluster.start - MIDNIGHT) // 60 + (times - cluster.start).clip(min=0) // 600 * 10)
    counts = {minute: len(packed(services, minute, cluster.catalog)[0]) for minute in np.unique(minutes)}
    return np.array([counts[minute] for minute in minutes])


def repeating(minutes):
    """Return the minutes of the generated load. After its end, its week repeats."""
    return np.where(minutes < len(MINUTES), minutes, minutes % (7 * 1440))


def _of_nodes(cluster, counts, times):
    """Yield the series of the snapshot's nodes, and of later ones that repeat their types. The newest goes first."""
    for number in range(counts.max()):
        model = cluster.nodes[number % len(cluster.nodes)]
        cores, mib = int(model.row["allocatable_cpu"][:-1]) / 1000, int(model.row["allocatable_memory"][:-2])
        for first, last in np.flatnonzero(np.diff(counts > number, prepend=False, append=False)).reshape(-1, 2):
            exists = np.where((times >= times[first]) & (times <= times[last - 1]), 1, np.nan)
            node = {"node": f"node-{number:04d}-{first}" if first else model.name}
            yield "kube_node_info", node, exists
            yield "kube_node_created", node, (times[first] if first else LONG_AGO) * exists
            yield "kube_node_status_allocatable", node | {"resource": "cpu"}, cores * exists
            yield "kube_node_status_allocatable", node | {"resource": "memory"}, mib * MIB * exists


def _of_workload(
    cluster: TypicalCluster, each: Workload, nodes: np.ndarray, times: np.ndarray
) -> Iterator[tuple[str, dict[str, str], np.ndarray | float]]:
    minutes = repeating(((times - MIDNIGHT) // 60).clip(min=0))
    owner, own = {"owner_kind": each.kind, "owner_name": each.name}, {"namespace": each.namespace}
    if each.kind == "DaemonSet":
        replicas, cores = nodes, each.cores[minutes]
    else:
        replicas = each.replicas[minutes]
        cores = each.cores[minutes] / replicas
        metric = "kube_deployment_spec_replicas" if each.kind == "Deployment" else "kube_statefulset_replicas"
        yield metric, own | {each.kind.lower(): each.name}, replicas
    if each.kind == "Deployment":
        yield "kube_replicaset_owner", own | owner | {"replicaset": f"{each.name}-abc"}, 1
        owner = {"owner_kind": "ReplicaSet", "owner_name": f"{each.name}-abc"}
    usual = cluster.rng.uniform(10, 45)
    requests = {"app": (each.cpu, each.memory), "proxy": SIDECAR}
    for number in range(int(replicas.max())):
        # A replica that is removed and added again is another pod.
        for first, last in np.flatnonzero(np.diff(replicas > number, prepend=False, append=False)).reshape(-1, 2):
            exists = np.where((times >= times[first]) & (times <= times[last - 1]), 1, np.nan)
            created = int(times[first]) - 60 if first else LONG_AGO
            pod = own | {"pod": f"{owner['owner_name']}-{number}" + (f"-{first}" if first else "")}
            yield "kube_pod_owner", pod | owner, exists
            yield "kube_pod_status_scheduled_time", pod, created * exists
            yield "kube_pod_status_ready_time", pod, round(created + usual * cluster.rng.lognormal(0, 0.15)) * exists
            for name, (share, memory) in each.containers.items():
                labels, (cpu, mib) = pod | {"container": name}, requests[name]
                used = np.nancumsum(60 * share * cores * exists).round(3)
                yield "container_cpu_usage_seconds_total", labels, used * exists
                yield "container_memory_working_set_bytes", labels, memory[minutes].round() * exists
                yield "kube_pod_container_resource_requests", labels | {"resource": "cpu"}, cpu / 1000 * exists
                yield "kube_pod_container_resource_requests", labels | {"resource": "memory"}, mib * MIB * exists
