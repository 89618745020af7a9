"""An outlook answers the periodic loops from tables, until anything in the cluster changes.

Every timer still fires, and every HPA sync is a real one, so an outlook decides nothing. Before the first change the
kernel ends it, which leaves the loads and metrics-server as if each round had run. A loop that comes at a time which
the table did not foresee ends it too.
"""

from __future__ import annotations

from bisect import bisect_left
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.demand.metrics.usage_history import LEAST_GAP

from .loads import INSTANT, LoadsAhead

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.engine.observers.overload import CpuPressures

_SHORTEST: Final = MINUTE
"""No outlook is planned for less. Making one costs about as much as simulating half of this time."""
_FIRST: Final = 8 * MINUTE
_LONGEST: Final = 60 * MINUTE
_POD_TIME: Final = 12_000 * MINUTE
"""Pods times length. The more pods there are, the sooner one changes, and the rest of the tables is wasted."""
_LONGEST_PAUSE: Final = 8 * MINUTE


class Outlooks:
    """Begins an outlook after a sample, unless the last ones ended too soon to save time."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        self._length, self._pause, self._not_before = _FIRST, 0, 0
        self.covered = 0
        """The nanoseconds that have passed in outlooks."""
        spec = assembly.world.spec
        if spec.drill is None and not spec.metrics.sources and all(entry.usage for entry in spec.demand):
            assembly.observations.after_sample = self._begin

    def _begin(self) -> None:
        assembly = self._assembly
        world, kernel, loads, server = assembly.world, assembly.kernel, assembly.loads, assembly.metrics.server
        now = kernel.now
        if not kernel.skips or now < self._not_before or not loads.follows_series():
            return
        until = min(now + min(self._length, _POD_TIME // len(loads.roster)), kernel.next_change() - INSTANT)
        period, pressures = world.spec.sampling.period, assembly.autoscalers.cpu_pressures()
        if until - now < max(_SHORTEST, 2 * period) or pressures is None:
            return
        forecast = past = None
        publishes: list[int] = []
        if server is not None and loads.history is not None:
            if (forecast := server.timing(until)) is None:
                return
            if (past := loads.history.since(forecast.origin, loads.roster.rows)) is None:
                return
            until = min(until, forecast.ticks[-1])
            publishes = [time for time in forecast.publishes if time < until]
        samples = range(now + period - (now - world.start) % period, until, period)
        asked = sorted({*samples, *publishes, *assembly.memory.look_ahead(until)})
        table = LoadsAhead(world, loads, asked)
        table.end_before(np.take(table.times, pressures.ties(table.wanted)))
        if forecast is not None:
            # A watch event can delay an update by nanoseconds. That decides whether cAdvisor sees the update in the
            # same instant, and whether the usage history keeps another one that comes a second later.
            table.end_before(np.append(forecast.moments(), np.array(asked) - LEAST_GAP))
        if table.times[table.last] - now < _SHORTEST / 2:
            self.ended(0)
            return
        if forecast is not None and past is not None:
            assembly.metrics.look_ahead(forecast, past, table)
        assembly.observations.look_ahead(table)
        outlook = Outlook(assembly, table, pressures)
        loads.begin_outlook(outlook)
        kernel.before_change = outlook.end

    def ended(self, length: int) -> None:
        """Choose the length of the next outlook, and wait longer after each that was not worth it."""
        self.covered += length
        self._length = min(max(3 * length, self._length // 2, _FIRST), _LONGEST)
        self._pause = 0 if length >= _SHORTEST / 2 else min(2 * self._pause + 10 * SECOND, _LONGEST_PAUSE)
        self._not_before = self._assembly.kernel.now + self._pause


class Outlook:
    """The position of a run in the tables of one outlook."""

    def __init__(self, assembly: Assembly, table: LoadsAhead, pressures: CpuPressures) -> None:
        self._assembly, self._kernel, self._table = assembly, assembly.kernel, table
        self._pressures = pressures
        self._times = table.times[: table.last + 1]
        self.passed = 0
        """The row of the last load update that a loop has asked for."""
        self.sampled = 0
        """The row of the last sample."""
        self._applied = 0
        """The row whose state the load engine has."""
        self._timer = self._kernel.at(self._times[-1] - INSTANT, self.end, periodic=True)

    def passes(self) -> bool:
        """Stand in for a load update of now. If the table has none, end the outlook and return False."""
        now, times = self._kernel.now, self._times
        row = bisect_left(times, now - INSTANT, self.passed)
        if times[row] > now + INSTANT:
            self.end()
            return False
        self.passed, times[row] = row, now
        return True

    def apply(self, row: int) -> None:
        """Bring the load engine to the update of a row, at whose time the clock must be."""
        if row > self._applied:
            between = slice(self._applied + 1, row + 1)
            self._pressures.looked(self._times[between], self._table.wanted[between])
            self._assembly.loads.jump(self._table, self._applied, row)
            self._applied = row

    def end(self) -> None:
        """Write the state of all that was passed, and let the loops run again."""
        assembly, kernel, times = self._assembly, self._kernel, self._times
        now = kernel.now
        kernel.before_change = None
        self._timer.cancel()
        last = max(self.passed, bisect_left(times, now - INSTANT) - 1)
        # As in `Kernel.catch_up`, the last sample and the last update are redone with the clock set back.
        if self.sampled > self._applied:
            kernel.now = times[self.sampled]
            self.apply(self.sampled)
            assembly.observations.measure()
        kernel.now = times[last]
        self.apply(last)
        assembly.loads.end_outlook()
        kernel.now = kernel.changed_at = now
        assembly.metrics.end_outlook(self._table.times[last])
        assembly.outlooks.ended(now - times[0])
