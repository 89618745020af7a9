"""Store two weeks of each workload's load beside a Simulation, and find the peaks in them."""

from __future__ import annotations

import zlib
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec
import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.results.usual_peak import NoPeakReason, day_and_time
from stowplan_autoscaling.inputs.errors import InputError

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.demand.load.series import Floats

LEVELS_FILE: Final = "data/levels.msgpack"
STEP: Final = 300
HOUR: Final = 3600
DAY: Final = 24 * HOUR
WEEK: Final = 7 * DAY
TWO_WEEKS: Final = 2 * WEEK
CLEARLY_MORE: Final = 1.1
"""A peak is replayed if it is above this multiple of the window's."""

Steps = NDArray[np.bool_]
"""Whether something holds, for each step of the two weeks."""


class Peaks(NamedTuple):
    """The highest value of a level in the window, its usual peak, and its highest value at all."""

    window: float
    usual: float
    highest: float
    usual_at: int
    """The Unix time at which the level first reached its usual peak on that day."""
    highest_at: int
    window_at: int

    @property
    def is_above_window(self) -> bool:
        """Whether the window clearly lacks the usual peak."""
        return self.usual > CLEARLY_MORE * self.window

    @property
    def recurring(self) -> float:
        """The most that a run may be given: more came only once, or has ended."""
        return max(self.usual, self.window)


class WorkloadLevels(msgspec.Struct, kw_only=True):
    """One workload's levels, each as `packed` returns it, or empty if it was not read."""

    cpu: bytes = b""
    """The cores of all its pods."""
    memory: dict[str, bytes] = {}
    """The working set of the busiest pod, by container."""
    replicas: bytes = b""
    releases: tuple[int, ...] = ()
    """The Unix times at which new pods began to replace its old ones."""


