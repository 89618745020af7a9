"""Candidates as columns: what their pods demand, what they cost, and where their nodes stand.

Methods ask about all candidates of a round at once, and most of these are the same in the next round: each is read
once, into the line of its node.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.supply.karpenter.instance_types import Column, Mask

from .candidates import Candidate
from .loads import PodLoad


class Selection(NamedTuple):
    """Some candidates. `numbers` are those of their nodes; `totals`, by column of demand, what their pods demand."""

    numbers: NDArray[np.intp]
    prices: NDArray[np.float64]
    have_begun: Mask
    totals: dict[int, Column]
    loads: list[PodLoad]


class CandidateColumns:
    """Those that were asked about, by the number of their nodes."""

    def __init__(self) -> None:
        self._known: list[PodLoad | None] = []
        """The loads that have been read; one belongs to one candidate."""
        self._prices = np.zeros(0, dtype=np.float64)
        self._have_begun: Mask = np.zeros(0, dtype=np.bool_)
        self._totals: dict[int, Column] = {}

    def of(self, candidates: Sequence[Candidate]) -> Selection:
        """The columns of some candidates, in their order."""
        numbers = [each.node.number for each in candidates]
        self._make_room(max(numbers, default=-1) + 1)
        known = self._known
        loads = [each.load for each in candidates]
        for number, load, each in zip(numbers, loads, candidates, strict=True):
            if known[number] is not load:
                self._read(number, each)
        lines = np.array(numbers, dtype=np.intp)
        chosen = {column: self._totals[column][lines] for column in sorted(self._totals)}
        totals = {column: amounts for column, amounts in chosen.items() if amounts.any()}
        return Selection(lines, self._prices[lines], self._have_begun[lines], totals, loads)

    def _make_room(self, size: int) -> None:
        more = size - len(self._known)
        if more <= 0:
            return
        more = max(more, len(self._known))
        self._known += [None] * more
        self._prices = np.concatenate([self._prices, np.zeros(more)])
        self._have_begun = np.concatenate([self._have_begun, np.zeros(more, dtype=np.bool_)])
        for column, amounts in self._totals.items():
            self._totals[column] = np.concatenate([amounts, np.zeros(more, dtype=np.int64)])

    def _read(self, number: int, candidate: Candidate) -> None:
        load = self._known[number] = candidate.load
        self._prices[number] = candidate.price
        self._have_begun[number] = load.have_begun
        for column in load.totals.keys() - self._totals.keys():
            self._totals[column] = np.zeros(len(self._known), dtype=np.int64)
        for column, amounts in self._totals.items():
            amounts[number] = load.totals.get(column, 0)
