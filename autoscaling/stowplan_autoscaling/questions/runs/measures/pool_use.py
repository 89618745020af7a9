"""Measure what each node pool cost in a run, and what its workloads requested."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import ReportPart
from stowplan_autoscaling.inputs.keys import runs_on_every_node

from .footprints import Footprint
from .run_tables import Floats, number, read_rows

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import RunReport
    from stowplan_autoscaling.supply.pools import Pool


class PoolUse(ReportPart, frozen=True, kw_only=True):
    """The nodes of one pool and capacity type, as means over time. Requests are without those of DaemonSets."""

    pool: str
    capacity_type: str
    hourly: float
    cpu: float
    memory: float
    gpus: float
    has_gpus: bool


def pool_uses(
    folder: str, report: RunReport, loaded: LoadedSimulation, footprints: Mapping[str, Footprint]
) -> tuple[PoolUse, ...]:
    """Return the use of each pool that had a node in a complete run."""
    if report.cost is None or not loaded.pools or not (listed := report.cost.total - report.cost.commitments):
        return ()
    end, pools = report.reached, {pool.name: pool for pool in loaded.pools}
    requests = _requests_by_node(folder, end, footprints)
    gpu_nodes = {node.node: node for node in report.gpus}
    totals: dict[tuple[str, str, bool], Floats] = defaultdict(lambda: np.zeros(4))
    columns = "node", "pool", "capacity_type", "price", "launched", "ended"
    for node, pool, capacity_type, price, launched, ended in read_rows(folder, "nodes.csv", *columns):
        if launched and pool in pools:
            share = max((float(ended) if ended else end) - max(float(launched), 0.0), 0.0) / end
            gpus = sum(gpu_nodes[node].requested_seconds.values()) / end if node in gpu_nodes else 0.0
            # Commitments make all nodes cheaper, or more expensive, by the same factor.
            hourly = number(price) * share * report.cost.total / listed
            totals[pool, capacity_type, node in gpu_nodes] += hourly, *requests[node], gpus
    return tuple(
        PoolUse(
            pool=pool,
            capacity_type=capacity_type,
            hourly=rounded(float(hourly)),
            cpu=rounded(max(float(cpu), 0.0)),
            memory=rounded(max(float(memory), 0.0)),
            gpus=rounded(float(gpus)),
            has_gpus=has_gpus,
        )
        for (pool, capacity_type, has_gpus), (hourly, cpu, memory, gpus) in sorted(totals.items())
    )


def is_autoscaled(pool: Pool, loaded: LoadedSimulation) -> bool:
    """Return whether a node autoscaler decides how many nodes a pool has."""
    return loaded.spec.supply.none is None and pool.replicas is None and pool.spec.max != pool.spec.min


def _requests_by_node(folder: str, end: float, footprints: Mapping[str, Footprint]) -> defaultdict[str, Floats]:
    """Return the mean cores and bytes that the pods on each node requested, without DaemonSets."""
    rows: dict[str, list[tuple[float, float, float]]] = defaultdict(list)
    columns = "node", "seconds", "cpu_requested", "memory_requested"
    for node, seconds, cpu, memory in read_rows(folder, "series/nodes.csv", *columns):
        rows[node].append((float(seconds), number(cpu), number(memory)))
    requests: defaultdict[str, Floats] = defaultdict(lambda: np.zeros(2))
    for node, samples in rows.items():
        table = np.array(samples)
        requests[node] = np.diff(np.clip(table[:, 0], 0, end), append=end) @ table[:, 1:] / end
    sizes = {
        name: np.array([footprint.cpu_requested, footprint.memory_requested]) / footprint.pods
        for name, footprint in footprints.items()
        if footprint.pods and runs_on_every_node(name)
    }
    for workload, node, began, ended in read_rows(folder, "pods.csv", "workload", "node", "scheduled", "ended"):
        if node and workload in sizes:
            stay = (float(ended) if ended else end) - max(number(began), 0.0)
            requests[node] -= sizes[workload] * max(stay, 0.0) / end
    return requests
