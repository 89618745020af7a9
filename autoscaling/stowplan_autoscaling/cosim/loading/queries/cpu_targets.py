"""Find the workloads that an HPA or a ScaledObject scales on CPU."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import target_of
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of, scaled_object_of
from stowplan_autoscaling.demand.hpa.defaults import default_hpa
from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscaler, MetricTarget
from stowplan_autoscaling.demand.keda.hpa import hpa_of
from stowplan_autoscaling.demand.keda.validation import check_scaled_object


class CpuTarget(NamedTuple):
    """A workload with its CPU target. `container` is empty if the target is about whole pods."""

    workload: Manifest
    target: MetricTarget
    container: str
    minimum: int
    replicas: int
    """The written replicas, within the autoscaler's bounds."""


def cpu_targets(objects: Sequence[Manifest]) -> Iterator[CpuTarget]:
    """Yield each CPU target among checked objects, unless its workload is scaled to zero."""
    by_name = {manifest.described: manifest for manifest in objects}
    for scaler in objects:
        hpa = effective_hpa(scaler)
        workload = None if hpa is None else by_name.get(target_of(scaler))
        if hpa is None or workload is None or not workload.replicas:
            continue
        minimum = hpa.spec.min_replicas or 1
        replicas = min(max(workload.replicas, minimum), hpa.spec.max_replicas)
        for metric in hpa.spec.metrics:
            source = metric.resource or metric.container_resource
            if source is not None and source.name == "cpu":
                container = metric.container_resource.container if metric.container_resource else ""
                yield CpuTarget(workload, source.target, container, minimum, replicas)


def effective_hpa(manifest: Manifest) -> HorizontalPodAutoscaler | None:
    """Return an HPA with its defaults, or the HPA that KEDA makes for a ScaledObject, or None."""
    if manifest.kind == "HorizontalPodAutoscaler":
        return default_hpa(autoscaler_of(manifest))
    if manifest.kind == "ScaledObject" and not (scaled := scaled_object_of(manifest)).is_paused:
        return hpa_of(scaled, check_scaled_object(scaled))
    return None
