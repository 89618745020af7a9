"""Decide whether a change may free nodes, which the node autoscaler must remove before a fault shows its effect."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.keys import SERVICES
from stowplan_scheduler.resources import pod_requests

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import NodeShare

SCALE_DOWN_FOR: Final = "20m"
"""With the defaults, an HPA waits 5 min before it scales down, and the Cluster Autoscaler another 10."""
_LESS: Final = 0.95
"""A change may free nodes if the requests of all pods fall below this share."""


def has_node_autoscaler(loaded: LoadedSimulation) -> bool:
    """Return whether anything removes nodes."""
    return loaded.spec.supply.karpenter is not None or loaded.spec.supply.cluster_autoscaler is not None


def plainly_frees_nodes(before: LoadedSimulation, after: LoadedSimulation) -> bool:
    """Return whether the objects alone show lower requests, or other rules for scaling down."""
    has_other_pools = [pool.spec for pool in after.pools] != [pool.spec for pool in before.pools]
    if has_other_pools or after.spec.supply != before.spec.supply:
        return True
    old, new = _requests(before), _requests(after)
    return any(new[resource] < _LESS * old[resource] for resource in ("cpu", "memory"))


def holds_less(before: Sequence[NodeShare], after: Sequence[NodeShare]) -> bool:
    """Return whether a settled cluster has lower requests than another."""
    has_less_cpu = sum(node.cpu for node in after) < _LESS * sum(node.cpu for node in before)
    return has_less_cpu or sum(node.memory for node in after) < _LESS * sum(node.memory for node in before)


def _requests(loaded: LoadedSimulation) -> Counter[str]:
    total: Counter[str] = Counter()
    for workload in loaded.of(*SERVICES):
        pod = pod_of({}, workload.pod_spec)
        for resource, amount in pod_requests(pod, use_status=False, pod_level=True).items():
            total[resource] += workload.replicas * amount
    return total
