"""This module finds workloads that a VerticalPodAutoscaler and an HPA scale on the same resource."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.admission.vertical import verticals_of
from stowplan_autoscaling.cosim.loading.owners import entries
from stowplan_autoscaling.cosim.results.findings import finding

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.cosim.results.report import Finding


def vertical_findings(world: World) -> Iterator[Finding]:
    """Yield one finding for each VPA and HPA that share a workload and a resource. KEDA's HPAs count too."""
    verticals = verticals_of(world.simulation.written)
    workloads = {each.described: each for each in world.simulation.objects if each.described in verticals}
    for key, hpa in sorted(world.server.all("HorizontalPodAutoscaler").items()):
        name = f"{hpa.spec.scale_target_ref.kind} {hpa.metadata.namespace}/{hpa.spec.scale_target_ref.name}"
        if name not in workloads:
            continue
        containers = [str(each.get("name")) for each in entries(workloads[name].pod_spec, "containers")]
        shared = {
            source.name
            for metric in hpa.spec.metrics
            if (source := metric.resource or metric.container_resource)
            for container in ([metric.container_resource.container] if metric.container_resource else containers)
            if source.name in verticals[name].controls(container)
        }
        if shared:
            objects = name, verticals[name].name, f"HorizontalPodAutoscaler {key}"
            yield finding("vpa-and-hpa", objects, vpa=objects[1], resource=" and ".join(sorted(shared)))
