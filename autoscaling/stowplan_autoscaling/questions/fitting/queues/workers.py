"""Write fitted queues as entries of spec.demand with `worker`.

A worker keeps its `usage` entry for memory, idle CPU and bursts. The CPU of its load moves to the messages.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.demand.recording import BACKLOG
from stowplan_autoscaling.questions.fitting.history import Floats, History, bridged
from stowplan_autoscaling.questions.fitting.output import Output, quantity
from stowplan_autoscaling.questions.fitting.snapshot import Object, containers_of, dig
from stowplan_autoscaling.questions.fitting.workloads import Workload
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .series import FittedQueue
from .speed import QueueTrace

_ONE_CORE: Final = 1.1
"""A message that seems to use up to this many cores uses one; the rest is the error of the fit."""


class Workers:
    """Collects the `demand`, the `downstreams` and the recorded `backlogs` of the queue workers."""

    def __init__(self, objects: Sequence[Object], history: History, out: Output) -> None:
        self._history, self._out = history, out
        self._has_adapter = any(
            "prometheus-adapter" in str(container.get("image"))
            for value in objects
            if value["kind"] == "Deployment"
            for container in containers_of(value)
        )
        self.demand: list[dict[str, Any]] = []
        self.downstreams: list[dict[str, Any]] = []
        self.backlogs: dict[str, Floats] = {}

    def add(self, workload: Workload, queues: Sequence[FittedQueue], usage: Mapping[str, Any]) -> None:
        """Add a workload's queues. `usage` is that of its other entry."""
        if not queues:
            return
        history, out, times = self._history, self._out, self._history.run_times
        cores = self._busy_cores(workload, queues, float(usage["idleCPU"]))
        backlogs = [np.interp(times, queue.trace.times, queue.trace.backlog) for queue in queues]
        self.backlogs[f"{BACKLOG}{workload.key}"] = np.sum(backlogs, axis=0)
        for queue, backlog in zip(queues, backlogs, strict=True):
            name, trace = out.name(workload.key.namespace, workload.key.name, "queue"), queue.trace
            starts, rates = arrival_rates(trace, history)
            series = out.series(f"arrivals/{name}", starts, rates, interpolate=False)
            if "csv" in series:
                series["csv"]["gaps"] = "Hold"
            costs = _message_costs(queue, cores, _cpu_limit(workload, usage))
            in_flight = costs["concurrency"] * min(rates[0] / queue.speed.per_pod, trace.pods[0])
            worker = costs | {
                "initialBacklog": round(max(backlog[0] - in_flight, 0)),
                "prefetch": queue.prefetch if queue.prefetch > costs["concurrency"] else None,
                "mayBeFaster": queue.speed.is_lower_bound,
                "metrics": [self._metric(each) for each in (queue, *queue.others)],
                "downstreams": self._limits(workload, queue, name),
                "container": usage.get("container"),
                "sidecars": [{"name": part["name"], "share": part["share"]} for part in usage.get("sidecars", ())],
            }
            worker = {field: value for field, value in worker.items() if value}
            self.demand.append({"name": name, "target": workload.key.target, "series": series, "worker": worker})
            if queue.assumed_period:
                out.warn(
                    f"history: CloudWatch's period for the queue of {{}} is taken to be {queue.assumed_period} s, "
                    "although its data points have another spacing. Any other period makes the waits wrong",
                    workload.key,
                )
        if len(queues) > 1:
            out.warn("history: the pods of {} are assumed to have separate consumers for each queue", workload.key)

    def _busy_cores(self, workload: Workload, queues: Sequence[FittedQueue], idle: float) -> float:
        """Return the cores that a pod uses for a queue while it works at full speed."""
        load = np.nanmean(workload.cpu - idle * workload.running(self._history, self._history.times))
        busy_pods = sum(
            np.nanmean(queue.trace.finished / queue.trace.seconds) / queue.speed.per_pod for queue in queues
        )
        return max(float(load / busy_pods), 0.0) if busy_pods > 0 else 0.0

    def _metric(self, queue: FittedQueue) -> dict[str, Any]:
        metric = queue.metric
        fields: dict[str, Any] = {"name": metric.name, "countsInFlight": queue.counts_in_flight}
        if metric.type == "rabbitmq" and queue.counts_in_flight:
            fields["hasHttpHost"] = True
        if not metric.type and metric.settings:
            fields["labels"] = dict(metric.settings)
        if metric.type == "prometheus" or (not metric.type and self._has_adapter):
            fields["delay"] = f"{self._history.scrape_interval // 2}s"
        return fields

    def _limits(self, workload: Workload, queue: FittedQueue, name: str) -> list[str]:
        """Add what limits a queue's throughput to the downstreams, and return their names."""
        limits: dict[str, dict[str, object]] = {}
        if queue.trace.partitions:
            limits["partitions"] = {"count": queue.trace.partitions}
        if math.isfinite(ceiling := queue.speed.ceiling):
            limits["quota"] = {"limit": quantity(ceiling)}
            self._out.warn(
                "history: the pods of {} got slower as more were added, which points to a limit downstream. "
                f"No run lets them finish more than the recorded {ceiling:,.1f} messages a second",
                workload.key,
            )
        names = {kind: self._out.name(name, kind) for kind in limits}
        self.downstreams += [{"name": names[kind], kind: limit} for kind, limit in limits.items()]
        return list(names.values())


