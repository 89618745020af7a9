"""Give autoscalers their target's `usage.metrics` and `worker.metrics`, without Prometheus or an adapter."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of, partitions_of
from stowplan_autoscaling.demand.hpa.metrics import MetricsError, PodMetric
from stowplan_autoscaling.demand.keda.fallback import TriggerReading
from stowplan_autoscaling.demand.keda.triggers import ExternalTrigger
from stowplan_autoscaling.demand.load.worker import WorkQueue

from .queue_gauges import QueueGauge

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.demand.hpa.objects import CrossVersionObjectReference
    from stowplan_autoscaling.demand.metrics.pod_index import PodIndex
    from stowplan_scheduler.objects import LabelSelector
    from stowplan_scheduler.selectors import LabelQuery

_MILLI: Final = 1000


class RecordedMetrics:
    """This class answers metric queries from recordings. Each method returns None for a metric that is not recorded."""

    def __init__(self, world: World, book: PodBook, index: PodIndex, loads: LoadEngine) -> None:
        self._world, self._book, self._index = world, book, index
        self._demands = {
            (str(demand.target), name): demand.name
            for demand in world.spec.demand
            for name in world.simulation.loads[demand.name].metrics
        }
        """The entries of spec.demand that have a recorded series, by workload and metric."""
        self._gauges: dict[tuple[str, str], list[QueueGauge]] = {}
        partitions = partitions_of(world.spec)
        for name, entry in loads.entries.items():
            if entry.demand.worker is not None and isinstance(entry.model, WorkQueue):
                for metric in entry.demand.worker.metrics:
                    gauge = QueueGauge(metric, entry.model, partitions.get(name))
                    self._gauges.setdefault((str(entry.demand.target), metric.name), []).append(gauge)
        self._known = {*self._demands, *self._gauges}
        self._targets: dict[tuple[object, ...], str] = {}
        """This maps each query to its workload, because the metrics APIs are not told which HPA is asking."""
        for manifest in world.simulation.of("HorizontalPodAutoscaler") if self._known else ():
            spec = autoscaler_of(manifest).spec
            target = f"{spec.scale_target_ref.kind} {manifest.namespace}/{spec.scale_target_ref.name}"
            for each in spec.metrics:
                source = each.object or each.external
                if source is not None and (target, source.metric.name) in self._known:
                    described = each.object.described_object if each.object else None
                    question = manifest.namespace, source.metric.name, repr(source.metric.selector), repr(described)
                    self._targets[question] = target

    def reading(self, workload: str, trigger: ExternalTrigger, now: int) -> TriggerReading | None:
        """Return what a KEDA trigger reads."""
        if gauges := self._gauges.get((workload, trigger.metric)):
            return gauges[0].reading(trigger, self._world.since_start(now))
        value = self.value(workload, trigger.metric, now)
        return None if value is None else TriggerReading(value)

    def value(self, workload: str, metric: str, now: int, selector: LabelSelector | None = None) -> float | None:
        """Return a metric's total for the whole workload."""
        for gauge in self._gauges.get((workload, metric), ()):
            if selector is None or dict(selector.match_labels) == dict(gauge.metric.labels):
                return gauge.value(self._world.since_start(now))
        demand = self._demands.get((workload, metric))
        if demand is None:
            return None
        return self._world.simulation.loads[demand].metrics[metric].at(max(self._world.since_start(now), 0.0))

    def total(
        self,
        metric: str,
        namespace: str,
        selector: LabelSelector | None,
        described: CrossVersionObjectReference | None,
        now: int,
    ) -> int | None:
        """Return an Object metric, or an External metric if `described` is None, in milli-units."""
        target = self._targets.get((namespace, metric, repr(selector), repr(described))) if self._targets else None
        value = None if target is None else self.value(target, metric, now, selector)
        return None if value is None else round(value * _MILLI)

    def pods(self, metric: str, namespace: str, selector: LabelQuery, now: int) -> Mapping[str, PodMetric] | None:
        """Return a Pods metric: the total divided among the ready pods. Raise MetricsError if no pod is ready."""
        names = self._index.members(namespace, selector).names if self._known else ()
        lives = (self._book.lives.get(f"{namespace}/{name}") for name in names)
        workload = next((life.workload.name for life in lives if life is not None and life.workload is not None), "")
        value = self.value(workload, metric, now)
        if value is None:
            return None
        pods = self._world.server.all("Pod")
        ready = [name for name in names if (pod := pods[f"{namespace}/{name}"]).is_ready and pod.deleted is None]
        if not ready:
            raise MetricsError.nothing("custom")
        return dict.fromkeys(ready, PodMetric(now, MINUTE, round(value * _MILLI / len(ready))))
