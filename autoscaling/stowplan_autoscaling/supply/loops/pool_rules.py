"""This module has a stowplan.io NodePool's rules for the Cluster Autoscaler, in the operator and in a simulation."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from stowplan_autoscaling.inputs.spec.node_pools import NEVER, Autoscaling, Disruption
from stowplan_autoscaling.supply.cluster_autoscaler.decisions import LoopResult
from stowplan_autoscaling.supply.cluster_autoscaler.observation import ObservedNode
from stowplan_autoscaling.supply.cluster_autoscaler.options import GroupOptions
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down.actuator import Actuator
from stowplan_autoscaling.supply.karpenter import node_pools as karpenter
from stowplan_autoscaling.supply.karpenter.disruption.budgets import allowed

EMPTY: Final = "Empty"
UNDERUTILIZED: Final = "Underutilized"

Nodes = Sequence[ObservedNode]


class FilteredActuator(Actuator):
    """This actuator starts only the removals that `admit` lets through, of empty nodes and of others."""

    admit: Callable[[Nodes, Nodes], tuple[Nodes, Nodes]]

    def start(self, empty: Nodes, drain: Nodes, utilization: dict[str, float], now: int, result: LoopResult) -> bool:
        """Starts the admitted removals, and returns whether there were any."""
        return super().start(*self.admit(empty, drain), utilization, now, result)


def group_options(own: Autoscaling) -> GroupOptions:
    """Returns the pool's timing and thresholds as the options of a node group."""
    return GroupOptions(
        scale_down_utilization_threshold=own.scale_down_utilization_threshold,
        scale_down_unneeded_time=own.scale_down_unneeded_time,
        max_node_provision_time=own.max_node_provision_time,
        max_node_startup_time=own.max_node_provision_time,
    )


def removes(disruption: Disruption, reason: str) -> bool:
    """Returns whether the consolidation policy ever removes a node for this reason."""
    return disruption.consolidate_after != NEVER and (reason == EMPTY or disruption.consolidation_policy != "WhenEmpty")


def may_leave(disruption: Disruption, reason: str, nodes: int, now: int) -> int:
    """Returns how many of a pool's nodes may be leaving at once for this reason."""
    budgets = tuple(
        karpenter.Budget(
            nodes=each.nodes, reasons=each.reasons or None, schedule=each.schedule or None, duration=each.duration
        )
        for each in disruption.budgets
    )
    pool = karpenter.NodePool(name="", disruption=karpenter.Disruption(budgets=budgets))
    return allowed(pool, nodes, reason, now) if removes(disruption, reason) else 0
