"""Make the small run of a question, and decide whether its answer is enough for the gate."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.inputs.spec.gate_conditions import CostLimit
from stowplan_autoscaling.questions.judge.aggregation.costs import without_cost
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.plan.comparing import Failures
from stowplan_autoscaling.questions.plan.small_run.running import (
    MOST_OF_CLUSTER,
    NeedsWholeClusterError,
    SmallAnswer,
    small_run,
)
from stowplan_autoscaling.questions.runs.executors.executor import Executor, Listener
from stowplan_autoscaling.questions.runs.executors.local import LocalExecutor
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from .gate import HARM, NO_BACKTEST, NOT_EVALUATED, cost_objections, statuses_of, tripped
from .question import Question

_PRICE_ERROR: Final = 0.4
"""The price that the history gives may be below that of a whole run by this share, where the backtest is poor.

It is chosen, and checked by `make test-small-run`.
"""
_CLUSTER_VERDICTS: Final = ("no-difference", "inconclusive")
"""Whether a result is one of these depends on the totals of the whole cluster, and on its noise."""
_MONTHLY: Final = "costPerMonth"
_LOSSES: Final = ("worse", "trade-off")
_NEAR_LIMIT: Final = "the nodes that the change needs may cost more or less than the gate allows"
_MOST_OF_PREVIEW: Final = 0.1
"""Where the whole cluster runs anyway, a larger share of its workloads would delay the answer for too long."""
_SHORT_WINDOW: Final = 360 * MINUTE
"""Up to this length, starting processes takes about as long as the small runs themselves."""


@dataclass(frozen=True, slots=True)
class Gate:
    """The conditions of --fail-on, and the limit of --max-cost-increase."""

    fail_on: Collection[str] = ()
    limit: CostLimit | None = None

    def fails(self, report: ComparisonReport) -> bool:
        """Return whether an answer fails the gate, also if a reviewer accepts what was not evaluated."""
        return bool(self._met(report)) or self._exceeds(report)

    def is_settled(self, report: ComparisonReport) -> bool:
        """Return whether every candidate does harm, so that more of it would change neither verdict nor gate."""
        names = [candidate.name for candidate in report.candidates if not candidate.is_baseline]
        return all(report.rulings_of(name, "harm") for name in names) and (not self.fail_on or self.fails(report))

    def doubt(self, answer: SmallAnswer) -> str:
        """Return why the whole cluster might decide the gate otherwise than a small run, or "" if it cannot."""
        report = answer.report
        met = self._met(report)
        if met == [NO_BACKTEST]:
            return "the gate asks for a backtest, and the history has nothing about the changed workloads"
        least, most = _price_bounds(answer)
        if met or self._exceeds(least):
            return ""
        if named := [condition for condition in self.fail_on if condition in _CLUSTER_VERDICTS]:
            return f"only it can tell whether the result is {named[0]}"
        if self.fail_on and HARM in statuses_of(report):
            return "the change does harm, and the gate asks how grave that is"
        tolerances = {found.candidate: found.tolerance for found in report.differences if found.metric == _MONTHLY}
        may_be_loss = any(
            (found.cost_choice.gated_rise or 0.0) > tolerances.get(found.name, 0.0) for found in most.candidates
        )
        if self._exceeds(report) or self._exceeds(most) or (may_be_loss and set(_LOSSES).intersection(self.fail_on)):
            return _NEAR_LIMIT
        return ""

    def _met(self, report: ComparisonReport) -> list[str]:
        """Return the conditions that decide the gate. A gap may be accepted, so the others still need their answer."""
        return [condition for condition in tripped(statuses_of(report), self.fail_on) if condition != NOT_EVALUATED]

    def _exceeds(self, report: ComparisonReport) -> bool:
        limit = self.limit
        return limit is not None and bool(cost_objections(report, limit.value, is_percent=limit.is_percent))


def _price_bounds(answer: SmallAnswer) -> tuple[ComparisonReport, ComparisonReport]:
    """Return the report as a cost gate would read it at the least and at the most that the whole cluster may show."""
    report = answer.report
    prices = {found.candidate: found.median for found in report.differences if found.metric == _MONTHLY}
    low, high = [], []
    for candidate in report.candidates:
        price = prices.get(candidate.name, 0.0)
        least, most = answer.rises.get(candidate.name, (price, price))
        most = max(most, price / (1 - _PRICE_ERROR))
        low.append(replace(candidate, cost_choice=replace(candidate.cost_choice, gated_rise=least)))
        high.append(replace(candidate, cost_choice=replace(candidate.cost_choice, gated_rise=most)))
    return replace(report, candidates=tuple(low)), replace(report, candidates=tuple(high))


def small_answer(
    question: Question,
    plan: Plan,
    results: str,
    executor: Executor,
    listener: Listener,
    namespaces: Collection[str] = (),
    *,
    needs_price: bool = True,
) -> ComparisonReport:
    """Return the answer of the small run, which is incomplete if it was stopped. Raises NeedsWholeClusterError.

    `namespaces` and `needs_price` are as for `small_run`.
    """
    if question.drills is not None:
        raise NeedsWholeClusterError("drills need it")
    gate = Gate(question.fail_on, question.cost_limit)
    if isinstance(executor, LocalExecutor) and (executor.jobs == 1 or plan.first.spec.duration <= _SHORT_WINDOW):
        executor = InProcess()
    try:
        answer = small_run(
            plan, results, executor, stop=question.stop, listener=listener, is_settled=gate.is_settled,
            fails_on_harm=bool(tripped([HARM], gate.fail_on)), namespaces=namespaces,
            needs_all_seeds=question.seeds is not None, needs_price=needs_price,
            most_of_cluster=MOST_OF_CLUSTER if question.quick else _MOST_OF_PREVIEW,
        )  # fmt: skip
    except Failures:
        raise NeedsWholeClusterError("a run of the changed workloads could not be finished") from None
    if answer.report.is_complete and (doubt := gate.doubt(answer)):
        changed = [name for name in plan.loaded if name != plan.baseline]
        raise NeedsWholeClusterError(doubt, without_cost(answer.report, changed) if doubt == _NEAR_LIMIT else None)
    return answer.report
