"""Compute the next full load updates as tables, with a row for each update.

While the pods stay and each gets the CPU that it wants, usage is a function of the recorded series alone. The tables
end before a pod or a node would reach a limit, so throttling, backlogs and OOM kills are left to the load engine.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.base.kernel import FOREVER, MICROSECOND, SECOND
from stowplan_autoscaling.cosim.engine.load.engine import LONGEST_GAP, SERIES_GAP, LoadEngine
from stowplan_autoscaling.cosim.engine.load.memory_pressure import NEAR
from stowplan_autoscaling.demand.contention.cpu import NANO, in_nano
from stowplan_autoscaling.demand.contention.memory import over_limit
from stowplan_autoscaling.demand.contention.qos import UNLIMITED

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.load.usage_table import Booleans, Floats, Ints, Roster
    from stowplan_autoscaling.cosim.engine.world import World

INSTANT: Final = MICROSECOND
"""Times this close are one instant, since each delivery of the change feed takes a nanosecond."""
_MARGIN: Final = 1 + 1e-6
"""Demand this close to a limit counts as above it, so that rounding cannot decide."""
_MOST_CELLS: Final = 2**17
"""Updates times pods. This bounds each table to a megabyte."""


class LoadsAhead:
    """Usage by load update and pod. Row 0 is the present update."""

    def __init__(self, world: World, loads: LoadEngine, asked: list[int]) -> None:
        """`asked` has the times at which other loops will ask for an update, in ascending order."""
        fleet, roster = loads.fleet, loads.roster
        self.rows = roster.rows
        """Each pod's row in the pod usage table."""
        end = world.since_start(asked[-1]) + 1
        bends = sorted({bend for series in fleet.loads for bend in series.breakpoints(world.seconds, end)})
        self.times = _update_times(world, asked, bends)[: _MOST_CELLS // len(self.rows)]
        self._seconds = seconds = (np.array(self.times) - world.start) / SECOND

        # Every load is a straight line between two points of this grid.
        grid = np.union1d(seconds, [*bends, end])
        updates = grid.searchsorted(seconds)
        grid = grid[: updates[-1] + 2]
        first = np.array([series.values(grid[:-1]) for series in fleet.loads]).T
        middle = np.array([series.values((grid[:-1] + grid[1:]) / 2) for series in fleet.loads]).T
        peak = np.maximum.reduceat(np.maximum(first, 2 * middle - first), updates)
        work = middle * np.diff(grid)[:, None]
        self.arrived = np.vstack([np.zeros(len(fleet)), work.cumsum(axis=0)])[updates]
        """The work that has arrived since the present update, by update and service."""

        service, is_running, idle, cost = fleet.rates_of(self.rows)
        wanted = idle + first[updates][:, service] * cost
        self.wanted = summed(wanted, service, len(fleet))
        """The cores that are asked for, by update and service."""
        self.cpu = in_nano(wanted) / NANO
        self.memory = np.rint(np.where(is_running, loads.memory.ahead(fleet, seconds)[:, service], 0.0))
        # The present update has shared `memoryPerCore` among the pods that there were before it.
        self.memory[0] = roster.memory[self.rows]
        self.cpu_seconds = roster.ledger.seconds[self.rows] + idle * (seconds - seconds[0])[:, None]
        self.cpu_seconds += self.arrived[:, service] * cost

        at_limit = seconds[self._is_at_limit(roster, (idle + peak[:, service] * cost) * _MARGIN)]
        self.last = max(int(seconds.searchsorted(at_limit.min(initial=np.inf) - LONGEST_GAP / SECOND)) - 1, 0)
        """The outlook ends just before the update of this row."""

    def _is_at_limit(self, roster: Roster, peak_cpu: Floats) -> Booleans:
        """Return, by update, whether a pod or a node reaches a limit before the next one."""
        nodes, node = np.unique(roster.node[self.rows], return_inverse=True)
        limit = roster.memory_limit[self.rows]
        # Memory checks ask for updates only near a limit, so coming near it, or leaving it, changes their times.
        is_near = ((limit != UNLIMITED) & (self.memory > NEAR * limit)).any(axis=1)
        reasons = [
            is_near != np.take(is_near, 0),
            peak_cpu * NANO > roster.quota[self.rows],
            over_limit(self.memory.astype(np.int64), limit),
            summed(peak_cpu, node, len(nodes)) > roster.nodes.cpu[nodes],
            summed(self.memory, node, len(nodes)) > NEAR * roster.nodes.allocatable[nodes],
        ]
        return np.asarray(np.column_stack(reasons).any(axis=1))

    def end_before(self, times: Ints) -> None:
        """End the outlook before the first coming update that is in the same instant as one of these times."""
        # There can be a time for each pod and round, and `np.isin` would hash them all.
        updates = np.array(self.times[1:]) // INSTANT
        instants = np.sort(times // INSTANT, axis=None)
        coincides = instants.searchsorted(updates, "left") < instants.searchsorted(updates, "right")
        if coincides.any():
            self.last = min(self.last, 1 + int(coincides.argmax()))

    def used(self, begin: int, end: int) -> tuple[Floats, Floats]:
        """Return the core-seconds and byte-seconds of each pod between two updates, as `Use` books them."""
        lengths = (self._seconds[begin + 1 : end + 1] - self._seconds[begin:end])[:, None]
        return (lengths * self.cpu[begin:end]).sum(axis=0), (lengths * self.memory[begin:end]).sum(axis=0)


def summed(table: Floats, group: Ints, count: int) -> Floats:
    """Return a column for each of `count` groups, with the sum of the columns that `group` assigns to it."""
    cells = np.arange(len(table))[:, None] * count + group
    return np.bincount(cells.reshape(-1), table.reshape(-1), len(table) * count).reshape(-1, count).astype(np.float64)


def _update_times(world: World, asked: list[int], bends: list[float]) -> list[int]:
    """Return now, the times that are asked for, and those between them that `LoadEngine._plan_series` will choose."""
    last, following = world.kernel.now, map(world.time_of, bends)
    times, bend = [last], next(following, FOREVER)
    for time in asked:
        while time > last + INSTANT:
            planned = min(last + LONGEST_GAP, max(bend, last + SERIES_GAP))
            last = planned if planned < time - INSTANT else time
            times.append(last)
            while bend <= last:
                bend = next(following, FOREVER)
    return times
