"""Numbers over seeds: bands, paired differences with a bootstrap interval, and how to tell them from noise.

Candidates get the same random draws in runs of the same seed, so differences are taken seed by seed. Quantiles
are by linear interpolation (type 7).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property
from math import atan2, comb, cos, hypot, pi, sin, sqrt
from statistics import fmean
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.questions.runs.storage.comparison import Band, Better, Difference, Direction

RESAMPLES: Final = 2000
BOOTSTRAP_SEED: Final = 20_260_101
CONFIDENCE: Final = 0.95
FEW: Final = 20
"""With fewer seeds than this a band is from the smallest to the largest."""

_REAL: Final = 0.005
"""The level of one test. With four tests, repeated after each added seed, chance passes less than one time in 20."""
_LIKELY: Final = 0.05
"""A difference that passes a test only at this level is not proven, but is not dismissed as noise either."""


def quantile(values: Sequence[float], share: float) -> float:
    """Of at least one value, by linear interpolation between the order statistics (type 7)."""
    ordered = sorted(values)
    position = share * (len(ordered) - 1)
    low = int(position)
    high = min(low + 1, len(ordered) - 1)
    return ordered[low] + (ordered[high] - ordered[low]) * (position - low)


def band(values: Sequence[float | None]) -> Band | None:
    """Median and band of the values that are there; None if none is."""
    present = [value for value in values if value is not None]
    if not present:
        return None
    few = len(present) < FEW
    return Band(
        median=rounded(quantile(present, 0.5)),
        low=rounded(min(present) if few else quantile(present, 0.05)),
        high=rounded(max(present) if few else quantile(present, 0.95)),
        kind="min-max" if few else "5-95 %",
        values=tuple(None if value is None else rounded(value) for value in values),
    )


class Interval(NamedTuple):
    """From low to high."""

    low: float
    high: float


def bootstrap_interval(values: Sequence[float]) -> Interval:
    """95 % interval of the median of the values: the quantiles of the medians of resamples, always the same ones."""
    if min(values) == max(values):
        return Interval(values[0], values[0])
    sample = np.asarray(values, dtype=np.float64)
    rng = np.random.default_rng(BOOTSTRAP_SEED)
    picks = rng.integers(0, len(sample), size=(RESAMPLES, len(sample)))
    medians = np.median(sample[picks], axis=1)
    tail = (1 - CONFIDENCE) / 2
    low, high = np.quantile(medians, [tail, 1 - tail])
    return Interval(float(low), float(high))


def sign_chance(positive: int, negative: int) -> float:
    """Probability of signs at least as one-sided as these if both are equally likely (two-sided sign test)."""
    count = positive + negative
    most = max(positive, negative)
    ways: int = sum(comb(count, k) for k in range(most, count + 1))
    return min(1.0, float(2 * ways / 2**count))


def paired(
    candidate: str,
    baseline: str,
    metric: str,
    pairs: Sequence[tuple[float, float]],
    *,
    better: Better,
    tolerance: float,
) -> Difference | None:
    """The difference of a candidate to a baseline; `pairs`: (candidate, baseline) by seed. None without pairs.

    `weigh` decides the outcome. The median and its interval are for display.
    """
    if not pairs:
        return None
    steps = [value - before for value, before in pairs]
    middle = quantile(steps, 0.5)
    interval = bootstrap_interval(steps)
    before = quantile([value for _, value in pairs], 0.5)
    ups = sum(step > 0 for step in steps)
    downs = sum(step < 0 for step in steps)
    chance = sign_chance(ups, downs)
    difference = Difference(
        candidate=candidate,
        baseline=baseline,
        metric=metric,
        median=rounded(middle),
        share=rounded(middle / abs(before)) if before else None,
        low=rounded(interval.low),
        high=rounded(interval.high),
        seeds=len(steps),
        better=ups if better == "higher" else downs,
        worse=downs if better == "higher" else ups,
        equal=len(steps) - ups - downs,
        chance=rounded(chance),
        tolerance=rounded(tolerance),
        outcome="no difference",
        is_indicative=False,
    )
    sample = Sample.of(pairs, better, tolerance)
    return with_outcome(difference, sample, weigh(sample))


def with_outcome(difference: Difference, sample: Sample, weight: Weight) -> Difference:
    """Return a difference with the outcome that follows from its weight."""
    outcome: Direction = "no difference"
    if weight is Weight.REAL:
        outcome = "worse" if sample.rise > 0 else "better"
    return replace(
        difference,
        outcome=outcome,
        is_indicative=weight is Weight.UNDECIDED or difference.seeds == 1,
        is_noise=weight is Weight.NOISE,
    )


# ---- noise: how much the unchanged cluster differs from itself between seeds -----------------------------------------


class Weight(Enum):
    """What the seeds say about a difference."""

    NONE = auto()
    NOISE = auto()
    UNDECIDED = auto()
    REAL = auto()


@dataclass(frozen=True)
class Sample:
    """One metric in the baseline's runs and in the candidate's, paired by seed. Higher is worse."""

    before: Sequence[float]
    after: Sequence[float]
    tolerance: float

    @classmethod
    def of(cls, pairs: Sequence[tuple[float, float]], better: Better, tolerance: float) -> Sample:
        """Return the sample of (candidate, baseline) pairs."""
        sign = -1 if better == "higher" else 1
        return cls([sign * old for _, old in pairs], [sign * new for new, _ in pairs], tolerance)

    @cached_property
    def steps(self) -> list[float]:
        """Return the difference in each seed."""
        return [after - before for before, after in zip(self.before, self.after, strict=True)]

    @cached_property
    def rise(self) -> float:
        """Return the mean difference."""
        return fmean(self.steps)

    @cached_property
    def median(self) -> float:
        """Return the median difference."""
        return rounded(quantile(self.steps, 0.5))

    @property
    def may_be_real(self) -> bool:
        """Return whether the difference is beyond both the tolerance and the noise."""
        return weigh(self) in {Weight.REAL, Weight.UNDECIDED}

    @cached_property
    def noise(self) -> float:
        """Return the largest difference between two runs of the baseline."""
        return max(self.before) - min(self.before)

    @cached_property
    def deviation(self) -> float:
        """Return the standard deviation of the baseline."""
        return _deviation(self.before)

    @property
    def is_unanimous(self) -> bool:
        """Return whether every seed differs by more than the tolerance, in the same direction."""
        return min(self.steps) > self.tolerance or max(self.steps) < -self.tolerance


def weigh(sample: Sample, peers: Sequence[Sample] = ()) -> Weight:
    """Return what a difference amounts to. One seed measures no noise, and is taken at face value.

    `peers` has the same outcome of the other workloads that chance could have hit instead.
    """
    size = abs(sample.rise)
    if size <= sample.tolerance:
        return Weight.NONE
    noisy = _noisy_peers(sample, peers)
    chance = _chance(sample, noisy)
    if chance <= _REAL:
        return Weight.REAL
    if chance <= _LIKELY:
        return Weight.UNDECIDED
    if sample.is_unanimous:
        # Among many noisy workloads, a few seeds always agree about some.
        is_noise = bool(noisy) and size <= sample.noise
    else:
        is_noise = size <= max(each.noise for each in (sample, *noisy))
    return Weight.NOISE if is_noise else Weight.UNDECIDED


def is_likely(sample: Sample, peers: Sequence[Sample] = ()) -> bool:
    """Return whether a difference would be real without the allowance for repeated tests."""
    return _chance(sample, _noisy_peers(sample, peers)) <= _LIKELY


def _noisy_peers(sample: Sample, peers: Sequence[Sample]) -> list[Sample]:
    return [peer for peer in peers if peer is not sample and peer.noise > peer.tolerance]


def _chance(sample: Sample, noisy: Sequence[Sample]) -> float:
    """Return the smallest p-value of the tests that apply, allowing for the other workloads that vary."""
    steps, workloads = sample.steps, len(noisy) + 1
    freedom = len(steps) - 1
    if not freedom:
        return 0.0
    signal = abs(sample.rise) * sqrt(len(steps))
    chances = []
    agreeing, opposed = sum(step * sample.rise > 0 for step in steps), sum(step * sample.rise < 0 for step in steps)
    if agreeing > opposed:
        # The sign test cannot pass before the eighth seed. It is not repeated, so it gets twice the level.
        chances.append(workloads * sign_chance(agreeing, opposed) / 2)
    if freedom > 1 or not noisy:
        chances.append(workloads * student_chance(signal, _deviation(steps), freedom))
    of_peers = sqrt(2) * max((peer.deviation for peer in noisy), default=0.0)
    before, after = sample.deviation, _deviation(sample.after)
    # Unpaired, the runs have twice the degrees of freedom, so two seeds can prove a large difference.
    chances.append(workloads * student_chance(signal, max(hypot(before, after), of_peers), 2 * freedom))
    if sample.is_unanimous:
        # Harm varies more than its absence does, so the better side says what chance can do.
        better_side = before if sample.rise > 0 else after
        chances.append(student_chance(signal, max(sqrt(2) * better_side, of_peers), freedom))
    return min(chances)


def student_chance(signal: float, error: float, freedom: int) -> float:
    """Return the two-sided p-value of t = signal / error, by the finite series for whole degrees of freedom."""
    angle = atan2(signal, error * sqrt(freedom))
    first_power = freedom % 2
    term, series = sin(angle) * cos(angle) ** first_power, 0.0
    for power in range(first_power, freedom - 1, 2):
        series += term
        term *= cos(angle) ** 2 * (power + 1) / (power + 2)
    return 1 - (2 / pi * (angle + series) if first_power else series)


def _deviation(values: Sequence[float]) -> float:
    mean = fmean(values)
    return sqrt(sum((value - mean) ** 2 for value in values) / (len(values) - 1))
