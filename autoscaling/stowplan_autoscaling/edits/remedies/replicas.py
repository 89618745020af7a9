"""Remedies for a workload that a drill takes down or overloads: more replicas, spread out or behind a budget."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.ecosystem.workloads import traits_of
from stowplan_autoscaling.edits.edit import Object
from stowplan_autoscaling.edits.origins import Origins
from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.owners import at, is_selected_by
from stowplan_autoscaling.loading.rebuilding import replicas_of
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.names import ZONE_LABEL

from .placement import selector_of, spread
from .remedy import ANY, Problem, Remedy, Rows, Setting, in_drills

_KEDA_MAXIMUM: Final = 100
_BUDGET: Final = "a PodDisruptionBudget of maxUnavailable: 1"


def _bounds(scaler: Manifest) -> tuple[int, int]:
    spec = at(scaler.value, "spec")
    if scaler.kind == "ScaledObject":
        return spec.get("minReplicaCount") or 0, spec.get("maxReplicaCount") or _KEDA_MAXIMUM
    return spec.get("minReplicas") or 0, spec["maxReplicas"]


def _at_least(workload: Manifest, replicas: int, origins: Origins) -> list[Setting]:
    """Return the settings for at least this many replicas. Under an autoscaler, spec.replicas must stay out of Git."""
    scaler = origins.scaler_of(workload)
    if scaler is None:
        return [Setting(workload.described, "replicas", str(replicas))] if replicas_of(workload) < replicas else []
    bounds = zip(("min", "max"), _bounds(scaler), strict=True)
    return [Setting(scaler.described, key, str(replicas)) for key, bound in bounds if bound < replicas]


def _protect(problem: Problem) -> Remedy:
    """Keep a second replica: behind a budget where nodes are drained, and elsewhere where they are lost."""
    origins, is_drained = problem.origins, problem.drill in {"upgrade", "spot"}
    topology = ZONE_LABEL if problem.drill == "zone" else HOSTNAME_LABEL
    existing = origins.loaded.of("PodDisruptionBudget")
    counts, spreads, budgets = [], [], []
    for workload in problem.objects:
        if traits_of(workload.kind).is_stateless:
            counts += _at_least(workload, 2, origins)
        elif not traits_of(workload.kind).rolls_out or (replicas_of(workload) < 2 and _at_least(workload, 2, origins)):
            return Remedy()
        if not is_drained:
            spreads.append(spread(workload, topology, origins))
        elif not any(is_selected_by(origins.template_holder(workload), budget) for budget in existing):
            budgets.append(_budget(workload, origins))
    if counts:
        # A manifest need not show that its program is a singleton, and a run cannot find out.
        text = "run at least 2 replicas if the application allows it"
        if spreads:
            text += f", spread over {topology}"
        elif budgets:
            text += f", with {_BUDGET}"
    else:
        text = f"add {_BUDGET}" if is_drained else f"spread the replicas over {topology}"
    if spreads:
        text += " with maxSkew: 1, DoNotSchedule, nodeTaintsPolicy: Honor"
        if any(traits_of(workload.kind).revision_label for workload in problem.objects):
            text += " and matchLabelKeys"
    return Remedy(settings=[*counts, *spreads], added=budgets, text=text)


def _budget(workload: Manifest, origins: Origins) -> Object:
    name = workload.name
    while f"PodDisruptionBudget {workload.namespace}/{name}" in origins.objects:
        name += "-pods"
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": name, "namespace": workload.namespace},
        "spec": {"maxUnavailable": 1, "selector": selector_of(workload, origins)},
    }


def _double_replicas(problem: Problem) -> Remedy:
    settings = []
    for name in problem.names:
        workload = problem.origins.written(name)
        if workload is None or not traits_of(workload.kind).is_stateless:
            return Remedy()
        settings += _at_least(workload, 2 * max(problem.shortages[name].replicas, 1), problem.origins)
    return Remedy(settings=settings, text="run twice the replicas (minReplicas under an HPA)")


def _double_maximum(problem: Problem) -> Remedy:
    scalers = filter(None, map(problem.origins.scaler_of, problem.objects))
    settings = [Setting(scaler.described, "max", str(2 * _bounds(scaler)[1])) for scaler in scalers]
    return Remedy(settings=settings, text="double maxReplicas")


ROWS: Final[Rows] = {
    ("drill-down", "single-replica"): _protect,
    ("drill-down", "not-spread"): _protect,
    ("drill-down", "drained-together"): _protect,
    (ANY, "fixed-replicas"): in_drills(_double_replicas),
    (ANY, "too-few-left"): in_drills(_double_replicas),
    (ANY, "hpa-lag"): in_drills(_double_replicas),
    (ANY, "pod-start-up"): in_drills(_double_replicas),
    (ANY, "node-start-up"): in_drills(_double_replicas),
    (ANY, "max-replicas"): in_drills(_double_maximum),
}
