"""Write what a change costs once, beside what it costs every month."""

from __future__ import annotations

from math import isclose
from typing import Final

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.base.text.blocks import Paragraph
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport

from . import parts

_DAY: Final = 24 * 3600
_SAME: Final = 0.01


def transition_blocks(report: ComparisonReport) -> list[Paragraph]:
    """Return a line for each transition of a Simulation's candidates, and one if its baseline has one too."""
    current = min(report.candidates, key=lambda other: not other.is_baseline)
    others = [candidate for candidate in report.candidates if not candidate.is_baseline]
    lines = parts.by_candidate(
        {one.name: [transition_line(report, one), remaining_nodes(current, one)] for one in others}
    )
    if present := present_cost(report, current):
        lines.append(f"Today's nodes cost {present} a month. The run changes them even without this change.")
    return list(map(Paragraph, lines))


def present_cost(report: ComparisonReport, current: CandidateReport) -> str:
    """Return the monthly price of the snapshot's nodes, or "" unless the unchanged cluster settles on another."""
    transition = current.transition
    # With a history, the run begins with the nodes of the past.
    if transition is None or report.backtest is not None:
        return ""
    if isclose(transition.hourly_before, transition.hourly_after, rel_tol=_SAME):
        return ""
    return money(transition.hourly_before * HOURS_PER_MONTH, report.currency)


def transition_line(report: ComparisonReport, proposed: CandidateReport) -> str:
    """Return how long a change takes to replace or remove nodes, and what that costs once, or "" if it does neither."""
    transition, current = proposed.transition, min(report.candidates, key=lambda other: not other.is_baseline)
    if (
        not (transition and transition.seconds)
        or transition == current.transition
        or (report.review and report.review.is_migration)
        or parts.MONTHLY not in proposed.metrics
    ):
        return ""
    cost = f", and costs {money(transition.cost, report.currency)} once" if transition.cost >= 1 else ""
    text = f"Replacing or removing the nodes takes about {_length(transition.seconds)}{cost}."
    if transition.seconds > report.duration:
        text += f" Only the first {seconds(report.duration)} were checked for harm."
    return text


def remaining_nodes(current: CandidateReport, proposed: CandidateReport) -> str:
    """Return a sentence on the old nodes that only a change leaves behind, or "" if there are none."""
    old, new = (side.transition.remaining_nodes if side.transition else () for side in (current, proposed))
    names = [name for name in new if name not in old]
    if not names or parts.MONTHLY not in proposed.metrics:
        return ""
    return f"The cost includes {counted(len(names), 'old node')} that the run could not remove: {some_of(names, 2)}."


def _length(value: float) -> str:
    if value >= 2 * _DAY:
        return f"{value / _DAY:.0f} days"
    return seconds(60 * max(round(value / 60), 1))
