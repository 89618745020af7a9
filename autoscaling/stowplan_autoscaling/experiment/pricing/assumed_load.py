"""Keep an assumed load from lowering the cost that a gate reads.

Under that load an HPA answers a doubled request with half the replicas, and a higher minimum may never bind. Under the
real load, both may cost their full price.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.loading.queries.cpu_targets import cpu_targets
from stowplan_autoscaling.results.allocation import BYTES_PER_CORE
from stowplan_autoscaling.results.levels import rounded

from .placement import CPU, MEMORY, Placement
from .recorded import RecordedCluster

if TYPE_CHECKING:
    from stowplan_autoscaling.experiment.comparison import ComparisonReport
    from stowplan_autoscaling.experiment.plan import Plan
    from stowplan_autoscaling.loading.load import LoadedSimulation


def with_idle_rise(report: ComparisonReport, plan: Plan) -> ComparisonReport:
    """Return the report, in which a gate reads at least the share by which the requests grow without any load."""
    monthly = next(side.metrics.get("costPerMonth") for side in report.candidates if side.is_baseline)
    if not plan.first.spec.assumed_load or monthly is None or not (before := _idle_requests(plan.first)):
        return report
    costs = (found for found in report.differences if found.metric == "costPerMonth")
    stated = {cost.candidate: cost.median for cost in costs if not cost.is_noise}
    candidates = []
    for candidate in report.candidates:
        rise = monthly.median * (_idle_requests(plan.loaded[candidate.name]) / before - 1)
        gated = stated.get(candidate.name, 0.0) if candidate.gated_rise is None else candidate.gated_rise
        candidates.append(replace(candidate, gated_rise=rounded(rise)) if rise > max(gated, 0.0) else candidate)
    return replace(report, candidates=tuple(candidates))


def _idle_requests(loaded: LoadedSimulation) -> float:
    """Return all requests with each HPA on CPU at its minimum, as the bytes of memory that cost the same."""
    minimums = {scaled.workload.described: scaled.minimum for scaled in cpu_targets(loaded.objects)}
    total = 0.0
    for name, requested in RecordedCluster(Placement(loaded)).requested.items():
        amounts = requested.pod * minimums[name] if name in minimums else requested.mean
        total += float(amounts[CPU] * BYTES_PER_CORE + amounts[MEMORY])
    return total
