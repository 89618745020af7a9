"""This module computes the load of a workload whose busiest pod uses `skew` times the CPU of each other pod."""

from __future__ import annotations

import numpy as np

from .series import Floats


def busiest(load: Floats, idle: float, pods: float | Floats, skew: float) -> Floats:
    """Return the cores of the busiest of some ready pods, which share `load` and each use `idle` besides."""
    pods = np.maximum(pods, 1)
    cores: Floats = (load + idle * pods) * skew / (skew + pods - 1)
    return cores


def busiest_load(load: Floats, idle: float, pods: float | Floats, skew: float) -> Floats:
    """Return the part of `load` that the busiest pod gets."""
    return np.clip(busiest(load, idle, pods, skew) - idle, 0.0, load)


def above_limit(load: Floats, idle: float, pods: int, skew: float, limit: float) -> Floats:
    """Return the cores that the pods want above a CPU limit, less those that evenly loaded pods would."""
    total, most = load + idle * pods, busiest(load, idle, pods, skew)
    others = np.maximum(total - most - limit * (pods - 1), 0.0)
    cores: Floats = np.maximum(most - limit, 0.0) + others - np.maximum(total - limit * pods, 0.0)
    return cores
