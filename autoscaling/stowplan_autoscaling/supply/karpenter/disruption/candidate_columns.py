"""Candidates as columns: what their pods demand, what they cost, and where their nodes stand.

Methods ask about all candidates of a round at once, and most of these are the same in the next round: each is read
once, into the line of its node.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.supply.karpenter.amounts import Demand
from stowplan_autoscaling.supply.karpenter.instance_types import Column, Mask
from stowplan_scheduler.cache.flags import any_true, true_at
from stowplan_scheduler.cache.node_table import Interned

from .candidates import Candidate
from .loads import PodLoad


class Selection(NamedTuple):
    """Some candidates. `numbers` are those of their nodes; `totals`, by column of demand, what their pods demand.

    `kinds` and `counts`, of shape (candidates, any): each has counts[i, j] pods that ask for demands[kinds[i, j]].
    """

    numbers: NDArray[np.intp]
    prices: NDArray[np.float64]
    have_begun: Mask
    totals: dict[int, Column]
    demands: Sequence[Demand]
    kinds: Column
    counts: Column

    def by_demand(self, chosen: Mask) -> Iterator[tuple[Demand, NDArray[np.intp], Column]]:
        """Each demand, which of the chosen candidates have such pods, and how many."""
        which, place = (self.counts * chosen[:, None]).nonzero()
        if not which.size:
            return
        kinds = self.kinds[which, place]
        order = kinds.argsort(kind="stable")
        which, kinds, counts = which[order], kinds[order], self.counts[which, place][order]
        bounds = [0, *(true_at(kinds[1:] != kinds[:-1]) + 1).tolist(), len(kinds)]
        for begin, end in pairwise(bounds):
            yield self.demands[kinds.item(begin)], which[begin:end], counts[begin:end]


class CandidateColumns:
    """Those that were asked about, by the number of their nodes."""

    def __init__(self) -> None:
        self._known: list[PodLoad | None] = []
        """The loads that have been read; one belongs to one candidate."""
        self._prices = np.zeros(0, dtype=np.float64)
        self._have_begun: Mask = np.zeros(0, dtype=np.bool_)
        self._totals: dict[int, Column] = {}
        self._demands: Interned[Demand] = Interned()
        self._kinds: Column = np.zeros((0, 0), dtype=np.int64)
        self._counts: Column = np.zeros((0, 0), dtype=np.int64)

    def of(self, candidates: Sequence[Candidate]) -> Selection:
        """The columns of some candidates, in their order."""
        numbers = [each.node.number for each in candidates]
        self._make_room(max(numbers, default=-1) + 1)
        known = self._known
        for number, each in zip(numbers, candidates, strict=True):
            if known[number] is not each.load:
                self._read(number, each)
        lines = np.array(numbers, dtype=np.intp)
        chosen = {column: self._totals[column][lines] for column in sorted(self._totals)}
        totals = {column: amounts for column, amounts in chosen.items() if any_true(amounts)}
        pods = self._demands.values, self._kinds[lines], self._counts[lines]
        return Selection(lines, self._prices[lines], self._have_begun[lines], totals, *pods)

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
        self._pad(lines=more)

    def _pad(self, *, lines: int = 0, places: int = 0) -> None:
        more = (0, lines), (0, places)
        self._kinds, self._counts = np.pad(self._kinds, more), np.pad(self._counts, more)

    def _read(self, number: int, candidate: Candidate) -> None:
        load = self._known[number] = candidate.load
        self._prices[number] = candidate.price
        self._have_begun[number] = load.have_begun
        for column in load.totals.keys() - self._totals.keys():
            self._totals[column] = np.zeros(len(self._known), dtype=np.int64)
        for column, amounts in self._totals.items():
            amounts[number] = load.totals.get(column, 0)
        if len(load.counts) > self._counts.shape[1]:
            self._pad(places=len(load.counts) - self._counts.shape[1])
        self._counts[number] = 0
        for place, (demand, count) in enumerate(load.counts.items()):
            self._kinds[number, place], self._counts[number, place] = self._demands.code(demand), count
