"""Start the workloads whose load is multiplied at rest, since a question about growth is not about a sudden jump."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.owners import at, target_of
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_scheduler.objects import Pod
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.resources import CPU, pod_requests

from .autoscalers.pod_autoscalers import KIND as HPA
from .autoscalers.pod_autoscalers import stored_hpa

if TYPE_CHECKING:
    from .world import World

_TOLERANCE: Final = 1.1
"""By default, an HPA adds no replica until its metric is this many times the target."""


def scale_for_grown_load(world: World) -> None:
    """Give each such workload the replicas that the CPU utilization target of its HPA needs for the first load."""
    for manifest in world.simulation.of(HPA):
        name = target_of(manifest)
        factor, key = world.spec.load_factors.get(name, 1), Key.parse(name)
        can_grow = at(manifest.value, "spec", "behavior", "scaleUp").get("selectPolicy") != "Disabled"
        if factor <= 1 or not can_grow or (workload := world.server.find(key.kind, key.path)) is None:
            continue
        hpa, replicas = stored_hpa(autoscaler_of(manifest)).spec, workload.spec.replicas
        sources = [metric.resource for metric in hpa.metrics if metric.resource and metric.resource.name == CPU]
        percent = min((source.target.average_utilization or 0 for source in sources), default=0)
        pod = Pod(metadata=workload.metadata, spec=workload.spec.template.spec)
        requested = pod_requests(pod, use_status=False, pod_level=True).get(CPU, 0) / NANOS
        needed = _replicas_for_first_load(world, name, requested * percent / 100)
        wanted = math.ceil(min(needed, replicas * factor, hpa.max_replicas))
        if wanted > replicas and needed > _TOLERANCE * replicas:
            world.server.scale(key.kind, key.path, wanted)


def _replicas_for_first_load(world: World, workload: str, cores_per_pod: float) -> float:
    """Return the replicas that the first load needs, or 0 if idle pods already use that many cores."""
    cores = 0.0
    for demand in world.spec.demand:
        if str(demand.target) == workload and demand.service and (curve := world.simulation.loads[demand.name].curve):
            cores += curve.at(0.0) * demand.service.cpu_per_request
            cores_per_pod -= demand.service.idle_cpu
    return round(cores / cores_per_pod, 3) if cores_per_pod > 0 else 0.0