class Levels(msgspec.Struct, kw_only=True, dict=True):
    """The levels of the two weeks that end with the window. Times are Unix seconds."""

    window_start: int
    window_end: int
    workloads: dict[str, WorkloadLevels] = {}
    week_hourly: float | None = None
    """What the nodes of the last seven days cost per hour, if that clearly differs from the window."""
    absence: str = ""
    """Why there are no levels, as a clause."""
    cause: NoPeakReason = "left-out"
    """The kind of `absence`, if there is one."""
    job_requests: dict[str, dict[str, bytes]] = {}
    """What the running pods of Jobs and the like requested together, by namespace and resource, including `pods`."""
    needed: int = 0
    """The seconds of history that the question's gate asks of a cut. A resumed question has only this file."""
    counts_single_peaks: bool = False
    """Whether a single peak counts as usual if the other week has no data for its hours."""

    @property
    def has_window(self) -> bool:
        """Whether any history was read."""
        return self.window_end > self.window_start

    @property
    def seconds(self) -> int:
        """How much history was read, also if that is only the window."""
        return max(self.hours * HOUR, self.window_end - self.window_start)

    @property
    def times(self) -> Floats:
        """The time at which each step begins."""
        end = self.window_end // STEP * STEP
        return np.arange(end - TWO_WEEKS, end, STEP, dtype=np.float64)

    @cached_property
    def has_data(self) -> Steps:
        """The steps in whose hour the usage was recorded, or nothing ran that could have had any."""
        has_usage, has_replicas, has_pods = np.zeros((3, len(self.times)), dtype=bool)
        for own in self.workloads.values():
            replicas = unpacked(own.replicas)
            has_replicas |= ~np.isnan(replicas)
            if own.cpu:
                has_usage |= ~np.isnan(unpacked(own.cpu)) & (replicas != 0)
                has_pods |= replicas > 0
            else:
                has_usage |= ~np.isnan(unpacked(next(iter(own.memory.values()), b"")))
        is_recorded = has_usage | (has_replicas & ~has_pods)
        by_hour = is_recorded.reshape(-1, HOUR // STEP).any(axis=1)
        steps: Steps = np.repeat(by_hour, HOUR // STEP) & np.logical_or.accumulate(is_recorded)
        return steps

    @property
    def hours(self) -> int:
        """How many hours have data."""
        return round(int(self.has_data.sum()) * STEP / HOUR)

    @property
    def has_week(self) -> bool:
        """Whether seven days or more have data."""
        return self.hours * HOUR >= WEEK

    def hours_of(self, workload: str) -> int:
        """Return how many hours have data, from a workload's first sample of usage on."""
        own = self.of(workload)
        has_sample = np.any([~np.isnan(unpacked(level)) for level in (own.cpu, *own.memory.values())], axis=0)
        return round(int((self.has_data & np.logical_or.accumulate(has_sample)).sum()) * STEP / HOUR)

    @cached_property
    def _lacks_other_week(self) -> Steps:
        return self.has_data & ~np.roll(self.has_data, WEEK // STEP)

    @cached_property
    def with_single_peaks(self) -> Levels:
        """The same history in which each peak that may be weekly counts as usual, or itself if there can be none."""
        if self._lacks_other_week.any():
            return msgspec.structs.replace(self, counts_single_peaks=True)
        return self

    def of(self, workload: str) -> WorkloadLevels:
        """Return a workload's levels, which are empty if it is not known."""
        return self.workloads.get(workload) or WorkloadLevels()

    def peaks(self, level: Floats, *, reached: float = 1.0) -> Peaks:
        """Return the peaks of a level. It has got to its usual peak once it has the share `reached` of it."""
        times, values = self.times, np.nan_to_num(level)
        days = (times - times[0]) // DAY
        top = _last_highest(values)
        # The highest day is centred on its peak, or a load test across the end of a day would count twice.
        is_near_top = (values * CLEARLY_MORE >= values[top]) & (np.abs(times - times[top]) < DAY)
        plateau = np.cumsum(~is_near_top)
        middle = times[is_near_top & (plateau == plateau[top])].mean()
        is_other_day = np.abs(times - middle) > DAY / 2
        second = _last_highest(np.where(is_other_day, values, -1.0))
        recent = _last_highest(np.where(times >= times[0] + WEEK, values, -1.0))
        usual = recent if values[recent] <= values[second] else second
        window = _last_highest(np.where(times >= self.window_start, values, -1.0))
        if self.counts_single_peaks:
            single = _last_highest(np.where(self._lacks_other_week, values, -1.0))
            if values[single] > CLEARLY_MORE * max(values[usual], values[window]):
                usual = single
        is_there = (days == days[usual]) & (values >= reached * values[usual]) & (values <= values[usual])
        return Peaks(
            window=float(values[window]),
            usual=float(values[usual]),
            highest=float(values[top]),
            usual_at=int(times[is_there][0]),
            highest_at=int(times[top]),
            window_at=int(times[window]),
        )

    def how_often(self, is_high: Steps) -> str:
        """Return a phrase such as "on 10 of the last 14 days"."""
        days = max(round((self.window_end - self.times[self.has_data.argmax()]) / DAY), 1)
        return f"on {min(len(steps_by_day(is_high)), days)} of the last {counted(days, 'day')}"

    def when(self, is_high: Steps, at: int) -> str:
        """Return a phrase with the day and time of a peak, and how often it came if that was more than once."""
        day = f"on {day_and_time(at)}"
        return f"{self.how_often(is_high)}, as {day}" if len(steps_by_day(is_high)) > 1 else day

    def recurring(self, level: bytes) -> Floats:
        """Return a level without what came only once, or has ended."""
        values = unpacked(level)
        return np.minimum(values, self.peaks(values).recurring)

    def recorded_cpu(self, workloads: Iterable[str]) -> Floats:
        """Return the cores that some workloads used together, with 0 where none is recorded."""
        total = np.zeros(len(self.times))
        for name in workloads:
            total += np.nan_to_num(unpacked(self.of(name).cpu))
        return total

    def total_cpu(self, workloads: Iterable[str]) -> Floats:
        """Return the recurring cores of some workloads together. Each has the window's highest before it existed."""
        total = np.zeros(len(self.times))
        for name in workloads:
            total += self.filled(self.recurring(self.of(name).cpu))
        return total

    def filled(self, level: Floats) -> Floats:
        """Return a level with its gaps bridged, and with the window's highest value before its first sample."""
        times, is_known = self.times, ~np.isnan(level)
        if not is_known.any():
            return np.zeros(len(times))
        return np.interp(times, times[is_known], level[is_known], left=self.peaks(level).window)


def steps_by_day(is_high: Steps) -> list[int]:
    """Return the number of high steps of each day that has any."""
    # Each day begins at the quietest time, or a peak that lasts across midnight would count twice.
    by_time = is_high.reshape(-1, DAY // STEP).sum(axis=0)
    if not by_time.all():
        days = (np.flatnonzero(is_high) - by_time.argmin()) // (DAY // STEP)
        return list(np.unique(days, return_counts=True)[1])
    # No time is always quiet, so a day begins with its first high step, and may end an hour late.
    counts, steps = [], np.flatnonzero(is_high)
    while len(steps):
        later = steps[steps >= steps[0] + DAY // STEP]
        counts.append(len(steps) - len(later))
        is_overrun = later < steps[0] + (DAY + HOUR) // STEP
        steps = later if is_overrun.sum() * STEP == HOUR else later[~is_overrun]
    return counts


def packed(level: Floats) -> bytes:
    """Return a value for each step, or NaN, in little space. A large cluster has tens of millions of them."""
    return zlib.compress(level.astype("<f4").tobytes(), 1)


def unpacked(level: bytes) -> Floats:
    """Return the values of a packed level, or only NaN for one that was not read."""
    if not level:
        return np.full(TWO_WEEKS // STEP, np.nan)
    return np.frombuffer(zlib.decompress(level), "<f4").astype(np.float64)


def read_levels(loaded: LoadedSimulation) -> Levels | None:
    """Return the levels beside a Simulation, or None unless they were written for its window. Raises InputError."""
    path = Path(loaded.source).parent / LEVELS_FILE
    if not path.is_file():
        return None
    try:
        levels = msgspec.msgpack.decode(path.read_bytes(), type=Levels)
    except (OSError, msgspec.DecodeError) as error:
        raise InputError(str(path), "", "", f"cannot be read ({error}): plan again, or remove it") from None
    if loaded.recording is None:
        return None if levels.has_window else levels
    start, end = loaded.spec.start // SECOND, (loaded.spec.start + loaded.spec.duration) // SECOND
    return levels if (start, end) == (levels.window_start, levels.window_end) else None


def _last_highest(values: Floats) -> int:
    return len(values) - 1 - int(np.argmax(values[::-1]))
