"""Relate a small run to its cluster: add the recorded cost, and leave out the figures that did not run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.allocation import UNALLOCATED, Share
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.measures import PER_WORKLOAD, family_of, measure_of
from stowplan_autoscaling.questions.runs.storage.comparison import SMALL_RUN_FOLDER, ComparisonReport, Scope

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.runs.executors.cell import Cell
    from stowplan_autoscaling.questions.runs.measuring import Measures
    from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport

    from .plan import Plan
    from .pricing.recorded import RecordedCluster

_CLUSTER_GROUPS: Final = ("cost", "nodes", "utilisation", "scheduling")
"""The groups of metrics that need every pod and the node autoscaler."""
_NODE_METRICS: Final = (
    "evictions", "preempted", "pending.", "neverScheduled", "interrupted", "flapping.nodes", "nodes",
    "waiting.node", "waiting.supply",
)  # fmt: skip
"""The prefixes of the other metrics that depend on nodes being added and removed."""
_CLUSTER_CURVES: Final = ("nodes", "cost", "cpuRequested", "cpuUsed")


@dataclass(frozen=True, slots=True)
class SmallRun:
    """The workloads that run, and the plan and the history of the cluster that they were cut from."""

    reach: frozenset[str]
    whole: Plan
    recorded: RecordedCluster
    sides: Mapping[str, RecordedCluster]
    """The whole cluster with each candidate. All prices of a question share these, since they cache their results."""

    def in_cluster(self, found: Mapping[Cell, Measures]) -> dict[Cell, Measures]:
        """Return the runs with the cost and the pools that the history shows, and no other figure of the cluster."""
        loaded = self.whole.first
        hours = loaded.spec.duration / 3600e9
        costs = {"nodeHours": rounded(len(loaded.of("Node")) * hours)}
        if loaded.has_prices:
            hourly = self.recorded.hourly
            costs = {"cost": rounded(hourly * hours), "costPerMonth": rounded(hourly * HOURS_PER_MONTH)}
        return {
            cell: replace(
                run,
                values={name: value for name, value in run.values.items() if _has_run(name)} | costs,
                curves=tuple(curve for curve in run.curves if curve.name not in _CLUSTER_CURVES),
                pools=self.recorded.uses,
            )
            for cell, run in found.items()
        }

    def stated_in(self, report: ComparisonReport) -> ComparisonReport:
        """Return the report with its scope, and without what it says of nodes that only hold the reach."""
        scope = Scope(is_whole_cluster=False, workloads=tuple(sorted(self.reach)))
        return replace(report, scope=scope, candidates=tuple(map(_within_reach, report.candidates)))


def _has_run(metric: str) -> bool:
    family, measure = family_of(metric), measure_of(metric)
    if metric.startswith(_NODE_METRICS):
        return False
    return family in PER_WORKLOAD or (measure is not None and measure.group not in _CLUSTER_GROUPS)


def _within_reach(candidate: CandidateReport) -> CandidateReport:
    def allocated(shares: tuple[Share, ...]) -> tuple[Share, ...]:
        return tuple(share for share in shares if share.name != UNALLOCATED)

    allocation = candidate.allocation
    if allocation is not None:
        allocation = replace(
            allocation, by_workload=allocated(allocation.by_workload), by_namespace=(), by_label=(), over_time={}
        )
    findings = (
        finding
        for finding in candidate.findings
        if finding.objects and all(Key.parse(name).namespace for name in finding.objects)
    )
    runs = (replace(run, folder=f"{SMALL_RUN_FOLDER}/{run.folder}") for run in candidate.runs)
    return replace(candidate, allocation=allocation, findings=tuple(findings), runs=tuple(runs))
