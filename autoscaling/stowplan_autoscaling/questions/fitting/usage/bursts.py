"""Fit how bursty each container's CPU usage is, which decides what a CPU limit does to it.

| evidence | shows |
|---|---|
| CPU per request | the least that a burst can cost |
| active CFS periods | how often the container wakes up, and so the least mean size, unless it is always active |
| throttled CFS periods | the size; or only an upper bound, if few were throttled |
| variance of the usage between scrapes | the likely size, but no proof: a changing load varies too |
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable
from typing import Final, NamedTuple

from stowplan_autoscaling.demand.contention.quota import (
    MANY_THREADS,
    PERIOD,
    UNSEEN_BURST,
    USUAL_SPREAD,
    Bursts,
    throttling,
)
from stowplan_autoscaling.questions.fitting.history import Floats, History, Signal
from stowplan_autoscaling.questions.fitting.snapshot import limit_of
from stowplan_autoscaling.questions.fitting.workloads import Workload

_SHAPES: Final = ((USUAL_SPREAD, MANY_THREADS), (USUAL_SPREAD / 2, MANY_THREADS), (USUAL_SPREAD / 2, 1.0))
"""These spreads and thread counts are tried in order. Each throttles less than the one before."""
_ALWAYS_ACTIVE: Final = 0.8
_PROBE_RATE: Final = 0.5
"""Probes and scrapes alone can cause this many requests per second and pod."""
_MODEL_ERROR: Final = 0.15
"""The model counts up to this share too many throttled periods, because a kernel lets a task run on until a tick."""
_RARE: Final = 0.01
"""Starts and garbage collection alone can throttle this share of the active periods."""
_HALVINGS: Final = 10


class Counters(NamedTuple):
    """The CFS counters of all pods that ran under one `limit`, and the core-seconds that these pods `used`."""

    limit: float
    used: float
    periods: float
    throttled: float


class Evidence(NamedTuple):
    """What a history shows of a container's bursts. Sizes are core-seconds, and 0 if unknown."""

    per_request: float = 0.0
    by_variance: float = 0.0
    counters: Counters | None = None


class Fitted(NamedTuple):
    """The most likely bursts, of size 0 without evidence, and the range of mean sizes that is not ruled out."""

    bursts: Bursts
    smallest: float
    largest: float


def is_always_active(counters: Counters | None, cores: Floats) -> bool:
    """Return whether a container that is often throttled also runs in nearly all periods between its bursts."""
    if counters is None or counters.throttled <= _RARE * counters.periods:
        return False
    return counters.periods >= _ALWAYS_ACTIVE * counters.used / float(cores.mean()) / PERIOD


def burst_evidence(workload: Workload, container: str, history: History, *, serves_requests: bool) -> Evidence:
    """Return the evidence for one container."""
    # There is one row for each ReplicaSet and span of the history.
    rows: dict[tuple[float, str], dict[str, float]] = defaultdict(dict)
    own = workload.of(Signal.CPU_BURSTS, container)
    for series in (*own, *(workload.of(Signal.REQUESTS_SERVED) if serves_requests else ())):
        for time, value in zip(series.times.tolist(), series.values.tolist(), strict=True):
            rows[time, series.label("owner_name")][series.label("fact")] = value
    found = [rows[key] for key in sorted(rows) if rows[key].get("used")]

    per_request = by_variance = 0.0
    if counted := [row for row in found if row.get("requests")]:
        per_request = _total(counted, "used") / _total(counted, "requests")
    if varied := [row for row in found if "jitter" in row]:
        # The root of a rate over T seconds has a variance of size · (1 + spread²) / 4T, whatever the load is.
        squared = sum(row["jitter"] ** 2 * row["used"] for row in varied) / _total(varied, "used")
        by_variance = math.pi * history.scrape_interval * squared / (1 + USUAL_SPREAD**2)

    today = limit_of(workload.value, container, "cpu")
    by_limit = defaultdict(list)
    for row in found:
        if row.get("periods") and "throttled" in row and (limit := row.get("limit", today)):
            by_limit[limit].append(row)
    counters = [
        Counters(limit, _total(same, "used"), _total(same, "periods"), _total(same, "throttled"))
        for limit, same in by_limit.items()
    ]
    return Evidence(per_request, by_variance, max(counters, key=lambda each: each.used, default=None))


