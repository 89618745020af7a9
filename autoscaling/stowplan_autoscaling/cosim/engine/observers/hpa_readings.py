"""This module extracts an HPA's result row: the deciding metric, its value and target, and what blocks scaling."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.demand.hpa.fixed_width import MIN_INT64
from stowplan_autoscaling.demand.hpa.objects import (
    ABLE_TO_SCALE,
    SCALING_ACTIVE,
    SCALING_LIMITED,
    HorizontalPodAutoscalerCondition,
    MetricSpec,
    MetricStatus,
    MetricValueStatus,
)
from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscaler as ControllerHPA
from stowplan_autoscaling.demand.hpa.stored import HorizontalPodAutoscaler
from stowplan_scheduler.quantity import parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.hpa.sync import Outcome


_Conditions = tuple[HorizontalPodAutoscalerCondition, ...]

_STABILIZED: Final = "ScaleDownStabilized"


def blocking_reason(conditions: _Conditions) -> str:
    """Return the reason that keeps an HPA from scaling, or "" if there is none."""
    active = able = limited = None
    for condition in conditions:
        if condition.type == SCALING_ACTIVE:
            active = condition
        elif condition.type == ABLE_TO_SCALE:
            able = condition
        elif condition.type == SCALING_LIMITED:
            limited = condition
    if active is not None and active.status == "False":
        return active.reason
    if able is not None and (able.status == "False" or able.reason == _STABILIZED):
        return able.reason
    if limited is not None and limited.status == "True":
        return limited.reason
    return ""


def deciding_metric(
    hpa: HorizontalPodAutoscaler, names: list[str], outcome: Outcome
) -> tuple[str, float | None, float | None]:
    """Return the name, value and target of the deciding metric, or of the first metric if none decided."""
    pairs = list(zip(hpa.spec.metrics, outcome.status.current_metrics, strict=False))
    named = [pair for pair, name in zip(pairs, names, strict=False) if name == outcome.metric]
    for metric, status in named or pairs[:1]:
        return metric_name(metric), *_amounts(metric, status)
    return ("", None, None) if not hpa.spec.metrics else (metric_name(hpa.spec.metrics[0]), None, None)


def utilization_target(hpa: ControllerHPA) -> tuple[str, float | None] | None:
    """Return the resource and target of an HPA whose only metric is a utilization, or None for other HPAs."""
    metrics = hpa.spec.metrics
    resource = metrics[0].resource if len(metrics) == 1 else None
    if resource is None or resource.target.average_utilization is None:
        return None
    return resource.name, float(resource.target.average_utilization)


def metric_name(metric: MetricSpec) -> str:
    """Return the name of a metric's resource, or of the custom or external metric."""
    resource = metric.resource or metric.container_resource
    if resource is not None:
        return resource.name
    source = metric.pods or metric.object or metric.external
    return "" if source is None else source.metric.name


def _amounts(metric: MetricSpec, status: MetricStatus) -> tuple[float | None, float | None]:
    spec = metric.resource or metric.container_resource or metric.pods or metric.object or metric.external
    found = status.resource or status.container_resource or status.pods or status.object or status.external
    if spec is None:
        return None, None
    target = spec.target
    current = MetricValueStatus() if found is None else found.current
    if target.average_utilization is not None:
        return _or_none(current.average_utilization, 1), float(target.average_utilization)
    if target.average_value is not None:
        return _or_none(current.average_value, 1000), parse_quantity(target.average_value) / 1e9
    wanted = None if target.value is None else parse_quantity(target.value) / 1e9
    return _or_none(current.value, 1000), wanted


def _or_none(amount: int | None, unit: int) -> float | None:
    """Scale an amount, or return None if it is missing or MIN_INT64, which is an HPA's average over no replicas."""
    return None if amount is None or amount == MIN_INT64 else amount / unit
