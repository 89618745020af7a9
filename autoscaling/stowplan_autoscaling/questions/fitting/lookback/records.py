"""This module summarizes what containers used. Sizing reads these figures, whether Prometheus or a run gave them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import numpy as np

from stowplan_autoscaling.cosim.results.report import ReportPart
from stowplan_autoscaling.questions.fitting.history import Floats
from stowplan_scheduler.resources import CPU

LOOKBACK_FILE: Final = "data/lookback.json"
DAY: Final = 86_400
WEEK: Final = 6.8 * DAY
"""A history counts as a week if it is this long, because its ends are cut to whole samples."""
WHOLE_DAY: Final = WEEK / 7

_COVERED: Final = 0.9
_FIRST_RATE: Final = 300
"""The first rate of a window needs the samples of so many seconds."""
_HOUR: Final = 3600
CURVE_POINTS: Final = 60

_BINS: Final = 200
USUAL: Final = 0.95
_PEAK: Final = 0.995


class Curve(ReportPart, frozen=True, kw_only=True):
    """The highest sample in each of some equal parts of `seconds`, for the report. A part without samples is None."""

    seconds: float
    values: tuple[float | None, ...]


class ResourceUse(ReportPart, frozen=True, kw_only=True):
    """This class holds a container's usage in the pod that used most at each time, in cores or bytes.

    `level` is what a request must cover: the 95th percentile of CPU, or the peak of memory. `volatility` is the
    standard deviation of the daily levels. `bins` are the means of equal parts of the sorted CPU samples. `strain` is
    how the container suffered from today's limit: the share of the time that it was throttled, or its OOM kills.
    `had_lower_limit` says that it suffered from a limit that was raised since, and `still_grows` that its memory has
    shown no peak yet.
    """

    level: float = 0.0
    peak: float = 0.0
    volatility: float = 0.0
    bins: tuple[float, ...] = ()
    strain: float = 0.0
    had_lower_limit: bool = False
    still_grows: bool = False
    curve: Curve | None = None
    latest: float = 0.0
    """The median CPU use of the last hour, which shows a rise that is too recent for `level`."""
    reached_ago: float | None = None
    """The seconds since the usage last reached `level`. None: not known."""
    current: ResourceUse | None = None
    """The part that is evidence for a raise: what is usual, without page cache. None: all of it."""
    is_cache: bool = False
    """Whether page cache, and no incident, is what `current` lacks of `level`."""

    def covering(self, risk: float) -> float:
        """Return the smallest request that leaves at most this share of the CPU use above it."""
        bins = np.array(self.bins or (0.0,))
        above = np.maximum(bins - bins[:, None], 0).sum(axis=1)
        return float(np.interp(-risk * bins.sum(), -above, bins))


class LastChange(ReportPart, frozen=True, kw_only=True):
    """The latest change of a setting. `request` and `limit` are the earlier values in cores or bytes, or 0."""

    seconds_ago: float
    request: float = 0.0
    limit: float = 0.0


class ContainerUse(ReportPart, frozen=True, kw_only=True):
    """This class holds the usage of one container. A resource that was not recorded has a level of zero."""

    cpu: ResourceUse = ResourceUse()
    memory: ResourceUse = ResourceUse()
    seconds: float | None = None
    """The length of its own history, over all pods. None: that of its workload."""
    memory_with_cache: float = 0.0
    """The most bytes that it held with all of its page cache. 0: not recorded."""
    mapped_cache: float = 0.0
    """The most bytes of page cache that it had mapped, as shared memory is. 0: less than half of its cache."""
    unknown_cache: float = 0.0
    """The bytes of its working set that are page cache, if no series says how many of them are mapped."""
    cpu_change: LastChange | None = None
    memory_change: LastChange | None = None

    def of_resource(self, resource: str) -> ResourceUse:
        """Return its use of CPU or of memory."""
        return self.cpu if resource == CPU else self.memory

    def change_of(self, resource: str) -> LastChange | None:
        """Return the latest change of its request or limit of a resource, if one is known."""
        return self.cpu_change if resource == CPU else self.memory_change


class WorkloadUse(ReportPart, frozen=True, kw_only=True):
    """This class holds a workload's usage over `seconds`. `peak_cores` is the most that its pods used together."""

    seconds: float
    peak_cores: float
    containers: Mapping[str, ContainerUse]
    hpa_change: LastChange | None = None
    shows_changes: bool = False
    """Whether the history or the snapshot would show a change of its settings in the last week."""
    evicted_ago: float | None = None
    """The seconds since a kubelet last evicted one of its pods."""
    current_peak_cores: float | None = None
    """The part of `peak_cores` that is evidence for a raise. None: all of it."""
    busier_at: int | None = None
    """The Unix time of a usual peak of CPU that the lookback lacks, if a recording shows one."""

    def seconds_of(self, container: str) -> float:
        """Return the length of a container's own history."""
        own = self.containers.get(container)
        return self.seconds if own is None or own.seconds is None else own.seconds


