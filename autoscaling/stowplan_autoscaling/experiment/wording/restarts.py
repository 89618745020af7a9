"""Say what happens to the bill, if the restarts of a change move it by themselves."""

from __future__ import annotations

from stowplan_autoscaling.experiment.amounts import money
from stowplan_autoscaling.experiment.comparison import Control
from stowplan_autoscaling.experiment.judging.subject import Subject
from stowplan_autoscaling.spec.errors import some_of

from .parts import MONTHLY


def bill_sentences(subject: Subject) -> str:
    """Return how the bill would move with the restarts, or "" unless they clearly move it."""
    control, cost = subject.candidate.control, subject.difference(MONTHLY)
    if control is None or cost is None or not control.moves_cost:
        return ""
    currency = subject.report.currency
    of_restarts = control.metrics[MONTHLY].median - subject.baseline.metrics[MONTHLY].median
    if control.jobs:
        restart = f", and neither is the {_restart(control)}" if control.workloads or control.nodes else ""
        return f"The cost of running {some_of(control.jobs)} once is not counted{restart}."
    bill = _movement(of_restarts + cost.median, currency)
    if abs(cost.median) <= cost.tolerance:
        return f"The bill would {bill}, as it would after any {_restart(control)}."
    return (
        f"The bill would {bill} in all. After any {_restart(control)}, it would {_movement(of_restarts, currency)}, "
        "so that part is not counted."
    )


def _movement(monthly: float, currency: str) -> str:
    if abs(monthly) < 1:
        return "stay the same"
    return f"{'rise' if monthly > 0 else 'fall'} by {money(abs(monthly), currency)}"


def _restart(control: Control) -> str:
    if control.nodes:
        return "replacement of these pods and nodes" if control.workloads else "replacement of these nodes"
    return "rollout of this workload" if len(control.workloads) == 1 else "rollout of these workloads"
