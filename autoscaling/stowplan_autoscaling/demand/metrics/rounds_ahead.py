"""The values of the rounds of a `Forecast`, for pods whose usage is known ahead. Tables have a row for each round."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND

from .points import cpu_milli
from .usage import CPU, MEMORY

if TYPE_CHECKING:
    from .containers import ContainerTable
    from .forecast import Forecast
    from .usage_history import Looks


class RoundsAhead:
    """`time`, `window` and `values[resource]` are what the server will show, by round and by pod in `slots`."""

    def __init__(self, table: ContainerTable, forecast: Forecast, looks: Looks) -> None:
        self.forecast, self.looks, self._table = forecast, looks, table
        rows, points = forecast.rows, table.points
        now = np.array(forecast.publishes)
        now = now[now <= looks.times[-1]]
        # The first two rows are the points that the server has now.
        time = np.vstack([points.earlier_time[rows], points.time[rows], forecast.moments()[: len(now)]])
        since, until, handles = time[1:-1], time[2:], table.handles(rows)
        begin, _ = looks.read(handles, since, now)
        end, size = looks.read(handles, until, now)
        used, memory = table.amounts(rows, end - begin, size.astype(np.int64), until - since)
        cpu = np.vstack([points.earlier_cpu[rows], points.cpu[rows], points.cpu[rows] + used.cumsum(axis=0)])
        # As in `Points.store`, a container without a new point keeps its two.
        new = np.maximum.accumulate(np.where(until > since, np.arange(2, len(time))[:, None], 1))
        container = np.arange(len(rows))
        memory = np.vstack([points.memory[rows], memory])[new - 1, container]
        earlier_time, earlier_cpu = time[new - 1, container], cpu[new - 1, container]
        self._points = until, cpu[2:], memory, earlier_time, earlier_cpu

        # As in `MetricsServer._summarise`, a pod has the time and the window of its earliest container.
        order, window = np.argsort(forecast.slots, kind="stable"), until - earlier_time
        self.slots, starts, pod = np.unique(forecast.slots[order], return_index=True, return_inverse=True)
        earliest = np.minimum.reduceat(until[:, order], starts, axis=1)
        first = np.minimum.reduceat(np.where(until[:, order] == earliest[:, pod], order, len(rows)), starts, axis=1)
        self.time, self.window = earliest // SECOND * SECOND, np.take_along_axis(window, first, axis=1)
        amounts = {CPU: cpu_milli(cpu[2:] - earlier_cpu, window), MEMORY: memory * 1000}
        self.values = {name: np.add.reduceat(own[:, order], starts, axis=1) for name, own in amounts.items()}

    def put(self, number: int) -> None:
        """Leave the containers as they are after a round."""
        self.forecast.move_housekeeping(number)
        self._table.put(self.forecast.rows, *(column[number] for column in self._points))
