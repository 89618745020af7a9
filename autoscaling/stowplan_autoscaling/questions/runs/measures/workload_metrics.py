"""The metrics of a run that exist per workload, and their totals."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import dig
from stowplan_autoscaling.cosim.loading.queue_workers import queue_workers
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, ORDERED, REPLICATED, Key
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS, bounds_of
from stowplan_autoscaling.inputs.spec.measures import BACKLOG, LOSS_RISKS, MESSAGE_WAIT, NODE_RISK, ZONE_RISK

from .pending import Wait, wait_quantile
from .pods import Pods, read_pods_by_workload
from .queue_metrics import backlog_of, read_queues
from .shortfalls import Grid, Shortage, overdue_seconds, read_replicas

if TYPE_CHECKING:
    from pathlib import Path

    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import RunReport

_HOUR: Final = 3600.0
_P95: Final = 0.95
_TOTALS: Final = ("replicaHours", "downtime", "notRunning", "autoscalerFailing", "throttledPeriods", *LOSS_RISKS)
_OF_QUEUES: Final = (MESSAGE_WAIT, BACKLOG)
_MAXIMA: Final = ("jobSlowdown", "capacityWait", "throttledShare", "throttleDelay")

Entry = tuple[str, str, float]
"""A metric, a workload as the tables name it ("" for pods without a controller), and the value."""


def member_names(workloads: Iterable[str]) -> dict[str, str]:
    """In a metric, "Deployment shop/web" is shop/web, or Deployment/shop/web if another kind has that name too."""
    keys = {name: Key.parse(name).path for name in workloads}
    counts = Counter(keys.values())
    return {name: key if counts[key] == 1 else Key.parse(name).full_path for name, key in keys.items()}


def workload_metrics(
    folder: Path,
    report: RunReport,
    loaded: LoadedSimulation,
    shortages: Mapping[str, Sequence[Shortage]],
    placeholders: Collection[str],
) -> dict[str, float]:
    """By the name of the metric. A workload's value is left out where it is 0, but for replica-hours and risks."""
    pods = read_pods_by_workload(folder)
    entries = [
        *_counted(report),
        *_queues(folder, loaded),
        *_throttling(report, loaded),
        *_replicas(folder, report.reached, pods, _ordered_sizes(loaded)),
        *_waits(report.reached, pods, shortages),
        *_capacity(report, loaded, shortages),
    ]
    members = member_names({name for _, name, _ in entries if name})
    found: dict[str, float] = defaultdict(float, dict.fromkeys((*_TOTALS, *_MAXIMA), 0.0))
    for metric, name, value in entries:
        if name in placeholders and metric != "replicaHours":
            continue
        if name and (value or metric in {"replicaHours", *_OF_QUEUES, *LOSS_RISKS}):
            found[f"{metric}.{members[name]}"] += value
        if metric in _TOTALS:
            found[metric] += value
        elif metric in _MAXIMA or metric in _OF_QUEUES:
            found[metric] = max(found[metric], value)
    return found


def _kind(workload: str) -> str:
    return Key.parse(workload).kind


def _is_batch(workload: str) -> bool:
    return _kind(workload) not in LONG_RUNNING


def _counted(report: RunReport) -> Iterator[Entry]:
    for each in report.workloads:
        yield "downtime", each.workload, each.outage_seconds
        yield "notRunning", each.workload, each.stalled_seconds / _HOUR
        yield "evictions", each.workload, each.evictions
        yield "oomKills", each.workload, each.oom_kills
        if each.loss_risk is not None:
            yield NODE_RISK, each.workload, each.loss_risk.node
            yield ZONE_RISK, each.workload, each.loss_risk.zone
    for group in report.jobs.groups if report.jobs else ():
        yield "podsKilled", group.workload, group.killed
        yield "jobSlowdown", group.workload, group.slowdown
        yield "workRepeated", group.workload, group.repeated_seconds / _HOUR


def _queues(folder: Path, loaded: LoadedSimulation) -> Iterator[Entry]:
    for name, queues in read_queues(str(folder), loaded).items():
        yield MESSAGE_WAIT, name, max(queue.p95_wait for queue in queues)
        yield BACKLOG, name, round(backlog_of(queues).values.max())


