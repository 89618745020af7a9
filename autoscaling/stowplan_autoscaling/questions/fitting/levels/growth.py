"""Tell from its daily peaks whether a container's memory grows."""

from __future__ import annotations

from math import inf
from typing import Final, NamedTuple

import numpy as np

from .records import DAY, HOUR, STEP, WEEK, Levels, unpacked

_DAYS: Final = 7
_NEW_HIGH: Final = 1.03
"""The window is a new high if its peak is above this multiple of the usual peak of the earlier days."""
_FLAT: Final = 0.001
_WEEKEND: Final = 2


class Growth(NamedTuple):
    """The latest daily peak, and the lower quartile of the daily rises, in bytes."""

    peak: float
    per_day: float

    def days_until(self, limit: float) -> float:
        """Return the days until the peak reaches a limit. They are infinite if it does not rise towards that."""
        return (limit - self.peak) / self.per_day if self.per_day > 0 and limit >= self.peak else inf


def growth_of(levels: Levels, workload: str, container: str) -> Growth | None:
    """Return the growth over the last seven days on which a container ran, or None if it has fewer."""
    memory = unpacked(levels.of(workload).memory.get(container, b""))
    peaks = np.fmax.reduce(memory.reshape(-1, DAY // STEP), axis=1)
    days = np.flatnonzero(~np.isnan(peaks))[-_DAYS - 1 :]
    if len(days) < _DAYS or levels.hours_of(workload) * HOUR < WEEK:
        return None
    rises = np.diff(peaks[days]) / np.diff(days)
    peak = float(peaks[days[-1]])
    is_flat = np.abs(rises) <= _FLAT * peak
    if is_flat.sum() == _WEEKEND and (rises[~is_flat] > 0).all():
        # Memory that grows only with the work of weekdays has a lower quartile of zero.
        return Growth(peak, float(rises[~is_flat].min() * np.mean(~is_flat)))
    # An interpolated quartile of so few rises would take more noise for growth.
    return Growth(peak, float(np.quantile(rises, 0.25, method="lower")))


def is_usual_rise(levels: Levels, workload: str, container: str) -> bool:
    """Return whether the earlier days explain a rise of memory within the window, as they do a daily wave."""
    own = levels.of(workload)
    if growth_of(levels, workload, container) is None:
        return False
    memory = unpacked(own.memory[container])
    earlier = np.where(levels.times < levels.window_start, memory, np.nan)
    # A leak that each release resets has high earlier days too, so the present release must have been that high.
    of_release = np.where(levels.times >= max(own.releases, default=0) + HOUR, earlier, np.nan)
    explained = min(levels.peaks(earlier).usual, levels.peaks(of_release).highest)
    return levels.peaks(memory).window <= _NEW_HIGH * explained
