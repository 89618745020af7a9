"""Read and write the settings of an autoscaler that scales on a simulated queue."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from typing import Any

from stowplan_autoscaling.cosim.edits.candidate import object_of
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.demand.keda.triggers import target_key
from stowplan_autoscaling.inputs.scaler_metrics import scaler_metrics
from stowplan_autoscaling.inputs.spec.demand import Demand
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .result import Edit
from .settings import Setting


def queue_targets(scaler: Mapping[str, Any], demand: Sequence[Demand]) -> Iterator[tuple[dict[str, Any], str]]:
    """Yield the mapping and the key of each target that the autoscaler states for one of the demand's queues."""
    names = [metric.name for entry in demand if entry.worker for metric in entry.worker.metrics]
    if at(scaler, "spec", "advanced", "scalingModifiers"):
        return
    for metric in scaler_metrics(scaler):
        if metric.type and any(name.startswith(f"s{metric.index}-") for name in names):
            metadata = scaler["spec"]["triggers"][metric.index]["metadata"]
            if (key := target_key(metric.type, metadata)) and metadata.get(key):
                yield metadata, key
        elif not metric.type and metric.name in names:
            entry = scaler["spec"]["metrics"][metric.index]
            target = entry[entry["type"].lower()]["target"]
            yield target, "averageValue" if target.get("averageValue") else "value"


def queue_edit(
    scaler: Manifest, demand: Sequence[Demand], before: Setting, after: Setting
) -> tuple[list[Edit], ObjectEdit]:
    """Return the fields of the autoscaler that differ between two settings, and its edit."""
    old = object_of(scaler)
    new, fields = deepcopy(old), []
    if after.queue_factor != before.queue_factor:
        for holder, key in queue_targets(new, demand):
            today = parse_quantity(holder[key]) / NANOS
            if (target := round(today * after.queue_factor)) > today:
                fields.append(Edit(field="queue target", before=str(holder[key]), after=str(target)))
                holder[key] = str(target)
    suffix = "ReplicaCount" if scaler.kind == "ScaledObject" else "Replicas"
    for bound, was, now in (("min", before.minimum, after.minimum), ("max", before.maximum, after.maximum)):
        if was != now:
            fields.append(Edit(field=bound + suffix, before=str(was), after=str(now)))
            new["spec"][bound + suffix] = now
    return fields, ObjectEdit("", old, new)
