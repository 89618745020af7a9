"""Tell the usage that keeps coming back from that of an incident. Only the first is evidence for a raise.

docs/reference/rules/sizing.md has the rules, under "A raise needs evidence".
"""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from typing import Final

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import Floats, Series
from stowplan_autoscaling.questions.fitting.snapshot import owner_key

from .records import DAY

_NEAR: Final = 0.8
"""Usage of this share of a level has reached it."""
_ORDINARY: Final = 2.0
"""A day within this multiple of the usual level is no incident."""
_BREAK: Final = 6 * 3600
_WEEKEND: Final = 2 * DAY
_LATE: Final = 2 * 3600
"""A return that is this late was missed."""


class ReplicaSets:
    """The ReplicaSets that run a workload's pods today, and those that they replaced. Other owners are today's."""

    def __init__(self, usage: Sequence[Sequence[Series]], with_replicas: Collection[Key]) -> None:
        """Take as today's those with the last samples of a signal in `usage`, and those `with_replicas`.

        Pods that keep crashing have no late samples, but their ReplicaSet still has replicas.
        """
        found = next((signal for signal in usage if signal), ())
        end = max((series.times[-1] for series in found), default=0.0)
        self._latest = {owner_key(series) for series in found if series.times[-1] == end}
        self._with_replicas = with_replicas
        replaced = [series for signal in usage for series in signal if not self.is_todays(series)]
        self.rolled_out_at = max((float(series.times[-1]) for series in replaced), default=-math.inf)
        """The Unix time of the last sample of a replaced ReplicaSet."""

    def is_todays(self, series: Series) -> bool:
        """Return whether a series is that of pods like today's."""
        owner = owner_key(series)
        return owner.kind != "ReplicaSet" or owner in self._latest or owner in self._with_replicas


def comes_back(times: Floats, end: float, rolled_out_at: float) -> bool:
    """Return whether something that happened at these Unix times came twice, and has not ended by `end`."""
    if len(times) < 2:
        return False
    longest_break = float(np.diff(times).max())
    if longest_break < _BREAK:
        patience = 0
    elif rolled_out_at >= times[-1]:
        patience = _LATE
    else:
        patience = _WEEKEND
    return bool(end - times[-1] <= longest_break + patience)


def level_for_a_raise(times: Floats, values: Floats, quantile: float, rolled_out_at: float) -> float | None:
    """Return the highest level that a request is raised for: infinity if any is, and None if no level is usual yet.

    A day's level is a `quantile` of its values.
    """
    if not len(times) or times[-1] - times[0] < 2 * DAY:
        return None
    ago = times[-1] - times
    # The oldest day takes what is left over.
    day_numbers = np.minimum(ago // DAY, round(ago[0] / DAY) - 1)
    days = np.split(values, np.flatnonzero(np.diff(day_numbers)) + 1)
    levels = np.array([np.quantile(day, quantile) for day in days])
    # A burst on a quiet day does not reach a percentile of a busy one.
    reached = np.minimum(values, np.repeat(levels, [len(day) for day in days]))
    lowest_ended = math.inf
    for level in sorted(levels.tolist(), reverse=True):
        near = times[reached >= _NEAR * level]
        if not _came_three_times(near):
            continue
        if not comes_back(near, times[-1], rolled_out_at):
            lowest_ended = level
            continue
        ordinary = levels[levels <= min(_ORDINARY * level, _NEAR * lowest_ended)]
        highest = max(level, float(ordinary.max(initial=0.0)))
        return math.inf if highest == levels.max() else highest
    return None


def _came_three_times(times: Floats) -> bool:
    """Return whether three of these times are each at least a day after the other."""
    return bool(((times >= times[0] + DAY) & (times <= times[-1] - DAY)).any())
