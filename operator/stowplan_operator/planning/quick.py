"""Make the small run of a question, and decide whether its answer is enough for the gate."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from stowplan_autoscaling.answers.gates import CostLimit
from stowplan_autoscaling.experiment import ComparisonReport, Executor, Failures, LocalExecutor, Plan
from stowplan_autoscaling.experiment.executor import Listener
from stowplan_autoscaling.experiment.runner import InProcess
from stowplan_autoscaling.experiment.small_run.running import MOST_OF_CLUSTER, RestMattersError, small_run
from stowplan_autoscaling.kernel import MINUTE

from .gate import HARM, NO_BACKTEST, cost_objections, statuses_of, tripped
from .question import Question

_PRICE_ERROR: Final = 0.4
"""The price that the history gives may be below that of a whole run by this share, where the backtest is poor."""
_OF_CLUSTER: Final = ("no-difference", "inconclusive")
"""Whether a result is one of these depends on the totals of the whole cluster, and on its noise."""
_LOSSES: Final = ("worse", "trade-off")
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
        """Return whether an answer fails the gate."""
        return bool(tripped(statuses_of(report), self.fail_on)) or self._exceeds(report, 1.0)

    def is_settled(self, report: ComparisonReport) -> bool:
        """Return whether every candidate does harm, so that more of it would change neither verdict nor gate."""
        names = [candidate.name for candidate in report.candidates if not candidate.is_baseline]
        return all(report.rulings_of(name, "harm") for name in names) and (not self.fail_on or self.fails(report))

    def doubt(self, report: ComparisonReport) -> str:
        """Return why the whole cluster might decide the gate otherwise than a small run, or "" if it cannot."""
        if tripped(statuses_of(report), self.fail_on) == [NO_BACKTEST]:
            return "the gate asks for a backtest, and the history has nothing about the changed workloads"
        if self.fails(report):
            return ""
        if named := [condition for condition in self.fail_on if condition in _OF_CLUSTER]:
            return f"only it can tell whether the result is {named[0]}"
        if self.fail_on and HARM in statuses_of(report):
            return "the change does harm, and the gate asks how grave that is"
        rises = [found for found in report.differences if found.metric == "costPerMonth"]
        may_be_loss = any(rise.median > (1 - _PRICE_ERROR) * rise.tolerance for rise in rises)
        if self._exceeds(report, 1 - _PRICE_ERROR) or (may_be_loss and set(_LOSSES).intersection(self.fail_on)):
            return "the price of the change is close to what the gate allows"
        return ""

    def is_surely_passed(self, report: ComparisonReport) -> bool:
        """Return whether a small run's answer passes the gate, and no whole run is needed."""
        return not self.fails(report) and not self.doubt(report)

    def _exceeds(self, report: ComparisonReport, share: float) -> bool:
        limit = self.limit
        return limit is not None and bool(cost_objections(report, share * limit.value, is_percent=limit.is_percent))


def small_answer(
    question: Question,
    plan: Plan,
    results: str,
    executor: Executor,
    listener: Listener,
    namespaces: Collection[str] = (),
) -> ComparisonReport:
    """Return the answer of the small run, which is incomplete if it was stopped. Raises RestMattersError.

    `namespaces` is as for `small_run`.
    """
    if question.drills is not None:
        raise RestMattersError("drills need it")
    gate = Gate(question.fail_on, question.cost_limit)
    if isinstance(executor, LocalExecutor) and (executor.jobs == 1 or plan.first.spec.duration <= _SHORT_WINDOW):
        executor = InProcess()
    try:
        report = small_run(
            plan, results, executor, stop=question.stop, listener=listener, is_settled=gate.is_settled,
            namespaces=namespaces,
            most_of_cluster=MOST_OF_CLUSTER if question.quick else _MOST_OF_PREVIEW,
        )  # fmt: skip
    except Failures:
        raise RestMattersError("a small run could not be finished") from None
    if report.is_complete and (doubt := gate.doubt(report)):
        raise RestMattersError(doubt)
    return report
