"""Let a worker's only KEDA trigger read the worker's queue, so that nobody has to know the name of its metric."""

from __future__ import annotations

from collections.abc import Sequence

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import target_of
from stowplan_autoscaling.demand.keda.triggers import ExternalTrigger
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.scaler_metrics import scaler_metrics
from stowplan_autoscaling.inputs.spec.demand import QueueMetric
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec

from .autoscalers import external_triggers


def connect_queues(spec: SimulationSpec, objects: Sequence[Manifest], warnings: list[str]) -> SimulationSpec:
    """Return the spec with `worker.metrics` for each workload that has one queue, one trigger and no stated metric.

    A worker that is fitted to a history states its metrics, and so is left alone.
    """
    demand = list(spec.demand)
    sources = [source for source in spec.metrics.sources if source.type == "External"]
    for scaler in (manifest for manifest in objects if manifest.kind in {"ScaledObject", "ScaledJob"}):
        workers = [entry for entry in demand if entry.worker and str(entry.target) == target_of(scaler)]
        trigger = _find_queue_trigger(scaler) if len(workers) == 1 else None
        if trigger is None or (worker := workers[0].worker) is None or worker.metrics:
            continue
        entry = workers[0]
        if any(source.demand == entry.name or source.name in {trigger.name, trigger.metric} for source in sources):
            continue
        worker = worker.model_copy(update={"metrics": (QueueMetric(name=trigger.metric),)})
        demand[demand.index(entry)] = entry.model_copy(update={"worker": worker})
        if trigger.metadata.keys() & {"query", "metricName"}:
            guess = f"its trigger is taken to read the length of the queue {entry.name}"
            warnings.append(f"{scaler.described}: {guess}; if it reads something else, say so in spec.metrics.sources")
    return spec.model_copy(update={"demand": tuple(demand)})


def _find_queue_trigger(scaler: Manifest) -> ExternalTrigger | None:
    """Return the only trigger other than CPU, memory and cron, unless its query plainly asks for a rate."""
    try:
        triggers = external_triggers(scaler)
    except (FieldError, InputError):
        # Later checks report a broken autoscaler, or freeze its workload.
        return None
    # RabbitMQ's scaler gets its rates from the queue too.
    is_rate = any(metric.is_arrival_rate and metric.type != "rabbitmq" for metric in scaler_metrics(scaler.value))
    return triggers[0] if len(triggers) == 1 and not is_rate else None
