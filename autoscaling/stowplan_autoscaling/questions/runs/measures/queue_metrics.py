"""Measure the queues of a run: how long messages waited, and how many there were."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from .run_tables import Floats, Held, number, read_rows

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_MESSAGES: Final = 2000
"""The wait is computed for this many messages, evenly spread over all."""


class QueueSamples(NamedTuple):
    """The columns of one queue in series/services.csv."""

    seconds: Floats
    offered: Floats
    queue_length: Floats
    in_flight: Floats

    @property
    def p95_wait(self) -> float:
        """Return the p95 of the wait for a worker, first in, first out. What still waits counts with its age."""
        arrived = self.queue_length[0] + np.cumsum(self.offered * np.diff(self.seconds, prepend=self.seconds[0]))
        taken = np.maximum.accumulate(arrived - self.queue_length)
        messages = (np.arange(_MESSAGES) + 0.5) / _MESSAGES * arrived[-1]
        waits = np.interp(messages, taken, self.seconds) - np.interp(messages, arrived, self.seconds)
        return max(float(np.quantile(waits, 0.95)), 0.0)


def read_queues(folder: str, loaded: LoadedSimulation) -> dict[str, list[QueueSamples]]:
    """Return the queues of each worker. Raises DamagedTableError."""
    workers = {entry.name: str(entry.target) for entry in loaded.spec.demand if entry.worker is not None}
    if not workers:
        return {}
    rows = defaultdict(list)
    for demand, *cells in read_rows(folder, "series/services.csv", "demand", *QueueSamples._fields):
        if demand in workers:
            rows[demand].append([number(cell) for cell in cells])
    queues = defaultdict(list)
    for demand, table in rows.items():
        queues[workers[demand]].append(QueueSamples(*np.array(table).T))
    return dict(queues)


def backlog_of(queues: list[QueueSamples]) -> Held:
    """Return the messages that wait or are in flight in all of a worker's queues."""
    return Held(queues[0].seconds, np.sum([queue.queue_length + queue.in_flight for queue in queues], axis=0))
