"""Start a new installation with the replicas that its autoscalers ask for without any metric."""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.owners import target_of
from stowplan_autoscaling.cosim.loading.queries.cpu_targets import effective_hpa
from stowplan_autoscaling.cosim.loading.queries.cron_triggers import cron_scalers
from stowplan_autoscaling.inputs.keys import Key

if TYPE_CHECKING:
    from .world import World


def scale_into_bounds(world: World) -> None:
    """Apply each autoscaler's bounds and cron triggers. It would overshoot if too few pods got the first load."""
    scalers = world.simulation.of("HorizontalPodAutoscaler", "ScaledObject")
    scheduled = {cron.scaler.described: cron.replicas(world.start) for cron in cron_scalers(scalers)}
    for scaler in scalers:
        hpa, key = effective_hpa(scaler), Key.parse(target_of(scaler))
        workload = world.server.find(key.kind, key.path)
        if hpa is None or workload is None:
            continue
        if wanted := max(scheduled.get(scaler.described, 0), workload.spec.replicas):
            replicas = min(max(wanted, hpa.spec.min_replicas or 1), hpa.spec.max_replicas)
            if replicas != workload.spec.replicas:
                world.server.scale(key.kind, key.path, replicas)
