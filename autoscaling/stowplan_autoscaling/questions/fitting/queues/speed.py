"""Estimate how fast one pod works off a queue. docs/reference/rules/queues.md states the rules."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from typing import Final

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.questions.fitting.history import Floats

Mask = NDArray[np.bool_]

_DEPTHS: Final = (1.5, 6, 24, 96)
"""Messages per pod from which all pods may be busy. Pods that work on many at once need the deeper ones."""
_COMMIT_SECONDS: Final = 5.0
"""Kafka's consumers commit this often by default, so this much finished work may still count as backlog."""
_FEWEST_INTERVALS: Final = 3
_FEWEST_MESSAGES: Final = 20
_CLOSE: Final = 0.15
_SLOWER: Final = 0.75
_CALM: Final = 0.6
_CONCURRENT: Final = 2.5
"""Fewer messages per busy pod are explained by chance waits."""


@dataclass(frozen=True, slots=True, kw_only=True)
class QueueTrace:
    """A queue at `times`. `arrived` has the messages between two of them, and is NaN in a gap of the recording.

    `backlog` includes the messages in flight, and `waiting` does not. `pods` are those that can get messages.
    """

    times: Floats
    arrived: Floats
    backlog: Floats
    pods: Floats
    waiting: Floats | None = None
    partitions: int | None = None

    @property
    def seconds(self) -> Floats:
        """Return the length of each interval."""
        return np.diff(self.times)

    @property
    def finished(self) -> Floats:
        """Return the messages that left the queue in each interval."""
        return self.arrived - np.diff(self.backlog)

    @property
    def mean_pods(self) -> Floats:
        """Return the pods in each interval."""
        return _between(self.pods)


@dataclass(frozen=True, slots=True, kw_only=True)
class Speed:
    """Messages per second of one pod, and the most of all pods together. `error` is the fit's, as a share."""

    per_pod: float
    ceiling: float = math.inf
    concurrency: int = 1
    is_lower_bound: bool = False
    error: float = math.inf


def speed_of(trace: QueueTrace) -> Speed | None:
    """Return a pod's speed, or None if no pod finished a message."""
    is_known = ~np.isnan(trace.arrived) & (trace.mean_pods > 0)
    if trace.finished[is_known].sum() <= 0:
        return None
    busy = [is_known & _is_busy(trace, depth) for depth in _DEPTHS]
    if trace.waiting is not None and prefetch_of(trace) >= _CONCURRENT:
        # Unless messages wait in the broker, one pod may hold the whole backlog while the others are idle.
        busy.insert(0, is_known & (np.minimum(trace.waiting[:-1], trace.waiting[1:]) >= 1))
    measured = (_measured(trace, intervals) for intervals in busy)
    speed = next(filter(None, measured), None) or _proven(trace, is_known)
    return replace(speed, concurrency=_concurrency(trace, speed, is_known))


def prefetch_of(trace: QueueTrace) -> int:
    """Return how many messages a pod holds while others wait in the broker, or 0 if none were seen to wait."""
    if trace.waiting is None:
        return 0
    is_full = (trace.waiting >= 1) & (trace.pods > 0)
    if not is_full.any():
        return 0
    return max(round(float(np.median((trace.backlog - trace.waiting)[is_full] / trace.pods[is_full]))), 1)


def _between(values: Floats) -> Floats:
    return (values[:-1] + values[1:]) / 2


def _is_busy(trace: QueueTrace, depth: float) -> Mask:
    """Return the intervals that begin and end with work for every pod."""
    least = np.minimum(trace.backlog[:-1], trace.backlog[1:])
    is_deep = least >= depth * np.maximum(trace.pods[:-1], trace.pods[1:])
    is_lasting = least >= _COMMIT_SECONDS * trace.finished / trace.seconds
    if trace.waiting is not None:
        is_lasting |= np.minimum(trace.waiting[:-1], trace.waiting[1:]) >= trace.mean_pods
    is_busy: Mask = is_deep & is_lasting
    return is_busy


def _is_enough(trace: QueueTrace, intervals: Mask) -> bool:
    return bool(intervals.sum() >= _FEWEST_INTERVALS and trace.finished[intervals].sum() >= _FEWEST_MESSAGES)


def _per_pod(trace: QueueTrace, intervals: Mask) -> float:
    return float(trace.finished[intervals].sum() / (trace.mean_pods * trace.seconds)[intervals].sum())


def _measured(trace: QueueTrace, busy: Mask) -> Speed | None:
    """Return the speed in the busy intervals, or None if they are too few or the pods were not what limited them."""
    # It is not known when within an interval a pod began or stopped to work.
    steady = busy & (np.diff(trace.pods) == 0)
    if _is_enough(trace, steady):
        busy = steady
    elif not _is_enough(trace, busy):
        return None
    finished, pods, seconds = trace.finished[busy], trace.mean_pods[busy], trace.seconds[busy]

    def with_error(speed: Speed) -> Speed:
        expected = np.minimum(speed.per_pod * pods, speed.ceiling) * seconds
        return replace(speed, error=float(np.abs(finished - expected).sum() / finished.sum()))

    best = with_error(Speed(per_pod=_per_pod(trace, busy)))
    limited = min(map(with_error, _with_ceilings(trace, steady)), key=lambda speed: speed.error, default=best)
    if limited.error < best.error / 2:
        best = limited
    # Pods with time to spare finish what arrives, however many they are.
    error_if_idle = np.abs(finished - trace.arrived[busy]).sum() / finished.sum()
    return best if best.error <= max(_CLOSE, 2 * error_if_idle) else None


def _with_ceilings(trace: QueueTrace, busy: Mask) -> list[Speed]:
    """Return a speed with a limit downstream for each number of pods above which a pod was much slower."""
    speeds = []
    for count in np.unique(trace.mean_pods[busy]):
        few, many = busy & (trace.mean_pods <= count), busy & (trace.mean_pods > count)
        if not (_is_enough(trace, few) and _is_enough(trace, many)):
            continue
        if _per_pod(trace, many) < _SLOWER * _per_pod(trace, few):
            ceiling = float(trace.finished[many].sum() / trace.seconds[many].sum())
            speeds.append(Speed(per_pod=_per_pod(trace, few), ceiling=ceiling))
    return speeds


def _proven(trace: QueueTrace, is_known: Mask) -> Speed:
    """Return the highest speed that the pods kept up for a few intervals."""
    window = np.ones(_FEWEST_INTERVALS)
    pod_seconds = np.maximum(trace.pods[:-1], trace.pods[1:]) * trace.seconds
    speeds = np.convolve(trace.finished[is_known], window, "valid") / np.convolve(
        pod_seconds[is_known], window, "valid"
    )
    return Speed(per_pod=max(float(speeds.max()), _per_pod(trace, is_known)), is_lower_bound=True)


def _concurrency(trace: QueueTrace, speed: Speed, is_known: Mask) -> int:
    """Return how many messages a busy pod holds, by Little's law in the intervals in which pods had time to spare."""
    rates = trace.finished / trace.seconds
    capacity = np.minimum(speed.per_pod * np.minimum(trace.pods[:-1], trace.pods[1:]), speed.ceiling)
    calm = is_known & (rates > 0) & ((rates < _CALM * capacity) | speed.is_lower_bound)
    if not _is_enough(trace, calm):
        return 1
    held = trace.backlog if trace.waiting is None else trace.backlog - trace.waiting
    messages = float(np.median(_between(held)[calm] / rates[calm])) * speed.per_pod
    return round(messages) if messages >= _CONCURRENT else 1
