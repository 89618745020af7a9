"""The node supply of one scenario: orders nodes for pods that nothing has room for, and takes empty ones away.

Plays what the supply of tests/conformance/controllers/internal/clustersim plays, at the same moments.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final

import msgspec
from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import Action, Kernel, nanoseconds
from stowplan_autoscaling.cluster.objects.nodes import Node
from stowplan_scheduler.quantity import milli_value, parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.api_server import ApiServer

    from .cluster_world import NodeLife, PodLife

SUPPLIED: Final = "oracle/supplied"
"""Label of nodes that come from here."""


class SupplyStub:
    """Orders and removes nodes. Without settings in the scenario it does nothing."""

    def __init__(
        self,
        scenario: Mapping[str, Any],
        kernel: Kernel,
        server: ApiServer,
        lives: Mapping[str, PodLife],
        nodes: Mapping[str, NodeLife],
        note: Callable[..., None],
    ) -> None:
        """`lives`: pods by name. `nodes`: by name. `note(type, **fields)` records an event."""
        self._settings: Mapping[str, Any] = scenario.get("supply") or {}
        self._kernel = kernel
        self._server = server
        self._lives = lives
        self._nodes = nodes
        self._note = note
        self._ordering = False
        self._supplied = 0

    def order(self) -> None:
        """A pod is unschedulable: order nodes once the batch is complete."""
        if self._settings and not self._ordering:
            self._ordering = True
            self._after(self._settings["batch"], self._place_order)

    def watch_empty(self, name: str) -> None:
        """A supplied node that stays empty is removed."""
        settings, node = self._settings, self._nodes.get(name)
        if not settings.get("idle") or node is None or not node.supplied or node.pods > 0:
            return
        node.mark += 1
        mark = node.mark

        def remove() -> None:
            if self._nodes.get(name) is node and node.pods == 0 and node.mark == mark:
                self._server.remove("Node", name)

        self._after(settings["idle"], remove)

    def _place_order(self) -> None:
        settings = self._settings
        waiting = self._waiting()
        allocatable = settings["template"]["status"]["allocatable"]
        cpu = milli_value(parse_quantity(allocatable["cpu"]))
        memory = milli_value(parse_quantity(allocatable["memory"]))
        wanted = max(
            1, -(-sum(life.cpu for life in waiting) // cpu), -(-sum(life.memory for life in waiting) // memory)
        )
        count = min(wanted, settings["max"] - sum(node.supplied for node in self._nodes.values()))
        if not waiting:
            self._ordering = False
        elif count <= 0:
            self._after(max(settings["retry"], 1), self._place_order)
        else:
            self._note("order", n=count)
            self._after(settings["delay"], lambda: self._deliver(count))

    def _deliver(self, count: int) -> None:
        template = msgspec.convert(self._settings["template"], Node)
        for _ in range(count):
            self._supplied += 1
            name = f"{template.metadata.name}{self._supplied:03d}"
            labels = {**template.metadata.labels, SUPPLIED: "true", "kubernetes.io/hostname": name}
            node = replace(template, metadata=replace(template.metadata, name=name, labels=labels))
            self._server.create("Node", node)
        self._after(self._settings["retry"], self._reorder)

    def _reorder(self) -> None:
        self._ordering = False
        if self._waiting():
            self.order()

    def _waiting(self) -> list[PodLife]:
        return [life for life in self._lives.values() if life.unschedulable and not life.deleting]

    def _after(self, seconds: float, action: Action) -> None:
        self._kernel.later(self._kernel.now + nanoseconds(seconds), action)
