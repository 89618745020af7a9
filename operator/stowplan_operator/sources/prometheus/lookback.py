"""This module reads weeks of usage for `stowplan tune`, aggregated by owner and container."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from typing import Final

import numpy as np

from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal, multiples
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory

from .client import POINTS_PER_QUERY, Client
from .dialects import in_usual_case, with_exported_labels
from .queries import _MEMORY, _MEMORY_PEAKS, _OWNED, _OWNER, CPU, Queries, _union

HOUR: Final = 3600

_MINUTE: Final = 60
_MOST_POINTS: Final = 5_000_000
"""CPU rates are read less often than every minute if a query would return more points than this."""
_SCRAPES_PER_RATE: Final = 4
_RATE_WINDOW: Final = 300
_MAPPED: Final = "container_memory_mapped_file"
_FEWEST_COARSE: Final = 24
_LONGEST_SPAN: Final = 24 * HOUR
"""Prometheus holds all series of a request's span in memory, and every pod and Job that has ended adds some."""
_RETRY_SPANS: Final = (_LONGEST_SPAN, 6 * HOUR)
"""After a warning, a query is asked again in requests of at most so many seconds."""


class _LookbackQueries(Queries):
    """These queries reduce the pods on the server, so a reply grows only with the owners and their containers."""

    def cluster_cores(self, window: int) -> str:
        """Return the query for the CPU use of the pods with a known owner, as only these can be replayed."""
        return f"sum({self._owned(self._pod_cores(window), window, _OWNED)})"

    def _by_container(self, how: str, each: str, span: int, more: str = "") -> str:
        return f"{how} by ({_OWNER}, container{more}) ({self._owned(each, span + 300, _OWNED)})"

    def rates(self, window: int) -> dict[str, str]:
        """Return the queries for CPU rates over `window` seconds, by LongHistory field."""
        cores = self._containers("rate", CPU, window)
        return {"busiest": self._by_container("max", cores, window), "total": self._by_container("sum", cores, window)}

    def lookback(self, window: int, step: int) -> dict[str, str]:
        """Return the queries that sum up the last `step` seconds, by LongHistory field."""

        def over(how: str, by: str, name: str, matcher: str) -> str:
            return f"{how} by ({by}) ({how}_over_time({self.series(name, matcher)}[{step}s]))"

        worst = self._worst_pods(window, step)
        limits = self._lowest_limits("namespace, pod, container, resource", 'resource=~"cpu|memory"', step)
        return {
            "memory": self._by_container("max", self._containers("max_over_time", _MEMORY, step), step),
            "throttled": worst[Signal.THROTTLED],
            "oom_kills": worst[Signal.OOM_KILLS],
            "limits": self._by_container("min", limits, step, ", resource"),
            "replica_sets": over("max", f"{_OWNER}, replicaset", "kube_replicaset_owner", _OWNED),
            "jobs": over("max", f"{_OWNER}, job_name", "kube_job_owner", _OWNED),
            "evictions": self._evictions(step),
        }

    def evidence(self, window: int, step: int) -> dict[Signal, str]:
        """Return the queries for the evidence. For what changes seldom, the last `window` seconds of a step do."""
        spans = {"rss": step, "cache": window}
        parts = {fact: self._containers("max_over_time", _MEMORY_PEAKS[fact], span) for fact, span in spans.items()}
        parts["mapped"] = self._containers("max_over_time", _MAPPED, window)
        return {
            Signal.REQUESTS: self._by_container("max", self._requests(window), window, ", resource"),
            Signal.HPA_SETTINGS: self._hpa_settings(window),
            Signal.MEMORY_PEAKS: self._by_container("max", _union("fact", parts), step, ", fact"),
        }


