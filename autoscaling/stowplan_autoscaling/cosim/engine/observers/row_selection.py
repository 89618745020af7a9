"""This module chooses the workloads and demands that get a row at a sample, when spec.sampling.fullPeriod is set.

Every full period, all of them get one. In between, a workload gets one if its counts, requests or throttled cores have
changed; recorded usage gets one while it is not fully served.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.demand.load.service import Service
from stowplan_scheduler.cache.flags import true_at

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
    from stowplan_autoscaling.cosim.engine.load.usage_table import Floats
    from stowplan_autoscaling.cosim.engine.world import World

    from .pods import Workload

Totals = tuple[float, float, float]
"""These are the amounts that a demand has offered, served and lost since the start."""


class RowSelection:
    """This class selects the rows of one run. The first sample at or after `next_full` is a full one."""

    def __init__(self, world: World, loads: LoadEngine) -> None:
        self._world = world
        self._fleet = loads.fleet
        self.next_full = world.start
        self._is_full = True
        self.is_quiet = False
        """This is true if the latest sample left out every row that may be left out."""
        self._told: dict[Workload, tuple[object, ...]] = {}
        self._demands = list(loads.entries)
        self._numbers = {
            name: entry.model.number
            for name, entry in loads.entries.items()
            if entry.demand.usage and isinstance(entry.model, Service) and entry.model.fleet is loads.fleet
        }
        """This maps the demands whose rows may be left out to their numbers in the fleet."""
        self._names = {number: name for name, number in self._numbers.items()}
        self._always = [name for name in self._demands if name not in self._numbers]
        self._before = self._totals()
        self._was_busy = ~self._fleet.calm

    def begin(self, *, is_last: bool) -> None:
        """Begin a sample."""
        now, period = self._world.kernel.now, self._world.spec.sampling.full_period
        self._is_full = is_last or now >= self.next_full
        if now >= self.next_full:
            self.next_full = now + period - (now - self._world.start) % period

    def workloads(self, workloads: Iterable[Workload], throttled: Floats) -> list[Workload]:
        """Return the workloads that get a row. `throttled` holds the throttled cores by workload number."""
        found, told, short = [], self._told, throttled.tolist()
        for each in workloads:
            state = each.replicas, each.cpu, each.memory, short[each.number], *each.states.values()
            if self._is_full or told.get(each) != state:
                told[each] = state
                found.append(each)
        self.is_quiet = not (self._is_full or found)
        return found

    def demands(self) -> tuple[list[str], dict[str, Totals]]:
        """Return the demands that get a row, and the totals at the previous sample of those in trouble.

        Rates are means since a demand's previous row. Without a row at the previous sample, work that was lost in
        seconds would appear to have been lost over minutes.
        """
        before, self._before = self._before, self._totals()
        was_busy, self._was_busy = self._was_busy, ~self._fleet.calm
        numbers = true_at((self._before[2] != before[2]) | was_busy | self._was_busy).tolist()
        troubled = {self._names[each]: tuple(before[:, each].tolist()) for each in numbers if each in self._names}
        self.is_quiet &= not troubled
        return self._demands if self._is_full else [*self._always, *troubled], troubled

    def latest(self) -> dict[str, Totals]:
        """Return the totals at the latest sample of all demands whose rows may be left out."""
        return {name: tuple(self._before[:, number].tolist()) for name, number in self._numbers.items()}

    def _totals(self) -> Floats:
        return np.array([self._fleet.arrived, self._fleet.served, self._fleet.dropped])
