"""Fit the queue behind an autoscaler's metric from the broker's series."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from stowplan_autoscaling.demand.keda.queues import counts_in_flight
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.scaler_metrics import ScalerMetric, scaler_metrics
from stowplan_autoscaling.questions.fitting.history import (
    Floats,
    History,
    Series,
    Signal,
    bridged,
    held,
    mean_while,
    on_grid,
)
from stowplan_autoscaling.questions.fitting.snapshot import Object, key_of
from stowplan_autoscaling.questions.fitting.workloads import Workload

from .brokers import ANNOTATE, Broker, Cause, broker_of, missing_series, refusal_among
from .cloudwatch import LONGEST_PERIOD, likely_periods, middles_of_periods, spacing_of, with_means
from .speed import QueueTrace, Speed, prefetch_of, speed_of

_LEAST_COVERED: Final = 0.8
_MOST_UNEXPLAINED: Final = 0.2
_SAME_QUEUE: Final = 2.0
"""The mean backlog is within this factor of the mean that the autoscaler read, give or take `_FEW` messages."""
_FEW: Final = 5.0
_OPENING_STEPS: Final = 3
_BUSY_WINDOW: Final = "choose a window in which messages waited in the broker for a few minutes"

Facts = Mapping[str, Series]


class UnfittedError(Exception):
    """A queue cannot be fitted. The message is a clause that says why, and `remedy` is the step that helps."""

    def __init__(self, problem: str, remedy: str) -> None:
        super().__init__(problem)
        self.remedy = remedy


@dataclass(frozen=True, slots=True, kw_only=True)
class FittedQueue:
    """A queue with the metric that reads it. `counts_in_flight` says whether that metric includes such messages.

    `prefetch` is the number of messages that a pod holds while others wait, or 0 if the history does not show it.
    `assumed_period` is CloudWatch's period in seconds if the spacing of its data points does not confirm it, or 0.
    """

    metric: ScalerMetric
    trace: QueueTrace
    speed: Speed
    counts_in_flight: bool
    prefetch: int = 0
    assumed_period: int = 0
    others: tuple[FittedQueue, ...] = ()
    """The same queue as the autoscalers of a change read it."""

    def read_by(self, metric: ScalerMetric) -> FittedQueue:
        """Return the queue with one more metric that reads it."""
        is_same_scaler = bool(metric.type) and metric.type == self.metric.type
        counts = self.counts_in_flight if is_same_scaler else _counts_in_flight(metric, {}, None)
        return replace(self, others=(*self.others, replace(self, metric=metric, counts_in_flight=counts)))


class RecordedQueues:
    """The queues of a history, by autoscaler and position of the metric."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._brokers: dict[tuple[Key, str], dict[str, dict[str, Series]]] = defaultdict(lambda: defaultdict(dict))
        self._pods: dict[Key, dict[str, Series]] = defaultdict(dict)
        for series in history.of(Signal.QUEUES):
            scaler = Key(series.label("owner_kind"), series.label("namespace"), series.label("owner_name"))
            if series.label("fact") in {"ready", "ready_age"}:
                self._pods[scaler][series.label("fact")] = series
            else:
                self._brokers[scaler, series.label("index")][series.label("broker")][series.label("fact")] = series

    def has_all_of(self, scaler: Object) -> bool:
        """Return whether an object is an autoscaler whose custom and external metrics all have a recorded queue."""
        metrics = scaler_metrics(scaler)
        return bool(metrics) and all(self.has(key_of(scaler), metric) for metric in metrics)

    def has(self, scaler: Key, metric: ScalerMetric) -> bool:
        """Return whether the backlog of a metric's queue was recorded."""
        return "backlog" in self._facts_of(scaler, metric)

    def refusal(self, scaler: Key, metric: ScalerMetric) -> Cause | None:
        """Return why the queries that a change annotates gave no series, if that is known."""
        return refusal_among(self._facts_of(scaler, metric))

    def sums_of(self, owner: Key) -> Facts:
        """Return what the team's own queries gave for a new metric."""
        return self._brokers[owner, "0"][""]

    def fit(self, scaler: Key, metric: ScalerMetric, workload: Workload, read: Series | None) -> FittedQueue | None:
        """Return a metric's queue, or None if it is no known queue. `read` is what the autoscaler read of it.

        Raises UnfittedError.
        """
        recorded = self._brokers[scaler, str(metric.index)].values()
        brokers = [with_means(facts, read) for facts in recorded if facts.keys() & {"backlog", "backlog_sum"}]
        facts, times = _queue_that_was_read(brokers, read) if brokers else {}, self._history.times
        if not facts.keys() & {"arrivals", "sent"}:
            if broker := broker_of(metric):
                raise UnfittedError(*missing_series(metric, broker, self._facts_of(scaler, metric)))
            return None
        pods = workload.running(self._history, times)
        if "ready" in self._pods[scaler]:
            pods = _ready_pods({**facts, **self._pods[scaler]}, times)
        periods = likely_periods(facts, read) if "sent" in facts else []
        trace, speed, period = _best_fit(facts, periods, pods, self._history)
        counts = _counts_in_flight(metric, facts, read)
        if not counts:
            _check_hidden_messages(facts, trace, speed, read)
        return FittedQueue(
            metric=metric,
            trace=trace,
            speed=speed,
            counts_in_flight=counts,
            prefetch=prefetch_of(trace),
            assumed_period=period if period and period != spacing_of(facts) else 0,
        )

    def _facts_of(self, scaler: Key, metric: ScalerMetric) -> set[str]:
        brokers = self._brokers[scaler, str(metric.index)].values()
        return {fact.replace("backlog_sum", "backlog") for facts in brokers for fact in facts}