def arrival_rates(trace: QueueTrace, history: History) -> tuple[Floats, Floats]:
    """Return times in the window, and the messages per second from each of them on."""
    middles = trace.times[1:] - trace.seconds / 2
    rates = bridged(trace.arrived / trace.seconds, middles, middles)
    # A batch in the first or the last interval must not go on beyond the samples.
    rates = np.concatenate([[rates[:2].min()], rates, [rates[-2:].min()]])
    starts = np.append(history.start, trace.times.round().clip(history.start, history.end))
    is_lasting = np.diff(starts, append=history.end) > 0
    return starts[is_lasting], rates[is_lasting]


def idle_cores_of(workload: Workload, queues: Sequence[FittedQueue], history: History) -> float:
    """Return the cores of an idle pod, by regressing the CPU usage on the pods and on the finished messages.

    The step in usage at a scale-down, which shows this for a service, is mostly work that a worker leaves in its queue.
    """
    is_known = ~np.isnan(workload.cpu) & (history.times >= history.start + history.rate_window)
    ends, cores = history.times[is_known], workload.cpu[is_known]
    starts = ends - history.rate_window
    pods = np.mean([workload.running(history, times) for times in np.linspace(starts, ends, 4)], axis=0)
    if not pods.any():
        return 0.0
    columns = [pods]
    for queue in queues:
        finished = np.append(0.0, np.nancumsum(queue.trace.finished))
        columns.append(np.interp(ends, queue.trace.times, finished) - np.interp(starts, queue.trace.times, finished))
    return max(float(np.linalg.lstsq(np.column_stack(columns), cores, rcond=None)[0][0]), 0.0)


def _cpu_limit(workload: Workload, usage: Mapping[str, Any]) -> float:
    """Return the cores that the main container's limit leaves the pod for messages."""
    containers = containers_of(workload.value)
    main = next((part for part in containers if part.get("name") == usage.get("container")), containers[0])
    limit = parse_quantity(dig(main, "resources", "limits", "cpu") or "0") / NANOS or math.inf
    share = max(1 - sum(float(sidecar["share"]) for sidecar in usage.get("sidecars", ())), 0.01)
    return max(limit / share - float(usage["idleCPU"]), 0.001)


def _message_costs(queue: FittedQueue, cores: float, limit: float) -> dict[str, Any]:
    """Split the time for a message into CPU and waiting, so that a pod with today's limit has the recorded speed."""
    speed = queue.speed.per_pod
    concurrency = max(queue.speed.concurrency, math.ceil(cores / _ONE_CORE))
    cpu = min(cores, concurrency, limit) / speed
    waiting = max(concurrency / speed - cpu / min(limit, 1.0), 0.0)
    return {"cpuPerMessage": quantity(cpu), "waitPerMessage": f"{waiting:.6f}s", "concurrency": concurrency}
