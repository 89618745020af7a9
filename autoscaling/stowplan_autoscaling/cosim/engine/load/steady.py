"""This module finds the periods of a run in which no pod's usage changes from one load update to the next."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import FOREVER, MILLISECOND, SECOND, Action, Rest

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.world import World

_WATCHED: Final = 20 * SECOND
"""Load updates continue for this long first: an overloaded pod has a backlog by then, and memory has been checked."""
_SHORTEST: Final = 75 * SECOND
"""A steady period shorter than this ends before metrics-server shows only samples from within it."""
_REDONE: Final = 6
"""This many skipped updates are replayed. The usage history merges updates less than a second apart; with rows
`_LEAST_PERIOD` apart, this many are sure to include a longer gap, and updates before such a gap make no difference.
"""
_LEAST_PERIOD: Final = 2 * SECOND


class SteadyLoads:
    """This class skips load updates while `rest` holds, which means that the loads have been steady from `since` on.

    `is_steady()` says whether they are steady now, `next_change()` returns when a series next changes, in seconds, and
    `redo` runs one update.
    """

    def __init__(
        self, world: World, *, is_steady: Callable[[], bool], next_change: Callable[[], float], redo: Action
    ) -> None:
        self._world = world
        self._is_steady = is_steady
        self._next_change = next_change
        self.rest = Rest(world.kernel, redo=redo, keep=_REDONE)
        self.since = world.kernel.now
        self._until = FOREVER
        # Fewer updates round the sums differently, and Prometheus counters would pass that on to an HPA.
        self._may_rest = not world.spec.metrics.sources and world.spec.sampling.period >= _LEAST_PERIOD

    def before_update(self) -> None:
        """End the steady period if a series has changed, as any other change would."""
        kernel = self._world.kernel
        if kernel.now >= self._until:
            self._until = FOREVER
            kernel.disturb()

    def after_update(self) -> None:
        """Check after a full load update whether the loads are steady, and start skipping updates if they stay so."""
        world, kernel = self._world, self._world.kernel
        now = kernel.now
        if not self._may_rest or now == kernel.changed_at or self.rest.holds:
            return
        if self.since <= kernel.changed_at:
            end = min(self._next_change(), world.spec.duration / SECOND + 1)
            # The period ends slightly early because seconds are rounded.
            until = world.time_of(end) - MILLISECOND
            if until - now >= _SHORTEST and self._is_steady():
                self.since, self._until = now, until
        elif not self._is_steady():
            kernel.disturb()
        elif now - self.since >= _WATCHED:
            self.rest.begin(self._until)
