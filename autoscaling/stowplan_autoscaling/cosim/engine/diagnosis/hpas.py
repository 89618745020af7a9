"""This module explains why an HPA is at a limit, failing or flapping."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from functools import cached_property
from statistics import fmean, median
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.causes.room import quantity
from stowplan_autoscaling.cosim.results.hpa_history import (
    AT_MIN,
    SECONDS_AT_MAX,
    USUAL_WINDOW,
    HpaHistory,
    calming_window,
    is_at_max,
    is_flapping,
    is_minimum_idle,
    is_target_low,
)
from stowplan_autoscaling.cosim.results.report import AutoscalerReport, Finding, FindingCost
from stowplan_autoscaling.demand.contention.containers import running_containers
from stowplan_autoscaling.demand.hpa.metrics import MetricsError
from stowplan_autoscaling.demand.load.service import Service
from stowplan_autoscaling.demand.load.worker import WorkQueue
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_level_requests_set
from stowplan_scheduler.selectors import LabelQuery

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.engine.load.workload_load import Model
    from stowplan_autoscaling.cosim.results.findings.causes.constraint import Evidence
    from stowplan_autoscaling.cosim.results.records import AutoscalerSample
    from stowplan_autoscaling.demand.hpa.stored import HorizontalPodAutoscaler
    from stowplan_scheduler.objects import Pod

    from .replica_rules import ReplicaRules

_KIND: Final = "HorizontalPodAutoscaler"
_BY_EVENT: Final = {"FailedGetScale": "target", "AmbiguousSelector": "selector"}
_FAILED_SYNCS: Final = 20
_FAILED_SHARE: Final = 0.1
"""Fewer failed syncs are no finding, because every HPA is without metrics for its first syncs."""
_METRIC_AGE: Final = 120
"""An HPA's metrics can reflect the load of up to this many seconds before a sync."""
_FLAT: Final = 0.05
"""A metric that changes by less than this while the replicas grow by half does not depend on them."""
_TOLERANCE: Final = 1.1
"""By default, an HPA adds no replica until its metric is this many times the target."""
_QUEUE_RESERVE: Final = 1.5
"""Workers need this many times the capacity for the arrivals, so that they also work off a backlog."""


