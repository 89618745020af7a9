"""Find the HPAs on CPU utilization that the recording shows held at one of their bounds."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final

from stowplan_autoscaling.hpa.defaults import default_hpa
from stowplan_autoscaling.kernel import SECOND
from stowplan_autoscaling.loading.checks.autoscalers import autoscaler_of
from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.owners import target_of
from stowplan_autoscaling.results.findings import finding
from stowplan_autoscaling.results.findings.edits import Fixes
from stowplan_autoscaling.results.report import Finding

from .pricing.placement import CPU
from .pricing.recorded import RecordedCluster
from .recorded_usage import RecordedUsage, UsageSeries

_TOLERANCE: Final = 1.1
_SECONDS_AT_MAXIMUM: Final = 300
_SECONDS_AT_MINIMUM: Final = 1800
_LEAST_MINIMUM: Final = 4
"""A run has the same thresholds for these findings."""


def recorded_hpa_findings(cluster: RecordedCluster) -> Iterator[Finding]:
    """Yield a finding with its fix for each such HPA."""
    loaded = cluster.placement.loaded
    if loaded.recording is None:
        return
    usage, fixes, period = RecordedUsage(cluster), Fixes(loaded), loaded.spec.sampling.period / SECOND
    for hpa in loaded.of("HorizontalPodAutoscaler"):
        if requested := cluster.requested.get(target_of(hpa)):
            found = _at_bounds(hpa, usage.of(target_of(hpa)), float(requested.pod[CPU]), period)
            yield from map(fixes.added_to, found)


def _at_bounds(hpa: Manifest, series: UsageSeries, request: float, period: float) -> Iterator[Finding]:
    """Yield the findings of one HPA, whose pods request so many cores and are sampled every `period` seconds."""
    spec, objects = default_hpa(autoscaler_of(hpa)).spec, (hpa.described, target_of(hpa))
    on_cpu = (metric.resource for metric in spec.metrics if metric.resource and metric.resource.name == "cpu")
    target = next((resource.target.average_utilization for resource in on_cpu), None)
    if not target or not request or not series.cpu.any():
        return
    needed = series.cpu / (request * target / 100)
    least, most, peak = spec.min_replicas or 1, spec.max_replicas, float(needed.max())
    seconds = period * int(((series.pods == most) & (needed > _TOLERANCE * most)).sum())
    if seconds >= _SECONDS_AT_MAXIMUM:
        yield finding(
            "hpa-at-max", objects, cause="load", metric="cpu", value=round(target * peak / most), target=target,
            unit="%", metric_unit="%", replicas=most, useful=most, seconds=seconds, wanted=math.ceil(peak),
        )  # fmt: skip
    # Another metric may need the replicas that the CPU does not.
    is_idle = len(spec.metrics) == 1 and least >= _LEAST_MINIMUM and math.ceil(peak) <= least / 2
    if is_idle and period * (series.pods == least).sum() >= _SECONDS_AT_MINIMUM:
        yield finding("hpa-at-min", objects, replicas=least, metric="cpu", wanted=math.ceil(peak))
