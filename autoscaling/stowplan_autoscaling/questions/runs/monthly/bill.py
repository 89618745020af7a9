"""Follow what a run's nodes cost, and find when they have settled."""

from __future__ import annotations

from itertools import pairwise
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.results.records import ClusterSample, NodeRecord, Row
from stowplan_autoscaling.cosim.results.sink import NullSink
from stowplan_autoscaling.questions.runs.measures.run_tables import Held, number, read_rows
from stowplan_autoscaling.supply.machines import INITIAL

_DRIFTED: Final = "Drifted"


class Sample(NamedTuple):
    """The columns of a ClusterSample that show a transition. `cost` is per hour."""

    seconds: float
    cost: float
    nodes: float
    cpu_allocatable: float
    pods: float
    cpu_requested: float
    memory_requested: float
    pending: float


class Bill(NullSink):
    """The samples of a run, and when each of its initial nodes was removed. It can be the sink of a run."""

    def __init__(self) -> None:
        self.samples: list[Sample] = []
        self.removed: dict[str, float] = {}
        self.drifted: set[str] = set()
        self.added: dict[str, float] = {}
        """When each new node of a stored run was requested."""
        self.initial_nodes = 0

    @classmethod
    def read(cls, folder: str) -> Bill:
        """Return the bill of a stored run. Raises DamagedTableError."""
        bill = cls()
        bill.samples = [Sample(*map(number, row)) for row in read_rows(folder, "series/cluster.csv", *Sample._fields)]
        rows = read_rows(folder, "nodes.csv", "node", "requested", "began", "ended", "end")
        for node, requested, began, ended, end in rows:
            if began != INITIAL:
                bill.added[node] = float(requested)
                continue
            bill.initial_nodes += 1
            if ended:
                bill._remove(node, float(ended), end)
        return bill

    def row(self, row: Row) -> None:
        """Keep the samples of the cluster and the removals of initial nodes."""
        if isinstance(row, ClusterSample):
            self.samples.append(Sample(*(getattr(row, name) for name in Sample._fields)))
        elif isinstance(row, NodeRecord) and row.began == INITIAL and row.ended is not None:
            self._remove(row.node, row.ended, row.end)

    def _remove(self, node: str, seconds: float, reason: str) -> None:
        self.removed[node] = seconds
        if reason == _DRIFTED:
            self.drifted.add(node)

    def series(self, column: str) -> Held:
        """Return a column of the samples over time."""
        return Held.of((sample.seconds, getattr(sample, column)) for sample in self.samples)

    def changes(self) -> list[float]:
        """Return the times at which the cost per hour changed."""
        return [after.seconds for before, after in pairwise(self.samples) if before.cost != after.cost]

    def settled_at(self, patience: float, until: float) -> float | None:
        """Return when the cost last changed on the way to a settled cluster, or None if it had not settled by `until`.

        A cluster has settled once it has lost no initial node and reached no new state for `patience` seconds. So
        nodes that keep coming and going belong to the settled cluster.
        """
        first_seen: dict[Sample, float] = {}
        for sample in self.samples:
            first_seen.setdefault(sample._replace(seconds=0.0, pending=0.0), sample.seconds)
        deadline = patience
        for seconds in sorted([*first_seen.values(), *self.removed.values()]):
            if seconds <= deadline:
                deadline = seconds + patience
        if deadline > until:
            return None
        return max((seconds for seconds in self.changes() if seconds <= deadline), default=0.0)
