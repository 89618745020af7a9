"""Say which day and which peaks an answer replayed, and what the whole week cost."""

from __future__ import annotations

from stowplan_autoscaling.experiment.amounts import counted, money
from stowplan_autoscaling.experiment.comparison import ComparisonReport
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.results.usual_peak import day_and_time, history_length

from .predictions import in_words


def replayed_sentences(report: ComparisonReport) -> str:
    """Return the sentences on the window and the peaks, or "" if no peak was looked for."""
    peak = report.usual_peak
    if peak is None or not peak.is_checked or not report.seeds:
        return ""
    window = f"The figures are of the {in_words(report.duration)} from {day_and_time(peak.window_start)}."
    if not peak.replayed:
        return f"{window} No usual peak was replayed beside it."
    own = [replayed for replayed in peak.replayed if replayed.workload]
    places = [f"the cluster ({day_and_time(replayed.at)})" for replayed in peak.replayed if not replayed.workload]
    count = len({replayed.workload for replayed in own})
    if count == 1:
        places.insert(0, f"{Key.parse(own[0].workload).path} ({day_and_time(own[0].at)})")
    elif own:
        places.insert(0, f"each of {counted(count, 'workload')}")
    return f"{window} Harm was also judged at the usual peak of {', and of '.join(places)}."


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
