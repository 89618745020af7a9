"""Which pods a node group is offered in a scale-up, and how a pool spreads its new nodes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager

from stowplan_autoscaling.supply.cluster_autoscaler.equivalence import PodGroup
from stowplan_autoscaling.supply.cluster_autoscaler.expanders import Option
from stowplan_autoscaling.supply.cluster_autoscaler.hinting import HintingSimulator
from stowplan_autoscaling.supply.cluster_autoscaler.node_groups import GroupTable, NodeGroup
from stowplan_autoscaling.supply.cluster_autoscaler.quotas import QuotaTracker
from stowplan_autoscaling.supply.cluster_autoscaler.scale_up import Fitting, Round, ScaleUpOrchestrator
from stowplan_autoscaling.supply.cluster_autoscaler.similar_groups import ScaleUpInfo
from stowplan_autoscaling.supply.cluster_autoscaler.templates import TemplateNode
from stowplan_scheduler.framework.pod_info import PodInfo

from .guard import needs_of
from .pool import PoolState


class PoolOrchestrator(ScaleUpOrchestrator):
    """The scale-ups of pools, and of the groups of a real Cluster Autoscaler, which knows no profiles."""

    pools: Mapping[str, PoolState]
    """The keys are the ids of groups."""

    def _fitting(self, pods: Sequence[PodGroup], group: NodeGroup, template: TemplateNode) -> list[PodGroup]:
        """Return the pods that a new node would take, with only one of those for which a stopped pool tries again."""
        if group.id not in self.pools:
            with self._without_profiles():
                return super()._fitting(pods, group, template)
        fitting, retried = super()._fitting(pods, group, template), self.pools[group.id].guard.retried
        stopped = [alike for alike in fitting if retried and needs_of(alike.sample) in retried]
        if not stopped:
            return fitting
        return [PodGroup([stopped[0].sample]), *(alike for alike in fitting if alike not in stopped)]

    def _option(self, this: Round, group: NodeGroup, fitting: Fitting) -> Option | None:
        """Return a group's offer. The real Cluster Autoscaler makes none for a pod that seems to have room."""
        profiled = [pod for alike in fitting[group.id] if self._snapshot.profile_of(alike.sample) for pod in alike.pods]
        if group.id in self.pools or not profiled:
            return super()._option(this, group, fitting)
        with self._without_profiles():
            placed = self._with_room(profiled)
            left = [PodGroup([pod for pod in alike.pods if pod.uid not in placed]) for alike in fitting[group.id]]
            return super()._option(this, group, {**fitting, group.id: [alike for alike in left if alike.pods]})

    def _with_room(self, pods: Sequence[PodInfo]) -> set[str]:
        self._snapshot.fork()
        try:
            return set(HintingSimulator().try_schedule(self._snapshot, pods))
        finally:
            self._snapshot.revert()

    @contextmanager
    def _without_profiles(self) -> Iterator[None]:
        profile_of = self._snapshot.profile_of
        self._snapshot.profile_of = lambda _: None
        try:
            yield
        finally:
            self._snapshot.profile_of = profile_of

    def _similar(self, this: Round, group: NodeGroup, fitting: Fitting) -> list[NodeGroup]:
        """Return the other zones that suit the pods, for a pool in mode Kwok."""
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
