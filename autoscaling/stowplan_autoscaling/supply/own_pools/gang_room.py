"""The room for a gang on the present nodes, and on those that all pools may still add.

It is never counted too small, so a pool in doubt buys.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from stowplan_autoscaling.supply.cluster_autoscaler.templates import TemplateNode
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.gang_places import MemberKind, member_kind, places_on, requests_of, usable_nodes

from .parts import PoolSnapshot

SPREADING_PLUGINS: Final = frozenset({"PodTopologySpread", "InterPodAffinity"})
_NODE_PLUGINS: Final = frozenset({"NodeAffinity", "TaintToleration"})
"""What these refuse, they refuse for all members of a kind."""


@dataclass(frozen=True, slots=True)
class Growth:
    """How many nodes a group may still get, with those on their way, and what they may be like."""

    nodes: int
    templates: Sequence[TemplateNode]


class GangRoom:
    """The room at one moment. Members of one kind are counted once."""

    def __init__(self, snapshot: PoolSnapshot, growth: Mapping[str, Growth], starting: Collection[str]) -> None:
        """`growth` has the pools by name. It counts the registered nodes whose names are in `starting`."""
        self._snapshot = snapshot
        self._growth = growth
        self._starting = starting
        self._new: dict[MemberKind, tuple[int, set[str]]] = {}
        self._present: dict[tuple[MemberKind, int, str | None], int] = {}

    def too_small_pools(self, pending: Sequence[PodInfo], missing: int) -> set[str]:
        """Return the pools that have too little room, or an empty set if `missing` of these members may be placed."""
        kinds = [member_kind(member) for member in pending]
        samples = dict(zip(kinds, pending, strict=True))
        placeable, too_small = 0, set()
        for kind, count in Counter(kinds).items():
            places, pools = self._new_places(kind, samples[kind])
            if pools and places < count:
                places += self._present_places(kind, samples[kind])
            if pools and places < count:
                placeable += places
                too_small |= pools
            else:
                # Another autoscaler may serve the members that no pool could run.
                placeable += count
        return too_small if placeable < missing else set()

    def _new_places(self, kind: MemberKind, member: PodInfo) -> tuple[int, set[str]]:
        """Return how often a member fits on new nodes, and the pools that could run it."""
        if kind not in self._new:
            places, pools = 0, set()
            for name, growth in self._growth.items():
                most = 0
                for template in growth.templates:
                    (status,) = self._snapshot.check_template([member], template)
                    if status.is_success or status.plugin in SPREADING_PLUGINS:
                        pools.add(name)
                    if status.plugin not in _NODE_PLUGINS:
                        most = max(most, places_on(template.info, template.info.pods, requests_of(member)))
                places += most * growth.nodes
            self._new[kind] = places, pools
        return self._new[kind]

    def _present_places(self, kind: MemberKind, member: PodInfo) -> int:
        """Return how often a member fits on the present nodes, without the pods that stop or that it may evict."""
        snapshot, policy = self._snapshot, member.pod.spec.preemption_policy
        key = (kind, member.priority, policy)
        if key not in self._present:
            places, requests = 0, requests_of(member)
            profile = snapshot.profile_of(member) or snapshot.profile
            table = snapshot.table
            for node in usable_nodes(profile.plan(member, snapshot.cluster), table):
                if node.name not in self._starting:
                    running = (pod for pod in node.pods if not pod.terminating)
                    staying = [pod for pod in running if policy == "Never" or pod.priority >= member.priority]
                    places += places_on(node, staying, requests)
            self._present[key] = places
        return self._present[key]
