"""This module reads what an exact run shows about each workload, in the searched and in the held-out part."""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Final, NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.cosim.results.outages import RESTART
from stowplan_autoscaling.demand.contention.containers import main_container, running_containers
from stowplan_autoscaling.demand.load import worst_pod
from stowplan_autoscaling.inputs.keys import ROLLING
from stowplan_autoscaling.inputs.prices.generic import PER_CPU, PER_GIB
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats, Held, number, read_rows
from stowplan_scheduler.defaulting import default_pod
from stowplan_scheduler.quantity import parse_quantity

GIB: Final = 2**30
_REQUEST_STEPS: Final = 4096
_HOUR: Final = 3600
_PER_POD: Final = 0.001
"""A node has room for only so many pods, so a very small pod is not free."""

_Amount = TypeVar("_Amount", float, Floats)


def room_price(replica_hours: _Amount, core_hours: _Amount, gib_hours: _Amount) -> _Amount:
    """Return the price of requests at the built-in rates. It ranks settings and is never reported as a cost."""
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


def read_samples(folder: str, loaded: LoadedSimulation) -> dict[str, Samples]:
    """Return the samples of each workload, one for each sampling period. A row holds until the next one.

    Raises DamagedTableError.
    """
    cells: dict[str, array[float]] = defaultdict(lambda: array("d"))
    for name, *row in read_rows(folder, "series/workloads.csv", "workload", *Samples._fields):
        cells[name].extend(map(number, row))
    sampling, end, found = loaded.spec.sampling, loaded.spec.duration / 1e9, {}
    period = sampling.period / 1e9
    for name, each in cells.items():
        times, *columns = np.nan_to_num(np.array(each).reshape(-1, len(Samples._fields)).T)
        seconds = np.arange(times[0], min(times[-1] + sampling.full_period / 1e9, end) + period / 2, period)
        rows = np.searchsorted(times, seconds + 1e-6, side="right") - 1
        found[name] = Samples(seconds, *(column[rows] for column in columns))
    return found


class PodModel(NamedTuple):
    """How the pods of a workload use CPU, in cores.

    `idle` is what a ready pod uses without work, and `startup` what it uses until it is ready. The busiest pod uses
    `skew` times as much as each other one. `shares` are the sidecars' parts of the load.
    """

    idle: float = 0.0
    startup: float = 0.0
    skew: float = 1.0
    memory_per_core: float = 0.0
    shares: Mapping[str, float] = MappingProxyType({})

    @property
    def main_share(self) -> float:
        """The main container's part of the load."""
        return max(1 - sum(self.shares.values()), 0.01)


class Demanded:
    """The CPU that the demand of a simulation asks for, whether or not it gets it."""

    def __init__(self, loaded: LoadedSimulation) -> None:
        self._loads = loaded.loads
        self._costs: dict[str, list[tuple[str, float]]] = defaultdict(list)
        self._most: dict[str, float] = defaultdict(float)
        """The most cores that the load makes one pod use. What a worker cannot do stays in its queue."""
        self.pods: dict[str, PodModel] = defaultdict(PodModel)
        for entry in loaded.spec.demand:
            if (costs := entry.costs) is not None:
                name, usage = str(entry.target), entry.usage
                each = entry.web.cpu_per_request if entry.web else entry.worker.cpu_per_message if entry.worker else 1
                self._costs[name].append((entry.name, float(each)))
                if (worker := entry.worker) is not None:
                    self._most[name] += worker.busy_cores
                elif (curve := loaded.loads[entry.name].curve) and curve.integral(0.0, loaded.spec.duration / 1e9):
                    self._most[name] = np.inf
                before = self.pods[name]
                self.pods[name] = PodModel(
                    idle=before.idle + float(costs.idle_cpu),
                    startup=before.startup + float(costs.startup.cpu),
                    skew=max(before.skew, float(usage.worst_pod.cpu_skew) if usage else 1.0),
                    memory_per_core=before.memory_per_core + (usage.memory_per_core if usage else 0),
                    shares=before.shares or {sidecar.name: float(sidecar.share) for sidecar in costs.sidecars},
                )

    def load(self, workload: str, seconds: Floats) -> Floats:
        """Return the cores that its ready pods share."""
        total = np.zeros(len(seconds))
        for name, cost in self._costs.get(workload, ()):
            curve = self._loads[name].curve
            total += 0.0 if curve is None else cost * curve.values(seconds)
        return total

    def by_pod(self, workload: str, samples: Samples) -> Floats:
        """Return the cores that the mean ready pod wants. Measured use alone would hide what a limit has cut off."""
        pod = self.pods[workload]
        offered = self.load(workload, samples.seconds) / np.maximum(samples.ready, 1) + pod.idle
        offered = np.minimum(offered, self._most[workload] + pod.idle)
        working = samples.cpu_used + samples.throttled - pod.startup * samples.starting
        # A measurement that is only held says nothing about the time after its row.
        working *= np.diff(working, prepend=0.0) != 0
        return np.maximum(offered, working / np.maximum(samples.ready + samples.starting, 1))

    def busiest(self, workload: str, samples: Samples) -> Floats:
        """Return the cores that the busiest pod wants."""
        pods = np.maximum(samples.ready, 1)
        return worst_pod.busiest(self.by_pod(workload, samples) * pods, 0.0, pods, self.pods[workload].skew)

    def pod_memory(self, workload: str, samples: Samples) -> Floats:
        """Return the bytes that the mean pod holds, plus what the busiest one holds for its larger load."""
        more = self.busiest(workload, samples) - self.by_pod(workload, samples)
        mean = samples.memory_used / np.maximum(samples.ready + samples.starting, 1)
        return mean + self.pods[workload].memory_per_core * more


