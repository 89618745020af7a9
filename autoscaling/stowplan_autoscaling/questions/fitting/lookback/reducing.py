"""This module reduces up to weeks of recorded usage to the figures that `stowplan tune` sizes containers from."""

from __future__ import annotations

import dataclasses
from collections import defaultdict
from collections.abc import Sequence
from functools import partial
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.owners import pod_spec_in
from stowplan_autoscaling.inputs.keys import ROLLING, Key
from stowplan_autoscaling.questions.fitting.history import Floats, History, Series, Signal, largest
from stowplan_autoscaling.questions.fitting.pod_names import PodNames, lacks_owners
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    amount_of,
    containers_of,
    controller_key,
    dig,
    key_of,
    owner_key,
    target_key,
)
from stowplan_autoscaling.questions.fitting.usage.memory import still_grows
from stowplan_autoscaling.questions.fitting.workloads import by_container

from .last_changes import LastChanges, created_at
from .records import (
    DAY,
    USUAL,
    WHOLE_DAY,
    ContainerUse,
    Lookback,
    ResourceUse,
    WorkloadUse,
    cpu_use,
    memory_use,
    peak_cores,
)
from .usual_level import ReplicaSets, comes_back, level_for_a_raise

_KINDS: Final = frozenset({*ROLLING, "CronJob"})
_BY_OWNER: Final = (Signal.REQUESTS, Signal.EVICTIONS, Signal.MEMORY_PEAKS)
_HEAVY: Final = 0.25
"""A container that is throttled in this share of its CFS periods is throttled heavily."""
_AT_LIMIT: Final = 0.95
_REACHED: Final = 0.98
"""A sample of this share of a level has reached it."""
_WARM_UP: Final = 900
"""The CPU use in so many first seconds of a ReplicaSet is that of its starts."""
_WHOLE_DAY: Final = 0.9
_TYPICAL: Final = 0.1
"""A day is typical if its mean CPU use is within this share of the median day's."""


class LongHistory(NamedTuple):
    """Series by owner and container. The first two have a value every `owners.step`, the others every coarse step.

    The last value is at the end of the history, and may be in a series of its own with the same labels.
    `busiest` and `total` are the cores of the busiest pod and of all pods. `limits` has the lowest limit of each
    resource. `owners` is a History with the owners of ReplicaSets and Jobs, and with the requests, HPA settings,
    evictions and page cache at each coarse step.
    """

    busiest: Sequence[Series]
    total: Sequence[Series]
    memory: Sequence[Series]
    throttled: Sequence[Series]
    oom_kills: Sequence[Series]
    limits: Sequence[Series]
    owners: History


def days_of(cores: Series, step: int, end: int) -> tuple[int, int | None]:
    """Return the ends of a typical day and of the most demanding one, from the CPU use of the whole cluster.

    The typical day is the latest one near the median, as today's settings fit it best. The most demanding day has the
    highest step, and is None if there is no other whole day.
    """
    ago = (end - cores.times) // DAY
    days = {int(each): cores.values[ago == each] for each in np.unique(ago[ago >= 0])}
    days = {each: values for each, values in days.items() if len(values) * step >= _WHOLE_DAY * DAY}
    if len(days) < 2:
        return end, None
    peak = max(days, key=lambda each: days[each].max())
    median = float(np.median([each.mean() for each in days.values()]))
    del days[peak]
    typical = min(days, key=lambda each: max(abs(days[each].mean() - median), _TYPICAL * median))
    return end - typical * DAY, end - peak * DAY


def with_long_owners(objects: Sequence[Object], history: LongHistory) -> LongHistory:
    """Return the history with the snapshot's owners, if it was read without kube_pod_owner."""
    if not lacks_owners(history.total):
        return history
    names = PodNames(objects, history.owners)
    owned = [names.owned(found) for found in history[:-1]]
    signals = {**history.owners.signals, **{signal: names.owned(history.owners.of(signal)) for signal in _BY_OWNER}}
    return LongHistory._make([*owned, names.with_replica_sets(dataclasses.replace(history.owners, signals=signals))])


def with_evidence_of(day: History, history: LongHistory) -> LongHistory:
    """Fill in the signals that an older recording has only for a replayed day."""
    own = history.owners
    added = {signal: day.of(signal) for signal in (*_BY_OWNER, Signal.HPA_SETTINGS) if not own.of(signal)}
    return history._replace(owners=dataclasses.replace(own, signals={**own.signals, **added}))


