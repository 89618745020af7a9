"""Recognize a metric that cannot decide the replicas, so that what is not known about it blocks no change."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.admission.applying import amounts_of
from stowplan_autoscaling.cosim.loading.owners import long_running, simulated_target_of
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of, scaled_object_of
from stowplan_autoscaling.demand.hpa.defaults import default_hpa
from stowplan_autoscaling.demand.keda.hpa import hpa_of
from stowplan_autoscaling.demand.keda.validation import check_scaled_object
from stowplan_autoscaling.inputs.scaler_metrics import SCALER_KINDS, scaler_metrics
from stowplan_scheduler.quantity import NANOS, parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscalerSpec
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

    from .misfits import Runs

_MEMORY: Final = "memory-assumed-flat"
_REPLAYED: Final = "effect-replayed"
_IDLE_SHARE: Final = 0.5
"""A metric that asks for at most this share of the pods lets even two of them become one."""


class IdleMetrics:
    """The runs without and with one change, which show what its autoscalers' metrics could have asked for."""

    def __init__(self, plan: Plan, candidate: str, change: Changes, before: Runs, after: Runs) -> None:
        self._change = change
        self._before = before
        self._sides = (plan.first, before), (plan.loaded[candidate], after)

    def excuses(self, code: str, workload: str) -> bool:
        """Return whether the metrics behind a workload's gap cannot act, with or without the change.

        At its worst, such a metric asks for no more than the minimum, or than half of the ready pods. So it adds no
        replica, and holds none.
        """
        loses_cpu = any(workload in cut.get("cpu", ()) for cut in (self._change.reduced, self._change.tightened))
        if code not in {_MEMORY, _REPLAYED} or (code == _REPLAYED and loses_cpu):
            return False
        return all(self._is_idle(code, workload, loaded, runs) for loaded, runs in self._sides)

    def _is_idle(self, code: str, workload: str, loaded: LoadedSimulation, runs: Runs) -> bool:
        scalers = [scaler for scaler in loaded.of(*SCALER_KINDS) if simulated_target_of(scaler) == workload]
        hpa = _read_hpa(scalers[0], code) if len(scalers) == 1 else None
        if hpa is None or not (runs and self._before) or loaded.spec.load_factors.get(workload, 1) > 1:
            return False
        is_worker = any(entry.worker for entry in loaded.demand_of(workload))
        for seed in zip(self._before, runs, strict=False):
            usual, ready = (np.array(run[workload].ready if workload in run else ()) for run in seed)
            if not usual.size or usual.size != ready.size:
                return False
            if code == _MEMORY:
                shares = list(_memory_shares(hpa, workload, loaded))
            elif (ready < usual - 0.5).any():
                # With fewer pods, a backlog or a latency has no bound.
                return False
            else:
                shares = list(_replayed_shares(hpa, scalers[0], loaded, usual))
            # At worst, more pods do not lower the metric, while fewer pods share the same total. A worker's pods
            # do not: what they cannot take stays in the queue.
            most_pods = ready if is_worker and code == _MEMORY else np.maximum(usual, ready)
            harmless = np.maximum(_IDLE_SHARE * ready, hpa.min_replicas or 1)
            if not all((share * most_pods <= harmless).all() for share in shares):
                return False
        return True


def _read_hpa(scaler: Manifest, code: str) -> HorizontalPodAutoscalerSpec | None:
    """Return the HPA of an autoscaler, or None if KEDA may act on a replayed metric far below its target."""
    if scaler.kind != "ScaledObject":
        return default_hpa(autoscaler_of(scaler)).spec
    scaled = scaled_object_of(scaler)
    scales_to_zero = not scaled.spec.min_replica_count or scaled.spec.idle_replica_count is not None
    if code == _REPLAYED and (scales_to_zero or scaled.modifiers is not None):
        return None
    return hpa_of(scaled, check_scaled_object(scaled)).spec


def _memory_shares(hpa: HorizontalPodAutoscalerSpec, workload: str, loaded: LoadedSimulation) -> Iterator[Floats]:
    """Yield the peak memory of the mean pod as a share of each target. What is not known is NaN."""
    costs = [entry.costs for entry in loaded.demand_of(workload) if entry.costs is not None]
    manifest = loaded.find(workload)
    for metric in hpa.metrics:
        source = metric.resource or metric.container_resource
        if source is None or source.name != "memory":
            continue
        used = sum(part.memory for part in costs)
        containers = long_running(manifest.pod_spec) if manifest else []
        if metric.container_resource is not None:
            name = metric.container_resource.container
            containers = [container for container in containers if container.get("name") == name]
            used -= sum(sidecar.memory for part in costs for sidecar in part.sidecars if sidecar.name != name)
        amounts = (amounts_of(container.get("resources")) for container in containers)
        requested = sum((own["limits"] | own["requests"]).get("memory", 0) for own in amounts)
        target = requested * (source.target.average_utilization or 0) / 100
        if source.target.average_value is not None:
            target = parse_quantity(source.target.average_value)
        yield np.array(used * NANOS / target if used > 0 and target else np.nan)


def _replayed_shares(
    hpa: HorizontalPodAutoscalerSpec, scaler: Manifest, loaded: LoadedSimulation, pods: Floats
) -> Iterator[Floats]:
    """Yield the peak of each replayed metric as a share of its target, with so many pods. Arrival rates are known."""
    entries = loaded.demand_of(simulated_target_of(scaler))
    curves = {name: curve for entry in entries for name, curve in loaded.loads[entry.name].metrics.items()}
    rates = [metric for metric in scaler_metrics(scaler.value) if metric.is_arrival_rate]
    for metric in hpa.metrics:
        source = metric.pods or metric.object or metric.external
        if source is None or (name := source.metric.name) not in curves:
            continue
        if any(name.startswith(f"s{rate.index}-") if rate.type else name == rate.name for rate in rates):
            continue
        peak = curves[name].values([0.0, *curves[name].breakpoints(0.0, loaded.spec.duration / NANOS)]).max()
        target = parse_quantity(source.target.average_value or source.target.value or "0") / NANOS
        share = np.array(peak / target if target else np.nan)
        yield share / np.maximum(pods, 1) if source.target.average_value else share
