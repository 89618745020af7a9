"""Narrow what a drill observed to the workloads of one team."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.report import NodeShare, Recovery
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.selection import is_selected


@dataclass(frozen=True, slots=True)
class Focus:
    """The workloads that are judged: those that `only` selects, and `others`. Without `only`, all are."""

    only: Sequence[str] = ()
    others: frozenset[str] = frozenset()

    def __contains__(self, workload: str) -> bool:
        return not self.only or workload in self.others or is_selected(Key.parse(workload), self.only)

    def among(self, workloads: Sequence[str]) -> tuple[str, ...]:
        """Return those of the workloads that are judged."""
        return tuple(workload for workload in workloads if workload in self)

    def nodes(self, nodes: Sequence[NodeShare]) -> list[NodeShare]:
        """Return the nodes without the pods of other workloads."""
        return [
            replace(
                node,
                pods={name: count for name, count in node.pods.items() if name in self},
                unready=self.among(node.unready),
            )
            for node in nodes
        ]

    def recovery(self, recovery: Recovery) -> Recovery:
        """Return a run without the harm to other workloads. What blocks an upgrade blocks it for everyone."""
        return replace(
            recovery,
            harms=tuple(harm for harm in recovery.harms if harm.workload in self),
            need_new_node={name: pods for name, pods in recovery.need_new_node.items() if name in self},
            down_before=self.among(recovery.down_before),
            forced=self.among(recovery.forced),
            lost_majority=self.among(recovery.lost_majority),
        )