def lookback_of(objects: Sequence[Object], history: LongHistory, resolution: int = 0) -> Lookback:
    """Summarize the use of each workload of the snapshot. `resolution` is the rate window of the replayed days."""
    history = with_long_owners(objects, history)
    owners = Owners(objects, history.owners)
    grouped = [owners.grouped(each) for each in history[:-1]]
    scaled = {target_key(each) for each in objects if dig(each, "spec", "scaleTargetRef")}
    changes = LastChanges(objects, history.owners, history.limits, owners)
    evictions, caches = (owners.grouped(history.owners.of(name)) for name in (Signal.EVICTIONS, Signal.MEMORY_PEAKS))
    with_replicas = {
        key_of(value) for value in objects if value["kind"] == "ReplicaSet" and dig(value, "spec", "replicas")
    }
    workloads = {}
    for key, each in _workloads(objects).items():
        if key in grouped[0] or key in grouped[2]:
            own = LongHistory._make([*(found.get(key, ()) for found in grouped), history.owners])
            evicted = max((float(series.times[-1]) for series in evictions.get(key, ())), default=None)
            replica_sets = ReplicaSets([own.busiest, own.memory], with_replicas)
            workloads[str(key)] = replace(
                _use(key, each, own, changes, caches.get(key, ()), replica_sets, is_scaled=key in scaled),
                hpa_change=changes.of_hpa(key),
                shows_changes=changes.are_known(key, created_at(each)),
                evicted_ago=None if evicted is None else history.owners.end - evicted,
            )
    seconds = max((use.seconds for use in workloads.values()), default=0.0)
    end, is_partial = history.owners.end, bool(history.owners.gaps)
    return Lookback(seconds=seconds, workloads=workloads, resolution=resolution, end=end, is_partial=is_partial)


def _workloads(objects: Sequence[Object]) -> dict[Key, Object]:
    """Return the workloads by key. For a custom resource that controls pods, one of them stands in as its template."""
    found = {key_of(each): each for each in objects if key_of(each).kind in _KINDS}
    for pod in objects:
        if pod["kind"] == "Pod" and (owner := controller_key(pod)) and owner.kind not in {"ReplicaSet", "Job", "Node"}:
            found.setdefault(owner, {"spec": {"template": pod}})
    return found


def _use(
    key: Key, workload: Object, history: LongHistory, changes: LastChanges, caches: Sequence[Series],
    replica_sets: ReplicaSets, *, is_scaled: bool,
) -> WorkloadUse:  # fmt: skip
    specs = {spec.get("name"): spec for spec in containers_of(workload)}
    replicas = 0 if is_scaled else dig(workload, "spec", "replicas") or 0
    grouped, cache_of = [by_container(each) for each in history[:-1]], by_container(caches)
    containers = {}
    for name in sorted({*grouped[0], *grouped[2]}):
        own = LongHistory._make([*(each.get(name, ()) for each in grouped), history.owners])
        spec = specs.get(name, {"name": name})
        runs_from = min(float(series.times[0]) for series in (*own.busiest, *own.memory))
        cpu, memory = (changes.of_resource(key, spec, resource, runs_from) for resource in ("cpu", "memory"))
        limited_from = history.owners.end - cpu.seconds_ago if cpu and cpu.limit else 0.0
        summary = partial(
            _container, resources=spec.get("resources"), replicas=replicas, limited_from=limited_from,
            is_throttling_recorded=bool(own.throttled),
        )  # fmt: skip
        use = summary(own)
        needed = (
            own.memory if _has_memory_volume(workload, spec) else _without_cache(own.memory, cache_of.get(name, ()))
        )
        evidence = _for_a_raise(own._replace(memory=needed), replica_sets)
        is_all_evidence = all(part is whole for part, whole in zip(evidence, own, strict=True))
        current = use if is_all_evidence else summary(evidence)
        is_cache = _joined(needed, np.maximum)[1].max(initial=0.0) <= current.memory.peak < use.memory.peak
        containers[name] = replace(
            use,
            cpu=_with_current(use.cpu, current.cpu),
            memory=replace(_with_current(use.memory, current.memory), is_cache=bool(is_cache)),
            seconds=_length(own, is_batch=key.kind == "CronJob"),
            memory_with_cache=_with_cache(cache_of.get(name, ()), use.memory.peak),
            mapped_cache=_mapped(cache_of.get(name, ())),
            unknown_cache=_unknown_cache(cache_of.get(name, ()), use.memory.peak),
            cpu_change=cpu,
            memory_change=memory,
        )
    times, cores = _joined(history.total, np.add)
    seconds = float(times[-1] - times[0]) + history.owners.step if len(times) else 0.0
    capped = [part for found in grouped[1].values() for part in _capped(found, replica_sets, USUAL, np.add)]
    current_peak = peak_cores(_joined(capped, np.add)[1])
    return WorkloadUse(
        seconds=seconds, peak_cores=peak_cores(cores), containers=containers, current_peak_cores=current_peak
    )


