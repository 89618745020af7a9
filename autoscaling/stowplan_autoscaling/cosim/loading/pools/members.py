"""Nodes among the objects of a simulation whose labels name a pool: they are its first machines."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.node_groups import GROUP_LABEL
from stowplan_autoscaling.cosim.loading.validation.node_labels import SET_ELSEWHERE
from stowplan_autoscaling.inputs.ecosystem.clouds import group_labels
from stowplan_autoscaling.inputs.prices.book import Offering
from stowplan_autoscaling.inputs.prices.rates import family_name
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.node_pools import NodePool
from stowplan_autoscaling.supply.pools import (
    INSTANCE_TYPE_LABEL,
    KARPENTER_POOL_LABEL,
    POOL_LABEL,
    SPOT,
    Pool,
    capacity_type_of,
)
from stowplan_scheduler.names import REGION_LABEL, ZONE_LABEL

POOL_LABELS: Final = (POOL_LABEL, KARPENTER_POOL_LABEL, *group_labels())

_OF_MACHINES: Final = (*SET_ELSEWHERE, "beta.kubernetes.io", "karpenter.", "topology.", "stowplan.io")
"""Labels with one of these in their names follow from the machine or its place; the region is the same for all."""
_OF_CARDS: Final = tuple(
    f"nvidia.com/gpu.{fact}" for fact in ("product", "family", "memory", "machine", "compute.major", "compute.minor")
)
"""NVIDIA's GPU feature discovery reads these labels from the card and the machine."""

Labels = Mapping[str, str]


def offering_of(labels: Labels) -> Offering:
    """What a node was bought as, as Karpenter, EKS, GKE and AKS say it."""
    return Offering(labels.get(INSTANCE_TYPE_LABEL, ""), labels.get(ZONE_LABEL, ""), capacity_type_of(labels))


def members_of(name: str, objects: Sequence[Manifest], keys: Sequence[str] = POOL_LABELS) -> dict[str, Manifest]:
    """The nodes that name a pool, by name; the first label of `keys` that they have counts. Node groups stay apart."""
    nodes = ((node, labels_of_node(node)) for node in objects if node.kind == "Node")
    return {
        node.name: node
        for node, labels in nodes
        if GROUP_LABEL not in labels and next((labels[key] for key in keys if key in labels), "") == name
    }


def completed(pool: NodePool, nodes: Collection[Manifest], of_types: Collection[str]) -> NodePool:
    """The pool with what its members tell of it: their zones if it names none, and the labels that they share.

    Pods select nodes by these, and the Cluster Autoscaler takes new nodes to be like those that are there.
    `of_types`: keys of labels that are not the pool's.
    """
    if not nodes:
        return pool
    members = [labels_of_node(node) for node in nodes]
    first, *others = members
    shared = {
        key: value
        for key, value in first.items()
        if all(each.get(key) == value for each in others) and key not in of_types
        if key == REGION_LABEL or not any(part in key for part in _OF_MACHINES)
        if SPOT in pool.capacity_types or capacity_type_of({key: value}) != SPOT
    }
    zones = pool.zones or tuple(sorted({each[ZONE_LABEL] for each in members if each.get(ZONE_LABEL)}))
    return pool.model_copy(update={"zones": zones, "labels": {**shared, **pool.labels}})


def outlived_labels(nodes: Collection[Manifest], instance_types: Collection[str]) -> Collection[str]:
    """Return the keys of a card's labels if a pool no longer buys the series of any of its nodes."""
    present = {_series(labels_of_node(node).get(INSTANCE_TYPE_LABEL, "")) for node in nodes} - {""}
    return _OF_CARDS if present and present.isdisjoint(map(_series, instance_types)) else ()


def _series(instance_type: str) -> str:
    # Google's a2-highgpu-1g and a2-ultragpu-1g are of one family, and have different cards.
    return instance_type.rpartition("gpu-")[0] or family_name(instance_type) or instance_type


def strangers(pools: Sequence[Pool], objects: Sequence[Manifest]) -> Iterator[str]:
    """A warning for each pool that could not take all the nodes which name it."""
    for pool in pools:
        members = members_of(pool.name, objects, (KARPENTER_POOL_LABEL,) if pool.origin else POOL_LABELS).values()
        left = [offering_of(labels_of_node(node)) for node in members if node.name not in pool.given]
        if left:
            kinds = some_of(sorted({f"{each.instance_type or 'no type'} {each.capacity_type}" for each in left}))
            yield (
                f"nodes that name {pool.name} stay as they are ({len(left):,}): {kinds} must be in "
                f"{Term.INSTANCE_TYPES}, with a price"
            )
