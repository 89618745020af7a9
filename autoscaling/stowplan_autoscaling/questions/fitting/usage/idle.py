"""This module separates the CPU that a pod uses when idle from the load that its workload's pods share.

When replicas are removed, the load stays but their idle CPU goes, so the workload's total CPU steps down. Only
scale-downs are used: a scale-up is caused by a step in the load itself, while a scale-down follows the load of minutes
ago. The steps are small against the noise, so each estimate shrinks towards the cluster's by its uncertainty.

A scale-down to zero shows no such step, since the load has nowhere to stay. `idle_before_zero` covers that case.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.questions.fitting.history import Floats

_SIDE: Final = 90
"""This many seconds on each side of a scale-down are compared. More would include the drop in load that caused it."""
_FEWEST_EVENTS: Final = 3
_SPREAD: Final = 0.06
"""This is the assumed standard deviation, between workloads, of the idle share of a pod's CPU."""
_PRIOR: Final = 0.15
"""This is the assumed standard deviation of the cluster's mean idle share, around zero."""
_MOST_IDLE: Final = 0.025
_MOST_IDLE_SHARE: Final = 0.1
"""A pod that waits to be scaled to zero uses at most these cores, and at most this share of its peak."""

K = TypeVar("K")


class Evidence(NamedTuple):
    """Evidence estimates idle CPU as a share of `per_pod`, the mean cores of one pod, and has its variance."""

    share: float
    variance: float
    per_pod: float


def evidence_of(cpu: Floats, replicas: Floats, step: int, rate_window: int) -> Evidence | None:
    """Estimate idle CPU from aligned total cores and replicas (NaN if unknown). Too few scale-downs give None."""
    side, skipped = max(_SIDE // step, 3), -(-rate_window // step)
    # The samples whose rate window holds the scale-down are left out.
    offsets = np.r_[1 - side : 1, 1 + skipped : 1 + skipped + side]
    events = np.flatnonzero((np.diff(replicas) < 0) & (replicas[1:] > 0))
    around = events[(events + offsets[0] >= 0) & (events + offsets[-1] < len(cpu))][:, None] + offsets
    trend = np.column_stack([np.ones(len(offsets)), offsets])
    without_trend = np.eye(len(offsets)) - trend @ np.linalg.pinv(trend)
    # The pod count is averaged over the rate window, as the CPU rate is.
    window = np.r_[0.5, np.ones(skipped - 1), 0.5] / skipped
    seen = np.convolve(np.r_[np.full(skipped, np.nan), replicas], window, "valid")
    # A scale-up nearby would bring in the load step that caused it.
    calm = (np.diff(replicas[around], axis=1) <= 0).all(axis=1) & ~np.isnan((cpu + seen)[around]).any(axis=1)
    if calm.sum() < _FEWEST_EVENTS:
        return None
    pods, cores = seen[around[calm]] @ without_trend, cpu[around[calm]] @ without_trend
    weights, products = (pods * pods).sum(axis=1), (pods * cores).sum(axis=1)
    per_pod = float(np.nanmean(cpu) / np.nanmean(replicas))
    if not per_pod > 0:
        return None
    # An event during which the load was noisy gets less weight.
    noise = np.maximum((cores * cores).sum(axis=1) - products**2 / weights, 0.0)
    trust = 1 / (noise + np.median(noise) + 1e-12)
    weights, products = weights * trust, products * trust
    slope = products.sum() / weights.sum()
    # Events count as independent, the samples of one event do not; the correction is for few events.
    count = len(weights)
    variance = ((products - slope * weights) ** 2).sum() / weights.sum() ** 2 * count / (count - 2)
    return Evidence(float(slope) / per_pod, max(float(variance) / per_pod**2, 1e-8), per_pod)


def idle_before_zero(cpu: Floats, pods: Floats) -> NDArray[np.bool_]:
    """Return the samples in which a workload's pods had finished their work, and were not yet scaled to zero.

    That is the time of a cooldown. The CPU of those pods is no load, since nobody would miss it without them.
    """
    per_pod = np.nan_to_num(cpu) / np.maximum(pods, 1)
    is_idle = (pods > 0) & (per_pod <= min(_MOST_IDLE, _MOST_IDLE_SHARE * per_pod[pods > 0].max(initial=0.0)))
    found = np.zeros(len(cpu), dtype=np.bool_)
    for last in np.flatnonzero(is_idle[:-1] & (pods[1:] == 0)):
        first = np.flatnonzero(~is_idle[:last]).max(initial=-1) + 1
        found[first : last + 1] = True
    return found


def idle_cores(found: Mapping[K, Evidence]) -> dict[K, float]:
    """Return the idle cores of one pod of each workload."""
    weights = {key: 1 / (each.variance + _SPREAD**2) for key, each in found.items()}
    mean = sum(weights[key] * each.share for key, each in found.items()) / (sum(weights.values()) + 1 / _PRIOR**2)
    return {
        key: max(mean + (each.share - mean) * _SPREAD**2 * weights[key], 0.0) * each.per_pod
        for key, each in found.items()
    }
