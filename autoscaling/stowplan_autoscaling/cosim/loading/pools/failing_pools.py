"""Carry the faults of a real cluster's pools and node autoscaler into a run, so that it counts on no new node there."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.demand.recording import NODES
from stowplan_autoscaling.cosim.loading.dumps.taken_at import snapshot_seconds
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.inputs.spec.gaps import caused_by, new_gap
from stowplan_autoscaling.inputs.spec.node_pools import StockOut

from .supply_faults import SupplyFault, supply_faults

if TYPE_CHECKING:
    from numpy.typing import NDArray

    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest, Manifests
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.supply.pools import Pool

_DATED: Final = ("Node", "ConfigMap")
"""A node's heartbeat or a snapshot's own ConfigMap says when it was taken."""


def faults_among(manifests: Manifests, objects: Sequence[Manifest], pools: Sequence[Pool]) -> tuple[SupplyFault, ...]:
    """Return the real cluster's faults that stop some of these pools. `objects` are without a candidate's changes.

    No run can tell whether a change repairs a pool or an autoscaler, so both sides have the same faults.
    """
    now = snapshot_seconds([found.value for found in (*objects, *manifests.unknown) if found.kind in _DATED])
    dumped = [*objects, *map(manifests.pool_objects.before, manifests.pool_objects.all)]
    names = {pool.name for pool in pools}
    faults = supply_faults(dumped, manifests.settings, now)
    return tuple(fault._replace(pools=fault.pools & names) for fault in faults if fault.pools & names)


def failing_pool_gaps(
    faults: Sequence[SupplyFault], pools: Sequence[Pool], objects: Sequence[Manifest]
) -> Iterator[Gap]:
    """Yield a gap for each fault, with the workloads that its pools could take. It blocks only a lack of nodes."""
    owners = [found for found in objects if faults and found.template and not found.owner]
    pods = {
        workload_of(owner): pod_of(at(owner.template, "metadata"), owner.pod_spec)
        for owner in owners
        if owner.kind != "DaemonSet"
    }
    for fault in faults:
        failing = [pool for pool in pools if pool.name in fault.pools]
        workloads = sorted(name for name, pod in pods.items() if not all(problem_of(pod, pool) for pool in failing))
        if workloads:
            gap = new_gap("scale-up-fails", fault.clause, remedy=fault.remedy, workloads=workloads)
            yield caused_by(fault.subject, gap)


def held_pools(loaded: LoadedSimulation) -> frozenset[str]:
    """Return the failing pools in which a run launches no node. A history that gained nodes may need them."""
    return frozenset() if (_recorded_node_changes(loaded) > 0).any() else loaded.failing_pools


def is_autoscaler_stopped(loaded: LoadedSimulation) -> bool:
    """Return whether a run removes no node, as the real autoscaler does nothing and the history shows no change."""
    stopped = {name for fault in loaded.supply_faults if fault.stops_autoscaler for name in fault.pools}
    if not stopped or any(pool.given and pool.name not in stopped for pool in loaded.pools):
        return False
    return not _recorded_node_changes(loaded).any()


def _recorded_node_changes(loaded: LoadedSimulation) -> NDArray[np.float64]:
    """Return by how much the number of nodes changed at each step of the history that a run replays."""
    recorded = loaded.recording.columns.get(NODES) if loaded.recording and loaded.spec.drill is None else None
    return np.zeros(0) if recorded is None else np.nan_to_num(np.diff(recorded))


def stock_outs_of(loaded: LoadedSimulation) -> tuple[StockOut, ...]:
    """Return when and where a run launches nothing, because of its faults or of the real cluster."""
    held = (StockOut.model_construct(at=-loaded.spec.settle, pool=name) for name in sorted(held_pools(loaded)))
    return (*loaded.spec.stock_outs, *held)
