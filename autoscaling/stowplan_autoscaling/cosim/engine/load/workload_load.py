"""This module joins the pods of one workload with its demand: one model per spec.demand entry that targets it.

Entries add up: each pod has the idle CPU and the memory of every entry, and the CPU that its node leaves it is shared
among the entries in proportion to their demand.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.demand.load.pods import PodColumns
from stowplan_autoscaling.demand.load.service import Service, ServiceSample
from stowplan_autoscaling.demand.load.worker import QueueSample, WorkQueue

from .running_pods import Members
from .usage_table import Floats, Ints, Roster

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.demand import Demand

Model = Service | WorkQueue
Sample = ServiceSample | QueueSample

_EMPTY: Final = np.zeros(0, np.int64)

_LEAST_WEIGHT: Final = 0.001
"""An entry weighs at least this many cores in a saturated pod, or its share would shrink with its backlog forever."""


class Entry:
    """An entry pairs one item of spec.demand with its running model."""

    __slots__ = ("counts_by_pod", "demand", "model", "served_by")

    def __init__(self, demand: Demand, model: Model) -> None:
        self.demand = demand
        self.model = model
        self.counts_by_pod = False
        """This is true if `served_by` is needed."""
        self.served_by: Floats = np.zeros(0)
        """This is the number of requests that each pod has served, in column order."""


class Group:
    """A group is a workload with its demand entries. `name` is the workload's name and `workload` its number."""

    def __init__(self, name: str, entries: list[Entry], roster: Roster, workload: int) -> None:
        self.name = name
        self.workload = workload
        self.entries = entries
        self.members = Members(takes_dead=all(isinstance(entry.model, Service) for entry in entries))
        self.is_dirty = False
        """This is true if its pods or their states have changed since the last load update."""
        self.lost: list[str] = []
        """These pods were killed since the last load update."""
        self.columns = PodColumns(())
        self.rows: Ints = _EMPTY
        self.demands: list[Floats] = [np.zeros(0) for _ in entries]
        self._roster = roster
        self._next = 0.0
        self._served = [0.0 for _ in entries]
        only = entries[0].model if len(entries) == 1 else None
        self.service = only if isinstance(only, Service) else None
        """This is the only model, if it is a service. `Fleet` steps all such services together."""
        self.startup_cpu = sum(entry.model.model.startup.cpu for entry in entries)

    # ---- the steps of a load update, in order ------------------------------------------------

    def advance(self, now: float) -> None:
        """Advance the models to `now`, and credit the served requests to pods."""
        for entry in self.entries:
            entry.model.advance(now)
        self.count()

    def count(self) -> None:
        """Spread the requests served since the last call evenly over the pods that served them."""
        for index, entry in enumerate(self.entries):
            if not entry.counts_by_pod:
                continue
            done = entry.model.served - self._served[index]
            self._served[index] = entry.model.served
            takers = np.flatnonzero(self.columns.ready)[: entry.model.bound.useful]
            if done and takers.size:
                entry.served_by[takers] += done / takers.size

    def set_pods(self) -> None:
        """Pass the current pods and their states to the models."""
        columns = self.members.columns()
        lost: Collection[str] = set(self.lost)
        for entry in self.entries:
            if entry.counts_by_pod:
                entry.served_by = columns.carried(self.columns, entry.served_by).copy()
            entry.model.set_pods(columns, lost=lost)
        self.columns = columns
        self.rows = self.members.rows
        self.lost = []
        self.is_dirty = False

    def want(self) -> None:
        """Write the CPU demand of the pods into the pod usage table."""
        demand = np.zeros(len(self.rows))
        for index, entry in enumerate(self.entries):
            wanted = self.demands[index] = entry.model.cpu_demand()
            demand = demand + wanted
        self._roster.demand[self.rows] = demand

    def grant(self) -> None:
        """Pass the CPU that is available to each pod on to the models."""
        available = self._roster.division.available[self.rows]
        if len(self.entries) == 1:
            self.entries[0].model.grant(available)
            return
        together = np.sum(self.demands, axis=0)
        weights = [np.where(wanted > 0, np.maximum(wanted, _LEAST_WEIGHT), 0.0) for wanted in self.demands]
        part = np.ones(len(available))
        np.divide(available, np.sum(weights, axis=0), out=part, where=together > 0)
        for entry, wanted, weight in zip(self.entries, self.demands, weights, strict=True):
            entry.model.grant(np.where(together <= available, wanted + available - together, weight * part))

    def look_at(self) -> None:
        """Write the memory usage of the pods into the pod usage table."""
        self._next = 0.0
        memory = np.zeros(len(self.rows))
        for entry in self.entries:
            memory = memory + entry.model.memory
        self._roster.hold(self.rows, memory)

    # ---- queries -----------------------------------------------------------------------------

    @property
    def wanted(self) -> float:
        """Return the total CPU demand of the pods, in cores."""
        if self.service is not None:
            return self.service.wanted
        return float(sum(part.sum() for part in self.demands))

    def arriving_cores(self) -> Floats:
        """Return the CPU demand of each pod, without that of requests which are already waiting."""
        cores = np.zeros(len(self.rows))
        for entry, wanted in zip(self.entries, self.demands, strict=True):
            model = entry.model
            cores += model.fleet.arriving_cores(model.number) if isinstance(model, Service) else wanted
        return cores

    def served_by(self, entry: Entry, row: int, now: float) -> float:
        """Return the number of an entry's requests that one pod has served.

        Each pod is queried at a different time, and most queries are answered without advancing the model.
        """
        service, since = self.service, entry.model.now
        if since < now and service is not None and service.served == self._served[0]:
            more = service.fleet.foreseen(service.number, row, now)
            if more is not None:
                return entry.served_by.item(row) + more
        self.advance(max(now, *(each.model.now for each in self.entries)))
        return entry.served_by.item(row)

    @property
    def cpu_seconds(self) -> Floats:
        """Return the core-seconds that each pod has used."""
        total = np.zeros(len(self.rows))
        for entry in self.entries:
            total = total + entry.model.cpu_seconds
        return total

    def next_change(self, now: float) -> float:
        """Return the next time after `now` at which the demand changes by itself, as of the last load update."""
        if self._next > now:
            return self._next
        found = math.inf
        for entry in self.entries:
            found = min(found, entry.model.load.next_change(now))
            if isinstance(entry.model, Service):
                found = min(found, entry.model.fleet.caught_up(now))
            elif entry.model.length > 0:
                found = min(found, entry.model.empty_at())
        self._next = found
        return found
