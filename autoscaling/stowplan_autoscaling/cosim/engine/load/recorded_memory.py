"""This module makes the working set of the mean pod follow `usage.memorySeries` and `usage.memoryPerCore`."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.demand.load.fleet import Fleet
from stowplan_autoscaling.demand.load.series import Floats, Series, constant
from stowplan_autoscaling.demand.load.service import Service

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.demand.loads import Load

    from .workload_load import Entry


class RecordedMemory:
    """This class updates the services whose memory changes with time or with their load."""

    def __init__(self, entries: Mapping[str, Entry], loads: Mapping[str, Load]) -> None:
        self._followers = []
        self._sharers = []
        self._curves: dict[str, Series] = {}
        for name, entry in entries.items():
            usage, curve = entry.demand.usage, loads[name].memory
            if usage is None or not isinstance(entry.model, Service):
                continue
            if usage.memory_per_core:
                self._sharers.append((entry.model, curve or constant(usage.memory), usage.memory_per_core))
            elif curve is not None:
                self._followers.append((entry.model, curve))
                self._curves[str(entry.demand.target)] = curve
        self._due = -math.inf if self._followers else math.inf
        self._base_due = math.inf

    @property
    def next_change(self) -> float:
        """Return the next time, in seconds, at which a working set may change while pods and loads stay the same."""
        return min(self._due, self._base_due)

    def after_restart(self, workload: str, duration: float) -> float | None:
        """Return the memory of a restarted pod, which is the least that was recorded; None without such a series."""
        curve = self._curves.get(workload)
        return None if curve is None else float(curve.values(np.linspace(0, duration, 1440)).min())

    def ahead(self, fleet: Fleet, seconds: Floats) -> Floats:
        """Return what `update` will set while the pods stay, by time and service."""
        found = np.tile([float(model.memory) for model in fleet.models], (len(seconds), 1))
        for service, curve, per_core in self._sharers:
            shared = per_core * service.load.values(seconds) / len(service.pods)
            found[:, service.number] = curve.values(seconds) + shared
        for service, curve in self._followers:
            found[:, service.number] = curve.values(seconds)
        return found

    def update(self, seconds: float) -> None:
        """Set the working sets before a full load update, which carries the new values to the nodes."""
        self._base_due = math.inf
        for service, curve, per_core in self._sharers:
            # Pods whose container was killed count too: one OOM kill must not push all others over the limit.
            pods = len(service.pods) or math.inf
            service.fleet.set_memory(service.number, curve.at(seconds) + per_core * service.load.at(seconds) / pods)
            self._base_due = min(self._base_due, _next_change(curve, seconds))
        if seconds >= self._due:
            for service, curve in self._followers:
                service.fleet.set_memory(service.number, curve.at(seconds))
            self._due = min(_next_change(curve, seconds) for _, curve in self._followers)


def _next_change(curve: Series, seconds: float) -> float:
    """Return when a curve next changes its value. On a slope that is now."""
    following = curve.next_change(seconds)
    is_flat = math.isinf(following) or curve.at((seconds + following) / 2) == curve.at(seconds)
    return following if is_flat else seconds
