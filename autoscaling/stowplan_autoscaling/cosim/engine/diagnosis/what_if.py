"""This module keeps a private copy of the cluster, in which nodes can be removed to see where their pods would go.

The scheduler core's filters decide, through the snapshot that the Cluster Autoscaler uses for the same question.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.observers.node_pools import state_of
from stowplan_autoscaling.cosim.engine.observers.pods import READY, STARTING
from stowplan_autoscaling.supply.cluster_autoscaler.filters import filter_profile
from stowplan_autoscaling.supply.cluster_autoscaler.pending import without_node
from stowplan_autoscaling.supply.cluster_autoscaler.snapshot import ClusterSnapshot
from stowplan_scheduler.cache.node_info import NodeInfo
from stowplan_scheduler.framework.diagnosis import SchedulingError
from stowplan_scheduler.framework.pod_info import PodInfo, PodInterner

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_scheduler.framework.cluster import Stores
    from stowplan_scheduler.objects import Node


class WhatIf:
    """This class copies the ready nodes and their running pods. `movable`, by node, omits DaemonSet and static pods."""

    def __init__(self, world: World, book: PodBook, stores: Stores) -> None:
        self._book = book
        self.interner = PodInterner(stores.kubernetes)
        self.snapshot = ClusterSnapshot(filter_profile(None, stores), stores)
        self.nodes: dict[str, Node] = {
            name: node for name, node in sorted(world.server.all("Node").items()) if state_of(node) != "NotReady"
        }
        self.movable: dict[str, list[PodInfo]] = {name: [] for name in self.nodes}
        infos = {name: empty_node(node) for name, node in self.nodes.items()}
        pods = world.server.all("Pod")
        for key, life in book.lives.items():
            if life.node in infos and life.state in {READY, STARTING}:
                pod = self.interner.info(pods[key])
                infos[life.node].add_pod(pod)
                if not life.is_own:
                    self.movable[life.node].append(pod)
        for info in infos.values():
            self.snapshot.add(info)

    def info(self, node: str) -> NodeInfo:
        """Return a node that has not been removed, with its current pods."""
        found = self.snapshot.get(node)
        assert found is not None
        return found

    def owner(self, pod: PodInfo) -> str:
        """Return the name that findings give the pod's workload, or the pod itself if it has none."""
        workload = self._book.lives[pod.key].workload
        return f"Pod {pod.key}" if workload is None else workload.name

    def is_movable(self, pod: PodInfo) -> bool:
        """Return whether the pod needs another node when its own is removed."""
        return not self._book.lives[pod.key].is_own

    @contextmanager
    def trial(self) -> Iterator[ClusterSnapshot]:
        """Yield the snapshot, and revert all changes to it when the block ends."""
        self.snapshot.fork()
        try:
            yield self.snapshot
        finally:
            self.snapshot.revert()

    def unbound(self, pods: Sequence[PodInfo]) -> list[PodInfo]:
        """Return the pods without their nodes, ready to be rescheduled: higher priorities first, then larger pods."""
        ordered = sorted(pods, key=lambda pod: (-pod.priority, -pod.shape.fit.milli_cpu, -pod.shape.fit.memory))
        return [without_node(self.interner, pod) for pod in ordered]

    def objections(self, pod: PodInfo) -> dict[str, str]:
        """Map each filter plugin to the first schedulable node on which it is the first plugin to reject the pod."""
        try:
            search, outcome = self.snapshot.search(pod)
        except SchedulingError:
            return {}
        table, found = self.snapshot.table, dict[str, str]()
        if outcome.status.is_success:
            rows = np.flatnonzero(~table.unschedulable)
            verdicts, firsts = np.unique(search.verdicts(rows), return_index=True)
            for verdict, first in zip(verdicts.tolist(), firsts.tolist(), strict=True):
                if verdict:
                    found.setdefault(self.snapshot.profile.status(verdict).plugin, table.infos[rows[first]].name)
        return found


def empty_node(node: Node, *, cordoned: bool = False) -> NodeInfo:
    """Return a NodeInfo for the node without any pods."""
    info = NodeInfo()
    info.set_node(replace(node, spec=replace(node.spec, unschedulable=True)) if cordoned else node)
    return info


def fullness(info: NodeInfo) -> float:
    """Return the larger of the requested shares of CPU and of memory."""
    has, used = info.allocatable, info.requested
    return max(used.milli_cpu / max(has.milli_cpu, 1), used.memory / max(has.memory, 1))