def _best_fit(facts: Facts, periods: Sequence[int], pods: Floats, history: History) -> tuple[QueueTrace, Speed, int]:
    """Return the queue, its pods' speed and the period of CloudWatch that fits best, or 0. Raises UnfittedError."""
    if "arrivals" in facts:
        rates = {0: _without_counter_past(facts, history)}
    else:
        rates = {period: on_grid([facts["sent"]], history.times) / period for period in periods}
    traces = {period: _trace(facts, rate, pods, history) for period, rate in rates.items()}
    traces = {period: trace for period, trace in traces.items() if _adds_up(trace)}
    if not traces:
        remedy = "check that the arrivals of all publishers, nodes and partitions are scraped"
        raise UnfittedError("its backlog grew by more than the recorded arrivals", remedy)
    fits = [(trace, speed, period) for period, trace in traces.items() if (speed := speed_of(trace))]
    if not fits:
        raise UnfittedError("no message was finished in the window", _BUSY_WINDOW)
    return min(fits, key=lambda fit: fit[1].error)


def _without_counter_past(facts: Facts, history: History) -> Floats:
    """Return the arrivals per second on the grid, with NaN until a counter's first scrape if that holds its past.

    RabbitMQ has no counter while no channel publishes, so a new one normally starts from zero. One that was only not
    scraped before shows itself by messages that neither the backlog nor the pods' pace accounts for.
    """
    grid = history.times
    rates = on_grid([facts["arrivals"]], grid)
    first, rates = int(np.argmax(~np.isnan(rates))), np.nan_to_num(rates)
    backlog = held(on_grid([facts["backlog"]], grid), grid, grid)
    finished = (rates * history.step - np.diff(backlog, prepend=backlog[0]))[first:]
    # The nodes of a broker are scraped at different moments, and a gauge may lag behind its counter.
    totals = np.convolve(finished, np.ones(_OPENING_STEPS), "valid")
    if len(totals) > _OPENING_STEPS and totals[0] > 2 * totals[_OPENING_STEPS:].max() + _FEW:
        rates[: first + _OPENING_STEPS - 1] = np.nan
    return rates


def _check_hidden_messages(facts: Facts, trace: QueueTrace, speed: Speed, read: Series | None) -> None:
    """Raise UnfittedError if pods hide messages from a metric of the ready ones, and their limit is not known."""
    if trace.waiting is not None:
        if not prefetch_of(trace) and not speed.is_lower_bound:
            raise UnfittedError("its pods prefetched every message, so their limit is not known", _BUSY_WINDOW)
    elif read is not None:
        in_work = speed.concurrency * float(trace.pods.mean())
        if float(read.values.mean()) < (1 - _MOST_UNEXPLAINED) * mean_while(facts["backlog"], read) - in_work - _FEW:
            problem = "its pods prefetch messages, and the history does not tell those from the ready ones"
            raise UnfittedError(problem, "keep the broker's series of ready messages in its scrape")


def _queue_that_was_read(brokers: Sequence[Facts], read: Series | None) -> Facts:
    """Return the one queue that agrees with the autoscaler's readings. Several brokers may have a queue of one name."""
    matching = [facts for facts in brokers if read is None or _agrees(facts, read)]
    if not matching:
        remedy = f"check that Prometheus scrapes the broker that the autoscaler asks, or {ANNOTATE}"
        raise UnfittedError("the recorded backlog is not what its autoscaler read", remedy)
    if len(matching) > 1:
        raise UnfittedError("several brokers, virtual hosts or consumer groups have a queue of that name", ANNOTATE)
    return matching[0]


