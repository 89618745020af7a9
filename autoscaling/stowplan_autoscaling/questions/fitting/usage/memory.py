"""This module fits memory: a base per pod, a load-dependent part if the history shows one, and the largest pod."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import Floats, History, Signal, bridged, largest, on_grid
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig, limit_of, target_key
from stowplan_autoscaling.questions.fitting.workloads import Workload

_FEWEST: Final = 8
_SIGNIFICANT: Final = 4.0
"""A slope must exceed this many standard errors. Consecutive samples are correlated, so the usual two are too few."""
_LEAST_PART: Final = 0.03
"""A smaller part of the memory is not worth modelling as dependent on the load."""
_FLAT: Final = 0.15
"""Memory counts as independent of the load if at most this part of it can follow the load."""
_GROWTH: Final = 0.03
"""Memory that gains less than this share has levelled off."""


class Dependence(NamedTuple):
    """A Dependence describes how the memory of a container follows the load of its pod."""

    per_core: float = 0.0
    is_known: bool = False
    """This is true if the history shows `per_core`, even as zero. Otherwise zero is an assumption."""


def scaled_on_memory(objects: Sequence[Object]) -> set[Key]:
    """Return the workloads whose HPA reads memory. KEDA's HPAs are among the objects of a snapshot."""
    found = set()
    for hpa in (each for each in objects if each["kind"] == "HorizontalPodAutoscaler"):
        metrics = dig(hpa, "spec", "metrics") or ()
        if any(
            dig(each, source, "name") == "memory" for each in metrics for source in ("resource", "containerResource")
        ):
            found.add(target_key(hpa))
    return found


def by_step(values: Floats, history: History, combine: np.ufunc = np.add) -> Floats:
    """Combine values at `History.run_times` over the coarse step that ends at each of `History.coarse_times`."""
    coarse = history.coarse_times
    found = np.zeros(len(coarse) + 1)
    combine.at(found, np.searchsorted(coarse, history.run_times), values)
    return found[:-1]


def mean_memory(workload: Workload, container: str, history: History) -> Floats:
    """Return the mean working set in each coarse step; NaN during a rollout, whose ReplicaSets have no weights."""
    found, times = workload.of(Signal.MEAN_MEMORY, container), history.coarse_times
    total = on_grid(found, times)
    return np.where(total == on_grid(found, times, np.maximum), total, np.nan)


def pod_memory(workload: Workload, container: str, history: History) -> Floats:
    """Return the memory of the average pod in each coarse step while one pod is at its peak.

    Pods do not peak together. With all at their peaks, a limit would kill all at once, and an HPA read too much.
    """
    peaks, mean = workload.memory[container], mean_memory(workload, container, history)
    return np.where(mean < peaks, mean + (peaks - mean) / np.fmax(workload.pods, 1), peaks)


def dependence(load: Floats, memory: Floats) -> Dependence:
    """Regress the memory of a pod on its load.

    A leak or a cache that fills also grows while the load rises in the morning. So the load must explain the changes
    from step to step as well as the levels, and by a similar slope.
    """
    is_known = ~np.isnan(load + memory)
    x, y = load[is_known], memory[is_known]
    if len(x) < _FEWEST or not y.mean() > 0:
        return Dependence()
    (slope, error), (quick, quick_error) = _slope(x, y), _slope(np.diff(x), np.diff(y))
    part = float(x.mean() / y.mean())
    if (
        slope > _SIGNIFICANT * error
        and quick > max(_SIGNIFICANT * quick_error, slope / 3)
        and slope * part > _LEAST_PART
    ):
        # The base must not be negative.
        return Dependence(min(slope, float(np.quantile(y[x > 0] / x[x > 0], 0.05))), is_known=True)
    return Dependence(is_known=(slope + 2 * error) * part < _FLAT)


