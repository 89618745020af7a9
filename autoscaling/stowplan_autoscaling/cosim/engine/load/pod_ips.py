"""This module models a limited pool of pod IP addresses: a sandbox takes one, and an ended pod releases it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.cluster.pods import RUNNING
from stowplan_autoscaling.demand.load.ceilings import PodIps

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook, PodLife
    from stowplan_autoscaling.cosim.engine.world import World


class Addresses:
    """This class tracks the pod IP addresses of a cluster. Pods on the host network need none."""

    def __init__(self, world: World, book: PodBook, count: int) -> None:
        self._server = world.server
        self._pool = PodIps(addresses=count)
        self._taken: dict[str, None] = {}
        book.listeners.append(self._pod_changed)

    def take(self, key: str) -> bool:
        """Assign an address to a pod, or return False if none is left. A pod that has one keeps it."""
        pod: ClusterPod | None = self._server.find("Pod", key)
        if pod is None or pod.spec.host_network or key in self._taken:
            return True
        if not self._pool.admits(len(self._taken)):
            return False
        self._taken[key] = None
        return True

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if new is None or new.is_terminal:
            self._taken.pop(life.key, None)
        elif old is None and new.status.phase == RUNNING and not new.spec.host_network:
            # A running pod from a cluster dump already has its address.
            self._taken[life.key] = None
