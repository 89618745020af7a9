"""Queues whose series are sampled as real exporters sample them: repeated, or at different moments."""

import numpy as np
import pytest

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.scaler_metrics import ScalerMetric
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.queues.series import RecordedQueues, UnfittedError
from stowplan_autoscaling.questions.fitting.queues.workers import arrival_rates
from stowplan_autoscaling.questions.fitting.workloads import Workload
from support.queues import fluid_queue

SECONDS = np.arange(4 * 3600)
SCRAPES = SECONDS[30:900:30]
BATCH = np.where(SECONDS == 298, 1501.0, 1.0)
OWNER = {"owner_kind": "ScaledObject", "namespace": "shop", "owner_name": "mailer", "index": "0"}
RUSH = np.where((SECONDS >= 3000) & (SECONDS < 5000), 8.0, 3.0)
STEPS = SECONDS[::30]
RUSH_BACKLOG = fluid_queue(SECONDS, RUSH, 3, 2).backlog[STEPS]
ANY_METRIC = ScalerMetric(index=0, name="messages", type="", settings={})


def rabbitmq(**settings):
    return ScalerMetric(index=0, name="s0-rabbitmq-mail_ready", type="rabbitmq", settings=settings)


def fitted(times, metric=ANY_METRIC, read=None, **facts):
    step, ones = int(times[1] - times[0]), np.ones(len(times))
    signals = {Signal.QUEUES: [Series(OWNER | {"fact": fact}, times, values * ones) for fact, values in facts.items()]}
    history = History(start=times[0], end=times[-1], step=step, coarse_step=step, rate_window=90, signals=signals)
    usage = {"cpu": ones, "cpu_by_container": {}, "memory": {}, "peak_memory": {}}
    workload = Workload(key=Key("Deployment", "shop", "mailer"), value={}, pods=ones, replicas=ones, **usage)
    series = None if read is None else Series({}, times, read)
    return RecordedQueues(history).fit(Key("ScaledObject", "shop", "mailer"), metric, workload, series)


def batch_rates(times):
    return np.diff(BATCH.cumsum()[times], prepend=0) / 30


@pytest.mark.parametrize("step", [15, 30, 60])
@pytest.mark.parametrize(("period", "refresh"), [(60, 60), (120, 120), (240, 240), (300, 300), (60, 300)])
@pytest.mark.parametrize("statistic", ["average", "sum"])
def test_cloudwatch_repeats_each_data_point_until_the_next(statistic, period, refresh, step):
    rates = 3 + np.sin(SECONDS / 500) + np.where((SECONDS >= 3000) & (SECONDS < 5500), 9, 0)
    pods, times = np.where((SECONDS >= 4000) & (SECONDS < 8000), 5, 3), SECONDS[::step]
    shown = times // refresh * refresh // period
    backlog = fluid_queue(SECONDS, rates, pods, 2).backlog.reshape(-1, period).mean(axis=1)
    facts = {"backlog": backlog[shown]}
    if statistic == "sum":
        facts = dict.fromkeys(("backlog_sum", "waiting_sum"), backlog[shown] * period / 60) | {"read": backlog[shown]}
    queue = fitted(times, **facts, sent=rates.reshape(-1, period).sum(axis=1)[shown], ready=pods[times])
    assert queue.assumed_period == (0 if period == refresh else period)
    assert (queue.speed.per_pod, queue.speed.is_lower_bound) == (pytest.approx(2, rel=0.05), False)
    assert queue.trace.arrived.sum() == pytest.approx(rates.sum(), rel=0.05)


@pytest.mark.parametrize(("gauge_lag", "counter_lag"), [(5, 0), (0, 5)])
def test_a_batch_reaches_the_counter_and_the_gauge_in_different_scrapes(gauge_lag, counter_lag):
    backlog = fluid_queue(SECONDS, BATCH, 3, 2).backlog[SCRAPES - gauge_lag]
    queue = fitted(SCRAPES, backlog=backlog, arrivals=batch_rates(SCRAPES - counter_lag), ready=3)
    assert queue.speed.per_pod == pytest.approx(2)


