"""Read from a snapshot for how long nothing has happened on each node."""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_scheduler.timestamps import parse_time

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_UNNEEDED: Final = "DeletionCandidateOfClusterAutoscaler"
"""The value of this taint is the Unix time at which the Cluster Autoscaler found the node unneeded."""


class NodeAges:
    """The ages of a snapshot whose run begins, with its settling, at the time of the snapshot."""

    def __init__(self, snapshot: LoadedSimulation) -> None:
        self._now = snapshot.spec.start - snapshot.spec.settle
        self._events: dict[str, list[int]] = defaultdict(list)
        self._claimed: set[str] = set()
        """Karpenter has noted when a pod last came to these nodes, or left them."""
        self._unneeded: dict[str, int] = {}
        for node in snapshot.of("Node"):
            self._note(node.name, at(node.value, "metadata").get("creationTimestamp"))
            for taint in entries(at(node.value, "spec"), "taints"):
                if taint.get("key") == _UNNEEDED and str(taint.get("value")).isdecimal():
                    self._unneeded[node.name] = int(taint["value"]) * SECOND
        for pod in snapshot.of("Pod"):
            began = at(pod.value, "status").get("startTime") or at(pod.value, "metadata").get("creationTimestamp")
            self._note(str(at(pod.value, "spec").get("nodeName")), began)
        for claim in snapshot.pool_objects:
            status = at(claim.value, "status")
            if claim.kind == "NodeClaim" and status.get("lastPodEventTime"):
                self._claimed.add(str(status.get("nodeName")))
                self._note(str(status.get("nodeName")), status["lastPodEventTime"])

    def _note(self, node: str, timestamp: object) -> None:
        with suppress(ValueError):
            self._events[node].append(parse_time(str(timestamp)))

    def calm_seconds(self, node: str) -> float:
        """Return the time since the node was created, or a pod is known to have come or gone."""
        return self._since(max(self._events[node], default=self._now))

    def spare_seconds(self, node: str, *, is_empty: bool) -> float:
        """Return for how long the autoscaler's own marks show the node as not needed, or 0 if they do not."""
        if is_empty and node in self._claimed:
            return self.calm_seconds(node)
        return self._since(self._unneeded.get(node, self._now))

    def _since(self, moment: int) -> float:
        return float(max(self._now - moment, 0) // SECOND)