def _slope(x: Floats, y: Floats) -> tuple[float, float]:
    """Return the least-squares slope and its standard error."""
    x, y = x - x.mean(), y - y.mean()
    if not (spread := float(x @ x)) > 1e-9:
        return 0.0, np.inf
    slope = float(x @ y) / spread
    return slope, float(np.sqrt(((y - slope * x) ** 2).sum() / (len(x) - 2) / spread))


def largest_memory(workload: Workload, container: str, history: History, killed: Collection[str]) -> Floats:
    """Return the largest working set of any pod in each coarse step. `killed` names the OOM-killed containers.

    Samples miss the moment of a kill, so a container that was killed counts as having reached its limit.
    """
    times = history.coarse_times
    sizes = bridged(on_grid(workload.of(Signal.LARGEST_MEMORY, container), times, np.maximum), times, times)
    # The window may end after the last coarse step.
    if (peak := workload.peak_memory[container]) > sizes.max():
        sizes[-1] = peak
    if container in killed:
        kills = on_grid(workload.of(Signal.OOM_KILLS, container), times) > 0
        at = kills if kills.any() else sizes == sizes.max()
        sizes[at] = np.maximum(sizes[at], _limit(workload, container))
    return sizes


def still_grows(sizes: Floats) -> bool:
    """Return whether memory had not levelled off at the end. `sizes` are the peaks of consecutive steps."""
    if len(sizes) < 4:
        return False
    peak = sizes.max()
    # Single steps show growth that began late. Longer parts show growth that is slow or uneven.
    for width in (1, max(len(sizes) // 8, 1), len(sizes) // 4):
        first, second, third, last = sizes[-4 * width :].reshape(4, width).max(axis=1)
        rises_to_the_end = first < second < third and last == peak and last - third > _GROWTH / 4 * peak
        if rises_to_the_end and last - second > _GROWTH * peak:
            return True
    # A steady rise also counts below an earlier level, as a restart may have ended that one.
    rises = np.diff(sizes)
    usual_rise = min(float(np.quantile(rises, 0.25)), float(np.median(rises[-3:])))
    return bool(usual_rise * len(rises) > _GROWTH * peak)


class Peaks(NamedTuple):
    """What the working set does not show, in bytes. `spikes` has the Unix times and sizes of peaks between samples."""

    page_cache: float
    high_water_mark: float
    spikes: list[tuple[float, float]]


def memory_peaks(workload: Workload, container: str, history: History, killed: Collection[str]) -> Peaks:
    """Return the reclaimable part of a container's largest working set, and the peaks that samples missed."""
    facts = {fact: size for (fact,), size in largest(workload.of(Signal.MEMORY_PEAKS, container), "fact").items()}
    sampled, mark, times = workload.peak_memory[container], facts.get("mark", 0.0), history.coarse_times
    cache = 0.0
    if facts.get("rss") and container not in killed:
        cache = min(max(sampled - facts["rss"], 0.0), facts.get("cache", np.inf))
    # The time of a peak that only a high-water mark or a container status shows is unknown.
    middle, spikes = (history.start + history.end) / 2, []
    if container in killed and (limit := _limit(workload, container)):
        has_kill = (on_grid(workload.of(Signal.OOM_KILLS, container), times) > 0) & (times > history.start)
        moments = (np.maximum(times[has_kill] - history.coarse_step, history.start) + times[has_kill]) / 2
        spikes = [(moment, limit + 1) for moment in moments.tolist() or [middle]]
    # The mark includes page cache, so only what the cache cannot explain was surely needed.
    needed = mark - facts.get("cache", mark)
    if needed > max([sampled - cache, *(size for _, size in spikes)]):
        spikes.append((middle, needed))
    return Peaks(cache, mark, spikes)


def _limit(workload: Workload, container: str) -> float:
    """Return the lowest memory limit that was recorded, or else today's; 0 for none."""
    recorded = [float(each.values.min()) for each in workload.of(Signal.MEMORY_LIMITS, container)]
    return min(recorded) if recorded else limit_of(workload.value, container, "memory")