@pytest.mark.parametrize(("age", "ready_age"), [(1, 28), (28, 1)])
def test_the_pods_are_scraped_at_another_moment_than_the_broker(age, ready_age):
    pods, scrapes = np.clip((SECONDS - 290) // 15, 1, 20), SCRAPES - age
    facts = {"backlog": fluid_queue(SECONDS, BATCH, pods, 2).backlog[scrapes], "arrivals": batch_rates(scrapes)}
    queue = fitted(SCRAPES, **facts, age=age, ready=pods[SCRAPES - ready_age], ready_age=ready_age)
    assert queue.speed.per_pod == pytest.approx(2, rel=0.1)


def test_a_batch_at_either_end_of_the_window_arrives_once():
    trace = fluid_queue(np.arange(30, 151, 30), np.array([21, 1, 1, 21, 1]), 1, 2)
    starts, rates = arrival_rates(trace, History(start=5, end=175, step=30, coarse_step=30, rate_window=90))
    assert rates @ np.diff(starts, append=175) == pytest.approx(2 * 600 + 170)


def rush(metric=ANY_METRIC, **facts):
    return fitted(STEPS, metric, **{"backlog": RUSH_BACKLOG, "arrivals": RUSH[STEPS - 1], "ready": 3, **facts})


@pytest.mark.parametrize("prefetch", [1, 16, 250])
def test_the_prefetch_is_what_pods_hold_while_messages_are_ready(prefetch):
    queue = rush(rabbitmq(), waiting=np.maximum(RUSH_BACKLOG - 3 * prefetch, 0))
    assert (queue.prefetch, queue.speed.per_pod) == (prefetch, pytest.approx(2, rel=0.01))


def test_a_prefetch_that_was_never_used_up_matters_only_if_it_hides_messages():
    assert rush(rabbitmq(protocol="http"), waiting=0).prefetch == 0
    with pytest.raises(UnfittedError, match="prefetched every message"):
        rush(rabbitmq(protocol="amqp"), waiting=0)


def test_a_prefetch_is_noticed_without_the_series_of_ready_messages():
    assert rush(rabbitmq(), read=np.maximum(RUSH_BACKLOG - 3, 0)).prefetch == 0
    with pytest.raises(UnfittedError, match="pods prefetch messages"):
        rush(rabbitmq(), read=np.maximum(RUSH_BACKLOG - 750, 0))


@pytest.mark.parametrize("is_http", [False, True])
def test_the_readings_show_the_protocol_of_a_host_in_a_secret(is_http):
    waiting = np.maximum(RUSH_BACKLOG - 150, 0)
    assert rush(rabbitmq(), waiting=waiting, read=RUSH_BACKLOG if is_http else waiting).counts_in_flight == is_http


def counter_first_scraped(second, past):
    return np.select([second > STEPS, second == STEPS], [np.nan, past / 30], RUSH[STEPS - 1])


@pytest.mark.parametrize("past", [5_000, 400_000])
def test_the_past_of_a_counter_that_was_not_scraped_before_is_no_burst(past):
    trace = rush(arrivals=counter_first_scraped(600, past)).trace
    assert (trace.arrived / trace.seconds).max() == pytest.approx(8)
    with pytest.raises(UnfittedError, match="less than 80%"):
        rush(arrivals=counter_first_scraped(6000, past))


def test_the_first_batch_of_a_new_channel_arrives():
    batch = np.where(SECONDS == 298, 1500.0, 0.0)
    arrivals = np.select([SCRAPES < 300, SCRAPES == 300], [np.nan, 50], 0)
    queue = fitted(SCRAPES, backlog=fluid_queue(SECONDS, batch, 3, 2).backlog[SCRAPES], arrivals=arrivals, ready=3)
    assert queue.trace.arrived.sum() == 1500
