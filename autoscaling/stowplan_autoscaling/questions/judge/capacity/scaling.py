"""Tell how each workload is scaled, and at how many replicas it comes to rest under a load."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import target_of
from stowplan_autoscaling.cosim.loading.queries.amounts import CPU, size_of
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.loading.queries.replicas import replica_bounds
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of, scaled_object_of
from stowplan_autoscaling.cosim.loading.workloads.schedules import schedules_of
from stowplan_autoscaling.demand.hpa.defaults import default_hpa
from stowplan_autoscaling.demand.keda.hpa import hpa_of
from stowplan_autoscaling.demand.keda.validation import check_scaled_object
from stowplan_scheduler.quantity import NANOS, parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.demand.hpa.objects import MetricSpec
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.inputs.spec.demand import Usage


class Scaling:
    """The workloads and autoscalers of one side of a comparison."""

    def __init__(self, loaded: LoadedSimulation) -> None:
        self.loaded, self.placement, self.bounds = loaded, Placement(loaded), replica_bounds(loaded)
        self.usage: dict[str, Usage] = {str(entry.target): entry.usage for entry in loaded.spec.demand if entry.usage}
        self._workers = {str(entry.target) for entry in loaded.spec.demand if entry.worker}
        self._metrics: dict[str, list[MetricSpec]] = defaultdict(list)
        for hpa in loaded.of("HorizontalPodAutoscaler"):
            self._metrics[target_of(hpa)] += default_hpa(autoscaler_of(hpa)).spec.metrics
        for manifest in loaded.of("ScaledObject"):
            scaled = scaled_object_of(manifest)
            if not scaled.is_paused:
                self._metrics[target_of(manifest)] += hpa_of(scaled, check_scaled_object(scaled)).spec.metrics

    def is_autoscaled(self, workload: str) -> bool:
        """Return whether an autoscaler sets a workload's replicas in a run."""
        return workload in self._metrics and workload in self.bounds

    def has_schedule(self, workload: str) -> bool:
        """Return whether a cron trigger scales a workload."""
        scalers = (scaler for scaler in self.loaded.of("ScaledObject") if target_of(scaler) == workload)
        return any(any(schedules_of(scaler.value)) for scaler in scalers)

    def workloads_in(self, pool: str) -> list[str]:
        """Return the workloads whose pods a pool could take."""
        placement = self.placement
        return [name for name in placement.workloads if any(own.name == pool for own in placement.pools(name))]

    def lends_load(self, workload: str) -> bool:
        """Return whether a workload's recorded usage is a load that a run can be given on its own."""
        usage = self.usage.get(workload)
        if usage is None or usage.metrics or workload in self._workers or workload not in self.placement.workloads:
            return False
        if workload in self.bounds:
            return self.is_autoscaled(workload)
        return self.placement.workloads[workload].replicas > 0

    def lends_cpu(self, workload: str) -> bool:
        """Return whether that load includes CPU. The fit gives each pod of a DaemonSet its mean, as idle CPU."""
        return self.lends_load(workload) and self.placement.workloads[workload].kind != "DaemonSet"

    def follows_cpu(self, workload: str) -> bool:
        """Return whether nothing but CPU decides a workload's replicas."""
        sources = [metric.resource or metric.container_resource for metric in self._metrics.get(workload, ())]
        return bool(sources) and all(source is not None and source.name == "cpu" for source in sources)

    def at_rest(self, workload: str, load: Floats, recorded: Floats) -> Floats:
        """Return a workload's replicas under each load, in cores. `recorded` stands in for metrics other than CPU."""
        if not self.is_autoscaled(workload):
            return np.full(len(load), float(self.placement.workloads[workload].replicas))
        wanted = np.ones(len(load)) if self.follows_cpu(workload) else recorded
        load = load * self.loaded.spec.load_factors.get(workload, 1)
        for metric in self._metrics[workload]:
            if (per_pod := self._load_per_pod(workload, metric)) > 0:
                wanted = np.maximum(wanted, np.ceil(load / per_pod))
        bounds = self.bounds[workload]
        return np.clip(wanted, bounds.least, bounds.most)

    def _load_per_pod(self, workload: str, metric: MetricSpec) -> float:
        """Return the load at which a pod meets a CPU target, or 0 for any other metric."""
        source, usage = metric.resource or metric.container_resource, self.usage.get(workload)
        if source is None or source.name != "cpu" or usage is None:
            return 0.0
        pod = self.placement.pod(workload)
        request, share = float(size_of(pod)[CPU]), 1.0
        if metric.container_resource is not None:
            name, shares = metric.container_resource.container, {part.name: part.share for part in usage.sidecars}
            share = shares.get(name, 1 - sum(shares.values()))
            requests = {container.name: container.resources.requests or {} for container in pod.spec.containers}
            request = parse_quantity(requests.get(name, {}).get("cpu", 0)) / NANOS
        target = request * (source.target.average_utilization or 0) / 100
        if source.target.average_value is not None:
            target = parse_quantity(source.target.average_value) / NANOS
        return target / share - usage.idle_cpu if share > 0 else 0.0
