"""Find out whether idle requests are a large part of what a cluster, or some of its workloads, cost."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from msgspec.structs import asdict, replace

from stowplan_autoscaling.cosim.results.allocation import BYTES_PER_CORE, Share, idle_cost, split_bill, sum_of
from stowplan_autoscaling.cosim.results.findings import finding, sentence
from stowplan_autoscaling.cosim.results.findings.templates import number_range
from stowplan_autoscaling.cosim.results.report import FindingCost
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Finding

IDLE_REQUESTS: Final = "idle-requests"
_LEAST_SHARE: Final = 0.2
_MOST_NAMED: Final = 2


def with_idle_requests(report: ComparisonReport) -> ComparisonReport:
    """Return the report of a real cluster as it is with the finding about its idle requests, if it has one."""
    if len(report.candidates) != 1 or not report.nodes:
        return report
    (cluster,) = report.candidates
    idle = idle_findings(report, cluster.allocation.by_workload) if cluster.allocation else []
    return replace(report, candidates=(replace(cluster, findings=(*cluster.findings, *idle)),))


def idle_findings(report: ComparisonReport, shares: Sequence[Share]) -> list[Finding]:
    """Return one finding if idle requests cost a fifth of these rows or more, and otherwise none."""
    bill = split_bill(shares)
    if bill is None or bill.idle is None or bill.idle < _LEAST_SHARE * bill.total:
        return []
    costs = {share.name: cost for share in shares if (cost := idle_cost(share)) is not None}
    total = sum_of("", [share for share in shares if share.name in costs])
    cpu_idle, memory_idle = total.cpu_idle or 0.0, total.memory_idle or 0.0
    if cpu_idle * BYTES_PER_CORE >= memory_idle:
        cause, used = "cpu", 1 - cpu_idle / total.cpu_requested
    else:
        cause, used = "memory", 1 - memory_idle / total.memory_requested
    # A placeholder is meant to be idle.
    idle = (name for name in costs if costs[name] and name not in report.candidates[0].placeholders)
    workloads = sorted(idle, key=lambda name: (-costs[name], name))
    if not workloads:
        return []
    named = [
        f"{Key.parse(name).path} ({number_range([costs[name]], 'money')} {report.currency})"
        for name in workloads[:_MOST_NAMED]
    ]
    others = len(workloads) - len(named)
    largest = f"{', '.join(named)} and {others:,} more" if others else " and ".join(named)
    amount = FindingCost(monthly=bill.idle, currency=report.currency, is_estimate=report.is_estimate)
    found = finding(IDLE_REQUESTS, [], amount, cause=cause, used=used, largest=largest)
    stored = Finding(**asdict(found), text=sentence(found), seeds=report.seeds)
    return [replace(stored, involved=tuple(workloads[:_MOST_NAMED]))]
