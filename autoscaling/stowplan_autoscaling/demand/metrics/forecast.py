"""The timing of the next rounds of metrics-server while the containers stay the same, worked out at once.

It says when each round is published, and when cAdvisor took the samples that it shows. Under steady loads the values
are those of the round before. Otherwise `rounds_ahead` computes them.
"""

from __future__ import annotations

from typing import Final

import numpy as np

from stowplan_autoscaling.base.kernel import MILLISECOND, SECOND

from .housekeeping import Housekeeping, Rhythm
from .usage import Ints

STEADY_ROUNDS: Final = 64
"""A forecast under steady loads has at most this many rounds."""
_MOST_CELLS: Final = 2**16
"""Containers times moments: bounds the memory of a forecast to a few megabytes."""


def most_rounds(containers: int, resolution: int, rule: Housekeeping) -> int:
    """How many rounds one forecast may cover."""
    moments = resolution // _shortest(rule) + 1
    return _MOST_CELLS // (max(containers, 1) * moments)


def _shortest(rule: Housekeeping) -> int:
    return max(rule.interval // MILLISECOND, 1) * MILLISECOND


class Forecast:
    """Rounds from number `first` on: `ticks` and `publishes` by round, `slots` by container."""

    def __init__(
        self,
        rhythm: Rhythm,
        rule: Housekeeping,
        *,
        first: int,
        ticks: Ints,
        publishes: Ints,
        rows: Ints,
        slots: Ints,
        read_at: Ints,
    ) -> None:
        """`rows`: of the containers in `rhythm`. `read_at`: by container and round."""
        self.first = first
        self.ticks: list[int] = ticks.tolist()
        self.publishes: list[int] = publishes.tolist()
        self.slots = slots
        self._rhythm = rhythm
        self.rows = rows
        self._waits = rhythm.waits[rows]
        self.origin = origin = int(rhythm.moment[rows].min(initial=self.ticks[0]))
        self._moments = moments = rhythm.ahead(rows, (self.publishes[-1] - origin) // _shortest(rule) + 1, rule)
        # One search for all containers: each gets a range of keys of its own.
        shift = np.arange(len(rows))[:, None] * (int(moments.max(initial=origin)) - origin + 1) - origin
        self._latest = np.searchsorted((moments + shift).reshape(-1), read_at + shift, side="right") - 1
        """By container and round: where its latest moment is in `_moments`, read as one row."""

    def moments(self) -> Ints:
        """Return when cAdvisor took the latest sample, by round and container."""
        return self._moments.take(self._latest.T)

    def oldest(self, groups: Ints, count: int, none: int) -> list[list[int]]:
        """By round and group: the time stamp of its oldest sample. `groups`: by container, -1 for none."""
        found = np.full((count, len(self.ticks)), none)
        order = np.argsort(groups, kind="stable")[np.count_nonzero(groups < 0) :]
        if order.size:
            numbers, starts = np.unique(groups[order], return_index=True)
            earliest = np.minimum.reduceat(self._moments.take(self._latest[order]), starts, axis=0)
            found[numbers] = earliest // SECOND * SECOND
        rounds: list[list[int]] = found.T.tolist()
        return rounds

    def move_housekeeping(self, number: int) -> None:
        """Put housekeeping where it is after a round, counted from the first one here."""
        rhythm, rows, moments, latest = self._rhythm, self.rows, self._moments, self._latest[:, number]
        rhythm.moment[rows], rhythm.following[rows] = moments.take(latest), moments.take(latest + 1)
        rhythm.waits[rows] = self._waits + latest % moments.shape[1]
