"""This module supplies KEDA's triggers with values from the clock, from Prometheus, or directly from a source."""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.workloads.autoscalers import partitions_of
from stowplan_autoscaling.demand.hpa.metrics import MetricsError
from stowplan_autoscaling.demand.keda.fallback import TriggerReading
from stowplan_autoscaling.demand.keda.queues import ignores_null, read_queue
from stowplan_autoscaling.demand.keda.triggers import ExternalTrigger
from stowplan_autoscaling.demand.load.worker import WorkQueue

from .queue_gauges import queue_state

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.demand.keda.cron import Window

    from .metrics_engine import MetricsEngine


class TriggerSources:
    """This class reads the triggers of a run."""

    def __init__(self, world: World, loads: LoadEngine, metrics: MetricsEngine) -> None:
        self._loads = loads
        self._metrics = metrics
        self._partitions = partitions_of(world.spec)
        self._cron: dict[Window, tuple[TriggerReading, int]] = {}
        """The last reading of a cron trigger and the time until which it holds."""

    def read(self, trigger: ExternalTrigger, now: int) -> tuple[TriggerReading, int | None]:
        """Return a trigger's reading and the time it was measured. The time is None if there is no measurement."""
        if trigger.window is not None:
            reading, until = self._cron.get(trigger.window, (None, 0))
            if reading is None or now >= until:
                reading = TriggerReading(trigger.window.value(now))
                self._cron[trigger.window] = reading, trigger.window.next_change(now)
            return reading, now
        through = trigger.type == "prometheus"
        source = self._metrics.externals[trigger.source_among(self._metrics.externals)]
        try:
            value = self._metrics.reading(source.name, through_prometheus=through, now=now)
        except MetricsError as failure:
            is_zero = ignores_null(trigger) and failure.args == MetricsError.nothing("external").args
            return TriggerReading(error="" if is_zero else str(failure)), None
        if through:
            return TriggerReading(value), self._metrics.adapter.sampled
        model = self._loads.entries[source.demand].model
        if not isinstance(model, WorkQueue) or not (source.value == "QueueLength" or trigger.type == "rabbitmq"):
            return TriggerReading(value), now
        return read_queue(trigger, queue_state(model, self._partitions.get(source.demand))), now
