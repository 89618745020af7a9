"""Read the CPU use of starting pods. Few pods start at a time, so they are asked for by name and only for that time."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.inputs.keys import POD_OWNERS
from stowplan_autoscaling.questions.fitting.history import Floats, History, Series, Signal, multiples, on_grid
from stowplan_autoscaling.questions.fitting.pod_names import UNOWNED
from stowplan_autoscaling.questions.fitting.usage.startups import LONGEST, pod_key

from .client import Client
from .names import any_of
from .queries import Queries

_KINDS: Final = frozenset({*POD_OWNERS, UNOWNED})
_OWNER: Final = ("namespace", "owner_kind", "owner_name")
_BATCH_SECONDS: Final = 1800
_BATCH_CHARACTERS: Final = 4000
_SHORTEST_LIFE: Final = 5
"""A counter says too little about a container that is younger than this many seconds."""


class Start(NamedTuple):
    """A pod's start, in Unix seconds. At `replaced`, another pod of the same name was scheduled."""

    begin: float
    end: float
    replaced: float
    namespace: str
    pod: str
    owner: tuple[str, ...]


class StartUse(NamedTuple):
    """One pod's part of STARTUP_CPU and of NEW_PODS_CPU."""

    starting: Series
    new: Series


def start_batches(history: History) -> Iterator[list[Start]]:
    """Yield the starts that reach into the window, in groups that one query can ask for."""
    batch: list[Start] = []
    characters = 0
    for start in sorted(_starts(history)):
        if batch and (characters > _BATCH_CHARACTERS or start.begin > batch[0].begin + _BATCH_SECONDS):
            yield batch
            batch, characters = [], 0
        batch.append(start)
        characters += len(start.pod) + len("%7C")
    if batch:
        yield batch


def _starts(history: History) -> Iterator[Start]:
    ready: dict[tuple[str, ...], set[float]] = defaultdict(set)
    for series in history.of(Signal.POD_READY):
        ready[pod_key(series)].update(series.values.tolist())
    by_name: dict[tuple[str, str], dict[float, Series]] = defaultdict(dict)
    for series in history.of(Signal.POD_SCHEDULED):
        if series.label("owner_kind") in _KINDS and history.covers(series.label("namespace")):
            by_name[series.label("namespace"), series.label("pod")] |= dict.fromkeys(series.values.tolist(), series)
    for (namespace, pod), scheduled in by_name.items():
        begins = sorted(scheduled)
        for begin, replaced in zip(begins, [*begins[1:], math.inf], strict=True):
            series = scheduled[begin]
            end = min(begin + LONGEST, replaced, *(time for time in ready[pod_key(series)] if time >= begin))
            if end + history.rate_window >= history.start and begin <= history.end:
                yield Start(begin, end, replaced, namespace, pod, tuple(map(series.label, _OWNER)))


def read_starts(client: Client, queries: Queries, history: History, batch: Sequence[Start]) -> list[StartUse]:
    """Return what each pod of a batch used, with two queries. Raises PrometheusError."""
    window, pods = history.rate_window, any_of([each.pod for each in batch])
    first = math.floor(batch[0].begin)
    last = min(math.ceil(max(each.end for each in batch)) + window, history.end)
    times = multiples(history.step, max(first, history.start), last)
    # The rate is the store's own, because it is later subtracted from the store's rate of all pods.
    rates = _by_pod(client.over(queries.cores_of(pods, window), times, history.step))
    counters = _by_pod(client.spanning(lambda _, span: queries.counters_of(pods, span), [last], last - first + 1))
    found = []
    for start in batch:
        owner, key = dict(zip(_OWNER, start.owner, strict=True)), (start.namespace, start.pod)
        new = times[(times >= start.begin) & (times <= start.end + window) & (times < start.replaced)]
        unready = new[new <= start.end]
        starting = Series(owner, unready, _latest_cores(counters[key], start.begin, unready, window))
        found.append(StartUse(starting, Series(owner, new, on_grid(rates[key], new))))
    return found


def _by_pod(found: Sequence[Series]) -> dict[tuple[str, str], list[Series]]:
    groups = defaultdict(list)
    for series in found:
        groups[series.label("namespace"), series.label("pod")].append(series)
    return groups


def _latest_cores(counters: Sequence[Series], begin: float, times: Floats, window: int) -> Floats:
    """Return a pod's cores between the last two samples before each time, or NaN without a sample."""
    cores = np.full(len(times), np.nan)
    for index, time in enumerate(times.tolist()):
        rates: dict[str, float] = {}
        since_begin: dict[str, float] = {}
        for counter in counters:
            recent = (counter.times >= max(begin, time - window)) & (counter.times <= time)
            at, used, name = counter.times[recent], counter.values[recent], counter.label("container")
            if len(at) > 1 and at[-1] > at[-2]:
                increase = used[-1] - used[-2] if used[-1] >= used[-2] else used[-1]
                rates[name] = max(rates.get(name, 0.0), increase / (at[-1] - at[-2]))
            elif len(at) and at[-1] - begin > _SHORTEST_LIFE:
                # A container's first sample gives no rate, but its counter began at zero.
                since_begin[name] = min(since_begin.get(name, math.inf), used[-1] / (at[-1] - begin))
        if by_container := rates or since_begin:
            cores[index] = sum(by_container.values())
    return cores


def start_signals(uses: Sequence[StartUse]) -> dict[Signal, list[Series]]:
    """Return STARTUP_CPU and NEW_PODS_CPU from the use of single pods."""
    return {
        Signal.STARTUP_CPU: list(_by_owner([each.starting for each in uses], is_mean=True)),
        Signal.NEW_PODS_CPU: list(_by_owner([each.new for each in uses], is_mean=False)),
    }


def _by_owner(pods: Sequence[Series], *, is_mean: bool) -> Iterator[Series]:
    groups = defaultdict(list)
    for series in pods:
        groups[tuple(series.labels.items())].append(series)
    for labels, own in sorted(groups.items()):
        values = np.concatenate([each.values for each in own])
        known = ~np.isnan(values)
        times, slots = np.unique(np.concatenate([each.times for each in own])[known], return_inverse=True)
        if len(times):
            totals = np.bincount(slots, values[known]).astype(np.float64)
            yield Series(dict(labels), times, totals / np.bincount(slots) if is_mean else totals)
