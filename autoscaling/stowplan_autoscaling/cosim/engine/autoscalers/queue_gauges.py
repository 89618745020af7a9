"""Show a simulated queue to its workers' autoscaler (`worker.metrics`), without Prometheus or an adapter."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.demand.keda.fallback import TriggerReading
from stowplan_autoscaling.demand.keda.queues import Queue, read_queue
from stowplan_autoscaling.demand.keda.triggers import KAFKA, ExternalTrigger

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.load.worker import WorkQueue
    from stowplan_autoscaling.inputs.spec.demand import QueueMetric

_MODELLED: Final = (*KAFKA, "rabbitmq", "aws-sqs-queue", "azure-queue")
"""The settings of these triggers say whether messages in flight count."""


def queue_state(model: WorkQueue, partitions: int | None) -> Queue:
    """Return a queue as its broker sees it now."""
    sample = model.sample()
    return Queue(
        waiting=model.undelivered - model.prefetched,
        in_flight=sample.in_hand + model.prefetched,
        published=sample.arriving,
        delivered=sample.serving,
        partitions=partitions,
    )


class QueueGauge:
    """One metric of one queue. Times are seconds since the start of the run."""

    def __init__(self, metric: QueueMetric, model: WorkQueue, partitions: int | None) -> None:
        self.metric = metric
        self._model, self._partitions = model, partitions
        self._readings: deque[tuple[float, float]] = deque()

    def value(self, now: float) -> float:
        """Return the backlog as it was the metric's delay ago, interpolated between the readings."""
        queue, then = self._state(now), now - self.metric.delay / SECOND
        in_flight = round(queue.in_flight) if self.metric.counts_in_flight else 0
        self._readings.append((now, queue.waiting + in_flight))
        while len(self._readings) > 1 and self._readings[1][0] <= then:
            self._readings.popleft()
        times, values = zip(*self._readings, strict=True)
        return float(np.interp(then, times, values))

    def reading(self, trigger: ExternalTrigger, now: float) -> TriggerReading:
        """Return what a KEDA scaler reports."""
        if trigger.type in _MODELLED:
            return read_queue(trigger, self._state(now), has_http_host=self.metric.has_http_host)
        return TriggerReading(self.value(now))

    def _state(self, now: float) -> Queue:
        if self._model.now < now:
            self._model.advance(now)
        return queue_state(self._model, self._partitions)
