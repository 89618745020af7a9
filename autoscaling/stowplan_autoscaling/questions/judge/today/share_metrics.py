"""Find autoscalers that divide a share by their replicas, and so can never leave their minimum."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.owners import at, entries, target_of
from stowplan_autoscaling.cosim.loading.queries.amounts import CPU
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import scaled_object_of
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.causes.autoscalers import bounds_of
from stowplan_autoscaling.demand.keda.triggers import ExternalTrigger
from stowplan_autoscaling.demand.keda.validation import check_scaled_object
from stowplan_autoscaling.inputs.scaler_metrics import SCALER_KINDS, scaler_metrics, stated_kind
from stowplan_scheduler.quantity import NANOS, parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.cosim.results.report import Finding
    from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster

    from .recorded_usage import RecordedUsage

_PERCENT: Final = re.compile(r"(?i)percent|pct|utili[sz]ation")


def share_findings(loaded: LoadedSimulation, cluster: RecordedCluster, usage: RecordedUsage) -> Iterator[Finding]:
    """Yield a finding for each such autoscaler whose metric has passed its target."""
    recorded = {str(entry.target): loaded.loads[entry.name].metrics for entry in loaded.spec.demand}
    for scaler in loaded.of(*SCALER_KINDS):
        workload, metrics = target_of(scaler), scaler_metrics(scaler.value)
        curves = list(recorded.get(workload, {}).values())
        if len(metrics) != 1 or len(curves) != 1 or workload not in cluster.requested:
            continue
        if metrics[0].is_arrival_rate or stated_kind(metrics[0], scaler.value) == "backlog":
            continue
        (least, most), target, values = bounds_of(scaler), _average_target(scaler), curves[0].values(usage.seconds)
        peak = float(values.max())
        whole = 1 if peak <= 1 else 100
        if not (0 < target < peak <= whole and math.ceil(whole / target) <= least < most):
            continue
        if whole == 1:
            # A count of messages is a whole number.
            is_share = (values % 1 > 0).mean() > 1 / 2
        else:
            # Many totals stay under 100. So the name must say it, or the pods must have needed more replicas.
            series = usage.of(workload)
            is_short = series.cpu > series.pods * cluster.requested[workload].pod[CPU]
            is_share = bool(_PERCENT.search(metrics[0].name)) or is_short[values > target].mean() > 1 / 2
        if is_share:
            yield finding(
                "setting-without-effect", (scaler.described, workload), cause="share-as-average",
                target=target, whole=whole, wanted=math.ceil(whole / target), least=least, value=round(peak, 2),
            )  # fmt: skip


def _average_target(scaler: Manifest) -> float:
    """Return the target of an autoscaler whose only metric is a total that is divided by the replicas, or else 0."""
    if scaler.kind == "ScaledObject":
        trigger, *others = check_scaled_object(scaled_object_of(scaler))
        if isinstance(trigger, ExternalTrigger) and trigger.metric_type == "AverageValue" and not others:
            return trigger.target
        return 0.0
    metric, *more = entries(at(scaler.value, "spec"), "metrics")
    value = at(at(metric, "external") or at(metric, "object"), "target").get("averageValue")
    return parse_quantity(str(value)) / NANOS if value and not more else 0.0
