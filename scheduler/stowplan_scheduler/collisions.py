"""Whether pods that were placed without seeing each other can run together. Upstream has no such check."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from stowplan_scheduler.cache.node_info import HostPortInfo, NodeInfo
from stowplan_scheduler.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS

if TYPE_CHECKING:
    from stowplan_scheduler.framework.cluster import Stores
    from stowplan_scheduler.framework.pod_info import PodInfo

    from .scheduler import Scheduler


def exceeded(node: NodeInfo, pod: PodInfo, *, more: int = 0, without: Sequence[PodInfo] = ()) -> list[str]:
    """Return the resources of a pod that its node lacks, with `more` pods like it and `without` some of its pods."""
    wanted, have, requested = pod.shape.fit, node.allocatable, node.requested
    if without:
        requested = requested.clone()
        for each in without:
            requested.sub(each.shape.node_requested)
    names = [PODS] if len(node.pods) + more - len(without) > have.allowed_pod_number else []
    for name in (CPU, MEMORY, EPHEMERAL_STORAGE, *have.scalar):
        if (amount := wanted.get(name)) and requested.get(name) + more * amount > have.get(name):
            names.append(name)
    return names


def collides(pod: PodInfo, others: Iterable[PodInfo], node: NodeInfo, stores: Stores) -> bool:
    """Return whether a node that has room for the pod could not take it after the others."""
    expected = NodeInfo()
    expected.allocatable = node.allocatable
    expected.requested = node.requested.clone()
    expected.pods = list(node.pods)
    for other in others:
        expected.requested.add(other.shape.node_requested)
        expected.pods.append(other)
        if exceeded(expected, pod, more=1) or _excludes(pod, node, other, node, stores):
            return True
    return False


def displaces(bound: PodInfo, assumed: PodInfo, scheduler: Scheduler) -> bool:
    """Return whether a pod that was just bound leaves no room for an assumed one. The cache must have both."""
    taken = scheduler.cache.get_node(bound.pod.spec.node_name)
    node = scheduler.cache.get_node(assumed.pod.spec.node_name)
    if taken is None or node is None:
        return False
    if node is taken and set(exceeded(node, bound)).intersection(exceeded(node, assumed)):
        return True
    return _excludes(assumed, node, bound, taken, scheduler.stores)


def _excludes(pod: PodInfo, node: NodeInfo, other: PodInfo, other_node: NodeInfo, stores: Stores) -> bool:
    """Return whether a host port, or a required anti-affinity of either pod, forbids both to be on these nodes."""
    if node.node is None or other_node.node is None:
        return False
    if pod.shape.host_ports and node is other_node:
        taken = HostPortInfo(other.shape.host_ports)
        if any(taken.conflicts(port.ip, port.protocol, port.port) for port in pod.shape.host_ports):
            return True
    for owner, target in ((pod.shape, other.shape), (other.shape, pod.shape)):
        for term in owner.required_anti_affinity:
            domain = node.node.metadata.labels.get(term.topology_key)
            is_near = domain is not None and domain == other_node.node.metadata.labels.get(term.topology_key)
            if is_near and term.matches(target.namespace, target.labels, stores.namespace_labels(target.namespace)):
                return True
    return False
