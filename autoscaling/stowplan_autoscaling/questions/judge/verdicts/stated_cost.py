"""Decide which change of cost an answer states, how sure that is, and which rises a cost gate reads."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.releases import AfterReleases
from stowplan_autoscaling.questions.runs.storage.comparison import (
    CandidateReport,
    ComparisonReport,
    CostDoubt,
    Difference,
    GatedRise,
    StatedCost,
)

from .case import LEAST_SAVING
from .subject import Subject

_MONTHLY: Final = "costPerMonth"
SAME_COST: Final = 0.02
"""Seeds agree on a difference in cost if their range is within this share of it."""
_PETTY_AMOUNT: Final = 2
_PETTY_SHARE: Final = 0.001


def stated_cost(subject: Subject) -> StatedCost | None:
    """Return the change of the monthly cost that the runs support, or None if they do not tell."""
    report, candidate = subject.report, subject.candidate
    cost = subject.difference(_MONTHLY)
    if cost is None or subject.has_gaps_in_runs or not report.is_complete:
        return None
    releases = deciding_releases(candidate)
    if releases is not None and releases.before is None:
        return None
    doubt = doubt_of(report, cost) if cost.median else ""
    if not is_clear(candidate, cost) or is_negligible(cost) or not cost.median:
        return StatedCost(monthly=0.0, share=0.0, doubt=doubt)
    return StatedCost(monthly=cost.median, share=cost.share, unrounded=cost.median, doubt=doubt)


def gated_rises(subject: Subject) -> Iterator[GatedRise]:
    """Yield each rise that a cost gate reads. A rise that is noise is none, unless the candidate has a `gated_rise`."""
    review, candidate = subject.report.review, subject.candidate
    rebuilt = review.rebuilt_of(candidate.name) if review else None
    if rebuilt and rebuilt.costs_more:
        yield GatedRise(basis="rebuilt", monthly=rebuilt.rise, share=rebuilt.share)
    if candidate.idle_rise is not None:
        yield candidate.idle_rise
    cost = subject.difference(_MONTHLY)
    if cost is None:
        hours = subject.difference("nodeHours")
        if hours is not None and hours.median > 0 and not hours.is_noise:
            yield GatedRise(basis="difference", monthly=None, share=hours.share)
        return
    rise = 0.0 if cost.is_noise else cost.median
    if (releases := candidate.after_releases) is not None:
        if _is_above(releases.rise, max(rise, 0.0)):
            yield GatedRise(basis="releases", monthly=releases.rise, share=releases.share)
        if _is_above(releases.replayed_rise, max(rise, 0.0)):
            yield GatedRise(
                basis="replay", monthly=releases.replayed_rise, share=_share(subject, releases.replayed_rise)
            )
    gated = candidate.cost_choice.gated_rise
    if gated is None:
        if rise > 0:
            yield GatedRise(basis="difference", monthly=rise, share=cost.share)
    elif gated > 0:
        yield GatedRise(
            basis="requests" if _is_above(gated, cost.median) else "difference",
            monthly=gated,
            share=_share(subject, gated),
        )


def _is_above(monthly: float, other: float) -> bool:
    return round(monthly, 1) > round(other, 1)


def _share(subject: Subject, monthly: float) -> float | None:
    today = subject.baseline.metrics[_MONTHLY].median
    return rounded(monthly / today) if today else None


def doubt_of(report: ComparisonReport, cost: Difference) -> CostDoubt:
    """Return why a difference in cost may not be real, or "" if there is no doubt."""
    if cost.backtest_error is not None:
        return "backtest"
    if _is_small_saving(report, cost):
        return "small-saving"
    if cost.is_noise:
        return "noise"
    return "few-seeds" if cost.is_indicative else ""


def is_clear(candidate: CandidateReport, cost: Difference) -> bool:
    """Return whether the seeds or the price of the requests show that the cost changes."""
    return cost.outcome != "no difference" or _is_priced_rise(candidate, cost) or _is_controlled_rise(candidate, cost)


def is_negligible(cost: Difference) -> bool:
    """Return whether a difference in the monthly cost is small both as an amount and as a share."""
    return cost.metric == _MONTHLY and abs(cost.median) < _PETTY_AMOUNT and abs(cost.share or 1.0) < _PETTY_SHARE


def cost_by_seed(report: ComparisonReport, name: str) -> list[float]:
    """Return what a candidate adds to the monthly cost in each seed, or nothing if no verdict or gate reads that."""
    cost = next((found for found in report.differences if (found.candidate, found.metric) == (name, _MONTHLY)), None)
    if cost is None:
        return []
    candidate = next(candidate for candidate in report.candidates if candidate.name == name)
    is_read = cost.outcome != "no difference" or _is_controlled_rise(candidate, cost)
    if candidate.cost_choice.gated_rise is None and (not is_read or is_negligible(cost)):
        return []
    return list(candidate.cost_choice.rises)


def deciding_releases(candidate: CandidateReport) -> AfterReleases | None:
    """Return a candidate's rehearsed releases if they, and not its replay, are the answer about its cost."""
    return candidate.after_releases if candidate.cost_choice.basis == "releases" else None


def _is_priced_rise(candidate: CandidateReport, cost: Difference) -> bool:
    """Return whether a candidate is known to cost more, however little that is of the cluster's cost."""
    return candidate.cost_choice.basis == "requests" and cost.median > 0 and not cost.is_noise


def _is_controlled_rise(candidate: CandidateReport, cost: Difference) -> bool:
    """Return whether every seed shows a rise that a control does not excuse."""
    has_control = candidate.control is not None and _MONTHLY in candidate.control.metrics
    return has_control and cost.worse == cost.seeds and not cost.is_noise and cost.median > cost.tolerance


def _is_small_saving(report: ComparisonReport, cost: Difference) -> bool:
    for candidate in report.candidates:
        if candidate.name == cost.candidate and candidate.cost_choice.basis == "requests":
            return candidate.may_free_no_node
    return report.backtest is not None and -LEAST_SAVING < (cost.share or 0.0) < 0
