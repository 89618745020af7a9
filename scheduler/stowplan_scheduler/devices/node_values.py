"""One number per node that depends on the node's devices, kept until the node or those devices change."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import numpy as np

from stowplan_scheduler.cache.node_table import ChangeLog, Int64s, NodeTable
from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.objects import Node

_UNKNOWN: Final = -1


class NodeValues:
    """The answers to one question, by row. They are also kept by node name: rows move when nodes come and go."""

    __slots__ = ("_by_name", "_changes", "_layout", "_position", "_table", "_values", "_version")

    def __init__(self, changes: ChangeLog[str]) -> None:
        """`changes` names the nodes whose devices changed; it is cleared when that may be any node."""
        self._changes = changes
        self._position = changes.end
        self._by_name: dict[str, tuple[Node, int]] = {}
        self._table: NodeTable | None = None
        self._layout = self._version = -1
        self._values: Int64s = np.zeros(0, np.int64)

    def at(self, view: NodeView, compute: Callable[[Node], int]) -> Int64s:
        """The number of each row. A negative result of `compute` is returned and not kept."""
        table = view.table
        self._follow(table)
        values: Int64s = self._values[view.rows].copy()
        for index in (values < 0).nonzero()[0].tolist():
            row = view.rows.start + index if isinstance(view.rows, slice) else int(view.rows[index])
            node = table.infos[row].node
            assert node is not None
            known = self._by_name.get(node.metadata.name)
            values[index] = value = known[1] if known is not None and known[0] is node else compute(node)
            if value >= 0:
                self._values[row] = value
                self._by_name[node.metadata.name] = node, value
        return values

    def _follow(self, table: NodeTable) -> None:
        changed = self._changes.since(self._position)
        self._position = self._changes.end
        if changed is None or len(self._by_name) > 2 * table.size + 64:
            self._by_name.clear()
        if changed is None or table is not self._table or table.layout != self._layout:
            self._values = np.full(table.size, _UNKNOWN, np.int64)
        elif table.node_version != self._version:
            self._values[table.node_stamp > self._version] = _UNKNOWN
        self._table, self._layout, self._version = table, table.layout, table.node_version
        for name in changed or ():
            self._by_name.pop(name, None)
            if (row := table.row_of.get(name)) is not None:
                self._values[row] = _UNKNOWN
