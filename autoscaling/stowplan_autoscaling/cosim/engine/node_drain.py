"""Drain nodes as `kubectl drain` does. They stay cordoned, and nothing replaces them."""

from __future__ import annotations

from collections.abc import Sequence

from stowplan_autoscaling.inputs.ecosystem.clouds.other import UNMANAGED

from .upgrade import NodeUpgrade, Steps


class NodeDrain(NodeUpgrade):
    """An upgrade that is done with each node once it is empty, so that a drill watches both in the same way."""

    def begin(self, names: Sequence[str]) -> None:
        """Begin to drain those of the nodes that work, all at once."""
        self.old = dict.fromkeys(name for name in names if name in self.old)
        self._world.server.observe(self._node_changed, "Node")
        self._book.listeners.append(self._pod_changed)
        for name in list(self.old):
            self._world.event("DrainStarted", f"Node {name}", "The node is cordoned, and its pods are evicted")
            self._follow(self._empty(name))

    def _empty(self, name: str) -> Steps:
        yield from self._drain(name, UNMANAGED)
        self._replaced(name)
