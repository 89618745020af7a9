"""The parts of the Cluster Autoscaler's engine that behave differently for a pool."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.supply.cluster_autoscaler.node_groups import GroupTable, NodeGroup
from stowplan_autoscaling.supply.cluster_autoscaler.observation import Observation, ObservedNode, ObservedPod
from stowplan_autoscaling.supply.cluster_autoscaler.pending import PendingPods
from stowplan_autoscaling.supply.cluster_autoscaler.pods import is_recreatable
from stowplan_autoscaling.supply.cluster_autoscaler.quotas import QuotaTracker
from stowplan_autoscaling.supply.cluster_autoscaler.scale_up import Fitting, Round, ScaleUpOrchestrator
from stowplan_autoscaling.supply.cluster_autoscaler.similar_groups import ScaleUpInfo
from stowplan_autoscaling.supply.cluster_autoscaler.snapshot import ClusterSnapshot, NodeFilter
from stowplan_autoscaling.supply.cluster_autoscaler.templates import TemplateNode, TemplateProvider
from stowplan_scheduler.cache.node_info import NodeInfo
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.framework.status import Status, unresolvable

from .models import Model
from .pool import PoolState
from .profiles import PodProfiles

_HELD: Final = unresolvable("the pool's last new nodes did not take such a pod")


class PoolSnapshot(ClusterSnapshot):
    """A snapshot in which the future nodes of a pool refuse the pods that the pool buys nothing for."""

    is_held: Callable[[PodInfo, str], bool] | None = None
    """Return whether a pod must not count on the node of a name."""

    def check(self, pod: PodInfo, name: str) -> Status:
        """Return whether a pod fits on a node, or else the first objection."""
        if self.is_held is not None and self.is_held(pod, name):
            return _HELD
        return super().check(pod, name)

    def schedule_anywhere(self, pod: PodInfo, acceptable: NodeFilter | None = None) -> str | None:
        """Put a pod on a node where it fits, and return the node's name."""
        is_held = self.is_held
        if is_held is not None and acceptable is None:
            acceptable = NodeFilter(lambda name: not is_held(pod, name))
        return super().schedule_anywhere(pod, acceptable)

    def check_template(self, pods: Iterable[PodInfo], template: TemplateNode) -> list[Status]:
        """Return whether each pod would fit on a new node."""
        self.fork()
        try:
            self.add(template.copy())
            return [ClusterSnapshot.check(self, pod, template.name) for pod in pods]
        finally:
            self.revert()

    def check_emptied(self, pod: PodInfo, name: str) -> Status:
        """Return whether a pod would fit on a node that had only its static and DaemonSet pods."""
        info: NodeInfo = self._infos[name]
        self.fork()
        try:
            for other in list(filter(is_recreatable, info.pods)):
                self.remove_pod(other, name)
            return super().check(pod, name)
        finally:
            self.revert()


class PoolTemplates(TemplateProvider):
    """The templates of a pool's groups come from its models. Other groups copy one of their nodes."""

    pools: Mapping[str, PoolState]
    """The keys are the ids of groups."""

    def process(
        self, observation: Observation, nodes: Iterable[ObservedNode], groups: Mapping[str, NodeGroup], now: int
    ) -> dict[str, TemplateNode]:
        """Return the templates by the ids of their groups."""
        return super().process(observation, (seen for seen in nodes if seen.group not in self.pools), groups, now)

    def _from_group(self, observation: Observation, group: NodeGroup) -> TemplateNode:
        if group.id not in self.pools:
            return super()._from_group(observation, group)
        return self.from_model(observation, group, self.pools[group.id].models.by_group[group.id])

    def from_model(self, observation: Observation, group: NodeGroup, model: Model) -> TemplateNode:
        """Return the template of a model, with the static and DaemonSet pods of its median example."""
        examples = [_daemons_on(observation, name) for name in model.examples if name in observation.nodes]
        pods = group.template_pods
        if examples:
            pods = tuple(pod.pod for pod in sorted(examples, key=len)[(len(examples) - 1) // 2])
        return super()._from_group(observation, replace(group, template=model.node, template_pods=pods))


def _daemons_on(observation: Observation, name: str) -> list[PodInfo]:
    return [pod.info for pod in observation.pods_on(name) if pod.deleted is None and not is_recreatable(pod.info)]


class PoolPendingPods(PendingPods):
    """A pod that its profile would place nowhere needs no node."""

    profiles: PodProfiles

    def _counts(self, pod: ObservedPod) -> bool:
        return super()._counts(pod) and not self.profiles.needs_no_node(pod.info)


class PoolOrchestrator(ScaleUpOrchestrator):
    """A pool in mode Kwok spreads new nodes over the zones that suit the pods, within the room that they share."""

    pools: Mapping[str, PoolState]
    """The keys are the ids of groups."""

    def _similar(self, this: Round, group: NodeGroup, fitting: Fitting) -> list[NodeGroup]:
        pool = self.pools.get(group.id)
        if pool is None:
            return [other for other in super()._similar(this, group, fitting) if other.id not in self.pools]
        if pool.mode != "Kwok":
            return []
        pods = set(fitting[group.id])
        others = (other for other in pool.groups.purchases if other != group.id)
        return [self._table.groups[other] for other in others if pods.issubset(fitting.get(other, ()))]

    def _balanced(
        self, this: Round, group: NodeGroup, count: int, fitting: Fitting, tracker: QuotaTracker
    ) -> list[ScaleUpInfo]:
        if group.id not in self.pools:
            return super()._balanced(this, group, count, fitting, tracker)
        room = group.max_size - self._table.target(group.id)
        return spread(self._table, [group, *self._similar(this, group, fitting)], min(count, room))


def spread(table: GroupTable, groups: Iterable[NodeGroup], count: int) -> list[ScaleUpInfo]:
    """Give each new node to the group with the fewest, and to the first of several."""
    shares = [ScaleUpInfo(group, table.target(group.id), table.target(group.id), group.max_size) for group in groups]
    for _ in range(count):
        min(shares, key=lambda share: (share.new_size, share.group.id)).new_size += 1
    return [share for share in shares if share.increase]
