"""Say what happens to the bill, if the restarts of a change move it by themselves."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.base.text.amounts import money
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.judge.verdicts.statistics import Sample, Weight, weigh
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import Control

_AGAINST_SURGE_NODES: Final = ("maxSurge", "consolidationPolicy", "consolidateAfter", "utilization-threshold")


def bill_sentences(subject: Subject) -> str:
    """Return how the bill would move with the restarts, or "" unless they move it."""
    control, costs, currency = subject.candidate.control, subject.restart_costs, subject.report.currency
    if control is None or costs is None:
        return ""
    if control.jobs:
        restart = f", and neither is the {_restart(control)}" if control.workloads or control.nodes else ""
        return f"The cost of running {some_of(control.jobs)} once is not counted{restart}."
    bill, restart = f"The bill {_movement(costs.bill, currency)}", _restart(control)
    if abs(costs.own.median) <= costs.tolerance:
        same = f"{bill}, as it {_would(costs.restarts)} after any {restart}."
        is_counted = subject.bill_overrules_control and costs.bill.median > 0
        return f"{same} That counts, because the requests grow." if is_counted else same
    alone = f"After any {restart}, it {_movement(costs.restarts, currency)}"
    if subject.bill_overrules_control:
        return f"{bill}. {alone} even without the change."
    return f"{bill} in all. {alone}, so that part is not counted."


def surge_advice(subject: Subject) -> str:
    """Return what removes the nodes that a rollout leaves behind, or "" if it leaves none or the change tries that."""
    control, costs = subject.candidate.control, subject.restart_costs
    if control is None or costs is None or not control.workloads or control.jobs:
        return ""
    if not costs.restarts.may_be_real or costs.restarts.median <= costs.tolerance:
        return ""
    if any(subject.edits(setting) for setting in _AGAINST_SURGE_NODES):
        return ""
    return "To avoid the nodes that only the rollout needs, lower maxSurge or consolidate underused nodes"


def _would(cost: Sample) -> str:
    return "would" if weigh(cost) in {Weight.REAL, Weight.NONE} else "may"


def _movement(cost: Sample, currency: str) -> str:
    if abs(cost.median) < 1:
        return f"{_would(cost)} stay the same"
    return f"{_would(cost)} {'rise' if cost.median > 0 else 'fall'} by {money(abs(cost.median), currency)}"


def _restart(control: Control) -> str:
    if control.nodes:
        return "replacement of these pods and nodes" if control.workloads else "replacement of these nodes"
    return "rollout of this workload" if len(control.workloads) == 1 else "rollout of these workloads"