def _total(rows: list[dict[str, float]], fact: str) -> float:
    return sum(row[fact] for row in rows)


def fit_bursts(evidence: Evidence, cores: Floats) -> Fitted:
    """Return the bursts that explain the evidence. `cores` is a sample of the container's load, over pods and time."""
    mean, (per_request, by_variance, counters) = float(cores.mean()), evidence
    if by_variance < per_request / 4 and (mean / per_request < _PROBE_RATE or per_request > PERIOD):
        # Few or costly requests that leave no trace in the usage are not what the container works for.
        per_request = 0.0
    if by_variance < 2 * per_request:
        # A variance from so few samples cannot tell this from requests that come one by one.
        by_variance = 0.0

    # A larger variance may as well come from a load that changes within minutes.
    likely = max(per_request, min(by_variance, PERIOD))
    largest = max(by_variance, per_request or UNSEEN_BURST * mean)
    if counters is None:
        size = likely if per_request else 0.0
        return Fitted(_bursts(size, USUAL_SPREAD, MANY_THREADS, per_request), per_request, largest)

    least = low = high = 0.0
    for spread, threads in _SHAPES:
        by_wakeups, low, high = _sizes(counters, cores, spread, threads, per_request)
        least = max(per_request, by_wakeups)
        if least <= high:
            break
    size = min(max(likely, least, low), high) if least or low else 0.0
    smallest = size if low and counters.throttled > _RARE * counters.periods else min(least, size)
    largest = size if low and least <= high else max(min(largest, high), least, size)
    if counters.limit >= 1:
        # Such a limit never throttles one thread, however long its bursts are.
        largest = max(largest, by_variance)
    return Fitted(_bursts(size, spread, threads, per_request), smallest, largest)


def _bursts(size: float, spread: float, threads: float, per_request: float) -> Bursts:
    """Return bursts in which each request runs on one thread."""
    if per_request:
        threads = min(max(size / per_request, 1.0), threads)
    return Bursts(size, spread, threads)


def _sizes(
    counters: Counters, cores: Floats, spread: float, threads: float, per_request: float
) -> tuple[float, float, float]:
    """Return the size that explains the active periods (0 if any does), and the range that explains the throttled."""
    periods = counters.used / float(cores.mean()) / PERIOD

    def idle(size: float) -> float:
        found = throttling(cores, counters.limit, _bursts(size, spread, threads, per_request))
        return periods * (1 - float(found.active.mean()))

    def throttled(size: float) -> float:
        found = throttling(cores, counters.limit, _bursts(size, spread, threads, per_request))
        return periods * float(found.throttled.mean())

    quota, chance = counters.limit * PERIOD, 2 * math.sqrt(counters.throttled + 1)
    by_wakeups = low = 0.0
    if counters.periods < _ALWAYS_ACTIVE * periods:
        by_wakeups = _solve(idle, periods - counters.periods, quota)
    if counters.throttled > chance:
        low = _solve(throttled, counters.throttled - chance, quota)
    return by_wakeups, low, _solve(throttled, (counters.throttled + chance) * (1 + _MODEL_ERROR), quota)


def _solve(count: Callable[[float], float], wanted: float, quota: float) -> float:
    """Return the size at which a count that rises with it is reached, between 1/4096 and 16 quotas."""
    low, high = quota / 4096, quota * 16
    for _ in range(_HALVINGS):
        middle = math.sqrt(low * high)
        low, high = (middle, high) if count(middle) < wanted else (low, middle)
    return high
