"""Throttling of bursty work under a CPU limit.

The kernel gives a container `limit` times 100 ms of CPU in each 100 ms period, and then stops it until the next one.
Work arrives in bursts at Poisson times, with gamma-distributed sizes. Measured in quotas and periods, the outcome
depends on four numbers: the utilization of the limit, and the size, spread and speed of the bursts. A table over them
is filled on demand from one fixed sample, so a run has no event per request and the result depends on no seed.
"""

from __future__ import annotations

import math
from functools import cache
from typing import Final, NamedTuple

import numpy as np

from .cpu import MIN_MILLI_LIMIT, Floats

PERIOD: Final = 0.1
USUAL_SPREAD: Final = 0.5
"""This is assumed where nothing shows the spread. It is halfway between equal and exponential sizes."""
MANY_THREADS: Final = 64.0
UNSEEN_BURST: Final = 1.0
"""Without evidence, the work of this many seconds is assumed to be able to come at once."""

HARMFUL_SHARE: Final = 0.2
HARMFUL_DELAY: Final = PERIOD / 2
"""Throttling matters once its share of the active periods, or its mean delay in seconds, rises by this much."""

_UTILIZATIONS: Final = np.array([0.0003, 0.002, 0.01, 0.03, 0.07, 0.15, 0.25, 0.35, 0.5, 0.65, 0.8])
_MOST_BUSY: Final = 0.98
_SPEEDS: Final = (0.125, 0.25, 0.5, 1.0, 1.4, 2.0, 4.0, 16.0)
_SMALLEST: Final = 1 / 64
_LARGEST: Final = 8.0
_SAMPLE: Final = 16_000
_FEWEST: Final = 400


class Bursts(NamedTuple):
    """Bursts have a mean `size` in core-seconds, with coefficient of variation `spread`, and run on `threads` cores."""

    size: float
    spread: float = USUAL_SPREAD
    threads: float = 1.0


class Throttling(NamedTuple):
    """`throttled` and `active` are the shares of all periods that cpu.stat counts in nr_throttled and nr_periods.

    `delay` is the mean number of seconds that the limit adds to a burst.
    """

    throttled: Floats
    active: Floats
    delay: Floats

    @property
    def share(self) -> Floats:
        """Return the throttled share of the active periods, which is what dashboards show."""
        return self.throttled / np.maximum(self.active, 1e-12)


def throttling(cores: Floats, limit: float, bursts: Bursts) -> Throttling:
    """Return what a limit, in cores, does to a container at each of these mean loads."""
    limit = max(limit, MIN_MILLI_LIMIT / 1000)
    size = max(bursts.size / (limit * PERIOD), 1e-9)
    nearest = min(max(size, _SMALLEST), _LARGEST)
    speed = min(_SPEEDS, key=lambda each: abs(math.log(each * limit / bursts.threads)))
    below, weight = divmod(2 * math.log2(nearest), 1)
    row = (1 - weight) * _row(below, bursts.spread, speed) + weight * _row(below + 1, bursts.spread, speed)

    busy = np.clip(cores / limit, 1e-12, 1.0)
    tabled = np.minimum(busy, _UTILIZATIONS[-1])
    throttled, log_active, delay = (np.interp(np.log(tabled), np.log(_UTILIZATIONS), each) for each in row)
    # Bursts that are smaller than the table's throttle less, and wake the container more often.
    fraction = min(size / nearest, 1.0)
    throttled = throttled * tabled * fraction
    active = 1 - (1 - np.minimum(np.exp(log_active) * tabled, 1.0)) ** (1 / fraction)

    # A sample converges too slowly near the limit. There both shares go to 1, the later the smaller the bursts are,
    # and the delay grows as in an M/G/1 queue.
    beyond = ((busy - tabled) / (1 - _UTILIZATIONS[-1])) ** (1 + _SMALLEST / size)
    busy = np.minimum(busy, _MOST_BUSY)
    queued = size * (1 + bursts.spread**2) / 2 * (busy / (1 - busy) - tabled / (1 - tabled))
    return Throttling(
        throttled=throttled + (1 - throttled) * beyond,
        active=active + (1 - active) * beyond,
        delay=(delay * size / nearest + queued) * PERIOD,
    )


@cache
def _row(index: float, spread: float, speed: float) -> Floats:
    """Return the cells of all utilizations, for bursts of 2^(index/2) quotas."""
    size = 2 ** (index / 2)
    # Bursts that are this rare hardly meet, so still rarer ones fare the same.
    rare = min(size / 50, 0.05)
    return np.array([_cell(max(float(each), rare), size, spread, speed) for each in _UTILIZATIONS]).T


@cache
def _sample(spread: float) -> tuple[Floats, Floats]:
    """Return arrival times and sizes, in arbitrary units."""
    generator = np.random.Generator(np.random.PCG64(0))
    return generator.exponential(size=_SAMPLE).cumsum(), generator.gamma(max(spread, 0.01) ** -2, size=_SAMPLE)


@cache
def _cell(utilization: float, size: float, spread: float, speed: float) -> tuple[float, float, float]:
    """Return the throttled periods and the logarithm of the active ones, per quota of work, and the mean delay."""
    rate = utilization / size
    count = int(min(max(rate * _SAMPLE, _FEWEST), _SAMPLE))
    times, sizes = (each[:count] for each in _sample(spread))
    starts, sizes = times * (count / rate / times[-1]), sizes * (size / sizes.mean())
    ends = starts + sizes / speed
    periods = int(ends.max()) + 1

    # `wanted` and `done` are the work up to the end of each period, without and with the limit (Lindley's recursion).
    wanted = speed * (_time_after(starts, periods) - _time_after(ends, periods)).cumsum()
    excess = wanted - np.arange(1, periods + 1)
    backlog = excess - np.minimum(np.minimum.accumulate(excess), 0.0)
    done = wanted - backlog
    runs = np.diff(done, prepend=0.0) > 1e-6
    # The kernel stops the period timer only after a whole idle period, and counts that one too.
    active = np.count_nonzero(runs | np.roll(runs, 1))

    work = sizes.cumsum() - 1e-6
    last = done.searchsorted(work)
    finished = last + (work - np.append(0.0, done)[last]) / max(speed, 1.0)
    delay = np.where(last > wanted.searchsorted(work), np.maximum(finished - ends, 0.0), 0.0)
    total = count * size
    return int(np.count_nonzero(backlog > 1e-6)) / total, math.log(active / total), float(delay.mean())


def _time_after(moments: Floats, periods: int) -> Floats:
    """Return how much of each period lies after a moment, summed over the moments."""
    period = moments.astype(np.int64)
    found: Floats = np.bincount(period, minlength=periods).cumsum() - np.bincount(period, moments - period, periods)
    return found
