"""Give manifests without a cluster a load: the written replicas are assumed to run at their CPU target."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from stowplan_autoscaling.cosim.loading.manifests import is_dumped
from stowplan_autoscaling.cosim.loading.owners import long_running, pod_spec_in, template_in
from stowplan_autoscaling.cosim.loading.preparing.observed import Observed, _request
from stowplan_autoscaling.cosim.loading.queries.cpu_targets import CpuTarget, cpu_targets
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .snapshot import Object

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def are_manifests_alone(objects: Sequence[Object]) -> bool:
    """Return whether there are written workloads, and neither a node nor a dumped workload."""
    if any(value["kind"] == "Node" for value in objects):
        return False
    workloads = [value for value in objects if template_in(value)]
    return bool(workloads) and not any(map(is_dumped, workloads))


def manifests_spec(loaded: LoadedSimulation) -> dict[str, Any]:
    """Return the spec's fields for written workloads and pools, or nothing if there is a node or a dumped workload."""
    if not are_manifests_alone([{**found.value, "kind": found.kind} for found in loaded.objects]):
        return {}
    measured = {str(entry.target) for entry in loaded.spec.demand}
    loads = [load for load in map(_load_at, cpu_targets(loaded.objects)) if load.per_pod["cpu"]]
    # Of several targets of one workload, the one that the lowest load reaches sets the replicas.
    loads.sort(key=lambda load: (load.target.described, -load.per_pod["cpu"]))
    assumed = {load.target.described: load for load in loads if load.target.described not in measured}
    return {
        "demand": [load.entry(f"assumed-{number}") for number, load in enumerate(assumed.values(), start=1)],
        "recording": {"manifestsAlone": True, "assumedLoad": list(assumed)},
    }


def _load_at(scaled: CpuTarget) -> Observed:
    containers = long_running(pod_spec_in(scaled.workload.value))
    if scaled.container:
        containers = [container for container in containers if container.get("name") == scaled.container]
    if scaled.target.average_value is not None:
        cores = parse_quantity(scaled.target.average_value) / NANOS
    else:
        requested = sum(_request(container, "cpu") for container in containers) / NANOS
        cores = requested * (scaled.target.average_utilization or 0) / 100
    return Observed(scaled.workload, scaled.replicas, {"cpu": cores}, containers)