class Lookback(ReportPart, frozen=True, kw_only=True):
    """A lookback holds each workload's usage over all the history that was read, which is `seconds` long."""

    seconds: float
    workloads: Mapping[str, WorkloadUse]
    resolution: float = 0.0
    """The CPU use of the replayed days is a mean over so many seconds. 0: not known."""
    end: int = 0
    """The Unix time at which the history ends."""
    is_chosen: bool = True
    """Whether the user chose the window, which then counts as evidence however short it is."""
    is_partial: bool = False
    """Whether the server warned that some of the data may be missing."""


def covers(lookback: Lookback, window: float) -> bool:
    """Return whether the samples of some container cover nearly all of a window of so many seconds, or of a day."""
    lengths = (use.seconds_of(container) for use in lookback.workloads.values() for container in use.containers)
    return max(lengths, default=0.0) >= _COVERED * min(window - _FIRST_RATE, DAY)


def cpu_use(times: Floats, cores: Floats, strain: float = 0.0) -> ResourceUse:
    """Summarize evenly spaced samples of CPU use."""
    if not len(cores):
        return ResourceUse()
    # Sums over fractions of samples keep the bins equal for any number of samples.
    sums = np.interp(
        np.linspace(0, len(cores), _BINS + 1), np.arange(len(cores) + 1), np.r_[0, np.sort(cores).cumsum()]
    )
    return ResourceUse(
        level=round(float(np.quantile(cores, USUAL)), 5),
        peak=round(float(cores.max()), 5),
        volatility=round(_volatility(times, cores, USUAL), 5),
        bins=tuple(np.sort(np.diff(sums) * _BINS / len(cores)).round(5).tolist()),
        strain=strain,
        curve=_curve(times, cores),
        latest=round(float(np.median(cores[times > times[-1] - _HOUR])), 5),
    )


def memory_use(times: Floats, peaks: Floats, strain: float = 0.0) -> ResourceUse:
    """Summarize the peaks of a working set."""
    peak = float(peaks.max(initial=0.0))
    return ResourceUse(
        level=peak,
        peak=peak,
        volatility=round(_volatility(times, peaks, 1.0)),
        strain=strain,
        curve=_curve(times, peaks),
    )


def peak_cores(cores: Floats) -> float:
    """Return the peak of a workload's CPU use, without the short bursts of a rollout."""
    return round(float(np.quantile(cores, _PEAK)), 5) if len(cores) else 0.0


def _curve(times: Floats, values: Floats) -> Curve | None:
    if not len(times):
        return None
    if times[-1] <= times[0]:
        return Curve(seconds=0.0, values=(round(float(values.max()), 4),))
    seconds, count = float(times[-1] - times[0]), min(len(times), CURVE_POINTS)
    parts = np.minimum(((times - times[0]) / seconds * count).astype(np.int64), count - 1)
    highest = np.full(count, -1.0)
    np.maximum.at(highest, parts, values)
    return Curve(seconds=seconds, values=tuple(None if value < 0 else value for value in highest.round(4).tolist()))


def _volatility(times: Floats, values: Floats, quantile: float) -> float:
    """Return the standard deviation of a quantile over whole days. The oldest day takes what is left over."""
    if not len(times):
        return 0.0
    ago = times[-1] - times
    days = np.minimum(ago // DAY, max(round(ago[0] / DAY) - 1, 0))
    return float(np.std([np.quantile(values[days == day], quantile) for day in np.unique(days)]))
