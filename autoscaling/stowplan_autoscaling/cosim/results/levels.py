"""Sums that grow with a run: numbers that hold over time, distributions, curves."""

from __future__ import annotations

import math
from array import array
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np
from msgspec.structs import replace

from .report import CURVE_BINS, Distribution, Level, WorkCounts

DIGITS = 6


def rounded(value: float) -> float:
    """To the sixth place, so that a sum in another order does not show."""
    return round(value, DIGITS) + 0.0


class Held:
    """A number that holds until it is set again. Its mean is weighted by time.

    Of several values at one moment only the last one ever held.
    """

    __slots__ = ("_area", "_began", "_last", "_maximum", "_minimum", "_since")

    def __init__(self) -> None:
        self._began: float | None = None
        self._since = self._last = self._area = 0.0
        self._minimum, self._maximum = math.inf, -math.inf

    def set(self, seconds: float, value: float) -> None:
        """From now on it is this."""
        last = self._last
        if self._began is not None and self._minimum <= last <= self._maximum and seconds >= self._since:
            self._area += (seconds - self._since) * last
            self._since, self._last = seconds, value
        else:
            self.follow((seconds,), (value,))

    def follow(self, times: Sequence[float], values: Sequence[float]) -> None:
        """Set it at each of some times, in their order."""
        if self._began is None:
            self._began = self._since = times[0]
        since, last, area = self._since, self._last, self._area
        minimum, maximum = self._minimum, self._maximum
        for seconds, value in zip(times, values, strict=True):
            if seconds > since:
                area += (seconds - since) * last
                if not minimum <= last <= maximum:
                    minimum, maximum = min(minimum, last), max(maximum, last)
            since, last = seconds, value
        self._since, self._last, self._area = since, last, area
        self._minimum, self._maximum = minimum, maximum

    def area(self, until: float) -> float:
        """Its integral from the first value to `until`."""
        return self._area + (until - self._since) * self._last

    def level(self, until: float) -> Level:
        """Over the time from the first value to `until`."""
        if self._began is None:
            return Level()
        length = until - self._began
        return Level(
            minimum=rounded(min(self._minimum, self._last)),
            mean=rounded(self.area(until) / length if length > 0 else self._last),
            maximum=rounded(max(self._maximum, self._last)),
            final=rounded(self._last),
        )


class Integrals(NamedTuple):
    """Of some nodes since the start of the run, in core seconds and byte seconds."""

    cpu_allocatable: float
    memory_allocatable: float
    cpu_requested: float
    memory_requested: float
    cpu_used: float
    memory_used: float

    def correct(self, shares: Mapping[str, Share]) -> None:
        """Give the shares of the same names their means."""
        for resource in ("cpu", "memory"):
            for name in (f"{resource}_requested", f"{resource}_used"):
                shares[name].integrals = getattr(self, name), getattr(self, f"{resource}_allocatable")


class Share:
    """A part of a whole that both change. The mean is the quotient of their integrals: an hour of a hundred nodes
    counts as a hundred of one, and time without any does not count.
    """

    __slots__ = ("_part", "_share", "_whole", "integrals")

    def __init__(self) -> None:
        self._part, self._whole, self._share = Held(), Held(), Held()
        self.integrals: tuple[float, float] | None = None
        """A caller that knows what happened between the values sets the integrals of the part and the whole."""

    def set(self, seconds: float, part: float, whole: float) -> None:
        """From now on they are these."""
        self._part.set(seconds, part)
        self._whole.set(seconds, whole)
        self._share.set(seconds, part / whole if whole else 0.0)

    def follow(self, times: Sequence[float], parts: Sequence[float], wholes: Sequence[float]) -> None:
        """Set the part and the whole at each of some times, in ascending order."""
        self._part.follow(times, parts)
        self._whole.follow(times, wholes)
        self._share.follow(times, [part / whole if whole else 0.0 for part, whole in zip(parts, wholes, strict=True)])

    def level(self, until: float) -> Level:
        """Over the time from the first values to `until`."""
        found = self._share.level(until)
        part, whole = self.integrals or (self._part.area(until), self._whole.area(until))
        if not whole:
            return found
        mean = rounded(part / whole)
        return replace(found, minimum=min(found.minimum, mean), mean=mean, maximum=max(found.maximum, mean))


