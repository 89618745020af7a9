"""What an exact run shows about each workload, in the part that is searched and in the part that is held out."""

from __future__ import annotations

from array import array
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple, TypeVar

import numpy as np

from stowplan_autoscaling.experiment.run_tables import Floats, Held, number, read_rows
from stowplan_autoscaling.loading.load import LoadedSimulation
from stowplan_autoscaling.prices.generic import PER_CPU, PER_GIB

GIB: Final = 2**30
_HOUR: Final = 3600
_PER_POD: Final = 0.001
"""A node has room for only so many pods, so a very small pod is not free."""

_Amount = TypeVar("_Amount", float, Floats)


def room_price(replica_hours: _Amount, core_hours: _Amount, gib_hours: _Amount) -> _Amount:
    """Requests as one number, at the built-in rates. It ranks settings and is never reported as a cost."""
    return _PER_POD * replica_hours + PER_CPU * core_hours + PER_GIB * gib_hours


class Samples(NamedTuple):
    """The columns of one workload in series/workloads.csv."""

    seconds: Floats
    replicas: Floats
    pods: Floats
    starting: Floats
    ready: Floats
    cpu_used: Floats
    throttled: Floats
    cpu_requested: Floats
    memory_used: Floats
    memory_requested: Floats

    @property
    def pod_memory(self) -> float:
        """The most bytes that its pods used on average."""
        return float((self.memory_used / np.maximum(self.ready + self.starting, 1)).max())


def read_samples(folder: str) -> dict[str, Samples]:
    """By workload. Raises DamagedTableError."""
    cells: dict[str, array[float]] = defaultdict(lambda: array("d"))
    for name, *row in read_rows(folder, "series/workloads.csv", "workload", *Samples._fields):
        cells[name].extend(map(number, row))
    return {name: Samples(*np.array(each).reshape(-1, len(Samples._fields)).T) for name, each in cells.items()}


class Demanded:
    """The CPU that the demand of a simulation asks for, whether or not it gets it."""

    def __init__(self, loaded: LoadedSimulation) -> None:
        self._loads = loaded.loads
        self._costs: dict[str, list[tuple[str, float]]] = defaultdict(list)
        self.idle: dict[str, float] = defaultdict(float)
        """Cores of one pod without work, by workload."""
        for entry in loaded.spec.demand:
            if entry.costs is not None:
                each = entry.web.cpu_per_request if entry.web else entry.worker.cpu_per_message if entry.worker else 1
                self._costs[str(entry.target)].append((entry.name, float(each)))
                self.idle[str(entry.target)] += float(entry.costs.idle_cpu)

    def load(self, workload: str, seconds: Floats) -> Floats:
        """Cores that its ready pods share."""
        total = np.zeros(len(seconds))
        for name, cost in self._costs.get(workload, ()):
            curve = self._loads[name].curve
            total += 0.0 if curve is None else cost * curve.values(seconds)
        return total

    def by_pod(self, workload: str, samples: Samples) -> Floats:
        """Cores that one pod wants. Measured use alone would hide what a full node or a limit has cut off."""
        offered = self.load(workload, samples.seconds) / np.maximum(samples.ready, 1) + self.idle[workload]
        measured = (samples.cpu_used + samples.throttled) / np.maximum(samples.ready + samples.starting, 1)
        return np.maximum(offered, measured)


class Use(NamedTuple):
    """Of a workload over some time. wanted: core-hours that it needed; above: those of them beyond its requests."""

    replica_hours: float = 0.0
    core_hours: float = 0.0
    gib_hours: float = 0.0
    wanted: float = 0.0
    above: float = 0.0

    @property
    def risk(self) -> float:
        """The share of its CPU that it gets only if its node has some to spare."""
        return self.above / self.wanted if self.wanted else 0.0

    @property
    def price(self) -> float:
        """See `room_price`."""
        return room_price(self.replica_hours, self.core_hours, self.gib_hours)


def total(uses: Iterable[Use]) -> Use:
    """Of several workloads, or of several spans of time."""
    return Use(*map(sum, zip(*uses, strict=True)))


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    """Of a part of a run.

    unserved: the share of its requests that failed, by entry of spec.demand. pod_memory: see `Samples`; by workload,
    and of the whole run.
    """

    cost: float
    workloads: Mapping[str, Use]
    unserved: Mapping[str, float]
    pod_memory: Mapping[str, float]

    def of(self, workload: str) -> Use:
        """All zero for one that did not exist."""
        return self.workloads.get(workload, Use())

    @property
    def total(self) -> Use:
        """Of all workloads."""
        return total(self.workloads.values())


def figures_of(folder: str, loaded: LoadedSimulation, spans: Iterable[tuple[float, float]]) -> list[Figures]:
    """For each span of seconds. Raises DamagedTableError."""
    demanded, samples = Demanded(loaded), read_samples(folder)
    rates = {name: _rates(each, demanded.by_pod(name, each)) for name, each in samples.items()}
    cost = Held.of((float(at), number(rate)) for at, rate in read_rows(folder, "series/cluster.csv", "seconds", "cost"))
    services: dict[str, list[tuple[float, ...]]] = defaultdict(list)
    for name, *row in read_rows(folder, "series/services.csv", "demand", "seconds", "offered", "failed"):
        services[name].append(tuple(map(number, row)))
    tables = {name: np.array(rows) for name, rows in services.items()}
    period = loaded.spec.sampling.period / 1e9

    def use(name: str, begin: float, end: float) -> Use:
        seconds = samples[name].seconds
        hours = np.maximum(np.minimum(seconds + period, end) - np.maximum(seconds, begin), 0) / _HOUR
        return Use(*(float((each * hours).sum()) for each in rates[name]))

    def unserved(table: Floats, begin: float, end: float) -> float:
        _, offered, failed = table[(table[:, 0] > begin) & (table[:, 0] <= end)].sum(axis=0)
        return float(failed / offered) if offered else 0.0

    return [
        Figures(
            cost=cost.mean(begin, end) * (end - begin) / _HOUR,
            workloads={name: use(name, begin, end) for name in samples},
            unserved={name: unserved(table, begin, end) for name, table in tables.items()},
            pod_memory={name: each.pod_memory for name, each in samples.items()},
        )
        for begin, end in spans
    ]


def _rates(samples: Samples, by_pod: Floats) -> tuple[Floats, ...]:
    """The fields of Use, per hour."""
    request = samples.cpu_requested / np.maximum(samples.pods, 1)
    above = np.maximum(by_pod - request, 0) * samples.ready
    return samples.replicas, samples.cpu_requested, samples.memory_requested / GIB, by_pod * samples.ready, above
