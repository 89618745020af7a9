"""This module tracks since when a workload's demand has exceeded its target capacity, where the wait for pods begins.

The target capacity is the HPA's target, times the replicas, times one plus the tolerance. It is known for cpu targets,
and for rates and queue lengths with an average target per pod. For all other metrics the wait begins with the sample.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.demand.load.worker import WorkQueue
from stowplan_scheduler.quantity import parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.load.usage_table import Floats, Ints
    from stowplan_autoscaling.cosim.engine.load.workload_load import Group
    from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscaler, MetricSpec, MetricTarget
    from stowplan_autoscaling.demand.load.fleet import Fleet
    from stowplan_autoscaling.demand.load.fleet_rows import Part
    from stowplan_autoscaling.inputs.spec.metrics import MetricSource

    from .pods import PodBook

Amount = Callable[[], float]
"""An amount returns the current demand as a number of pods."""


class Pressure:
    """This class tracks whether the demand on one autoscaled workload exceeds its target capacity."""

    __slots__ = ("_amounts", "cores", "since", "tolerance")

    def __init__(self, amounts: list[Amount], tolerance: float, cores: float | None = None) -> None:
        self._amounts = amounts
        self.tolerance = tolerance
        self.cores = cores
        """This is the target cores per pod, if CPU demand is the only amount to check."""
        self.since: int | None = None
        """The overload began at this time. It is None while there is no overload."""

    @property
    def is_known(self) -> bool:
        """Return whether there is any demand to compare."""
        return bool(self._amounts)

    def look(self, replicas: int, now: int) -> None:
        """Compare the current demand with the target capacity of `replicas`."""
        most = max((amount() for amount in self._amounts), default=0.0)
        self.note(now, is_asked=most > replicas * (1 + self.tolerance))

    def note(self, now: int, *, is_asked: bool) -> None:
        """Record whether the demand now exceeds the target capacity."""
        if not is_asked:
            self.since = None
        elif self.since is None:
            self.since = now


class CpuPressures:
    """This class checks, in one comparison, all workloads that have a single service and scale only on CPU."""

    def __init__(self, fleet: Fleet, book: PodBook, members: list[tuple[int, int, Pressure]]) -> None:
        """Each of `members` holds a service's number in the fleet, its workload's number and its pressure."""
        self._fleet = fleet
        self._book = book
        self._pressures = {number: pressure for number, _, pressure in members}
        # The arrays are indexed by service. Services that are not members have infinite capacity.
        self._workload = np.zeros(len(fleet), np.int64)
        self._cores, self._factor = np.full(len(fleet), np.inf), np.ones(len(fleet))
        self._is_asked = np.zeros(len(fleet), np.bool_)
        for number, workload, pressure in members:
            self._workload[number] = workload
            self._cores[number] = np.inf if pressure.cores is None else pressure.cores
            self._factor[number], self._is_asked[number] = 1 + pressure.tolerance, pressure.since is not None

    def look(self, part: Part, now: int) -> None:
        """Compare the current demand of these services with their target capacity."""
        numbers = part.numbers
        meant_for = self._book.replicas[self._workload[numbers]] * self._factor[numbers]
        is_asked = self._fleet.wanted_by[numbers] / self._cores[numbers] > meant_for
        changed = numbers[is_asked != self._is_asked[numbers]]
        for number in changed.tolist():
            asked = self._is_asked[number] = not self._is_asked[number]
            self._pressures[number].note(now, is_asked=asked)

    def ties(self, wanted: Floats) -> Ints:
        """Return the load updates at which rounding decides whether a demand exceeds its target capacity."""
        capacity = self._book.replicas[self._workload] * self._factor
        return np.flatnonzero((np.abs(wanted / self._cores - capacity) < 1e-7 * capacity).any(axis=1))

    def looked(self, times: list[int], wanted: Floats) -> None:
        """Compare demand and target capacity at many load updates. `wanted` has the cores by update and service."""
        is_asked = wanted / self._cores > self._book.replicas[self._workload] * self._factor
        for row, number in np.argwhere(is_asked != np.vstack([self._is_asked, is_asked[:-1]])).tolist():
            self._pressures[number].note(times[row], is_asked=is_asked.item(row, number))
        self._is_asked = is_asked[-1]


def pressure_of(
    hpa: HorizontalPodAutoscaler,
    group: Group | None,
    sources: tuple[MetricSource, ...],
    request: float,
    tolerance: float,
) -> Pressure:
    """Return the pressure on the target of an HPA. `request` is the cores that one of its pods requests."""
    if group is None:
        return Pressure([], tolerance)
    amounts = [(metric, _amount(metric, group, sources, request)) for metric in hpa.spec.metrics]
    # Metrics whose demand is unknown, such as memory beside cpu, are ignored.
    known = [(metric, amount) for metric, amount in amounts if amount is not None]
    cores = _cores(known[0][0], request) if group.service and len(known) == 1 else None
    return Pressure([amount for _, amount in known], tolerance, cores)


def _cores(metric: MetricSpec, request: float) -> float | None:
    """Return the target cores per pod of a cpu metric, or None for other metrics."""
    if metric.resource is None or metric.resource.name != "cpu":
        return None
    target = metric.resource.target
    each = request * (target.average_utilization or 0) / 100 if target.average_value is None else _per_pod(target)
    return each or None


def _amount(metric: MetricSpec, group: Group, sources: tuple[MetricSource, ...], request: float) -> Amount | None:
    if metric.resource is not None:
        cores = _cores(metric, request)
        return None if cores is None else lambda: group.wanted / cores
    found = metric.pods or metric.external or metric.object
    if found is None:
        return None
    each = _per_pod(found.target)
    models = {entry.demand.name: entry.model for entry in group.entries}
    named = (one for one in sources if one.name == found.metric.name and one.type == metric.type)
    source = next((one for one in named if one.demand in models), None)
    if source is None or not each:
        return None
    model = models[source.demand]
    if source.value == "Rate":
        return lambda: model.load.at(model.now) / each
    if source.value == "QueueLength" and isinstance(model, WorkQueue):
        return lambda: model.length / each
    return None


def _per_pod(target: MetricTarget) -> float:
    return 0.0 if target.average_value is None else parse_quantity(target.average_value) / 1e9
