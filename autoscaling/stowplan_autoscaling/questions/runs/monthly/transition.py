"""Split what a run cost into a rate and a one-off transition."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import ceil, inf, isclose
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.queries.node_prices import initial_rate
from stowplan_autoscaling.cosim.loading.workloads.schedules import schedules_of
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.transition import Transition
from stowplan_autoscaling.questions.diff.restarts import outdated_nodes

from .bill import Bill
from .conditions import can_settle, gets_larger_nodes, has_steady_load, patience_of
from .evictions import with_evictions
from .lead_in import LeadIn

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import RunReport

    from .budgets import PoolBudgets, Reason

_HOUR: Final = 3600
_LONGEST_LEAD: Final = 24 * _HOUR
_GROWTH: Final = 4
"""A lead-in that was too short is run again, this many times as long."""
_PARTS: Final = 20
"""The wait for disruption budgets is priced in this many parts."""


def transition_of(
    folder: str, report: RunReport, loaded: LoadedSimulation, stop: Callable[[], bool]
) -> Transition | None:
    """Return the transition of a finished run, or None if the mean of its window is its rate.

    This may simulate the start of the window again, after a lead-in. Raises CutShortError.
    """
    if report.cost is None or not can_settle(loaded):
        return None
    pricing = _Pricing(Bill.read(folder), report, loaded)
    transition = pricing.transition(stop)
    return transition and with_evictions(transition, folder, pricing.leaving_nodes())


class _Pricing:
    def __init__(self, bill: Bill, report: RunReport, loaded: LoadedSimulation) -> None:
        self._bill, self._loaded = bill, loaded
        self._window = report.reached
        self._was_interrupted = any(pool.interrupted for pool in report.pools)
        self._outdated = outdated_nodes(loaded) | bill.drifted
        self._before = initial_rate(loaded)
        self._is_steady = has_steady_load(loaded)
        self._patience = patience_of(loaded)

    def transition(self, stop: Callable[[], bool]) -> Transition | None:
        if not (self._is_steady or self._outdated):
            # Under a load that varies, nodes are added and removed all the time.
            return None
        budgets = self._budgets()
        end = self._bill.settled_at(self._patience, self._window)
        is_waiting = any(pool.is_closed_within(self._window) for pool in budgets)
        if end is None or is_waiting or not self._outdated.issubset(self._bill.removed):
            return self._after_lead_in(budgets, stop)
        if all(isclose(sample.cost, self._before, abs_tol=1e-5) for sample in self._bill.samples):
            return None
        has_schedules = any(any(schedules_of(manifest.value)) for manifest in self._loaded.objects)
        if self._bill.changes() and (has_schedules or self._was_interrupted or not self._is_steady):
            return self._after_lead_in(budgets, stop)
        # Every part of this window has the same load, so its rest stands for the whole.
        return self._result(self._bill, end, [], lambda column: self._bill.series(column).mean(end, self._window))

    def leaving_nodes(self) -> set[str]:
        """Return the nodes that go once. Under a load that varies, nodes that are not outdated go again and again."""
        if self._is_steady and not self._was_interrupted:
            # A replacement can launch more nodes than the pods need, and the spare ones go once too.
            removed = self._bill.removed
            replaced_at = max((removed[name] for name in self._outdated if name in removed), default=-inf)
            replacements = {name for name, seconds in self._bill.added.items() if seconds <= replaced_at}
            return self._outdated | removed.keys() | replacements
        return self._outdated

    def _budgets(self) -> list[PoolBudgets]:
        if self._loaded.spec.supply.karpenter is None:
            return []
        # Importing Karpenter's engine takes time that other simulations need not spend.
        from .budgets import PoolBudgets

        return [PoolBudgets(pool, self._loaded.spec.start) for pool in self._loaded.pools]

    def _after_lead_in(self, budgets: Sequence[PoolBudgets], stop: Callable[[], bool]) -> Transition:
        """Price the start of the window in a run that has settled before it, and the rest in the run itself."""
        run, end = self._settled_run(budgets, stop)
        removals = [self._bill.removed.get(name, self._window) for name in self._outdated if name in run.bill.removed]
        busy = max([self._real_time(run.bill, budgets, end), *removals])
        span = min(busy + self._patience, self._window)
        run.run_until(span)

        def mean(column: str) -> float:
            start = run.bill.series(column).mean(run.lead, run.lead + span)
            rest = self._bill.series(column).mean(span, self._window)
            return (start * span + rest * (self._window - span)) / self._window

        return self._result(run.bill, end, budgets, mean)

    def _settled_run(self, budgets: Sequence[PoolBudgets], stop: Callable[[], bool]) -> tuple[LeadIn, float]:
        """Return a run that has reached the window, and when it settled."""
        # Under a load that varies, spare nodes are a recurring cost, which the baseline pays too.
        scales_down = self._is_steady or gets_larger_nodes(self._loaded)
        reasons: tuple[Reason, ...] = ("Drifted", "Empty", "Underutilized") if scales_down else ("Drifted",)
        lead = _HOUR * ceil(self._patience / _HOUR + 0.5)
        while True:
            pools = [pool.opened(reasons, lead * SECOND) for pool in budgets]
            run = LeadIn(self._loaded, pools or self._loaded.pools, lead, stop)
            if not scales_down:
                run.pause_scale_down()
            run.run_until(0.0)
            if not scales_down and self._outdated.issubset(run.bill.removed):
                last = max(run.bill.removed[name] for name in self._outdated)
                return run, last + self._loaded.spec.sampling.period / SECOND
            end = run.bill.settled_at(self._patience, lead)
            if end is not None:
                return run, end
            if lead >= _LONGEST_LEAD or not self._is_advancing(run):
                return run, max(run.bill.changes(), default=0.0)
            lead = min(lead * _GROWTH, _LONGEST_LEAD)

    def _is_advancing(self, run: LeadIn) -> bool:
        """Return whether a lead-in still lost an initial node, or reached a new extreme, towards its end."""
        recently = run.lead - self._patience
        if any(seconds > recently for seconds in run.bill.removed.values()):
            return True
        for column in ("cost", "cpu_requested", "memory_requested"):
            times, values = run.bill.series(column)
            if max(times[values.argmin()], times[values.argmax()]) > recently:
                return True
        return False

    def _real_time(self, bill: Bill, budgets: Sequence[PoolBudgets], seconds: float) -> float:
        """Return when a moment of the lead-in comes under the pools' own disruption budgets."""
        times = [seconds]
        for own in budgets:
            if removed := own.pool.given.keys() & bill.removed.keys():
                reason: Reason = "Drifted" if removed & self._outdated else "Underutilized"
                times.append(own.real_time(reason, seconds))
        return max(times)

    def _result(
        self, bill: Bill, end: float, budgets: Sequence[PoolBudgets], mean: Callable[[str], float]
    ) -> Transition:
        """Return the transition that `bill` shows until `end`. `mean` gives a column's mean in the settled cluster."""
        rates = bill.series("cost")
        before, after = self._before, rates.mean(end, end)
        moments = [end * (part + 0.5) / _PARTS for part in range(_PARTS)]
        waited = sum(self._real_time(bill, budgets, moment) - moment for moment in moments) / _PARTS
        extra = (rates.mean(0.0, end) - after) * end + (before - after) * waited
        capacity = self._bill.series("cpu_allocatable").mean(0.0, self._window)
        pending = min((sample.pending for sample in bill.samples if sample.seconds >= end), default=0)
        return Transition(
            seconds=rounded(self._real_time(bill, budgets, end)),
            cost=rounded(max(extra, 0.0) / _HOUR),
            hourly_before=rounded(before),
            hourly_after=rounded(mean("cost")),
            nodes_before=self._bill.initial_nodes,
            nodes_after=rounded(mean("nodes")),
            capacity_ratio=rounded(mean("cpu_allocatable") / capacity) if capacity else 1.0,
            remaining_nodes=tuple(sorted(self._outdated - bill.removed.keys())),
            pending_later=int(max(pending - self._bill.samples[-1].pending, 0)),
        )
