"""Apply a candidate's edits to the pool of a node group, and choose the nodes that have to go."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from itertools import zip_longest
from typing import Any, Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.ecosystem.clouds import service_of_group
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import ACCELERATOR
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.prices.generic import inferred
from stowplan_autoscaling.inputs.prices.hardware import is_arm
from stowplan_autoscaling.inputs.prices.rates import family_of_type
from stowplan_autoscaling.inputs.prices.reservations import PODS, capacity_of
from stowplan_autoscaling.inputs.spec.cluster import Taint
from stowplan_autoscaling.inputs.spec.group_edits import GroupEdit
from stowplan_autoscaling.inputs.spec.node_pools import NodePool
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.pools import SPOT, Pool
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.quantity import parse_quantity

from .instance_types import InstanceTypes, unknown_type
from .members import offering_of

OUTDATED: Final = "stowplan.io/outdated"
"""A run drains the nodes with this annotation, and replaces them as far as their group's maximum allows."""

_PREFIX_DELEGATION: Final = ("110", "250")
"""On AWS these pod limits are a setting, even on a type whose network interfaces allow more."""


def is_edited(pool: str, spec: SimulationSpec) -> bool:
    """Return whether spec.groupEdits changes the group of that name."""
    return spec.group_edits is not None and pool in spec.group_edits.groups


def edit_of(pool: str, spec: SimulationSpec) -> GroupEdit:
    """Return what spec.groupEdits changes in the group of that name, which may be nothing."""
    return spec.group_edits.groups.get(pool, GroupEdit()) if spec.group_edits else GroupEdit()


def is_outdated(node: Manifest) -> bool:
    """Return whether a change of the node's group makes it go."""
    return OUTDATED in at(node.value, "metadata", "annotations")


def assume_new_types(spec: SimulationSpec, types: InstanceTypes) -> None:
    """Add the edits' instance types that no catalog has, from their names. Raises FieldError, InputError."""
    for group, edit in spec.group_edits.groups.items() if spec.group_edits else ():
        name = edit.instance_type
        if not name or name in types:
            continue
        shape = inferred(name)
        if shape is None:
            problem = unknown_type(name, types)
            if spec.recording is None:
                raise FieldError(f"NodePool {group}", problem)
            # The user has not written this Simulation.
            raise InputError(f"{Term.SET} nodegroup/{group}:instanceTypes={name}", "", "", problem)
        types.assume([shape])


def edited(pool: NodePool, edit: GroupEdit) -> NodePool:
    """Return the pool with the edit. A bound that is not set gives way to the one that is."""
    update: dict[str, Any] = {}
    if edit.min is not None:
        update |= {"min": edit.min, "initial": None, "max": None if pool.max is None else max(pool.max, edit.min)}
    if edit.max is not None:
        update |= {"max": edit.max, "min": min(update.get("min", pool.min), edit.max)}
    if edit.instance_type:
        update["instance_types"] = (edit.instance_type,)
    if edit.capacity_type:
        update["capacity_types"] = (edit.capacity_type,)
    return pool.model_copy(update=update)


def outdated_members(before: NodePool, after: NodePool, nodes: Sequence[Manifest]) -> set[str]:
    """Return the nodes that a change of their group replaces or removes."""
    staying = sorted(nodes, key=lambda node: node.name)
    if buys_others(before, after):
        staying = [node for node in staying if _is_wanted(node, after)]
    if after.max is not None and (before.max is None or after.max < before.max):
        staying = _zones_in_turn(staying)[: after.max]
    return {node.name for node in nodes} - {node.name for node in staying}


def _zones_in_turn(nodes: Sequence[Manifest]) -> list[Manifest]:
    """Return the nodes with one from each zone in turn, since a group that shrinks keeps its zones balanced."""
    by_zone: dict[str, list[Manifest]] = defaultdict(list)
    for node in nodes:
        by_zone[labels_of_node(node).get(ZONE_LABEL, "")].append(node)
    return [node for turn in zip_longest(*by_zone.values()) for node in turn if node is not None]


def buys_others(before: NodePool, after: NodePool) -> bool:
    """Return whether a changed pool has another instance type or capacity type."""
    return (before.instance_types, before.capacity_types) != (after.instance_types, after.capacity_types)


def _is_wanted(node: Manifest, pool: NodePool) -> bool:
    name, _, terms = offering_of(labels_of_node(node))
    return terms in pool.capacity_types and any(fnmatchcase(name, pattern) for pattern in pool.instance_types)


def with_provider_marks(pool: NodePool, node: Manifest, *, is_added: bool = False) -> NodePool:
    """Return a pool with the labels and taints that the provider of `node` gives its new instances.

    `node` is one of the pool's own, unless the pool `is_added`.
    """
    service, is_spot = service_of_group(labels_of_node(node)), SPOT in pool.capacity_types
    labels = service.new_node_labels(pool.instance_types[0], is_spot)
    shape = inferred(pool.instance_types[0])
    if shape is not None and (model := shape.labels().get(ACCELERATOR)):
        labels = {**labels, ACCELERATOR: model}
    is_tainted = {service.spot_taint: is_spot}
    # A group that is on Arm already keeps its taints, since its owner may have turned this one off.
    if is_added or is_arm(pool.instance_types[0]) != is_arm(offering_of(labels_of_node(node)).instance_type):
        is_tainted[service.arm_taint] = is_arm(pool.instance_types[0])
    taints = [taint for taint in pool.taints if (taint.key, taint.value) not in is_tainted]
    for mark in filter(None, is_tainted):
        if is_tainted[mark]:
            taints.append(Taint(key=mark[0], value=mark[1], effect="NoSchedule"))
    return pool.model_copy(update={"labels": labels | pool.labels, "taints": tuple(taints)})


def with_outdated_nodes(pool: Pool, members: Sequence[Manifest]) -> Pool:
    """Return the pool with its outdated nodes. Their replacements keep a pod limit that is set on the group."""
    outdated = [node for node in members if node.name in pool.given and is_outdated(node)]
    if not outdated:
        return pool
    pool = replace(pool, drifted=frozenset(node.name for node in outdated))
    limit = str(at(outdated[0].value, "status", "allocatable").get("pods") or "")
    if not limit or not (has_raised_pod_limit(outdated[0]) or service_of_group(pool.spec.labels).sets_pod_limit):
        return pool
    types = (
        replace(kind, capacity={**kind.capacity, "pods": limit}, allocatable={**kind.allocatable, "pods": limit})
        for kind in pool.types
    )
    return replace(pool, types=tuple(types))


def has_raised_pod_limit(node: Manifest) -> bool:
    """Return whether a node's pod limit is a setting, and does not follow from the network interfaces of its type."""
    limit = str(at(node.value, "status", "allocatable").get(PODS) or 0)
    if limit in _PREFIX_DELEGATION:
        return True
    name = offering_of(labels_of_node(node)).instance_type
    shape = inferred(name) if family_of_type(name) else None
    return shape is not None and parse_quantity(limit) > capacity_of(shape)[PODS]
