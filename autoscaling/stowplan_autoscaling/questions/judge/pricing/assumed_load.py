"""Keep an assumed load from lowering the cost that a gate reads.

Under that load an HPA answers a doubled request with half the replicas, and a higher minimum may never bind. Under the
real load, both may cost their full price.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.queries.amounts import CPU, MEMORY
from stowplan_autoscaling.cosim.loading.queries.cpu_targets import cpu_targets
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.results.allocation import BYTES_PER_CORE
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.questions.runs.storage.comparison import GatedRise

from .recorded import RecordedCluster

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport


def with_idle_rise(report: ComparisonReport, plan: Plan) -> ComparisonReport:
    """Return the report, in which a gate also reads by how much the requests grow without any load."""
    monthly = next(side.metrics.get("costPerMonth") for side in report.candidates if side.is_baseline)
    if not plan.first.spec.assumed_load or monthly is None or not (before := _requests(plan.first, is_idle=True)):
        return report
    idle_cost = monthly.median * before / _requests(plan.first, is_idle=False)
    candidates = []
    for candidate in report.candidates:
        share = _requests(plan.loaded[candidate.name], is_idle=True) / before - 1
        rise = GatedRise(basis="idle", monthly=rounded(share * idle_cost), share=rounded(share))
        candidates.append(replace(candidate, idle_rise=rise) if share > 0 else candidate)
    return replace(report, candidates=tuple(candidates))


def _requests(loaded: LoadedSimulation, *, is_idle: bool) -> float:
    """Return all requests as the bytes of memory that cost the same. If idle, each HPA on CPU is at its minimum."""
    targets = cpu_targets(loaded.objects)
    replicas = {scaled.workload.described: scaled.minimum if is_idle else scaled.replicas for scaled in targets}
    total = 0.0
    for name, requested in RecordedCluster(Placement(loaded)).requested.items():
        amounts = requested.pod * replicas[name] if name in replicas else requested.mean
        total += float(amounts[CPU] * BYTES_PER_CORE + amounts[MEMORY])
    return total
