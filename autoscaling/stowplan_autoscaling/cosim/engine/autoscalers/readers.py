"""Finds the pods whose resource metrics an autoscaler can ask for. metrics-server measures no others."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.cosim.loading.demand.timeline import HPA
from stowplan_autoscaling.cosim.loading.owners import target_of
from stowplan_autoscaling.inputs.keys import AUTOSCALED
from stowplan_scheduler.objects import LabelSelector
from stowplan_scheduler.selectors import EVERYTHING, LabelQuery, SelectorError

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest


class Readers:
    """This class holds the selectors of all HPA and ScaledObject targets, which may match other workloads' pods."""

    def __init__(self, simulation: LoadedSimulation) -> None:
        self._has_traces = any(each.trace is not None for each in simulation.spec.demand)
        """A trace can create autoscalers and change labels, so any pod may be read."""
        targets = {each.described: each for each in simulation.of(*AUTOSCALED)}
        edited = [each for _, each in simulation.timeline.edits if each.kind == HPA]
        self._queries: dict[str, list[LabelQuery]] = {}
        for each in (*simulation.of(HPA, "ScaledObject"), *edited):
            self._queries.setdefault(each.namespace, []).append(_query(targets.get(target_of(each))))

    def may_read(self, pod: ClusterPod) -> bool:
        """Return whether an autoscaler may ask for the pod's metrics at any time of the run."""
        meta = pod.metadata
        return self._has_traces or any(each.matches(meta.labels) for each in self._queries.get(meta.namespace, ()))


def _query(target: Manifest | None) -> LabelQuery:
    """Return the selector of a target, or one that matches every pod if it is not known."""
    selector = None if target is None else target.selector
    try:
        return LabelQuery.of(msgspec.convert(selector, LabelSelector))
    except (SelectorError, msgspec.ValidationError):
        return EVERYTHING
