"""How much room there is on some rows of a table, worked out once for all who ask about a part of these rows."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from .amounts import PLENTY

if TYPE_CHECKING:
    from numpy.typing import NDArray

    from .amounts import Demand
    from .instance_types import Column, Mask
    from .node_table import NodeTable


class Spare:
    """How much of something each row has to spare. A sum that could overflow counts as PLENTY, whichever rows go."""

    __slots__ = ("_by_row", "_total")

    def __init__(self, by_row: Column) -> None:
        is_plenty = by_row.sum(dtype=np.float64) >= PLENTY
        self._by_row = np.zeros_like(by_row) if is_plenty else by_row
        self._total = PLENTY if is_plenty else int(by_row.sum())

    def without(self, gone: NDArray[np.intp]) -> int:
        """What the other rows have together."""
        return self._total - int(np.add.reduce(self._by_row.take(gone)))

    def without_each(self, rows: NDArray[np.intp]) -> Column:
        """The same for each of these rows, if it goes alone."""
        return self._total - self._by_row.take(rows)


class Room:
    """The rows of `mask`; the others have nothing to spare."""

    def __init__(self, table: NodeTable, mask: Mask) -> None:
        self._table = table
        self._mask = mask
        self._holds: dict[Demand, Spare] = {}
        self._left: dict[int, Spare] = {}

    def holds(self, demand: Demand) -> Spare:
        """How many pods that demand this there is room for, if no other pod goes there."""
        known = self._holds.get(demand)
        if known is None:
            known = self._holds[demand] = Spare(np.where(self._mask, self._table.counts(demand), 0))
        return known

    def left(self, column: int) -> Spare:
        """What is left of a resource; a row that has less than nothing counts as nothing."""
        known = self._left.get(column)
        if known is None:
            known = self._left[column] = Spare(np.where(self._mask, np.maximum(self._table.column(column), 0), 0))
        return known
