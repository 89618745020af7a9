"""What the DaemonSet controller adds to its pods, for the simulated controller and for static runs.

Follows pkg/controller/daemon/util/daemonset_util.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from stowplan_scheduler.objects import (
    Affinity,
    NodeAffinity,
    NodeSelector,
    NodeSelectorRequirement,
    NodeSelectorTerm,
    PodSpec,
    Toleration,
)
from stowplan_scheduler.tolerations import NO_EXECUTE, NO_SCHEDULE

NODE_NAME_FIELD: Final = "metadata.name"

_PREFIX: Final = "node.kubernetes.io/"
_TOLERATED: Final = (
    ("not-ready", NO_EXECUTE),
    ("unreachable", NO_EXECUTE),
    ("disk-pressure", NO_SCHEDULE),
    ("memory-pressure", NO_SCHEDULE),
    ("pid-pressure", NO_SCHEDULE),
    ("unschedulable", NO_SCHEDULE),
)
_HOST_NETWORK: Final = ("network-unavailable", NO_SCHEDULE)


def daemon_tolerations(spec: PodSpec) -> tuple[Toleration, ...]:
    """Those of the template, and those that keep a daemon on a node in trouble."""
    tolerations = list(spec.tolerations)
    for name, effect in (*_TOLERATED, *((_HOST_NETWORK,) if spec.host_network else ())):
        added = Toleration(key=_PREFIX + name, operator="Exists", effect=effect)
        same = [each for each in tolerations if replace(each, toleration_seconds=None) == added]
        if added in same:
            continue
        if same:
            tolerations = [added if each in same else each for each in tolerations]
        else:
            tolerations.append(added)
    return tuple(tolerations)


def pinned(affinity: Affinity | None, node_name: str) -> Affinity:
    """The affinity with its required node terms replaced by the name of the node."""
    name = NodeSelectorRequirement(key=NODE_NAME_FIELD, operator="In", values=(node_name,))
    required = NodeSelector(node_selector_terms=(NodeSelectorTerm(match_fields=(name,)),))
    affinity = affinity or Affinity()
    node_affinity = replace(
        affinity.node_affinity or NodeAffinity(), required_during_scheduling_ignored_during_execution=required
    )
    return replace(affinity, node_affinity=node_affinity)
