"""This module decides whether a result passes a gate. `--fail-on` and the operator's rollout gates use `tripped`.

A condition is a status with hyphens for its spaces, such as `not-evaluated`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final, get_args

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import money, share_of
from stowplan_autoscaling.cosim.results.releases import ONCE_REPLACED
from stowplan_autoscaling.inputs.spec.gate_conditions import CostLimit
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import candidate_outcome
from stowplan_autoscaling.questions.judge.verdicts.outcomes import COSTS
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import (
    ComparisonReport,
    CostObjection,
    FailedGate,
    GatedRise,
    Status,
)

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.drill.result import DrillReport

CAUTION: Final = "caution"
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
_BASES: Final = {
    "difference": "",
    "requests": " by its requests (the seeds disagree about its nodes)",
    "rebuilt": " once pods and nodes are replaced",
    "releases": f" {ONCE_REPLACED}",
    "replay": " in the replay",
    "idle": " by its requests at minReplicas",
}


def _condition(status: str) -> str:
    return status.replace(" ", "-")


_KNOWN: Final = frozenset({*map(_condition, get_args(Status)), *_ALSO, *_ALSO.values(), NO_BACKTEST, HARM, CAUTION})


def tripped(statuses: Iterable[str], fail_on: Collection[str]) -> list[str]:
    """Returns the conditions of `fail_on` that the statuses meet; the gate passes if there are none.

    Raises ValueError for an unknown condition, because a misspelt one would let everything pass.
    """
    if unknown := sorted(set(fail_on) - _KNOWN):
        raise ValueError(f"unknown gate condition {unknown[0]!r}; known are {', '.join(sorted(_KNOWN))}")
    met = set(map(_condition, statuses))
    met |= {_ALSO[each] for each in met if each in _ALSO}
    conditions = list(fail_on)
    if CAUTION in fail_on:
        # The graver verdicts keep their own names, so that a reviewer can still accept what was not evaluated.
        conditions = [HARM, NOT_EVALUATED, *conditions]
    return [each for each in dict.fromkeys(conditions) if each in met]


def statuses_of(report: ComparisonReport, candidate: str | None = None) -> list[str]:
    """Return the statuses that a gate holds against one candidate, or against all but the baseline."""
    others = [side for side in report.candidates if side.name != report.baseline]
    needs_no_runs = report.review is not None and report.review.stage != "runs"
    statuses = [] if needs_no_runs or (report.backtest and report.backtest.totals) else [NO_BACKTEST]
    gated = [side for side in others if candidate in {None, side.name}]
    if not gated or not report.is_complete:
        statuses.append(NOT_EVALUATED)
    for side in gated:
        outcome = candidate_outcome(Subject(report, side))
        statuses += outcome.gated_statuses
        # A missed goal has the headline Harm without the status of that name.
        if outcome.word in {"Caution", "Harm"}:
            statuses.append(CAUTION)
    return statuses


def with_drills(report: ComparisonReport, drills: DrillReport | None) -> ComparisonReport:
    """Return a comparison whose candidates have the statuses of their drills, if those ran on both sides."""
    if drills is None or not drills.baseline:
        return report
    candidates = tuple(
        side if side.is_baseline else replace(side, drill_statuses=tuple(sorted(set(drills.statuses(side.name)))))
        for side in report.candidates
    )
    return replace(report, candidates=candidates)


def failed_gate(report: ComparisonReport, met: Sequence[str], limit: CostLimit | None) -> FailedGate | None:
    """Return why a comparison fails its gates, or None if it passes. `met` are the conditions that it meets."""
    objections = () if limit is None else tuple(_objections(report, limit))
    if not met and not objections:
        return None
    too_costly = {objection.candidate for objection in objections}
    failing = tuple(
        side.name
        for side in report.candidates
        if not side.is_baseline
        if side.name in too_costly or tripped([*statuses_of(report, side.name), *side.drill_statuses], met)
    )
    return FailedGate(
        conditions=tuple(met),
        candidates=failing,
        cost_limit=_as_given(limit) if limit else "",
        cost_objections=objections,
    )


def cost_objections(report: ComparisonReport, limit: float, *, is_percent: bool) -> list[str]:
    """Return a line for each candidate whose cost rises by more than an amount a month, or than a percentage.

    Without prices, node-hours stand for the cost, and no rise is within an amount.
    """
    objections = _objections(report, CostLimit(limit, is_percent))
    return [f"{objection.candidate} {objection.text}" for objection in objections]


def _objections(report: ComparisonReport, limit: CostLimit) -> Iterator[CostObjection]:
    for candidate in report.candidates:
        if candidate.is_baseline:
            continue
        if candidate.metrics and candidate.metrics.keys().isdisjoint(COSTS):
            is_simulated = not report.scope.is_whole_cluster and report.rulings_of(candidate.name, "harm")
            reason = "the whole cluster did not run" if is_simulated else "it is not evaluated"
            if candidate.cost_choice.reason:
                reason = f"{candidate.cost_choice.reason}: {candidate.cost_choice.remedy}"
            yield CostObjection(candidate=candidate.name, text=f"has a cost that is not known, because {reason}")
        for rise in candidate_outcome(Subject(report, candidate)).gated_rises:
            if objection := _objection(report, candidate.name, rise, limit):
                yield objection


def _objection(report: ComparisonReport, name: str, rise: GatedRise, limit: CostLimit) -> CostObjection | None:
    when = _BASES[rise.basis]
    if limit.is_percent:
        if rise.share is None:
            return CostObjection(candidate=name, text=f"has a cost{when}, and {report.baseline} has none")
        over = round(100 * rise.share, 2) - limit.value
        amount, excess = share_of(rise.share), f"{share_of(over / 100)} of the cost"
    else:
        if rise.monthly is None:
            text = f"needs more node-hours{when}, and no node has a price: give prices, or a percentage"
            return CostObjection(candidate=name, text=text)
        over = round(rise.monthly, 1) - limit.value
        amount, excess = (f"{money(monthly, report.currency)} a month" for monthly in (rise.monthly, over))
    if over <= 0:
        return None
    text = f"costs {amount} more{when}, and the limit is {_as_given(limit)}"
    return CostObjection(candidate=name, text=text, excess=excess)


def _as_given(limit: CostLimit) -> str:
    return f"{limit.value:g}%" if limit.is_percent else f"{limit.value:g}"