class Use(NamedTuple):
    """A Use sums up a workload over some time. It needed `wanted` core-hours, `above` of them beyond its requests."""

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
        """The `room_price` of its requests."""
        return room_price(self.replica_hours, self.core_hours, self.gib_hours)


def total(uses: Iterable[Use]) -> Use:
    """Return the sum over several workloads, or over several spans of time."""
    return Use(*map(sum, zip(*uses, strict=True)))


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    """These figures describe one part of a run.

    `unserved` is the share of requests that failed, by entry of spec.demand. By workload, `pod_memory` is the peak of
    `Demanded.pod_memory` over the whole run, and `final` has the CPU and memory requests per pod at the run's end.
    """

    cost: float
    workloads: Mapping[str, Use]
    unserved: Mapping[str, float]
    pod_memory: Mapping[str, float]
    final: Mapping[str, tuple[float, float]]

    def of(self, workload: str) -> Use:
        """Return the use of a workload, which is all zero if it did not exist."""
        return self.workloads.get(workload, Use())

    @property
    def total(self) -> Use:
        """The use of all workloads together."""
        return total(self.workloads.values())


def figures_of(folder: str, loaded: LoadedSimulation, spans: Iterable[tuple[float, float]]) -> list[Figures]:
    """Return the figures of a run for each span of seconds. Raises DamagedTableError."""
    period = loaded.spec.sampling.period / 1e9
    demanded, samples, covers = Demanded(loaded), read_samples(folder, loaded), dict(_covers(loaded))
    rates = {name: _rates(name, each, demanded, covers.get(name, 1.0)) for name, each in samples.items()}
    pod_memory = {name: float(demanded.pod_memory(name, each).max()) for name, each in samples.items()}
    final = {
        name: (each.cpu_requested[-1] / max(each.pods[-1], 1), each.memory_requested[-1] / max(each.pods[-1], 1))
        for name, each in samples.items()
    }
    cost = Held.of((float(t), number(rate)) for t, rate in read_rows(folder, "series/cluster.csv", "seconds", "cost"))
    services: dict[str, list[tuple[float, ...]]] = defaultdict(list)
    for name, *row in read_rows(folder, "series/services.csv", "demand", "seconds", "offered", "failed"):
        services[name].append(tuple(map(number, row)))
    tables = {name: np.array(rows) for name, rows in services.items()}

    def use(name: str, begin: float, end: float) -> Use:
        seconds = samples[name].seconds
        hours = np.maximum(np.minimum(seconds + period, end) - np.maximum(seconds, begin), 0) / _HOUR
        return Use(*(float((each * hours).sum()) for each in rates[name]))

    def unserved(table: Floats, begin: float, end: float) -> float:
        # The rates of a row are means since the row before.
        spans = np.diff(np.clip(table[:, 0], begin, end), prepend=begin)
        offered, failed = (table[:, 1:] * spans[:, None]).sum(axis=0)
        return float(failed / offered) if offered else 0.0

    return [
        Figures(
            cost=cost.mean(begin, end) * (end - begin) / _HOUR,
            workloads={name: use(name, begin, end) for name in samples},
            unserved={name: unserved(table, begin, end) for name, table in tables.items()},
            pod_memory=pod_memory,
            final=final,
        )
        for begin, end in spans
    ]


