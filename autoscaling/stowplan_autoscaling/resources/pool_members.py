"""Nodes among the objects of a simulation whose labels name a pool: they are its first machines."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.prices import Offering
from stowplan_autoscaling.supply.pools import (
    CAPACITY_TYPE_LABEL,
    INSTANCE_TYPE_LABEL,
    KARPENTER_POOL_LABEL,
    ON_DEMAND,
    POOL_LABEL,
    SPOT,
    ZONE_LABEL,
    MachineType,
    Offer,
    Pool,
)

from .known import labels_of_node
from .manifests import Manifest

_POOL_LABELS: Final = (
    POOL_LABEL,
    KARPENTER_POOL_LABEL,
    "eks.amazonaws.com/nodegroup",
    "cloud.google.com/gke-nodepool",
    "kubernetes.azure.com/agentpool",
)
_SPOT_LABELS: Final = frozenset(
    {
        (CAPACITY_TYPE_LABEL, SPOT),
        ("eks.amazonaws.com/capacityType", "SPOT"),
        ("cloud.google.com/gke-spot", "true"),
        ("kubernetes.azure.com/scalesetpriority", "spot"),
    }
)


class Member(NamedTuple):
    """What a node is to its pool."""

    pool: Pool
    machine: MachineType
    offer: Offer


def offering_of(labels: Mapping[str, str]) -> Offering:
    """What a node was bought as, as Karpenter, EKS, GKE and AKS say it."""
    terms = ON_DEMAND if _SPOT_LABELS.isdisjoint(labels.items()) else SPOT
    return Offering(labels.get(INSTANCE_TYPE_LABEL, ""), labels.get(ZONE_LABEL, ""), terms)


def members_of(pools: Sequence[Pool], objects: Sequence[Manifest]) -> tuple[dict[str, Member], list[str]]:
    """The members by name of the node, and warnings about nodes that their pool could not have bought."""
    by_name = {pool.name: pool for pool in pools}
    found: dict[str, Member] = {}
    strangers: Counter[tuple[str, Offering]] = Counter()
    for manifest in objects:
        labels = labels_of_node(manifest)
        pool = next((by_name[labels[key]] for key in _POOL_LABELS if labels.get(key) in by_name), None)
        if pool is None:
            continue
        offering = offering_of(labels)
        member = _member(pool, offering)
        if member is None:
            strangers[pool.name, offering] += 1
        else:
            found[manifest.name] = member
    return found, [
        f"spec.nodePools: {name} has no {kind or 'machine without a type'} {terms} in {zone or 'no zone'}: nodes like "
        f"that with its name stay as they are ({count:,}); add it to instanceTypes, capacityTypes and zones"
        for (name, (kind, zone, terms)), count in strangers.items()
    ]


def _member(pool: Pool, offering: Offering) -> Member | None:
    for machine in pool.types:
        for offer in machine.offers:
            if (machine.name, offer.zone or offering.zone, offer.capacity_type) == offering:
                return Member(pool, machine, offer)
    return None
