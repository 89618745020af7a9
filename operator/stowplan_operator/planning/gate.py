"""This module decides whether a result passes a gate. `--fail-on` and the operator's rollout gates use `tripped`.

A condition is a status with hyphens for its spaces, such as `not-evaluated`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import Final, get_args

from stowplan_autoscaling.experiment.amounts import money, share_of
from stowplan_autoscaling.experiment.comparison import CandidateReport, ComparisonReport, Rank, Status
from stowplan_autoscaling.experiment.judging.later_cost import cost_rulings
from stowplan_autoscaling.experiment.judging.outcomes import COSTS
from stowplan_autoscaling.results.releases import ONCE_REPLACED
from stowplan_autoscaling.results.review import RebuiltComparison

HARM: Final = "harm"
NO_BACKTEST: Final = "no-backtest"
NOT_EVALUATED: Final = "not-evaluated"

_ALSO: Final = {
    "pods-missing": "worse",
    "misses-a-limit": "worse",
    "unknown": NOT_EVALUATED,
    "no-results": NOT_EVALUATED,
    "failed": "degraded",
}
"""A status also meets this wider condition, so that a gate on that condition does not let a worse result pass."""


def _condition(status: str) -> str:
    return status.replace(" ", "-")


_KNOWN: Final = frozenset({*map(_condition, get_args(Status)), *_ALSO, *_ALSO.values(), NO_BACKTEST, HARM})


def tripped(statuses: Iterable[str], fail_on: Collection[str]) -> list[str]:
    """Returns the conditions of `fail_on` that the statuses meet; the gate passes if there are none.

    Raises ValueError for an unknown condition, because a misspelt one would let everything pass.
    """
    if unknown := sorted(set(fail_on) - _KNOWN):
        raise ValueError(f"unknown gate condition {unknown[0]!r}; known are {', '.join(sorted(_KNOWN))}")
    met = set(map(_condition, statuses))
    met |= {_ALSO[each] for each in met if each in _ALSO}
    return [each for each in fail_on if each in met]


def statuses_of(report: ComparisonReport, candidate: str | None = None) -> list[str]:
    """Returns the statuses that a gate holds against one candidate, or against all but the baseline.

    There can be several. A loss within the backtest error counts as a loss, so that a poor backtest excuses nothing. A
    gap counts even where harm was found, because a gate that accepts this harm does not know the rest.
    """
    names = [each.name for each in report.candidates if each.name != report.baseline]
    ranks = {each.candidate: each for each in report.verdict.ranking}
    needs_no_runs = report.review is not None and report.review.stage != "runs"
    statuses = [] if needs_no_runs or (report.backtest and report.backtest.totals) else [NO_BACKTEST]
    if not names or not report.is_complete:
        statuses.append(NOT_EVALUATED)
    for name in names if candidate is None else [candidate]:
        rank = ranks.get(name, Rank(candidate=name, status="no results"))
        statuses += [rank.status, rank.face_value or rank.status]
        if any(each.blocks for each in report.rulings_of(name)):
            statuses.append(HARM)
        if report.coverage is not None and report.coverage.gaps_of(name):
            statuses.append(NOT_EVALUATED)
    return statuses


def cost_objections(report: ComparisonReport, limit: float, *, is_percent: bool) -> list[str]:
    """Return a line for each candidate whose cost rises by more than an amount a month, or than a percentage.

    A rise that is noise passes, unless the candidate has a `gated_rise`. Without prices, node-hours stand for the cost,
    and no rise is within an amount.
    """
    differences = {(each.candidate, each.metric): each for each in report.differences}
    baseline = next((candidate.metrics for candidate in report.candidates if candidate.is_baseline), {})
    lines = []
    for candidate in report.candidates:
        name = candidate.name
        monthly = differences.get((name, "costPerMonth"))
        difference = monthly or differences.get((name, "nodeHours"))
        if candidate.metrics and candidate.metrics.keys().isdisjoint(COSTS):
            is_simulated = not report.scope.is_whole_cluster and report.rulings_of(name, "harm")
            reason = "the whole cluster did not run" if is_simulated else "the change is not evaluated"
            lines.append(f"the cost of {name} is not known, because {reason}")
        rebuilt = report.review.rebuilt_of(name) if report.review else None
        if rebuilt and rebuilt.costs_more and _exceeds(rebuilt, limit, is_percent=is_percent):
            (later,) = cost_rulings([rebuilt])
            lines.append(f"{name} {later.text}, and the limit is {limit:g}{'%' if is_percent else ''}")
        if monthly is not None:
            stated = 0.0 if monthly.is_noise else monthly.median
            lines += _profile_objections(report, candidate, stated, limit, is_percent=is_percent)
        if difference is None:
            continue
        rise, share, basis = 0.0 if difference.is_noise else difference.median, difference.share, ""
        if monthly is not None and candidate.gated_rise is not None:
            rise, before = candidate.gated_rise, baseline["costPerMonth"].median
            share = rise / before if before else None
            if round(rise, 1) > round(monthly.median, 1):
                basis = " by its requests (the seeds disagree about its nodes)"
        if rise <= 0:
            continue
        if is_percent:
            if share is None:
                lines.append(f"{name} has a cost, and {report.baseline} has none")
            elif round(100 * share, 2) > limit:
                lines.append(f"{name} costs {share_of(share)} more{basis}, and the limit is {limit:g}%")
        elif monthly is None:
            lines.append(f"{name} needs more node-hours, and no node has a price: give prices, or a percentage")
        elif round(rise, 1) > limit:
            lines.append(f"{name} costs {money(rise, report.currency)} a month more{basis}, and the limit is {limit:g}")
    return lines


def _profile_objections(
    report: ComparisonReport, candidate: CandidateReport, stated: float, limit: float, *, is_percent: bool
) -> Iterator[str]:
    """Yield a line for each rise beyond the `stated` one and the limit, in the replay or after rehearsed releases."""
    effect = candidate.after_releases
    if effect is None:
        return
    today = next(side.metrics["costPerMonth"].median for side in report.candidates if side.is_baseline)
    rises = (
        (effect.rise, effect.share, ONCE_REPLACED),
        (effect.replayed_rise, effect.replayed_rise / today if today else None, "in the replay"),
    )
    for rise, share, when in rises:
        if round(rise, 1) <= max(round(stated, 1), 0):
            continue
        if is_percent and (share is None or round(100 * share, 2) > limit):
            amount = "" if share is None else f"{share_of(share)} "
            yield f"{candidate.name} costs {amount}more {when}, and the limit is {limit:g}%"
        elif not is_percent and round(rise, 1) > limit:
            amount = money(rise, report.currency)
            yield f"{candidate.name} costs {amount} a month more {when}, and the limit is {limit:g}"


def _exceeds(rebuilt: RebuiltComparison, limit: float, *, is_percent: bool) -> bool:
    if is_percent:
        return rebuilt.share is None or round(100 * rebuilt.share, 2) > limit
    return rebuilt.rise is None or round(rebuilt.rise, 1) > limit