def use_between(begin: float, end: float, name: str, samples: Samples, demanded: Demanded, cover: float) -> Use:
    """Return a workload's use between two seconds. Its main container reaches its request at `cover` of the pod's."""
    hours = np.diff(np.clip(samples.seconds, begin, end), append=end) / _HOUR
    return Use(*(float((rate * hours).sum()) for rate in _rates(name, samples, demanded, cover)))


def lowest_request(name: str, samples: Samples, demanded: Demanded, split: float, added_risk: float) -> float:
    """Return the fewest cores that a main container can request, so that its risk grows by at most `added_risk`.

    That holds for each part of the run, before and after `split` seconds.
    """
    parts = (samples.seconds < split, samples.seconds >= split)
    cpu = _WantedCpu(name, samples, demanded)
    today, allowed = cpu.above(1.0), [added_risk * cpu.cores[part].sum() for part in parts]

    def is_enough(step: int) -> bool:
        added = cpu.above(step / _REQUEST_STEPS) - today
        return all(added[part].sum() <= most for part, most in zip(parts, allowed, strict=True))

    share = bisect_left(range(_REQUEST_STEPS), 1, key=is_enough) / _REQUEST_STEPS
    request = float((samples.cpu_requested / np.maximum(samples.pods, 1)).max())
    return share * request * demanded.pods[name].main_share


def _covers(loaded: LoadedSimulation) -> Iterator[tuple[str, float]]:
    """Yield by workload the share of a pod's CPU requests that it uses when its main container reaches its own."""
    workloads = {each.described: each for each in loaded.of(*ROLLING)}
    for entry in loaded.spec.demand:
        if entry.costs and entry.costs.sidecars and (manifest := workloads.get(str(entry.target))):
            template, sidecars = manifest.template, entry.costs.sidecars
            pod = default_pod(pod_of(at(template, "metadata"), at(template, "spec")))
            requests = {
                name: parse_quantity((each.resources.requests or {}).get("cpu", 0))
                for name, each in running_containers(pod).items()
            }
            main = requests[main_container(pod, entry.costs.container, [each.name for each in sidecars])]
            share = max(1 - sum(float(each.share) for each in sidecars), 0.01)
            yield manifest.described, min(main / share / (sum(requests.values()) or 1), 1.0)


def _in_brief_restart(samples: Samples) -> NDArray[np.bool_]:
    """Return the samples in which the other pods briefly stand in for one that is replaced.

    Which pods a scale-down evicts is chance. Counted as risk, it would refute other workloads in every validation.
    """
    ready, seconds = samples.ready, samples.seconds
    is_brief = np.zeros(len(ready), dtype=np.bool_)
    for first in np.flatnonzero(ready[1:] < np.minimum(ready[:-1], samples.replicas[1:])) + 1:
        end = np.searchsorted(seconds, seconds[first] + RESTART, side="right")
        is_back = ready[first:end] >= np.minimum(ready[first - 1], samples.replicas[first:end])
        if is_back.any():
            is_brief[first : first + is_back.argmax()] = True
        elif end == len(ready):
            is_brief[first:] = True
    return is_brief


class _WantedCpu:
    """The `cores` that a workload's pods want at each sample."""

    def __init__(self, name: str, samples: Samples, demanded: Demanded) -> None:
        pod, busiest = demanded.pods[name], demanded.busiest(name, samples)
        self._samples, self._is_restarting = samples, _in_brief_restart(samples)
        self._groups = (
            (busiest, np.minimum(samples.ready, 1)),
            (busiest / pod.skew, np.maximum(samples.ready - 1, 0)),
            (pod.startup, samples.starting),
        )
        self.cores: Floats = sum((cores * count for cores, count in self._groups), np.zeros(len(busiest)))

    def above(self, cover: float) -> Floats:
        """Return the cores that they want above a share of their requests."""
        request = cover * self._samples.cpu_requested / np.maximum(self._samples.pods, 1)
        of_busiest, of_others, of_starting = (np.maximum(cores - request, 0) * count for cores, count in self._groups)
        above: Floats = np.where(self._is_restarting, 0.0, of_busiest + of_others) + of_starting
        return above


def _rates(name: str, samples: Samples, demanded: Demanded, cover: float) -> tuple[Floats, ...]:
    """Return the fields of Use, per hour."""
    cpu = _WantedCpu(name, samples, demanded)
    return samples.replicas, samples.cpu_requested, samples.memory_requested / GIB, cpu.cores, cpu.above(cover)
