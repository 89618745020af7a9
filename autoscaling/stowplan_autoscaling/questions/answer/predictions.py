"""Say what a ruling predicts, as a clause that can stand alone or follow "Harm:" or "Caution:"."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.base.text.amounts import amount, counted
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import simulated_kind
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.questions.judge.verdicts.outcomes import NOT_RUNNING
from stowplan_autoscaling.questions.judge.verdicts.side_effects import is_about_cost, rulings_to_list
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Ruling

SHORTAGES: Final = ("capacityWait", NOT_RUNNING)
"""The metrics of missing pods."""
_MINUTE: Final = 60
_HOUR: Final = 3600


def measured_harms(report: ComparisonReport, name: str) -> list[Ruling]:
    """Return a candidate's harms that no failed check states. A total only repeats what its workloads say."""
    failed = {check.check for check in failed_checks(report, name)}
    harms = [harm for harm in rulings_to_list(report.rulings_of(name, "harm")) if harm.check not in failed]
    by_workload = {family_of(harm.metric) for harm in harms if harm.workload and harm.metric}
    own = [harm for harm in harms if harm.workload or family_of(harm.metric) not in by_workload]

    def order(harm: Ruling) -> tuple[bool, bool, bool]:
        is_mostly_down = family_of(harm.metric) == "downtime" and (harm.after or 0.0) > report.duration / 2
        # Short of a long outage, missing pods are the easiest harm to picture, and cause most others.
        return not harm.workload, not is_mostly_down, family_of(harm.metric) not in SHORTAGES

    return sorted(dict.fromkeys(own), key=order)


def failed_checks(report: ComparisonReport, name: str) -> list[StaticFinding]:
    """Return the static checks that a candidate fails."""
    return [check for check in report.review.findings if check.candidate == name] if report.review else []


def prediction(report: ComparisonReport, ruling: Ruling, *, lasts: bool = True) -> str:
    """Return what would happen with the change. Unless it `lasts`, the length of the run does not matter."""
    if ruling.title:
        return ruling.title
    metric = next((metric for metric in report.metrics if metric.name == ruling.metric), None)
    if (
        metric is None
        or is_about_cost(ruling)
        or ruling.before is None
        or ruling.after is None
        or ruling.kind == "undecided"
    ):
        return f"the change {ruling.text}"
    before, after, workload = ruling.before, ruling.after, ruling.workload
    old, new = amount(before, metric.unit), amount(after, metric.unit)
    time = _part_of(after, report.duration) if lasts else seconds(after)
    match family_of(ruling.metric) if workload else "":
        case "capacityWait" if simulated_kind(Key.parse(workload).kind) not in LONG_RUNNING:
            clause = f"pods of {workload} would wait {new} for a node, at the 95th percentile"
        case "capacityWait":
            clause = f"{workload} would have too few replicas for {time}"
        case "notRunning":
            clause, old = (
                f"{workload} would lack {_missing_pods(after, report.duration)}",
                _missing_pods(before, report.duration),
            )
        case "downtime":
            clause = f"{workload} would be down for {time}"
        case "oomKills":
            clause = f"{workload} would be OOM-killed {counted(max(round(after), 1), 'time')}"
        case "unserved":
            clause = f"{workload} would drop {new} of its load"
        case _:
            return f"the change would {'raise' if after > before else 'cut'} {metric.title} from {old} to {new}"
    return f"{clause} ({old} without the change)" if before else clause


def in_words(duration: float) -> str:
    """Return the length of a run, such as "90 minutes" or "24 hours"."""
    if duration < 2 * _HOUR:
        return counted(max(round(duration / _MINUTE), 1), "minute")
    return counted(round(duration / _HOUR), "hour")


def _missing_pods(hours: float, duration: float) -> str:
    """Return hours of missing pods as a mean number of pods, or as a time if that is under one pod."""
    pods = hours * _HOUR / duration if duration else 0.0
    if pods < 1:
        return f"a pod for {_part_of(hours * _HOUR, duration)}"
    return f"{counted(round(pods), 'pod')} on average"


def _part_of(part: float, whole: float) -> str:
    """Return a time within a run, such as "42 of 90 minutes" or "20 s in 24 hours"."""
    if 2 * _MINUTE <= part <= whole < 2 * _HOUR:
        return f"{round(part / _MINUTE)} of {in_words(whole)}"
    return f"{seconds(part)} in {in_words(whole)}" if part <= whole else seconds(part)
