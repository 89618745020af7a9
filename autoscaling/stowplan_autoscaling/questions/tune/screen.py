"""This module is a lean model of the HPA on CPU utilization. It ranks thousands of settings at once.

Each lane is one workload with one setting. It has the tolerance band, the scale-down window, the default scale-up
limit, pods that take time and CPU to become ready, and one pod that gets more than its share.
It has no nodes, no pods and no metrics pipeline.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

STEP: Final = 30
"""A step has so many seconds: two syncs of the HPA, and about the age of the metrics that it sees."""

_BAND: Final = 0.1
_HOUR: Final = 3600
_BLOCK: Final = 120
"""Sums are kept in single precision for so many steps."""


class Lanes(NamedTuple):
    """Each field has one entry per lane, in cores per pod, shares and seconds.

    `first` is the number of replicas at the start. `covered` is the use of a pod up to which no container is above its
    request. `skew` and `startup_cpu` are as in `PodModel`.
    """

    workload: Floats
    request: Floats
    target: Floats
    minimum: Floats
    maximum: Floats
    window: Floats
    idle: Floats
    startup: Floats
    first: Floats
    covered: Floats
    skew: Floats
    startup_cpu: Floats


class Screened(NamedTuple):
    """Each field has one entry per lane.

    `risk` is the share of the CPU that is wanted above the requests, `peak` the most replicas, and `busiest` the most
    cores that any pod wanted.
    """

    replica_hours: Floats
    risk: Floats
    peak: Floats
    busiest: Floats


def screen(loads: Floats, lanes: Lanes, stop: Callable[[], bool] = lambda: False) -> Screened | None:
    """Run all lanes, or return None if `stop` said yes. `loads` has the cores by step (row) and workload (column)."""
    order = np.argsort(lanes.window, kind="stable")
    _, request, target, minimum, maximum, window, idle, startup, first, covered, skew, startup_cpu = (
        each[order].astype(np.float32) for each in lanes
    )
    workload, cores = lanes.workload[order].astype(np.intp), loads.astype(np.float32)
    per_setpoint, pace, more = 1 / (request * target), STEP / (STEP + startup), skew - 1
    busiest = np.zeros(len(order), dtype=np.float32)
    replicas = np.clip(first, minimum, maximum)
    ready, peak, stable = replicas.copy(), replicas.copy(), replicas.copy()
    # The lanes of one window share a ring of their last recommendations.
    sizes, begins = np.unique(np.maximum(np.rint(window / STEP), 1).astype(np.intp), return_index=True)
    parts = [slice(*each) for each in zip(begins, [*begins[1:], len(order)], strict=True)]
    rings = [np.tile(replicas[part], (size, 1)) for size, part in zip(sizes, parts, strict=True)]
    sums = np.zeros((3, len(order)))
    seen = cores[0].take(workload)
    for begin in range(0, len(cores), _BLOCK):
        if stop():
            return None
        block = np.zeros(sums.shape, dtype=np.float32)
        for step in range(begin, min(begin + _BLOCK, len(cores))):
            needed = (seen + idle * ready) * per_setpoint
            proposal = np.where(np.abs(needed - replicas) <= _BAND * replicas, replicas, np.ceil(needed))
            for ring, part in zip(rings, parts, strict=True):
                ring[step % len(ring)] = proposal[part]
                ring.max(axis=0, out=stable[part])
            wanted = np.minimum(np.maximum(proposal, np.minimum(stable, replicas)), 4 * replicas + 4)
            replicas = np.minimum(np.maximum(wanted, minimum), maximum)
            ready = np.minimum(ready + (replicas - ready) * pace, replicas)
            seen = cores[step].take(workload)
            np.maximum(peak, replicas, out=peak)
            block[0] += replicas
            block[1] += ready
            other = (seen + idle * ready) / (ready + more)
            hot = other * skew
            np.maximum(busiest, hot, out=busiest)
            block[2] += np.maximum(hot - covered, 0) + (ready - 1) * np.maximum(other - covered, 0)
        sums += block
    starting = sums[0] - sums[1]
    work = loads.sum(axis=0)[workload] + idle * sums[1] + startup_cpu * starting
    risk = (sums[2] + np.maximum(startup_cpu - covered, 0) * starting) / np.maximum(work, 1e-9)
    back = np.argsort(order)
    return Screened(*(each[back].astype(float) for each in (sums[0] * STEP / _HOUR, risk, peak, busiest)))
