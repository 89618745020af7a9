"""Multiply the recorded arrivals of one-off pods, and find the time in which they ask for most."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from math import floor
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.gpus import gpus_in
from stowplan_autoscaling.inputs.prices.generic import PER_CPU, PER_GIB, PER_GPU
from stowplan_scheduler.resources import fit_request

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.inputs.spec.timeline import RunPod

RUSH_SECONDS: Final = 1800
"""The traffic drill replays this much of the recorded arrivals."""


def repeats(runs: Sequence[RunPod], factor: float) -> Iterator[tuple[RunPod, int]]:
    """Yield each run with how often it arrives under a factor. Fractions are spread evenly over sizes and time."""
    for number, run in enumerate(sorted(runs, key=lambda run: (run.template, run.at))):
        yield run, floor((number + 1) * factor + 0.5) - floor(number * factor + 0.5)


def multiplied_runs(runs: Sequence[RunPod], factor: float) -> Iterator[RunPod]:
    """Yield the runs under a factor. A copy arrives with its original, and the scheduler finds its node."""
    for run, count in repeats(runs, factor):
        for number in range(count):
            yield replace(run, node="") if number else run


def under_way(runs: Sequence[RunPod], weights: Sequence[float], times: Floats) -> Floats:
    """Return the summed weights of the runs that are under way at each of the times, if none of them waits."""
    steps = np.zeros(len(times) + 1)
    np.add.at(steps, np.searchsorted(times, [run.at for run in runs]), weights)
    np.subtract.at(steps, np.searchsorted(times, [run.at + run.seconds for run in runs]), weights)
    return np.cumsum(steps)[:-1]


def rush_of(runs: Sequence[RunPod], pods: Mapping[str, tuple[str, Manifest]]) -> tuple[RunPod, ...]:
    """Return the runs of the half hour with the most expensive requests, on a clock that starts with it."""
    if not runs:
        return ()
    prices = {name: _price_of(pod) for name, (_, pod) in pods.items()}
    last = max(run.at for run in runs)
    step = max(10.0, last / 100_000)
    width = max(round(RUSH_SECONDS / step), 1)
    times = np.arange(0.0, max(last, 0.0) + step * (width + 1), step)
    load = under_way(runs, [prices[run.template] for run in runs], times)
    begin = float(times[np.argmax(np.convolve(load, np.ones(width), mode="valid").round(6))])
    return tuple(
        replace(run, at=max(run.at - begin, 0.0), seconds=run.seconds - max(begin - run.at, 0.0), node="")
        for run in runs
        if begin - run.seconds < run.at < begin + RUSH_SECONDS
    )


def _price_of(pod: Manifest) -> float:
    request = fit_request(typed_object(pod))
    return PER_CPU * request.milli_cpu / 1000 + PER_GIB * request.memory / 2**30 + PER_GPU * gpus_in(request.scalar)
