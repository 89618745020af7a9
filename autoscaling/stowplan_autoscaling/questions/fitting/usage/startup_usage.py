"""This module separates the load from the CPU that new pods use until they are ready.

A JVM may burn more while it starts than while it serves. Replayed as load, that CPU would come at the recorded times
whether or not the run starts pods then, and an HPA would scale on it, although a real one ignores unready pods.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.questions.fitting.history import Floats, History, Signal, on_grid
from stowplan_autoscaling.questions.fitting.workloads import Workload

from .startups import LONGEST, is_probed, pod_key

_LEAST: Final = 0.01
"""Start-up CPU below this many cores is not modelled."""


class StartUps(NamedTuple):
    """StartUps describes a workload's pod starts. The arrays are at `History.times`, as means over the rate window."""

    cores: float
    """One pod uses this many cores while it starts."""
    cpu: Floats
    """This part of the workload's recorded cores went into starts."""
    pods: Floats
    """This many pods were starting."""


def start_ups(workload: Workload, history: History) -> StartUps:
    """Return what the pods used between being scheduled and being ready."""
    times, window = history.times, history.rate_window
    begins, ends = start_spans(workload)
    pods = mean_pods(begins, ends, history)
    # kube-state-metrics reports readiness late, so some samples are of pods that already serve.
    is_starting = np.searchsorted(begins, times, "right") > np.searchsorted(ends, times, "right")
    rates = on_grid(workload.of(Signal.STARTUP_CPU), times, np.maximum)
    rates = rates[is_starting & ~np.isnan(rates)]
    # A pod's first sample also covers its image pull, and is too low.
    cores = float(np.quantile(rates, 0.75)) if rates.size else 0.0
    if cores < _LEAST or not is_probed(workload.value):
        return StartUps(0.0, np.zeros(len(times)), pods)
    # Stores differ in how a rate treats the first seconds of a container. So no more is taken out than the new pods
    # showed, and no more is left to them than those that are ready can have served.
    shown = np.nan_to_num(on_grid(workload.of(Signal.NEW_PODS_CPU), times))
    done = np.searchsorted(ends, times - window)
    new, serving = np.searchsorted(begins, times, "right") - done, np.searchsorted(ends, times, "right") - done
    each = np.nan_to_num(workload.cpu - shown) / np.maximum(workload.running(history, times) - new, 1)
    # Where all pods are new, the usual load of a pod stands in for that of the others.
    most = serving * np.maximum(each, np.quantile(each, 0.9))
    return StartUps(cores, np.clip(cores * pods, shown - most, shown), pods)


def start_spans(workload: Workload) -> tuple[Floats, Floats]:
    """Return the sorted beginnings and ends of the starts. A pod that was never ready gets the median time."""
    scheduled, ready = (
        {pod_key(series): float(series.values.min()) for series in workload.of(signal)}
        for signal in (Signal.POD_SCHEDULED, Signal.POD_READY)
    )
    begins = np.array(list(scheduled.values()))
    seconds = np.array([ready.get(pod, np.nan) for pod in scheduled]) - begins
    is_start = (seconds >= 0) & (seconds <= LONGEST)
    if not is_start.any():
        return np.zeros(0), np.zeros(0)
    return np.sort(begins), np.sort(begins + np.where(is_start, seconds, np.median(seconds[is_start])))


def mean_pods(begins: Floats, ends: Floats, history: History) -> Floats:
    """Return how many pods were between their beginning and their end, on average over each rate window."""
    times, window = history.times, history.rate_window
    return (_pod_seconds(begins, ends, times) - _pod_seconds(begins, ends, times - window)) / window


def _pod_seconds(begins: Floats, ends: Floats, until: Floats) -> Floats:
    """Return the time that all pods together had spent starting by each of some times."""

    def since(events: Floats) -> Floats:
        passed, origin = np.searchsorted(events, until), until[:1].sum()
        seconds: Floats = passed * (until - origin) - np.r_[0.0, np.cumsum(events - origin)][passed]
        return seconds

    return since(begins) - since(ends)
