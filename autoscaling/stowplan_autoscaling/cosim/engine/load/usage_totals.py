"""This module accumulates resource usage by node and CPU throttling by workload.

The rates of one load update hold until the next and are added then, so pods that have gone meanwhile count too.
"""

from __future__ import annotations

from collections.abc import Mapping

import numpy as np

from stowplan_autoscaling.demand.contention.cpu import NANO
from stowplan_scheduler.cache.flags import true_at

from .usage_table import Floats, Roster
from .workload_load import Group


class Use:
    """This class holds the usage totals of a pod usage table."""

    def __init__(self, roster: Roster, groups: Mapping[int, Group]) -> None:
        self._groups = groups
        self._roster = roster
        self.by_node: Floats = np.zeros((2, 0))
        """These are the core-seconds and byte-seconds used since the start, by node row."""
        self.throttled: dict[int, float] = {}
        """These are the core-seconds lost to throttling since they were last read, by workload number."""
        self._using: Floats = np.zeros((2, 0))
        self._refused: list[tuple[int, float]] = []
        """`_using` and `_refused` are the rates per second of the two totals, as of the last load update."""

    def book(self, seconds: float) -> None:
        """Add the usage of the `seconds` that have passed since the last load update."""
        self.by_node += self._using * seconds
        for workload, cores in self._refused:
            self.throttled[workload] = self.throttled.get(workload, 0.0) + cores * seconds

    def look(self) -> None:
        """Store the rates that a load update has computed."""
        roster, plan = self._roster, self._roster.division.now
        # An unresponsive node adds no capacity to its pool, so it adds no usage either.
        self._using = np.array([(plan.whole - plan.idle) / NANO, roster.nodes.memory_used * plan.works])
        if new := self._using.shape[1] - self.by_node.shape[1]:
            self.by_node = np.pad(self.by_node, ((0, 0), (0, new)))
        self._refused = []
        if plan.has_limits:
            throttled = roster.division.throttled
            rows = true_at(throttled > 0)
            cores = np.bincount(roster.workload[rows], throttled[rows])
            for workload in true_at(cores > 0).tolist():
                if (group := self._groups.get(workload)) is not None:
                    # A backlog asks for CPU again at every update, but its requests were counted when they arrived.
                    above = np.maximum(group.arriving_cores() - roster.quota[group.rows] / NANO, 0.0)
                    cores[workload] = np.minimum(throttled[group.rows], above).sum()
                self._refused.append((workload, cores.item(workload)))