def _for_a_raise(history: LongHistory, replica_sets: ReplicaSets) -> LongHistory:
    """Return a container's history without the usage, kills and throttling of its incidents."""

    def lasting_harm(found: Sequence[Series], above: float) -> Sequence[Series]:
        todays = [series for series in found if replica_sets.is_todays(series)]
        times, values = _joined(found, np.maximum)
        goes_on = comes_back(times[values > above], history.owners.end, replica_sets.rolled_out_at)
        return found if goes_on or len(todays) == len(found) else todays

    return history._replace(
        busiest=_capped(history.busiest, replica_sets, USUAL, np.maximum),
        total=_capped(history.total, replica_sets, USUAL, np.add),
        memory=_capped(history.memory, replica_sets, 1.0, np.maximum),
        throttled=lasting_harm(history.throttled, _HEAVY),
        oom_kills=lasting_harm(history.oom_kills, 0.0),
    )


def _capped(found: Sequence[Series], replica_sets: ReplicaSets, quantile: float, combine: np.ufunc) -> Sequence[Series]:
    """Return the samples, cut off at the highest level that a request is raised for. A day's level is a `quantile`."""
    level = level_for_a_raise(*_joined(found, combine), quantile, replica_sets.rolled_out_at)
    if level == np.inf:
        return found
    if level is not None:
        return [_at_most(series, level) for series in found]
    todays = [series for series in found if replica_sets.is_todays(series)]
    if len(todays) == len(found):
        return found
    # No level is usual yet, so the replaced ReplicaSets count only up to what today's have used.
    times, values = _joined(todays, combine)
    if quantile < 1 and len(times):
        is_warm = times > times[0] + _WARM_UP
        values = values[is_warm] if is_warm.any() else values.min(keepdims=True)
    level = float(np.quantile(values, quantile)) if len(values) else 0.0
    return [series if replica_sets.is_todays(series) else _at_most(series, level) for series in found]


def _at_most(series: Series, level: float) -> Series:
    return series._replace(values=np.minimum(series.values, level))


def _with_current(use: ResourceUse, current: ResourceUse) -> ResourceUse:
    if (current.level, current.peak, current.strain) == (use.level, use.peak, use.strain):
        return use
    return replace(use, current=replace(current, curve=None))


def _has_memory_volume(workload: Object, container: Object) -> bool:
    """Return whether a container mounts an emptyDir in memory, whose files count as cache but cannot be dropped."""
    mounted = {mount.get("name") for mount in container.get("volumeMounts") or ()}
    volumes = pod_spec_in(workload).get("volumes") or ()
    return any(volume.get("name") in mounted and dig(volume, "emptyDir", "medium") == "Memory" for volume in volumes)


def _without_cache(memory: Sequence[Series], parts: Sequence[Series]) -> Sequence[Series]:
    """Return the working sets without their page cache, wherever `parts` have the RSS."""
    recorded: dict[tuple[Key, str], list[Series]] = defaultdict(list)
    for series in parts:
        recorded[owner_key(series), series.label("fact")].append(series)
    if not recorded:
        return memory
    result = []
    for series in memory:
        rss, cache = (_at(recorded[owner_key(series), fact], series.times) for fact in ("rss", "cache"))
        # The RSS lacks the kernel's memory, which is what the whole cache leaves of the working set.
        needed = np.minimum(series.values, np.fmax(rss, series.values - cache))
        # Some runtimes report an RSS of zero for every container.
        result.append(series._replace(values=np.where(rss > 0, needed, series.values)))
    return result


def _at(found: Sequence[Series], times: Floats) -> Floats:
    """Return the highest value at each of these times, or NaN."""
    known = dict(zip(*(part.tolist() for part in _joined(found, np.maximum)), strict=True))
    return np.array([known.get(time, np.nan) for time in times.tolist()])