def _throttling(report: RunReport, loaded: LoadedSimulation) -> Iterator[Entry]:
    # Other demand has requests, so its latency and its SLOs say whether throttling hurts.
    recorded = {str(entry.target) for entry in loaded.spec.demand if entry.usage is not None}
    for each in (each for each in report.workloads if each.throttling):
        yield "throttledPeriods", each.workload, sum(one.periods for one in each.throttling)
        if each.workload in recorded:
            yield "throttledShare", each.workload, max(one.share for one in each.throttling)
            yield "throttleDelay", each.workload, sum(one.delay for one in each.throttling)


def _ordered_sizes(loaded: LoadedSimulation) -> dict[str, int]:
    """Return the size, within its autoscaler's bounds, of each StatefulSet that creates its pods one by one."""
    sizes = {
        manifest.described: dig(manifest.value, "spec", "replicas") or 1
        for manifest in loaded.of(*ORDERED)
        if dig(manifest.value, "spec", "podManagementPolicy") != "Parallel"
    }
    for bounds in (bounds_of(kind, scaler.value) for kind in SCALER_GROUPS for scaler in loaded.of(kind)):
        if (name := " ".join(bounds.target)) in sizes:
            sizes[name] = bounds.of(sizes[name])
    return sizes


def _replicas(folder: Path, end: float, pods: Mapping[str, Pods], ordered: Mapping[str, int]) -> Iterator[Entry]:
    grid = Grid(end)
    for name, replicas in read_replicas(str(folder)).items():
        if _kind(name) in REPLICATED:
            yield "replicaHours", name, replicas.wanted.mean(0.0, end) * end / _HOUR
        if not _is_batch(name):
            readied = pods[name].ready if name in pods else np.zeros(0)
            overdue = overdue_seconds(replicas, readied[~np.isnan(readied)], grid, ordered_size=ordered.get(name, 0))
            yield "notRunning", name, overdue / _HOUR
    for name, own in pods.items():
        if _is_batch(name):
            # A Job that started late has waited; only one that never started did not run.
            seconds, is_placed = own.until_placed(end)
            yield "notRunning", name, float(np.maximum(seconds[~is_placed] - grid.grace, 0).sum()) / _HOUR


def _waits(end: float, pods: Mapping[str, Pods], shortages: Mapping[str, Sequence[Shortage]]) -> Iterator[Entry]:
    for name in dict.fromkeys((*pods, *shortages)):
        waits = never_created(shortages.get(name, ()))
        if name in pods:
            waits += pods[name].until_ready(end).each()
            pending = wait_quantile(pods[name].until_placed(end).each(), _P95) or 0.0
            yield "pending.p95", name, pending
            if _is_batch(name):
                yield "capacityWait", name, pending
        yield "waiting.p95", name, wait_quantile(waits, _P95) or 0.0


def never_created(shortages: Iterable[Shortage]) -> list[Wait]:
    """The waits of the pods that autoscalers did not create."""
    return [wait for shortage in shortages for wait in shortage.waits()]


def _capacity(
    report: RunReport, loaded: LoadedSimulation, shortages: Mapping[str, Sequence[Shortage]]
) -> Iterator[Entry]:
    """Of services: a queue tells how long its items waited; of the others, only their autoscaler can."""
    consumers = {entry.name: str(entry.target) for entry in loaded.spec.demand if entry.worker is not None}
    judged_by_p95 = queue_workers(loaded)
    for service in report.services:
        if service.demand in consumers and service.offered and consumers[service.demand] not in judged_by_p95:
            # Little's law.
            yield (
                "capacityWait",
                consumers[service.demand],
                service.queue_length.mean * report.reached / service.offered,
            )
    for name, own in shortages.items():
        yield "autoscalerFailing", name, sum(each.seconds for each in own if each.is_failure)
        if name not in consumers.values():
            yield "capacityWait", name, min(sum(each.seconds for each in own), report.reached)
