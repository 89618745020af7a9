"""Write what a change costs once, beside what it costs every month."""

from __future__ import annotations

from math import isclose
from typing import Final

from stowplan_autoscaling.answers.blocks import Paragraph
from stowplan_autoscaling.experiment.comparison import CandidateReport, ComparisonReport
from stowplan_autoscaling.inputs.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.spec.errors import some_of

from . import counted, money, parts, seconds

_DAY: Final = 24 * 3600
_CENT: Final = 0.01
_SAME: Final = 0.01


def transition_blocks(report: ComparisonReport) -> list[Paragraph]:
    """Return the same as `transition_lines` for all candidates."""
    others = [candidate for candidate in report.candidates if not candidate.is_baseline] or report.candidates
    return list(map(Paragraph, parts.by_candidate({other.name: transition_lines(report, other) for other in others})))


def transition_lines(report: ComparisonReport, candidate: CandidateReport) -> list[str]:
    """Return a line if a change has a transition, and one if the unchanged cluster has one too."""
    current = min(report.candidates, key=lambda other: not other.is_baseline)
    lines = _transition_lines(report, current, candidate)
    if present := present_cost(report, current):
        lines.append(f"Today's nodes cost {present} a month. The run changes them even without this change.")
    return lines


def present_cost(report: ComparisonReport, current: CandidateReport) -> str:
    """Return the monthly price of the snapshot's nodes, or "" unless the unchanged cluster settles on another."""
    transition = current.transition
    # With a history, the run begins with the nodes of the past.
    if transition is None or report.backtest is not None:
        return ""
    if isclose(transition.hourly_before, transition.hourly_after, rel_tol=_SAME):
        return ""
    return money(transition.hourly_before * HOURS_PER_MONTH, report.currency)


def _transition_lines(report: ComparisonReport, current: CandidateReport, proposed: CandidateReport) -> list[str]:
    transition = proposed.transition
    if transition is None or transition == current.transition or parts.MONTHLY not in proposed.metrics:
        return []
    lines = []
    if transition.seconds:
        cost = "nothing extra"
        if transition.cost >= _CENT:
            cost = f"{money(transition.cost, report.currency)}, once"
        text = f"The transition takes about {_length(transition.seconds)} and costs {cost}."
        if transition.seconds > report.duration:
            text += f" Only its first {seconds(report.duration)} were checked for harm."
        lines.append(text)
    already = current.transition.remaining_nodes if current.transition else ()
    if names := [name for name in transition.remaining_nodes if name not in already]:
        lines.append(
            f"The cost includes {counted(len(names), 'old node')} that the run could not remove: {some_of(names, 2)}."
        )
    return lines


def _length(value: float) -> str:
    if value >= 2 * _DAY:
        return f"{value / _DAY:.0f} days"
    return seconds(60 * max(round(value / 60), 1))