class Lasting:
    """The integral of a whole number, without what holds for less than `least` seconds on end.

    Each unit counts for itself: a 1 that lasts counts throughout, also while the number is 3 for a moment.
    """

    __slots__ = ("_area", "_least", "_since")

    def __init__(self, least: float) -> None:
        self._least = least
        self._area = 0.0
        self._since: list[float] = []
        """Since when the number has been at least 1, 2, and so on."""

    def follow(self, times: Sequence[float], values: Sequence[int]) -> None:
        """Set it at each of some times, in their order; values are at least 0."""
        since = self._since
        for seconds, value in zip(times, values, strict=True):
            if value != len(since):
                self._area += self._area_of(since[value:], seconds)
                since[value:] = [seconds] * (value - len(since))

    def area(self, until: float) -> float:
        """Up to `until`."""
        return self._area + self._area_of(self._since, until)

    def _area_of(self, units: Sequence[float], until: float) -> float:
        return sum(until - since for since in units if until - since >= self._least)


class Curve:
    """The mean of a number in each sixtieth of a run."""

    __slots__ = ("_areas", "_last", "_past", "_since", "_width")

    def __init__(self, duration: float) -> None:
        self._width = duration / CURVE_BINS
        self._areas = [0.0] * CURVE_BINS
        self._past: list[float] = []
        """Means that nothing changes any more: they need not be worked out for each report."""
        self._last = self._since = 0.0

    def set(self, seconds: float, value: float) -> None:
        """From now on it is this."""
        self.follow((seconds,), (value,))

    def follow(self, times: Sequence[float], values: Sequence[float]) -> None:
        """Set it at each of some times, in their order."""
        areas, width = self._areas, self._width
        for seconds, value in zip(times, values, strict=True):
            if self._last:
                index = int(self._since / width)
                if index < CURVE_BINS and self._since < seconds <= (index + 1) * width:
                    areas[index] += (seconds - self._since) * self._last
                else:
                    self._fill(areas, seconds)
            self._since, self._last = seconds, value

    def _fill(self, areas: list[float], until: float) -> None:
        time, last, width = self._since, self._last, self._width
        while last and time < until:
            index = min(int(time / width), CURVE_BINS - 1)
            end = until if index == CURVE_BINS - 1 else min(until, (index + 1) * width)
            if end <= time:  # a bound that rounding puts on the wrong side
                index, end = index + 1, min(until, (index + 2) * width)
            areas[index] += (end - time) * last
            time = end

    def means(self, until: float) -> tuple[float, ...]:
        """Up to `until`, the last one over the part of it that was reached."""
        past, width = self._past, self._width
        # One more than has passed, so that no bound that rounding has moved is taken for passed.
        while len(past) < CURVE_BINS - 1 and (len(past) + 2) * width < self._since:
            past.append(rounded(self._areas[len(past)] / width))
        areas = list(self._areas)
        self._fill(areas, until)
        means = list(past)
        for index in range(len(past), CURVE_BINS):
            length = min(until - index * width, width)
            if length <= width * 1e-9:
                break
            means.append(rounded(areas[index] / length))
        return tuple(means)


class Values:
    """Values of which the distribution is wanted."""

    __slots__ = ("_found", "_values")

    def __init__(self) -> None:
        self._values = array("d")
        self._found = Distribution()
        """That of as many as it counts."""

    def add(self, value: float) -> None:
        """One more."""
        self._values.append(value)

    def distribution(self) -> Distribution:
        """Percentiles by nearest rank."""
        if self._found.count == len(self._values):
            return self._found
        values: list[float] = np.sort(np.array(self._values)).tolist()
        self._found = Distribution(
            count=len(values),
            mean=rounded(sum(values) / len(values)),
            p50=rounded(_rank(values, 50)),
            p90=rounded(_rank(values, 90)),
            p99=rounded(_rank(values, 99)),
            maximum=rounded(values[-1]),
        )
        return self._found


def _rank(values: list[float], percent: int) -> float:
    return values[-(-len(values) * percent // 100) - 1]


class Counted:
    """Whole numbers of which total, mean and maximum are wanted."""

    __slots__ = ("_count", "_maximum", "_total")

    def __init__(self) -> None:
        self._count = self._total = self._maximum = 0

    def add(self, numbers: Sequence[int]) -> None:
        """Some more."""
        self._count += len(numbers)
        self._total += sum(numbers)
        self._maximum = max(self._maximum, max(numbers, default=0))

    def counts(self) -> WorkCounts:
        """What they come to."""
        mean = rounded(self._total / self._count) if self._count else 0.0
        return WorkCounts(total=self._total, mean=mean, maximum=self._maximum)
