"""This module records which nodes have changed since a reader last asked."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .state_nodes import StateNode


class ChangeLog:
    """The nodes in the order in which they last changed; `moment` counts the changes."""

    __slots__ = ("_last", "moment")

    def __init__(self) -> None:
        self.moment = 0
        self._last: dict[StateNode, int] = {}

    def note(self, node: StateNode) -> None:
        """A node is new, or has changed."""
        self.moment += 1
        self._last.pop(node, None)
        self._last[node] = self.moment

    def forget(self, node: StateNode) -> None:
        """A node is gone."""
        self._last.pop(node, None)

    def since(self, moment: int) -> list[StateNode]:
        """The nodes that have changed after a moment, each once; all of them after moment 0."""
        found = []
        for node, when in reversed(self._last.items()):
            if when <= moment:
                break
            found.append(node)
        return found
