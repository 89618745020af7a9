"""Say what the days before the window show of the cost and the replicas."""

from __future__ import annotations

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.cosim.results.usual_peak import history_length
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport


def week_sentence(report: ComparisonReport) -> str:
    """Return the monthly rate of the last seven days, or "" if it is close to that of the window."""
    peak = report.usual_peak
    if peak is None or peak.week_monthly is None or not report.seeds:
        return ""
    amount = money(peak.week_monthly, report.currency)
    if report.is_estimate:
        amount = f"an estimated {amount}"
    return f"Over the last seven days, the cluster's nodes cost {amount} a month."


def most_replicas_sentence(report: ComparisonReport) -> str:
    """Return the highest recorded replicas of the workloads that never passed their lower maximum, or ""."""
    peaks = [candidate.peak for candidate in report.candidates if candidate.peak and candidate.peak.most_replicas]
    if not peaks:
        return ""
    counts = {name: count for peak in peaks for name, count in peak.most_replicas.items()}
    clauses = [f"{Key.parse(name).path} had at most {counted(count, 'replica')}" for name, count in counts.items()]
    return f"In the last {history_length(peaks[0].hours)}, {', and '.join(clauses[:2])}."
