"""Find the pods that come after the start and use so much more memory than they request that a full node runs out.

The rule on neighbours sees only the pods that are on a node at the start.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final

from stowplan_autoscaling.cosim.loading.queries.amounts import MEMORY, PODS, amounts_of
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.inputs.keys import runs_on_every_node
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.judge.today.recorded_usage import RecordedUsage

_CROWDING: Final = 2
"""A node is taken to get up to this many times its even share of a workload's pods. The value is chosen."""


def overcommitting_workloads(cluster: RecordedCluster) -> Iterator[str]:
    """Yield those workloads, if the others fill the rest of their smallest node at their mean ratio of usage."""
    placement, usage = cluster.placement, RecordedUsage(cluster)
    per_pod = {}
    for name, requested in cluster.requested.items():
        series = usage.of(name)
        per_pod[name] = float((series.memory / series.pods.clip(min=1)).max()) or requested.pod[MEMORY]
    within = {name: own for name, own in cluster.requested.items() if per_pod[name] <= own.pod[MEMORY]}
    others_request = sum(own.peak[MEMORY] for own in within.values())
    others_use = sum(own.peak[PODS] * per_pod[name] for name, own in within.items())
    for name, own in cluster.requested.items():
        if name in within or placement.hosts[name].total() >= own.peak[PODS]:
            continue
        request = own.pod[MEMORY]
        if not (node := _smallest_memory(placement, name, request)):
            continue
        even = math.ceil(own.peak[PODS] / max(len(placement.nodes_for(name)), 1))
        pods = 1 if runs_on_every_node(name) else min(own.peak[PODS], _CROWDING * even, node // max(request, 1))
        filled = min((node - pods * request) / max(others_request, 1), 1.0)
        if pods * per_pod[name] + filled * others_use > node:
            yield name


def may_share_nodes(placement: Placement, one: str, other: str) -> bool:
    """Return whether a node of the start, or else a pool, takes the pods of both workloads."""
    if nodes := placement.nodes_for(one):
        return not set(nodes).isdisjoint(placement.nodes_for(other))
    return not {pool.name for pool in placement.pools(one)}.isdisjoint(pool.name for pool in placement.pools(other))


def _smallest_memory(placement: Placement, workload: str, request: float) -> float:
    """Return the bytes of the smallest node that takes a workload's pod, or else of such a type. 0: there is none."""
    sizes = [placement.allocatable[node] for node in placement.nodes_for(workload)]
    if not sizes:
        machines = (machine for pool in placement.pools(workload) for machine in pool.preferred_types)
        sizes = [amounts_of(machine.allocatable) for machine in machines]
    return min((float(size[MEMORY]) for size in sizes if size[MEMORY] >= request), default=0.0)
