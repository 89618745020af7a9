"""Tell from its daily peaks whether a container's memory grows, and when it would reach a lower limit."""

from __future__ import annotations

from math import ceil, inf
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.results.usual_peak import weekday_and_date
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.judge.amounts import counted
from stowplan_autoscaling.questions.judge.peak_findings import PeakFindings
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling

from .levels import DAY, HOUR, STEP, WEEK, Levels, unpacked

if TYPE_CHECKING:
    from collections.abc import Mapping

_DAYS: Final = 7
_CAUTION_DAYS: Final = 14
_BLOCKING_DAYS: Final = 3
_NEW_HIGH: Final = 1.03
"""The window is a new high if its peak is above this multiple of the usual peak of the earlier days."""
_FLAT: Final = 0.001
_WEEKEND: Final = 2
_MIB: Final = 2**20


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


def growth_findings(levels: Levels, candidate: str, workload: str, limits: Mapping[str, float]) -> PeakFindings:
    """Return a caution or a gap for each of the lower memory `limits` that a container's growth reaches soon."""
    found = PeakFindings()
    for container, limit in limits.items():
        growth = growth_of(levels, workload, container)
        if growth is None or (days := growth.days_until(limit)) > _CAUTION_DAYS:
            continue
        when = f"in {counted(max(ceil(days), 1), 'day')}, on {weekday_and_date(levels.window_end + int(days * DAY))}"
        title = f"{workload} would reach its new memory limit {when}"
        rise = f"grows by {ceil(growth.per_day / _MIB)}Mi a day, and is at {ceil(growth.peak / _MIB)}Mi"
        why = f"The daily peak of container {container} {rise}"
        if days <= _BLOCKING_DAYS:
            remedy = f"keep the limit until its memory levels off. {why}"
            gap = new_gap("memory-peak-unknown", title, remedy=remedy, workloads=[workload])
            found.gaps.setdefault(candidate, []).append(gap)
        else:
            found.rulings.append(
                Ruling(
                    candidate=candidate, kind="price", text=f"lowers a limit of growing memory: {title}",
                    workload=workload, check="peak", title=title, why=(f"{why}.",),
                )
            )  # fmt: skip
    return found
