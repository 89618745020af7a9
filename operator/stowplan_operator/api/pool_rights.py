"""The RBAC permissions of node pools, by mode. See `rights` for who reads these tables."""

from __future__ import annotations

from typing import Final

from .rights import Right, Scope, _rights

POOLS: Final[tuple[Right, ...]] = (
    *_rights(Scope.CLUSTER, "", "namespaces nodes pods replicationcontrollers services", "list watch"),
    *_rights(Scope.CLUSTER, "", "persistentvolumeclaims persistentvolumes", "list watch"),
    *_rights(Scope.CLUSTER, "apps", "daemonsets replicasets statefulsets", "list watch"),
    *_rights(Scope.CLUSTER, "batch", "jobs", "list watch"),
    *_rights(Scope.CLUSTER, "policy", "poddisruptionbudgets", "list watch"),
    *_rights(Scope.CLUSTER, "scheduling.k8s.io", "podgroups", "list watch"),
    *_rights(Scope.CLUSTER, "scheduling.x-k8s.io", "podgroups", "list watch"),
    *_rights(Scope.CLUSTER, "storage.k8s.io", "csidrivers csinodes csistoragecapacities", "list watch"),
    *_rights(Scope.CLUSTER, "storage.k8s.io", "storageclasses volumeattachments", "list watch"),
)
"""Node pools in every mode. The operator starts without these; its pools then report what is missing."""

POOL_DRAINS: Final[tuple[Right, ...]] = (
    *_rights(Scope.CLUSTER, "", "nodes", "get patch"),
    *_rights(Scope.CLUSTER, "", "pods", "create", subresource="eviction"),
)
"""Node pools that remove nodes: mode Kwok, and mode Scale with Cluster API."""

KWOK_POOLS: Final[tuple[Right, ...]] = _rights(Scope.CLUSTER, "", "nodes", "create delete")


def scale_rights(group: str, resource: str, name: str, *, machines: bool) -> tuple[Right, ...]:
    """What mode Scale needs for one target; Scope.OWN is the target's namespace. `machines`: it is Cluster API's."""
    scale = _rights(Scope.OWN, group, resource, "get update", subresource="scale", name=name)
    if group == "cluster.x-k8s.io":
        # The scale subresource does not show that the target is paused.
        scale += _rights(Scope.OWN, group, resource, "get", name=name)
    return (*scale, *_rights(Scope.OWN, group, "machines", "list patch"), *POOL_DRAINS) if machines else scale
