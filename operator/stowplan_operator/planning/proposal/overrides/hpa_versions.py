"""Let a patch that was written for autoscaling/v1 edit the v2 HPA that the cluster serves."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig

_TARGET: Final = "targetCPUUtilizationPercentage"
_DEFAULT_TARGET: Final = 80


def needs_v1_target(value: Object, patch: object) -> bool:
    """Return whether a patch of a v2 HPA edits the CPU target under its name in v1."""
    if value["apiVersion"] != "autoscaling/v2":
        return False
    if isinstance(patch, list):
        return any(dig(operation, "path") == f"/spec/{_TARGET}" for operation in patch)
    return dig(patch, "apiVersion") != "autoscaling/v2" and _TARGET in at(patch, "spec")


def with_v1_target(hpa: Object) -> Object:
    """Return a v2 HPA that has its CPU target in the field of v1 too."""
    targets = filter(None, map(_cpu_target, entries(at(hpa, "spec"), "metrics")))
    return {**hpa, "spec": {**at(hpa, "spec"), _TARGET: next(targets, None)}}


def without_v1_target(hpa: Object) -> Object:
    """Return the HPA with the field of v1 moved into its metrics."""
    spec = dict(at(hpa, "spec"))
    percent = spec.pop(_TARGET, None)
    metrics = list(entries(spec, "metrics"))
    index = next((index for index, metric in enumerate(metrics) if _cpu_target(metric)), len(metrics))
    del metrics[index : index + 1]
    if percent is not None or not metrics:
        target = {"type": "Utilization", "averageUtilization": _DEFAULT_TARGET if percent is None else percent}
        metrics.insert(index, {"type": "Resource", "resource": {"name": "cpu", "target": target}})
    return {**hpa, "spec": {**spec, "metrics": metrics}}


def _cpu_target(metric: Object) -> object:
    return dig(metric, "resource", "target", "averageUtilization") if dig(metric, "resource", "name") == "cpu" else None
