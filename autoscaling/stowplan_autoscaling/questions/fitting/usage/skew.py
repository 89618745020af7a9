"""This module measures how much more CPU the busiest pod of a workload used than each of the others."""

from __future__ import annotations

from typing import Final

import numpy as np

from stowplan_autoscaling.questions.fitting.history import Floats, History, Signal, held, on_grid
from stowplan_autoscaling.questions.fitting.workloads import Workload

_FEWEST: Final = 3
_EVEN: Final = 1.1
"""A smaller skew counts as none."""
_MOST: Final = 1000.0
"""This is the skew of a workload in which one pod does all the work."""


def cpu_skew(workload: Workload, history: History, starting: Floats) -> float:
    """Return the median skew in the busier half of the times at which the pod count was stable.

    `starting` is the number of starting pods at `History.times`.
    """
    times, coarse, pods = history.times, history.coarse_times, workload.pods
    at = np.minimum(np.searchsorted(times, coarse), len(times) - 1)
    total, most = workload.cpu[at], on_grid(workload.of(Signal.BUSIEST_CPU), coarse, np.maximum)
    is_calm = (pods >= 2) & (most > 0) & (total > 0) & (starting[at] < 0.01)
    if workload.replicas is not None:
        for before in (0, history.rate_window):
            is_calm &= held(workload.replicas, times, coarse - before) == pods
    if is_calm.sum() < _FEWEST:
        return 1.0
    chosen = is_calm & (total >= np.median(total[is_calm]))
    others = (total - most)[chosen] / (pods[chosen] - 1)
    skew = float(np.median(most[chosen] / np.maximum(others, most[chosen] / _MOST)))
    return round(skew, 2) if skew >= _EVEN else 1.0
