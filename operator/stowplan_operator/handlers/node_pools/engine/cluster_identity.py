"""The evidence of whether a Cluster API target is this cluster's or a neighbour's.

Cluster API matches a Machine with its node by provider ID, and then annotates the node with the name and namespace of
its Cluster (machine_controller_noderef.go). Names of nodes and Clusters can repeat, so they prove nothing.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from .machines import CLUSTER_API, CLUSTER_NAME, Machine, Target, TargetState
from .view import ClusterView

_CLUSTER_NAMESPACE: Final = f"{CLUSTER_API}/cluster-namespace"


def cluster_name(target: Target | None, state: TargetState) -> str:
    """Return the name of the target's Cluster, or "". The target is None if the operator may not get it."""
    if target is not None and target.spec.cluster_name:
        return target.spec.cluster_name
    for requirement in state.selector.split(","):
        key, _, value = requirement.partition("=")
        if key == CLUSTER_NAME:
            return value
    return state.machines[0].metadata.labels.get(CLUSTER_NAME, "") if state.machines else ""


def has_joined(machines: Iterable[Machine], view: ClusterView) -> bool:
    """Return whether one of the Machines has the provider ID of a present or former node of this cluster."""
    known = {node.spec.provider_id for node in view.nodes.values()}.union(view.former_provider_ids)
    return any(machine.id in known for machine in machines)


def names_only_other_clusters(view: ClusterView, namespace: str, name: str) -> bool:
    """Return whether some nodes name their Cluster, and none names this one. An empty `name` matches any."""
    named = {
        (annotations.get(_CLUSTER_NAMESPACE, namespace), annotations[CLUSTER_NAME] if name else "")
        for node in view.nodes.values()
        if CLUSTER_NAME in (annotations := node.metadata.annotations)
    }
    return bool(named) and (namespace, name) not in named
