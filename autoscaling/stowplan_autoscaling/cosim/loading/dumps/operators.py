"""The operators that own pods directly, and whose behavior on a drained or lost node is known.

The sources are listed in docs/reference/rules/drills.md. An operator that runs StatefulSets or Deployments needs no
row.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True, slots=True, kw_only=True)
class Operator:
    """An operator recreates a deleted pod under its name and with its volumes, unless `is_per_node`."""

    name: str
    group: str
    kind: str
    """The API group and the kind of its pods' controller."""
    has_quorum: bool = False
    """Whether its pods with volumes need a majority, as those of a StatefulSet do."""
    role_labels: tuple[str, ...] = ()
    """The labels that say "primary". It promotes a replica when the primary's node is cordoned or lost."""
    is_per_node: bool = False
    """Whether each pod belongs to one node. It deletes that pod's budget when the node is cordoned."""
    drain_helper: str = ""
    """The name of a Deployment that moves its pods although their budget allows no eviction."""
    unblock: str
    """The fix for a drain that its budget blocks."""
    protect: str = ""
    """The fix for too few replicas, or replicas in one place."""


OPERATORS: Final = {
    each.name: each
    for each in (
        Operator(
            name="CloudNativePG",
            group="postgresql.cnpg.io",
            kind="Cluster",
            role_labels=("cnpg.io/instanceRole", "role"),
            unblock="run at least 2 instances and cordon the primary's node, so that CloudNativePG switches over. "
            "With enablePDB: false, the Cluster has downtime",
            protect="run at least 2 instances, and spread them with spec.affinity of the Cluster",
        ),
        Operator(
            name="Strimzi",
            group="core.strimzi.io",
            kind="StrimziPodSet",
            has_quorum=True,
            drain_helper="strimzi-drain-cleaner",
            unblock="install the Strimzi Drain Cleaner, which has the operator move the pods",
            protect="run at least 3 replicas, and spread them with template.pod of the Kafka or KafkaNodePool",
        ),
        Operator(
            name="Longhorn",
            group="longhorn.io",
            kind="InstanceManager",
            is_per_node=True,
            unblock="cordon the node, and keep a replica of each volume on another node, so that Longhorn lets it go",
        ),
    )
}


def operator_of(api_version: str, kind: str) -> Operator | None:
    """Return the operator behind a pod's controller, if it is known."""
    group = api_version.partition("/")[0]
    return next((each for each in OPERATORS.values() if (each.group, each.kind) == (group, kind)), None)
