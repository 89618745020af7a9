"""A Karpenter cluster with two machine types, and its candidates for consolidation."""

from __future__ import annotations

from typing import Any

from stowplan_autoscaling.supply.karpenter.disruption.candidates import Candidate
from stowplan_autoscaling.supply.karpenter.disruption.controller import DisruptionController
from stowplan_autoscaling.supply.karpenter.disruption.queue import DisruptionQueue
from stowplan_autoscaling.supply.karpenter.node_pools import Disruption

from .worlds import NOW, World, instance_type, pool

SMALL, LARGE = "small", "large"
TYPES = (instance_type(SMALL, "2", "8Gi", 0.1), instance_type(LARGE, "4", "16Gi", 0.2))


def small_world(**fields: Any) -> World:
    """Machines with 2 and 4 cores at 0.1 and 0.2 an hour."""
    return World(pool("default", disruption=Disruption(), **fields), types=TYPES)


def candidates_of(world: World) -> list[Candidate]:
    single = DisruptionController(DisruptionQueue(world.state)).methods[3]
    return single.candidates(world.scene, NOW)[0]
