"""Make the pool of a node group that a change adds to a dumped cluster."""

from __future__ import annotations

from collections.abc import Sequence

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.inputs.ecosystem.clouds import group_labels
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.group_edits import GroupEdit
from stowplan_autoscaling.inputs.spec.node_pools import NodePool
from stowplan_autoscaling.supply.pools import ON_DEMAND
from stowplan_scheduler.names import REGION_LABEL, ZONE_LABEL

from .group_edits import with_provider_marks


def added_pool(name: str, edit: GroupEdit, nodes: Sequence[Manifest], priority: int) -> NodePool:
    """Return the pool of a new group beside the groups that have these nodes. Raises FieldError.

    Its nodes get the labels that their provider sets, and none that the other groups were given.
    """
    if not nodes:
        raise FieldError(f"node group {name}", "cannot be added: no node shows how this cluster labels its groups")
    example = labels_of_node(nodes[0])
    labels = {key: name for key in group_labels() if key in example}
    if REGION_LABEL in example:
        labels[REGION_LABEL] = example[REGION_LABEL]
    known_zones = sorted({labels_of_node(node).get(ZONE_LABEL, "") for node in nodes} - {""})
    for zone in edit.zones:
        if REGION_LABEL in example and not zone.startswith(example[REGION_LABEL]) and zone not in known_zones:
            problem = f"{shown(zone)} is not in the cluster's region; its nodes are in {some_of(known_zones)}"
            raise FieldError(f"node group {name}", problem)
    pool = NodePool(
        name=name,
        instance_types=(edit.instance_type,),
        capacity_types=(edit.capacity_type or ON_DEMAND,),
        zones=edit.zones or tuple(known_zones),
        min=edit.min or 0,
        max=edit.max,
        labels=labels | edit.labels,
        taints=edit.taints,
        priority=priority,
    )
    return with_provider_marks(pool, nodes[0], is_added=True)
