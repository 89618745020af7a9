"""The Cluster Autoscaler's snapshot of a few nodes."""

from __future__ import annotations

from collections.abc import Iterable

from stowplan_autoscaling.supply.cluster_autoscaler.filters import filter_profile
from stowplan_autoscaling.supply.cluster_autoscaler.snapshot import ClusterSnapshot
from stowplan_scheduler.cache.node_info import NodeInfo
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.framework.pod_info import PodInfo, PodInterner
from stowplan_scheduler.objects import Node

INTERNER = PodInterner()


def new_snapshot(nodes: Iterable[Node] = ()) -> ClusterSnapshot:
    stores = Stores()
    snapshot = ClusterSnapshot(filter_profile(None, stores), stores)
    for node in nodes:
        snapshot.add(node_info(node))
    return snapshot


def node_info(node: Node, pods: Iterable[PodInfo] = ()) -> NodeInfo:
    info = NodeInfo()
    info.set_node(node)
    for pod in pods:
        info.add_pod(pod)
    return info
