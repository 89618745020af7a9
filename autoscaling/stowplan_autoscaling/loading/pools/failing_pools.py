"""Find the node groups whose scale-ups fail in the real cluster, so that no run counts on a new node of them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_STATUS
from stowplan_autoscaling.loading.changed_fields import workload_of
from stowplan_autoscaling.loading.checks.pool_use import pod_of, problem_of
from stowplan_autoscaling.loading.owners import at, owner_of, template_of
from stowplan_autoscaling.loading.recording import NODES
from stowplan_autoscaling.spec.gaps import new_gap
from stowplan_autoscaling.spec.node_pools import StockOut

from .autoscaler_flags import running_flags
from .autoscaler_groups import dumped_groups, failing_groups

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.cluster_settings import ClusterSettings
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.loading.manifests import Manifest
    from stowplan_autoscaling.spec.recording import Gap
    from stowplan_autoscaling.supply.pools import Pool


def failing_pools(dumped: Sequence[Manifest], settings: ClusterSettings, pools: Sequence[Pool]) -> list[Pool]:
    """Return the pools of the groups that the Cluster Autoscaler's status shows as unable to scale up."""
    failing = failing_groups(settings.data(AUTOSCALER_STATUS).get("status", ""))
    if not failing:
        return []
    groups = dumped_groups(dumped, settings, running_flags(dumped))
    names = {group.pool.name for group in groups if group.ids and failing.issuperset(group.ids)}
    return [pool for pool in pools if pool.name in names]


def failing_pool_gaps(failing: Sequence[Pool], objects: Sequence[Manifest]) -> Iterator[Gap]:
    """Yield a gap for each of these pools, with the workloads that it could take. It blocks only a lack of nodes."""
    owners = [found for found in objects if failing and template_of(found) and not owner_of(found)]
    pods = {
        workload_of(owner): pod_of(at(template_of(owner), "metadata"), at(template_of(owner), "spec"))
        for owner in owners
        if owner.kind != "DaemonSet"
    }
    for pool in failing:
        if workloads := sorted(name for name, pod in pods.items() if not problem_of(pod, pool)):
            reason = f"the scale-ups of node group {pool.name} fail, as the Cluster Autoscaler's status shows"
            yield new_gap("scale-up-fails", reason, workloads=workloads)


def held_pools(loaded: LoadedSimulation) -> frozenset[str]:
    """Return the failing pools in which a run launches no node. A history that gained nodes may need them."""
    recorded = loaded.recording.columns.get(NODES) if loaded.recording and loaded.spec.drill is None else None
    has_grown = recorded is not None and bool((np.diff(recorded) > 0).any())
    return frozenset() if has_grown else loaded.failing_pools


def stock_outs_of(loaded: LoadedSimulation) -> tuple[StockOut, ...]:
    """Return when and where a run launches nothing, because of its faults or of the real cluster."""
    held = (StockOut.model_construct(at=-loaded.spec.settle, pool=name) for name in sorted(held_pools(loaded)))
    return (*loaded.spec.stock_outs, *held)