def _length(history: LongHistory, *, is_batch: bool) -> float:
    """Return the seconds from a container's first sample to its last, without the days that have no sample.

    A service that has run for less than a day in all has only that time.
    """
    found, step = history.busiest, history.owners.step
    if not found:
        found, step = history.memory, history.owners.coarse_step
    times = _joined(found, np.maximum)[0]
    if not is_batch and len(times) * step < WHOLE_DAY:
        return float(len(times) * step)
    days = len(np.unique((times[-1] - times) // DAY))
    return min(float(times[-1] - times[0]) + step, float(days * DAY))


def _with_cache(found: Sequence[Series], working_set: float) -> float:
    """Return the most bytes that a container held with its page cache, or 0 if the cache was not recorded."""
    cache, rss = ([series for series in found if series.label("fact") == fact] for fact in ("cache", "rss"))
    if not cache:
        return 0.0
    parts = [Series({}, *_joined(part, np.maximum)) for part in (cache, rss)]
    # The working set includes the active part of the cache, so without the RSS that part counts twice.
    return float(_joined(parts, np.add)[1].max()) + (0.0 if rss else working_set)


def _unknown_cache(found: Sequence[Series], working_set: float) -> float:
    """Return the bytes of a working set that are page cache, or 0 if it is recorded how many of them are mapped."""
    most = {fact: amount for (fact,), amount in largest(found, "fact").items()}
    if "mapped" in most:
        return 0.0
    return min(most.get("cache", 0.0), working_set - most.get("rss", 0.0))


def _mapped(found: Sequence[Series]) -> float:
    """Return the most bytes of page cache that a container had mapped, or 0 unless that is most of its cache."""
    mapped, cache = (
        max((float(series.values.max()) for series in found if series.label("fact") == fact), default=0.0)
        for fact in ("mapped", "cache")
    )
    return mapped if mapped > cache / 2 else 0.0


def _container(
    history: LongHistory, resources: object, replicas: int, limited_from: float, *, is_throttling_recorded: bool
) -> ContainerUse:
    """Summarize one container, which has these `resources` today. `replicas` is today's count if set by hand, or 0.

    Its CPU limit last changed at the Unix time `limited_from`.
    """
    limits = {name: amount_of(dig(resources, "limits", name)) for name in ("cpu", "memory")}
    busiest, (hours, peaks) = _joined(history.busiest, np.maximum)[1], _joined(history.memory, np.maximum)
    times, total = _joined(history.total, np.add)
    # With fewer pods than recorded, each has more work. That keeps a request but raises none: a schedule may add pods.
    request = amount_of(dig(resources, "requests", "cpu")) or limits["cpu"]
    shared = [Series({}, times, np.minimum(total / replicas, request))] if replicas else []
    times, cores = _joined([*history.busiest, *shared], np.maximum)

    def under_todays_limit(found: Sequence[Series], resource: str, combine: np.ufunc) -> tuple[Floats, bool]:
        """Return the values that were not recorded under a lower limit, and whether any were dropped."""
        when, values = _joined(found, combine)
        then, recorded = _joined([each for each in history.limits if each.label("resource") == resource], np.minimum)
        is_repaired = np.isin(when, then[recorded < 0.99 * limits[resource]])
        return values[~is_repaired], bool(is_repaired.any())

    shares, had_less_cpu = under_todays_limit(history.throttled, "cpu", np.maximum)
    kills, had_less_memory = under_todays_limit(history.oom_kills, "memory", np.add)
    steps = len(hours) or len(times) * history.owners.step / history.owners.coarse_step
    throttled = float((shares > _HEAVY).sum() / max(steps, 1))
    if limited_from and not had_less_cpu:
        # Throttling that began with a lower limit is a small share of the whole history.
        when, shares = _joined(history.throttled, np.maximum)
        steps_since = (hours >= limited_from).sum()
        throttled = max(throttled, float((shares[when >= limited_from] > _HEAVY).sum() / max(steps_since, 1)))
    if not is_throttling_recorded and len(busiest) and limits["cpu"]:
        throttled = float((np.abs(busiest / limits["cpu"] - 1) <= 1 - _AT_LIMIT).mean())
    cpu, memory = cpu_use(times, cores, min(throttled, 1.0)), memory_use(hours, peaks, round(float(kills.sum())))

    def reached_ago(when: Floats, values: Floats, level: float) -> float | None:
        reached = when[values >= _REACHED * level]
        return max(history.owners.end - float(reached[-1]), 0.0) if len(reached) else None

    return ContainerUse(
        cpu=replace(cpu, had_lower_limit=had_less_cpu, reached_ago=reached_ago(times, cores, cpu.level)),
        memory=replace(
            memory,
            reached_ago=reached_ago(hours, peaks, memory.level),
            had_lower_limit=had_less_memory,
            still_grows=still_grows(peaks),
        ),
    )


def _joined(found: Sequence[Series], combine: np.ufunc) -> tuple[Floats, Floats]:
    """Return the times at which any series has a value, and the combined values."""
    times = np.concatenate([np.zeros(0), *(each.times for each in found)])
    values = np.concatenate([np.zeros(0), *(each.values for each in found)])
    order = np.argsort(times, kind="stable")
    unique, first = np.unique(times[order], return_index=True)
    return unique, combine.reduceat(values[order], first) if len(first) else values
