"""Read what the series tell about each node, which is all that is known of one that was removed."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from stowplan_autoscaling.supply.pools import SPOT

from .history import History, Signal
from .snapshot import Object, amount_of, dig

SAME_SIZE: Final = 0.2
"""Sizes within this distance differ by what the kubelet reserves. The next instance size is 0.4 or more away."""
_TRANSIENT_TAINTS: Final = ("node.kubernetes.io/", "karpenter.sh/", "ToBeDeleted", "DeletionCandidate")


@dataclass(slots=True)
class NodeTraits:
    """The recorded properties of a node. A field that no series tells is empty."""

    pool: str = ""
    instance_type: str = ""
    capacity_type: str = ""
    zone: str = ""
    taints: set[str] = field(default_factory=set)
    """The keys of the taints that it had at any time, startup taints included."""
    allocatable: dict[str, float] = field(default_factory=dict)
    """The amounts by resource, as kube-state-metrics spells it."""

    @property
    def shape(self) -> tuple[float, float]:
        """Return the allocatable cores and bytes."""
        return self.allocatable.get("cpu", 0.0), self.allocatable.get("memory", 0.0)

    @property
    def gpus(self) -> float:
        """Return the number of GPUs."""
        return sum(amount for resource, amount in self.allocatable.items() if resource.endswith("_gpu"))


def node_traits(history: History) -> defaultdict[str, NodeTraits]:
    """Return the traits of each node by its name."""
    found: defaultdict[str, NodeTraits] = defaultdict(NodeTraits)
    for series in history.of(Signal.NODE_ALLOCATABLE):
        found[series.label("node")].allocatable[series.label("resource")] = float(series.values.max())
    for series in (*history.of(Signal.NODE_TYPES), *history.of(Signal.NODE_COST)):
        found[series.label("node")].instance_type = series.label("instance_type")
    for series in history.of(Signal.NODE_IS_SPOT):
        if series.values.any():
            found[series.label("node")].capacity_type = SPOT
    for series in history.of(Signal.NODE_TRAITS):
        traits = found[series.label("node")]
        if series.label("fact") == "taint":
            traits.taints.add(series.label("key"))
        elif series.label("fact") == "bought":
            traits.capacity_type = traits.capacity_type or series.label("capacity_type")
        else:
            traits.pool = series.label("nodepool")
            traits.capacity_type = series.label("capacity_type")
            traits.zone = series.label("zone")
    return found


def lasting_taints(node: Object) -> set[str]:
    """Return the keys of the taints that keep pods off a node, without those that describe its state."""
    keys = {taint["key"] for taint in dig(node, "spec", "taints") or () if taint.get("effect") != "PreferNoSchedule"}
    return {key for key in keys if not key.startswith(_TRANSIENT_TAINTS)}


def shape_of(allocatable: Mapping[str, str]) -> tuple[float, float]:
    """Return the cores and bytes among a node's resources."""
    return amount_of(allocatable.get("cpu")), amount_of(allocatable.get("memory"))


def gpus_of(allocatable: Mapping[str, str]) -> float:
    """Return the number of GPUs among a node's resources."""
    return sum(amount_of(amount) for resource, amount in allocatable.items() if resource.endswith("/gpu"))


def size_distance(one: Sequence[float], other: Sequence[float]) -> float:
    """Return how much two shapes differ, as the sum of the logarithms of their ratios."""
    return sum(abs(math.log(a / b)) for a, b in zip(one, other, strict=True) if a and b)
