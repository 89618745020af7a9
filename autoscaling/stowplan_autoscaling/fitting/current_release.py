"""Tell what the pods of a workload's current release use from what only replaced releases used."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.tuning.usage import DAY, USUAL

from .history import Floats, Series

_APART: Final = 5 * DAY
"""A level that two releases reached this far apart comes back, as a weekly peak does."""
_LEAST_SILENCE: Final = 3 * DAY
"""A level that was reached within this time has not ended, however often it came before."""
_NEAR: Final = 0.8
_WARM_UP: Final = 900
"""The CPU use in so many first seconds of a release is that of its starts."""


class Release(NamedTuple):
    """A ReplicaSet by its name, or the time after so many rollouts of a workload that has none."""

    replica_set: str
    rollouts: int


class Reached(NamedTuple):
    """A level of usage, with the Unix time and the release that reached it."""

    level: float
    time: float
    release: Release


Levels = Callable[[Floats, Floats], Iterator[tuple[float, float]]]
"""A function of one release's times and values, which yields each level that it reached, and when."""


def every_sample(times: Floats, values: Floats) -> Iterator[tuple[float, float]]:
    """Yield each sample as a level, since memory must cover its peak."""
    yield from zip(values.tolist(), times.tolist(), strict=True)


def daily_percentiles(times: Floats, values: Floats) -> Iterator[tuple[float, float]]:
    """Yield the usual CPU use of each day of a release, without its first minutes."""
    is_warm = times > times.min() + _WARM_UP
    if not is_warm.any():
        yield float(values.min()), float(times.max())
        return
    times, values = times[is_warm], values[is_warm]
    days = (times - times.min()) // DAY
    for day in np.unique(days):
        own = values[days == day]
        yield float(np.quantile(own, USUAL)), float(times[days == day][own.argmax()])


class Releases:
    """The releases of one workload."""

    def __init__(self, usage: Sequence[Series], rollouts: Sequence[float], replicas: Mapping[str, int]) -> None:
        """Take the releases with the latest samples of `usage` as the current ones, unless the snapshot knows better.

        `rollouts` are the Unix times at which a workload without ReplicaSets got a new revision. `replicas` are those
        of its ReplicaSets in the snapshot. Pods that keep crashing are current, although they have no late samples.
        """
        self._rollouts = np.unique(np.array(rollouts, dtype=np.float64))
        ends = {release: float(part.times[-1]) for release, part in sorted(self._parts(usage), key=_last_time)}
        end = max(ends.values(), default=0.0)
        self._end = end
        latest = {release for release in ends if ends[release] == end}
        self._current = {Release(name, 0) for name, count in replicas.items() if count}
        self._current |= {release for release in latest if replicas.get(release.replica_set) != 0}
        if self._current.isdisjoint(ends):
            self._current |= latest

    def current(self, found: Sequence[Series]) -> list[Series]:
        """Return the samples of the current release."""
        return [part for release, part in self._parts(found) if release in self._current]

    def capped(self, found: Sequence[Series], levels: Levels) -> Sequence[Series]:
        """Return the samples, with those of replaced releases cut off at the highest level that counts as current."""
        parts = list(self._parts(found))
        if all(release in self._current for release, _ in parts):
            return found
        reached = list(_reached(parts, levels))
        own = [peak.level for peak in reached if peak.release in self._current]
        cap = max([_recurring(reached, self._end), *own])
        return [
            part if release in self._current else part._replace(values=np.minimum(part.values, cap))
            for release, part in parts
        ]

    def recurs(self, found: Sequence[Series], above: float = 0.0) -> bool:
        """Return whether two releases had a value above a threshold, at least five days apart."""
        return _recurring(list(_reached(list(self._parts(found)), every_sample)), self._end) > above

    def _parts(self, found: Sequence[Series]) -> Iterator[tuple[Release, Series]]:
        for series in found:
            name = series.label("owner_name") if series.label("owner_kind") == "ReplicaSet" else ""
            # A sample sums up the step before it, so the one at a rollout still belongs to the earlier release.
            counts = np.searchsorted(self._rollouts, series.times)
            for count in np.unique(counts).tolist():
                own = counts == count
                yield Release(name, count), Series(series.labels, series.times[own], series.values[own])


def _last_time(part: tuple[Release, Series]) -> float:
    return float(part[1].times[-1])


def _reached(parts: Sequence[tuple[Release, Series]], levels: Levels) -> Iterator[Reached]:
    by_release: dict[Release, list[Series]] = defaultdict(list)
    for release, part in parts:
        by_release[release].append(part)
    for release, own in by_release.items():
        times, values = np.concatenate([part.times for part in own]), np.concatenate([part.values for part in own])
        for level, time in levels(times, values):
            yield Reached(level, time, release)


def _recurring(reached: Sequence[Reached], end: float) -> float:
    """Return the highest level that comes back and has not ended, or 0. The usage ends at the Unix time `end`.

    A level has ended, as after an optimization, if it has stayed away twice as long as it ever did before.
    """
    level = _reached_twice(reached)
    if level <= 0:
        return 0.0
    times = np.sort([peak.time for peak in reached if peak.level >= _NEAR * level])
    if end - times[-1] <= max(2 * np.diff(times).max(), _LEAST_SILENCE):
        return level
    return _recurring([peak for peak in reached if peak.time > times[-1]], end)


def _reached_twice(reached: Sequence[Reached]) -> float:
    """Return the highest level that two releases reached at least five days apart, or 0."""
    spans: dict[Release, tuple[float, float]] = {}
    for level, time, release in sorted(reached, reverse=True):
        for other, (first, last) in spans.items():
            if other != release and max(time - first, last - time) >= _APART:
                return level
        first, last = spans.get(release, (time, time))
        spans[release] = min(first, time), max(last, time)
    return 0.0