def _agrees(facts: Facts, read: Series) -> bool:
    most = mean_while(facts["backlog"], read)
    smallest = facts.get("waiting", facts["backlog"])
    if "partitions" in facts:
        # KEDA caps the lag that it reports.
        smallest = smallest._replace(values=np.minimum(smallest.values, read.values.max()))
    return mean_while(smallest, read) / _SAME_QUEUE - _FEW <= float(read.values.mean()) <= most * _SAME_QUEUE + _FEW


def _counts_in_flight(metric: ScalerMetric, facts: Facts, read: Series | None) -> bool:
    """Return whether the autoscaler counts messages in flight: by its settings, or else by what it read."""
    if broker_of(metric) and not metric.type:
        return broker_of(metric) is Broker.KAFKA or metric.name.endswith("_messages")
    if not metric.type and ("_ready" in metric.name or "_visible" in metric.name):
        return False
    settings = {key: str(value) for key, value in metric.settings.items()}
    by_default = not broker_of(metric) or counts_in_flight(metric.type, settings)
    is_stated = broker_of(metric) and by_default == counts_in_flight(metric.type, settings, has_http_host=True)
    if is_stated or read is None or "waiting" not in facts:
        return by_default
    return 2 * float(read.values.mean()) > mean_while(facts["backlog"], read) + mean_while(facts["waiting"], read)


def _ready_pods(facts: Facts, grid: Floats) -> Floats:
    """Return the ready pods at the broker's scrapes. Prometheus scrapes kube-state-metrics at other moments."""
    pods = held(on_grid([facts["ready"]], grid), grid, grid)
    if "age" not in facts or "ready_age" not in facts:
        return pods
    of_queue, of_pods = (grid - bridged(on_grid([facts[age]], grid), grid, grid) for age in ("age", "ready_age"))
    return np.round(np.interp(of_queue, np.maximum.accumulate(of_pods), pods))


def _trace(facts: Facts, rates: Floats, pods: Floats, history: History) -> QueueTrace:
    """Return the queue at its scrapes, which may be fewer than the steps of the history."""
    grid = times = history.times
    backlog = on_grid([facts["backlog"]], grid)
    is_known = ~np.isnan(backlog)
    if "arrivals" in facts:
        is_known &= ~np.isnan(rates)
    if "age" in facts:
        ages = bridged(on_grid([facts["age"]], grid), grid, grid)
        # The other series of the history are about as old as a fresh sample of this one.
        times = np.maximum.accumulate(grid - ages + np.median(ages % history.step))
    is_sample = np.diff(times, prepend=-np.inf) >= 1
    if "sent" in facts:
        is_sample = middles_of_periods(held(backlog, grid, grid), held(rates, grid, grid), history.step)
        if not is_sample.all():
            # CloudWatch stamps a sum with the start of its period, and the other rates end at their time.
            rates = np.append(rates[0], rates[:-1])
    rows = np.flatnonzero(is_known & is_sample)
    if is_known.mean() < _LEAST_COVERED or len(rows) < 3:
        remedy = "choose a window in which its series were scraped throughout"
        if "sent" in facts:
            remedy += f", and a period of CloudWatch of at most {LONGEST_PERIOD} s"
        raise UnfittedError(f"its queue was recorded for less than {_LEAST_COVERED:.0%} of the window", remedy)
    published = np.nancumsum(rates * history.step)
    rows = np.delete(rows, _torn_samples(np.diff((published - backlog)[rows])))
    arrived = np.diff(published[rows])
    arrived[np.diff(np.cumsum(~is_known)[rows]) > 0] = np.nan
    partitions = int(facts["partitions"].values[-1]) if "partitions" in facts else None
    return QueueTrace(
        times=times[rows],
        arrived=arrived,
        backlog=backlog[rows],
        pods=np.minimum(pods[rows], partitions or np.inf),
        waiting=bridged(on_grid([facts["waiting"]], grid), grid, grid[rows]) if "waiting" in facts else None,
        partitions=partitions,
    )


def _torn_samples(finished: Floats) -> list[int]:
    """Return the samples at which only one of the arrivals and the backlog had a batch yet.

    Brokers refresh the two at different moments. The messages finished are then negative on one side of the sample, and
    too many on the other.
    """
    before, after = np.append(0.0, finished[:-1]), np.append(finished[1:], 0.0)
    is_torn = (finished < -_FEW) & (finished + np.maximum(before, after) >= 0)
    return [int(at if before[at] > after[at] else at + 1) for at in np.flatnonzero(is_torn)]


def _adds_up(trace: QueueTrace) -> bool:
    return bool(np.nansum(np.maximum(-trace.finished, 0)) <= _MOST_UNEXPLAINED * np.nansum(trace.arrived))
