"""What keeps a pool's node beyond the Cluster Autoscaler's rules, and where its pods may move."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from stowplan_autoscaling.supply.cluster_autoscaler.observation import Observation, ObservedNode
from stowplan_autoscaling.supply.cluster_autoscaler.snapshot import NodeFilter
from stowplan_autoscaling.supply.cluster_autoscaler.taints import has_taint
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT
from stowplan_autoscaling.supply.pools import KWOK_KEY
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.objects import ObjectMeta

from .peers import is_staying
from .pool import PoolState
from .profiles import PodProfiles

KEPT_BY_PROFILE: Final = "SchedulerProfile"
PROTECTED: Final = "DoNotDisrupt"


def is_protected(meta: ObjectMeta) -> bool:
    """Return whether a pod or node is annotated do-not-disrupt. A duration as value counts as "true"."""
    return meta.annotations.get(DO_NOT_DISRUPT, "false") != "false"


class PoolDrains:
    """The rules for the nodes of `pools`, whose keys are the ids of groups."""

    def __init__(self, observation: Observation, pools: Mapping[str, PoolState], profiles: PodProfiles) -> None:
        self._observation = observation
        self._pools = pools
        self._profiles = profiles
        self._rooms: dict[bool, NodeFilter] = {}
        self._version = -1

    def pool_of_node(self, name: str) -> PoolState | None:
        """Return the pool that has a node."""
        seen = self._observation.nodes.get(name)
        return None if seen is None else self._pools.get(seen.group or "")

    def blocks(self, pod: PodInfo) -> str:
        """Return the reason for which a pod keeps its node, or an empty string."""
        if self.pool_of_node(pod.pod.spec.node_name) is None:
            return ""
        if is_protected(pod.pod.metadata):
            return PROTECTED
        return KEPT_BY_PROFILE if self._profiles.why_kept(pod) else ""

    def why_profiles_keep(self, name: str) -> str:
        """Return why the profile of a pod keeps this node, or an empty string."""
        return next(filter(None, (self._profiles.why_kept(pod.info) for pod in self._observation.pods_on(name))), "")

    def must_stay(self, seen: ObservedNode) -> bool:
        """Return whether an unneeded node stays all the same. The engine overlooks pods of very low priority."""
        name, pool = seen.node.metadata.name, self._pools.get(seen.group or "")
        if pool is None:
            return False
        if name in pool.guard.on_probation or is_protected(seen.node.metadata):
            return True
        return any(self.blocks(pod.info) for pod in self._observation.pods_on(name))

    def room_for(self, name: str) -> NodeFilter | None:
        """Return the nodes on which the pods of this node could really run."""
        if self.pool_of_node(name) is None:
            return None
        nodes = self._observation.nodes
        if self._version != self._observation.version:
            self._rooms, self._version = {}, self._observation.version
        is_fake = self._is_fake(nodes[name])
        if is_fake not in self._rooms:
            usable = (seen for seen in nodes.values() if is_staying(seen) and not seen.node.spec.unschedulable)
            names = {seen.node.metadata.name for seen in usable if is_fake or not self._is_fake(seen)}
            self._rooms[is_fake] = NodeFilter(names.__contains__)
        return self._rooms[is_fake]

    def _is_fake(self, seen: ObservedNode) -> bool:
        pool = self._pools.get(seen.group or "")
        if pool is not None and pool.mode == "Kwok":
            return True
        return KWOK_KEY in seen.node.metadata.annotations or has_taint(seen.node, KWOK_KEY)
