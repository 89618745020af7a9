"""Tell from the objects alone, without a run, which nodes an autoscaler may not remove."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import is_selected_by
from stowplan_autoscaling.cosim.loading.preparing.needs import desired_healthy
from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE, amounts_of
from stowplan_autoscaling.cosim.loading.queries.packing import cause_of_node
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.inputs.keys import runs_on_every_node
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_autoscaling.supply.cluster_autoscaler.pods import SAFE_TO_EVICT
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT, TRUE

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

    from .recorded import RecordedCluster


def cluster_bounds(loaded: LoadedSimulation) -> tuple[Floats, Floats]:
    """Return the least and the most cores and bytes that --cores-total and --memory-total allow all nodes."""
    autoscaler = loaded.spec.supply.cluster_autoscaler
    flags = autoscaler.flags if autoscaler else {}
    cores, gib = (np.array(flags.get(flag, "0:inf").split(":"), np.float64) for flag in ("cores-total", "memory-total"))
    least, most = np.array([cores, gib * 2**30]).T
    return least, most


def least_nodes(placement: Placement, nodes: Sequence[str]) -> float:
    """Return how many of some autoscaled nodes the minimums of their pools, or of the whole cluster, keep."""
    by_pools = sum({placement.pool_of[node].name: placement.pool_of[node].spec.min for node in nodes}.values())
    least, _ = cluster_bounds(placement.loaded)
    if not nodes or not least.any():
        return by_pools
    capacity = {name: amounts_of(node.status.capacity)[COMPUTE] for name, node in placement.nodes.items()}
    spare = (sum(capacity.values()) - least) / np.mean([capacity[node] for node in nodes], axis=0).clip(min=1e-9)
    return max(by_pools, len(nodes) - max(float(np.floor(spare.min())), 0.0))


def kept_nodes(cluster: RecordedCluster, nodes: Sequence[str]) -> dict[str, str]:
    """Return those of some autoscaled nodes that a policy, budget, annotation or threshold keeps, with the cause."""
    placement = cluster.placement
    requested: dict[str, Floats] = defaultdict(lambda: np.zeros(4))
    by_pods: dict[str, str] = {}
    protected = set(_never_evicted(placement))
    for name in placement.workloads:
        cause = "pdb" if name in protected else _annotation_of(placement, name)
        for node, count in placement.hosts[name].items():
            requested[node] += count * cluster.requested[name].pod
            if not runs_on_every_node(name):
                by_pods[node] = by_pods.get(node) or cause
    causes = {
        node: by_pods.get(node) or cause_of_node(placement, node, requested[node], is_empty=node not in by_pods)
        for node in nodes
    }
    return {node: cause for node, cause in causes.items() if cause}


def _never_evicted(placement: Placement) -> Iterator[str]:
    """Yield the workloads under a PodDisruptionBudget that allows no eviction."""
    by_namespace: dict[str, list[str]] = defaultdict(list)
    for name, workload in placement.workloads.items():
        by_namespace[workload.namespace].append(name)
    for budget in placement.loaded.of("PodDisruptionBudget"):
        selected = [
            name for name in by_namespace[budget.namespace] if is_selected_by(placement.workloads[name], budget)
        ]
        pods = sum(placement.hosts[name].total() for name in selected)
        if desired_healthy(budget, pods) >= pods:
            yield from selected


def _annotation_of(placement: Placement, name: str) -> str:
    annotations = placement.pod(name).metadata.annotations
    if placement.loaded.spec.supply.cluster_autoscaler is not None:
        return "safe-to-evict" if annotations.get(SAFE_TO_EVICT) == "false" else ""
    return "do-not-disrupt" if annotations.get(DO_NOT_DISRUPT) == TRUE else ""
