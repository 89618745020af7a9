"""Say how often a shorter expireAfter replaces nodes. A replay shows only the first time."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.loading.queries.placeholders import excused_workloads
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.node_pools import duration_of
from stowplan_autoscaling.supply.pools import POOL_LABEL

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.rehearsals.rebuilt import RebuiltCluster
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.supply.pools import Pool

    from .rollout import Releases


def more_frequent_expiry(before: LoadedSimulation, after: Releases, cluster: RebuiltCluster) -> Iterator[StaticFinding]:
    """Yield a side effect for each pool whose nodes expire sooner. `cluster` is at its usual replicas."""
    if after.loaded.spec.supply.karpenter is None:
        return
    today = {pool.name: _expiries_a_month(pool) for pool in before.pools}
    for pool in after.loaded.pools:
        times = _expiries_a_month(pool)
        if times <= today.get(pool.name, times):
            continue
        down = list(_on_one_node(pool, after, cluster))
        message = f"replaces every node of {pool.origin or f'pool {pool.name}'} {_how_often(times)}"
        if today[pool.name]:
            message += f" (today {_how_often(today[pool.name])})"
        if down:
            message += f", and takes {some_of(down, 2)} down each time"
        yield StaticFinding(
            candidate=after.loaded.candidate,
            check="eviction",
            workload=down[0] if down else "",
            message=message,
            title=f"the change {message}",
            fix="run replicas on at least two nodes, or keep a longer expireAfter" if down else "",
            is_downtime=bool(down),
        )


def _expiries_a_month(pool: Pool) -> float:
    lifetime = duration_of(pool.spec.disruption.expire_after)
    return HOURS_PER_MONTH * 60 * MINUTE / lifetime if lifetime else 0.0


def _how_often(times_a_month: float) -> str:
    if round(times_a_month) > 1:
        return f"{times_a_month:,.0f} times a month"
    return f"every {HOURS_PER_MONTH / 24 / times_a_month:,.0f} days"


def _on_one_node(pool: Pool, releases: Releases, cluster: RebuiltCluster) -> Iterator[str]:
    """Yield the workloads that have all their pods on a single node of the pool."""
    for name in sorted(releases.usual.keys() - excused_workloads(releases.loaded)):
        if [node.metadata.labels.get(POOL_LABEL) for node in cluster.nodes_of(name)] == [pool.name]:
            yield name
