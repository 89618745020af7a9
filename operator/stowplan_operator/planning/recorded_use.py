"""Look up a workload's recorded replicas and memory, for the few changes whose base differs from the cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History, Signal
from stowplan_autoscaling.questions.fitting.pod_names import with_owners
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners
from stowplan_autoscaling.questions.fitting.workloads import by_container, recorded_replicas

if TYPE_CHECKING:
    from .sources import Sources


class RecordedUse:
    """The window and the two weeks of a cluster, read when first needed. Raises InputError, PrometheusError."""

    def __init__(self, sources: Sources, objects: Sequence[Object]) -> None:
        self._sources, self._objects = sources, objects
        self._read: dict[tuple[str, ...], list[tuple[History, Owners]]] = {}

    def has_reached(self, workload: Key, replicas: int, present: int) -> bool:
        """Return whether a workload has had a number of replicas, or more if that is above the `present` one."""
        for history, owners in self._histories(workload.namespace):
            counts = recorded_replicas(history, owners).get(workload.simulated, np.zeros(0))
            # The count is also zero before a workload was created.
            counts = counts[np.logical_or.accumulate(counts > 0)]
            if (counts >= replicas if replicas > present else counts == replicas).any():
                return True
        return False

    def highest_memory(self, workload: Key, container: str) -> float:
        """Return the largest working set of a container in bytes, or 0 if none is recorded."""
        highest = 0.0
        for history, owners in self._histories(workload.namespace):
            memory = owners.grouped([*history.of(Signal.LARGEST_MEMORY), *history.of(Signal.PEAK_MEMORY)])
            for series in by_container(memory.get(workload.simulated, ())).get(container, ()):
                highest = max(highest, float(series.values.max(initial=0.0)))
        return highest

    def _histories(self, namespace: str) -> list[tuple[History, Owners]]:
        # A recording is read whole.
        namespaces = () if self._sources.recording else (namespace,)
        if namespaces not in self._read:
            window = self._sources.read_history(objects=self._objects, namespaces=namespaces)
            weeks = self._sources.read_weeks(window)
            found = filter(None, (window, weeks.series if weeks else None))
            owned = (with_owners(self._objects, history) for history in found)
            self._read[namespaces] = [(history, Owners(self._objects, history)) for history in owned]
        return self._read[namespaces]
