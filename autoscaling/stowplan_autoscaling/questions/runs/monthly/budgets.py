"""Run a transition without waiting for Karpenter's disruption budgets, and work out how long it takes with them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import cycle
from typing import Final, Literal

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.inputs.spec.node_pools import Budget
from stowplan_autoscaling.supply.karpenter.disruption.budgets import allowed
from stowplan_autoscaling.supply.loops.karpenter_setup import node_pool_of
from stowplan_autoscaling.supply.pools import Pool

Reason = Literal["Drifted", "Empty", "Underutilized"]

REASONS: Final[tuple[Reason, ...]] = ("Drifted", "Empty", "Underutilized")
_STEP: Final = 900
_WEEK: Final = 7 * 24 * 3600
_MOST_ROUNDS: Final = 20
"""An open budget lets a whole pool be replaced in about this many rounds."""


class PoolBudgets:
    """How many nodes a pool may disrupt at once during the week from `start`, which is in nanoseconds."""

    def __init__(self, pool: Pool, start: int) -> None:
        self.pool = pool
        self._size = max(len(pool.given), 1)
        node_pool = node_pool_of(pool)
        has_schedule = any(budget.schedule for budget in pool.spec.disruption.budgets)
        times = range(start, start + _WEEK * SECOND, _STEP * SECOND) if has_schedule else [start]
        self._allowed = {
            reason: [min(allowed(node_pool, self._size, reason, time), self._size) for time in times]
            for reason in REASONS
        }

    def _open(self, reason: Reason) -> int:
        most = max(self._allowed[reason])
        return max(most, self._size // _MOST_ROUNDS) if most else 0

    def is_closed_within(self, seconds: float) -> bool:
        """Return whether a schedule stops, within this time, a kind of disruption that it allows at other times."""
        steps = int(seconds // _STEP) + 1
        return any(any(counts) and not all(counts[:steps]) for counts in self._allowed.values())

    def opened(self, reasons: Sequence[Reason], until: int) -> Pool:
        """Return the pool with budgets that are open for these reasons alone, for the first `until` nanoseconds."""
        wanted = {reason: self._open(reason) if reason in reasons else 0 for reason in REASONS}
        if all(set(self._allowed[reason]) == {nodes} for reason, nodes in wanted.items()):
            return self.pool
        budgets = [Budget(nodes=str(nodes), reasons=(reason,)) for reason, nodes in wanted.items()]
        disruption = self.pool.spec.disruption.model_copy(update={"budgets": tuple(budgets)})
        spec = self.pool.spec.model_copy(update={"disruption": disruption})
        return replace(self.pool, spec=spec, changes=((until, self.pool),))

    def real_time(self, reason: Reason, seconds: float) -> float:
        """Return how long the pool's own budgets need for what takes `seconds` with open ones."""
        most = self._open(reason)
        if not most:
            return seconds
        elapsed, work = 0.0, seconds * most
        counts = cycle(self._allowed[reason])
        while work > 0:
            nodes = next(counts)
            elapsed += min(_STEP, work / nodes) if nodes else _STEP
            work -= nodes * _STEP
        return elapsed