class HpaDiagnosis:
    """This class diagnoses one HPA at the end of a run."""

    def __init__(
        self, assembly: Assembly, hpa: HorizontalPodAutoscaler, report: AutoscalerReport, rules: ReplicaRules
    ) -> None:
        self._world = world = assembly.world
        self._assembly = assembly
        self._rules = rules
        self._hpa = hpa
        self._report = report
        self._history: HpaHistory = world.recorder.hpa_history(report.autoscaler)
        target = hpa.spec.scale_target_ref
        self._target = f"{target.kind} {hpa.metadata.namespace}/{target.name}"
        self._objects = (f"{_KIND} {report.autoscaler}", self._target)
        self._workload = assembly.book.workloads.get(self._target)
        group = assembly.loads.groups.get(self._target)
        self._usage = None if group is None else group.entries[0].demand.usage
        self._models = [] if group is None else [entry.model for entry in group.entries]

    def findings(self, seconds: float) -> Iterator[Finding]:
        """Yield the HPA's findings for a run that lasted `seconds`."""
        history, report = self._history, self._report
        failed = history.failing.syncs
        if failed >= max(_FAILED_SYNCS, _FAILED_SHARE * report.syncs) or (failed == report.syncs and seconds >= 120):
            yield self._failing()
        limited = self._limited() if history.at_max.seconds >= SECONDS_AT_MAX else []
        if not all(map(self._without_start_up, limited)):
            yield self._at_max(limited[0])
        least, last = self._hpa.spec.min_replicas or 0, history.last
        # The first syncs lack the metrics of some pods, which the HPA then counts as fully used.
        wanted = max((row.proposed or 1 for row, _ in history.states() if row.seconds > _METRIC_AGE), default=least)
        is_held = report.stopped_by.get(AT_MIN, 0) > report.syncs / 2
        if is_held and is_minimum_idle(least, wanted, seconds) and last is not None:
            yield finding("hpa-at-min", self._objects, replicas=least, metric=last.metric, wanted=wanted)
        if is_flapping(history.reversals, history.swing, seconds):
            yield self._flapping()
        elif inflated := [(row, wanted) for row in history.scale_ups if (wanted := self._without_start_up(row))]:
            row, wanted = max(inflated, key=lambda each: each[0].desired - each[1])
            yield finding("hpa-inflated", self._objects, replicas=row.desired, wanted=wanted, first=row.seconds)

    def _without_start_up(self, row: AutoscalerSample) -> int:
        """Return the replicas that the load needed at a sync, if start-up CPU made them many more; otherwise 0."""
        services = [each for each in self._models if isinstance(each, Service)]
        if row.metric != "cpu" or len(services) != len(self._models):
            return 0
        target = self._cores_at_target(row)
        room = target - sum(each.model.idle_cpu for each in services)
        if room <= 0 or sum(each.model.startup.cpu for each in services) <= target:
            return 0
        times = [max(row.seconds - age, 0.0) for age in range(0, _METRIC_AGE + 1, 15)]
        work = max(sum(each.load.at(time) * each.model.cpu_per_request for each in services) for time in times)
        wanted = max(math.ceil(work / room), self._hpa.spec.min_replicas or 1)
        return wanted if row.desired >= max(wanted + 2, 1.3 * wanted) else 0

    def _cores_at_target(self, row: AutoscalerSample) -> float:
        """Return the CPU that a whole pod uses when a CPU metric is at its target, or 0 if that is not known."""
        workload, pod = self._workload, self._newest_pod
        if not (row.target and workload and workload.active and pod):
            return 0.0
        sources = [metric.container_resource for metric in self._hpa.spec.metrics]
        measured = {source.container for source in sources if source and source.name == "cpu"}
        requested, share, offset = workload.cpu / 1000 / workload.active, 1.0, 0.0
        for container in self._assembly.loads.split_of(pod).shares:
            if container.name in measured and container.cpu:
                requests = running_containers(pod)[container.name].resources.requests or {}
                requested = parse_quantity(requests.get("cpu", 0)) / NANOS
                share, offset = container.cpu, container.cpu_offset
        target = row.target / 100 * requested if self._is_percent("cpu") else row.target
        return (target - offset) / share

    @cached_property
    def _newest_pod(self) -> ClusterPod | None:
        lives = (life for life in reversed(self._assembly.book.lives.values()) if life.workload is self._workload)
        life = next(lives, None) if self._workload else None
        return None if life is None else self._world.server.get("Pod", life.key)

    def _cost(self, times: list[tuple[float, float]]) -> FindingCost:
        return FindingCost(unserved=self._world.recorder.clues.failed(self._target, times) or 0.0)

    # ---- failing -----------------------------------------------------------------------------

    def _failing(self) -> Finding:
        event, failing = self._world.recorder.clues.warnings.get(self._objects[0]), self._history.failing
        evidence: Evidence = {"error": "" if event is None else event.message.rpartition("first error is: ")[2]}
        cause = _BY_EVENT.get(event.reason if event else "", "no-metric")
        if cause == "no-metric" and (missing := self._missing_request()):
            cause, evidence = "missing-request", missing
        cost, syncs = self._cost(failing.times), self._report.syncs
        return finding("hpa-failing", self._objects, cost, cause=cause, failed=failing.syncs, syncs=syncs, **evidence)

    def _missing_request(self) -> Evidence:
        """Return the request that a utilization lacks. If it is the only one, its size follows from the usage."""
        pod = self._newest_pod
        if pod is None or pod_level_requests_set(pod):
            return {}
        sidecars = (container for container in pod.spec.init_containers if container.restart_policy == "Always")
        missing = [
            (container.name, source.name, source.target.average_utilization)
            for container in (*pod.spec.containers, *sidecars)
            for metric in self._hpa.spec.metrics
            if (source := metric.resource or metric.container_resource) and source.target.average_utilization
            if metric.container_resource is None or metric.container_resource.container == container.name
            if source.name not in (container.resources.requests or {})
        ]
        if not missing:
            return {}
        container, resource, target = missing[0]
        evidence: Evidence = {"error": f"missing request for {resource} in container {container}"}
        if len(missing) == 1 and (used := self._peak_usage(pod, container, resource)):
            step = parse_quantity("10m" if resource == "cpu" else "1Mi")
            enough = quantity(resource, math.ceil(used * 100 / target / step) * step)
            evidence |= {"container": container, "resource": resource, "enough": enough}
        return evidence

    def _peak_usage(self, pod: Pod, container: str, resource: str) -> float:
        """Return what a container of the mean pod uses at the highest load, in nanos, or 0 if that is not known."""
        world = self._world
        loads = [model.load.at(world.seconds) for model in self._models]
        if not loads or not all(loads):
            return 0.0
        query = LabelQuery.of_map(pod.metadata.labels)
        try:
            metrics, _ = self._assembly.metrics.apis.resource(
                resource, pod.metadata.namespace, query, container, world.kernel.now
            )
        except MetricsError:
            return 0.0
        used = fmean([metric.value for metric in metrics.values()] or [0]) * NANOS / 1000
        if resource != "cpu":
            return used
        return used * max(self._peak(model) / load for model, load in zip(self._models, loads, strict=True))

    def _peak(self, model: Model) -> float:
        pieces = model.load.pieces(0.0, self._world.seconds)
        return max(max(value, value + slope * (end - start)) for start, end, value, slope in pieces)

    # ---- at the maximum ----------------------------------------------------------------------

    def _limited(self) -> list[AutoscalerSample]:
        """Return the last sync in which each metric asked for more than maxReplicas, the most frequent one first."""
        syncs: Counter[str] = Counter()
        latest = {}
        for row, count in self._history.states():
            if is_at_max(row):
                syncs[row.metric] += count
                latest[row.metric] = row
        return [latest[metric] for metric, _ in syncs.most_common()]

    def _at_max(self, row: AutoscalerSample) -> Finding:
        history = self._history
        is_percent = self._is_percent(row.metric)
        scale, unit = self._rules.scale_of(row.metric)
        useful = min((model.bound.useful for model in self._models if model.bound.useful_by), default=None)
        cause, needed = "load", self._needed(row)
        if self._is_independent(row, is_percent=is_percent):
            is_assumed = row.metric == "memory" and self._usage is not None and not self._usage.memory_per_core
            cause = "modelled-flat" if is_assumed else "not-falling"
        elif useful is not None and useful < row.desired:
            cause = "downstream"
        elif history.at_max.is_open and self._workload is not None and self._workload.states["ready"] < row.desired:
            cause = "pods-not-ready"
        elif row.metric not in {"cpu", "memory"} and self._has_replayed_metric():
            cause = "may-be-backlog"
        elif row.metric == "cpu" and is_percent and row.target:
            peak = row.target * needed / row.desired
            cause = "low-target" if is_target_low(row.target, peak) else cause
        return finding(
            "hpa-at-max",
            self._objects,
            self._cost(history.at_max.times),
            cause=cause,
            metric=row.metric,
            value=(row.value or 0.0) / scale,
            target=(row.target or 0.0) / scale,
            unit=unit,
            metric_unit=unit,
            replicas=row.desired,
            wanted=needed,
            useful=row.desired if useful is None else min(useful, row.desired),
            seconds=history.at_max.seconds,
        )

    def _has_replayed_metric(self) -> bool:
        """Return whether a metric is only replayed, since nobody has said whether it is a rate or a backlog."""
        gaps = self._world.simulation.gaps
        return any(gap.code == "effect-replayed" and self._target in gap.workloads for gap in gaps)

    def _needed(self, row: AutoscalerSample) -> int:
        """Return the replicas that the load needed at its peak.

        Saturated pods report only the CPU that they get, so their metric asks for too few replicas.
        A backlog grows for as long as the maximum holds, so its metric asks for far more than the arrivals need.
        """
        proposed, keeping_up = self._history.most_proposed, 0.0
        if row.metric == "cpu":
            for_load = self._replicas_for_cpu(row)
            return math.ceil(round(for_load, 3)) if for_load > _TOLERANCE * proposed else proposed
        if row.metric == "memory":
            return proposed
        queues = [model for model in self._models if isinstance(model, WorkQueue)]
        for queue in queues:
            seconds_per_message = queue.model.cpu_per_message + queue.model.wait_per_message
            keeping_up = max(keeping_up, self._peak(queue) * seconds_per_message / queue.model.concurrency)
        needed = math.ceil(keeping_up * _QUEUE_RESERVE)
        return needed if row.desired < needed < proposed else proposed

    def _replicas_for_cpu(self, row: AutoscalerSample) -> float:
        """Return the replicas that would serve the busiest minute at the CPU target, or 0 if no number would."""
        room = self._cores_at_target(row) - sum(model.model.idle_cpu for model in self._models)
        if room <= 0:
            return 0.0
        busiest = 0.0
        for start in range(0, int(self._world.seconds) - 59, 60):
            core_seconds = 0.0
            for model in self._models:
                cost = model.model.cpu_per_request if isinstance(model, Service) else model.model.cpu_per_message
                core_seconds += cost * model.load.integral(start, start + 60)
            busiest = max(busiest, core_seconds / 60)
        return busiest / room

    def _is_percent(self, metric: str) -> bool:
        return self._rules.scale_of(metric)[1] == "%"

    def _is_independent(self, row: AutoscalerSample, *, is_percent: bool) -> bool:
        """Return whether no number of replicas would bring the metric down to its target."""
        workload, costs = self._workload, [model.model for model in self._models]
        is_of_pod = any(each.resource and each.resource.name == row.metric for each in self._hpa.spec.metrics)
        if is_of_pod and workload is not None and workload.active and row.target is not None:
            if row.metric == "memory":
                idle, requested = sum(each.memory for each in costs), workload.memory / workload.active
                if self._usage is not None and self._usage.memory_per_core:
                    idle = self._usage.memory
                elif not any(
                    getattr(each, "memory_per_request", 0) or getattr(each, "memory_per_message", 0) for each in costs
                ):
                    return True
            else:
                idle, requested = sum(each.idle_cpu for each in costs), workload.cpu / 1000 / workload.active
            return idle >= (row.target / 100 * requested if is_percent else row.target)
        if row.metric == "cpu":
            # Pods at their CPU limit show the same value with any number of replicas that is too small.
            return False
        climb = self._history.climb
        if climb is None or climb.metric != row.metric or not climb.value or row.value is None:
            return False
        return row.desired >= 1.5 * climb.current and abs(row.value / climb.value - 1) < _FLAT

    # ---- flapping ----------------------------------------------------------------------------

    def _flapping(self) -> Finding:
        history, window = self._history, self._rules.window("down")
        metric = "" if history.climb is None else history.climb.metric
        cause = "metric"
        if window < USUAL_WINDOW:
            cause = "short-window"
        elif metric == "cpu" and any(model.model.startup.cpu for model in self._models):
            cause = "start-up"
        low, high = int(self._report.desired.minimum), int(self._report.desired.maximum)
        evidence = {"reversals": history.reversals, "low": low, "high": high, "window": window}
        # A small step up between two peaks does not end the pause.
        usual = median(row.desired for row in history.scale_ups)
        peaks = [row.seconds for row in history.scale_ups if row.desired >= usual]
        evidence["seconds"] = calming_window(peaks, window)
        return finding("hpa-flapping", self._objects, FindingCost(), cause=cause, metric=metric, **evidence)
