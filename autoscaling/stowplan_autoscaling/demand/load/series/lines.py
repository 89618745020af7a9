"""Many series at once, read in the order of time: of each the straight piece that holds now, as columns.

Reading one series costs a search for its piece; with hundreds of them at every look that adds up. Here the search is
made when a piece ends, and reading all of them is a handful of array operations.
"""

from __future__ import annotations

import math

import numpy as np
from numpy.typing import NDArray

from stowplan_scheduler.cache.flags import any_true

from .base import Floats, Series

Ints = NDArray[np.int64]


class Lines:
    """The present pieces. Series are numbered in the order in which they were added; times must not go back."""

    def __init__(self) -> None:
        self._series: list[Series] = []
        self._start: Floats = np.zeros(0)
        self.end: Floats = np.zeros(0)
        """When each of the present pieces ends."""
        self._value: Floats = np.zeros(0)
        self._slope: Floats = np.zeros(0)

    def add(self, series: Series) -> None:
        """One more."""
        self._series.append(series)
        for name, first in (("_start", 0.0), ("end", -math.inf), ("_value", 0.0), ("_slope", 0.0)):
            setattr(self, name, np.append(getattr(self, name), first))

    def replace(self, number: int, series: Series) -> None:
        """Follow another series under this number."""
        self._series[number] = series
        self.end[number] = -math.inf

    def at(self, numbers: Ints, times: Floats) -> Floats:
        """The value of each at its time; at a jump, the one after it."""
        self._turn(numbers, times)
        value: Floats = self._value[numbers] + self._slope[numbers] * (times - self._start[numbers])
        return np.maximum(value, 0.0)

    def pieces(self, numbers: Ints, times: Floats) -> tuple[Floats, Floats, Floats]:
        """The value of each at its time, how fast it changes from then on, per second, and until when it goes on so."""
        value = self.at(numbers, times)
        return value, self._slope[numbers], self.end[numbers]

    def ends(self, number: int, a: float, b: float) -> tuple[float, float] | None:
        """The values of one at two times; None unless its present piece goes on beyond both."""
        if b >= self.end.item(number):
            return None
        start, value, slope = self._start.item(number), self._value.item(number), self._slope.item(number)
        return value + slope * (a - start), value + slope * (b - start)

    @property
    def are_flat(self) -> bool:
        """Whether none of the present pieces rises or falls."""
        return not self._slope.any()

    def _turn(self, numbers: Ints, times: Floats) -> None:
        """Take up the pieces that hold at these times."""
        over = self.end[numbers] <= times
        if not any_true(over):
            return
        turning = numbers[over]
        series = self._series
        pieces = [
            series[number].line(time) for number, time in zip(turning.tolist(), times[over].tolist(), strict=True)
        ]
        self._start[turning], self.end[turning], self._value[turning], self._slope[turning] = zip(*pieces, strict=True)