class _Reader:
    """Range queries up to `end`, in the label spellings that `read_history` takes."""

    def __init__(self, client: Client, queries: Queries, end: int) -> None:
        self._client, self._end = client, end
        self.is_exported = bool(client.at(queries.has_exported_labels(6 * HOUR), [end]))
        self._span = _LONGEST_SPAN
        self._retry_spans = list(_RETRY_SPANS)

    def over(self, query: str, start: int, step: int, rest: str = "") -> list[Series]:
        """Evaluate a query at the multiples of `step` and at the end. Raises PrometheusError.

        Query frontends such as Thanos move other times back to a multiple, so the end needs an instant query, whose
        series come last. `rest` replaces the query there.
        """
        return self._complete(lambda: self._asked(query, start, step, rest))

    def daily(self, query_of: Callable[[int], str], length: int) -> list[Series]:
        """Evaluate a query about each day of the last `length` seconds, or about parts of a day if that is too much.

        `query_of` gets the span in seconds. Raises PrometheusError.
        """

        def ask() -> list[Series]:
            ends = reversed(range(self._end, self._end - length, -self._span))
            found = self._client.spanning(lambda _, span: self._spelled(query_of(span)), ends, self._span)
            return [in_usual_case(series) for series in found]

        return self._complete(ask)

    def _complete(self, ask: Callable[[], list[Series]]) -> list[Series]:
        """Return an answer that the server does not call partial, if it gives one.

        A store warns if it is briefly away, or if a request passes its limits. Such a query is asked again in shorter
        ranges. A warning that persists stays in `Client.partial`.
        """
        found = ask()
        while self._client.partial and self._retry_spans:
            self._client.warnings.clear()
            self._span = self._retry_spans.pop(0)
            found = ask()
        if self._client.partial:
            self._span = _LONGEST_SPAN
        else:
            self._retry_spans = [min(span, self._span) for span in _RETRY_SPANS]
        return found

    def _asked(self, query: str, start: int, step: int, rest: str) -> list[Series]:
        client, points = self._client, max(int(min(self._span / step, POINTS_PER_QUERY)), 1)
        found = client.over(self._spelled(query), multiples(step, start, self._end), step, points)
        if self._end % step:
            found += client.at(self._spelled(rest or query), [self._end])
        return [in_usual_case(each) for each in found]

    def _spelled(self, query: str) -> str:
        return with_exported_labels(query) if self.is_exported else query


def _queries(client: Client, labels: Mapping[str, str], start: int, end: int) -> _LookbackQueries:
    owners = client.at(Queries(labels).has("kube_pod_owner", min(end - start, 6 * HOUR)), [end])
    return _LookbackQueries(labels, has_owners=bool(owners))


def cluster_cores(client: Client, start: int, end: int, labels: Mapping[str, str]) -> Series | None:
    """Return the CPU use of the whole cluster in each hour, or None without any. Raises PrometheusError."""
    queries = _queries(client, labels, start, end)
    found = _Reader(client, queries, end).over(queries.cluster_cores(HOUR), start, HOUR)
    if not found:
        return None
    return Series({}, np.concatenate([each.times for each in found]), np.concatenate([each.values for each in found]))


def rate_step(container_seconds: float, window: int) -> int:
    """Return the seconds between two CPU rates, for so much history of all containers together.

    With a rate every minute, it makes no difference in which minute a burst starts. A large cluster gets longer
    steps, but its rates still overlap by a scrape, so that no CPU time falls between them.
    """
    wanted = math.ceil(container_seconds / _MOST_POINTS / _MINUTE)
    longest = (window - window // _SCRAPES_PER_RATE) // _MINUTE
    return _MINUTE * max(min(wanted, longest), 1)


def read_long_history(
    client: Client,
    start: int,
    end: int,
    labels: Mapping[str, str],
    report: Callable[[str, int, int], None],
    rate_window: int = 0,
) -> LongHistory:
    """Read usage from start to end, in Unix seconds. Raises PrometheusError.

    Rates span five minutes, or `rate_window` seconds if the scrape interval needs more.
    """
    window = max(rate_window, _RATE_WINDOW)
    coarse = max(min((end - start) // _FEWEST_COARSE // 60 * 60, HOUR), window)
    own = _queries(client, labels, start, end)
    reader, summaries, rates = _Reader(client, own, end), own.lookback(window, coarse), own.rates(window)
    # The last summary spans only what is left, or it would count an OOM kill twice.
    rest = own.lookback(window, end % coarse)
    evidence = own.evidence(window, coarse)
    title, count = f"reading {(end - start) / 86_400:.2g} days of usage", len(summaries) + len(rates) + len(evidence)
    found: dict[str, list[Series]] = {}
    for name, query in summaries.items():
        report(title, len(found), count)
        found[name] = reader.over(query, start + 1, coarse, rest[name])
    step = rate_step(coarse * sum(len(each.times) for each in found["memory"]), window)
    for name, query in rates.items():
        report(title, len(found), count)
        found[name] = reader.over(query, start + window, step)
    signals: dict[Signal, list[Series]] = {}
    for signal, query in evidence.items():
        report(title, len(found) + len(signals), count)
        signals[signal] = reader.over(query, start + 1, coarse)
    signals |= {
        Signal.REPLICASET_OWNERS: found.pop("replica_sets"),
        Signal.JOB_OWNERS: found.pop("jobs"),
        Signal.EVICTIONS: found.pop("evictions"),
    }
    gaps = []
    if warned := client.partial:
        reason = f"history: {client.name} warned, so the data may be partial: {some_of(warned)}"
        gaps.append(new_gap("partial-data", reason))
    owners = History(
        start=start, end=end, step=step, coarse_step=coarse, rate_window=window, signals=signals, gaps=tuple(gaps)
    )
    return LongHistory(**found, owners=owners)
