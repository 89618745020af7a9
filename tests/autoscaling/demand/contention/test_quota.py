"""The model of the CFS quota, and the fit of its bursts."""

import numpy as np
import pytest

from stowplan_autoscaling.demand.contention.quota import MANY_THREADS, Bursts, throttling
from stowplan_autoscaling.questions.fitting.usage.bursts import Counters, Evidence, fit_bursts

PERIODS = 18_600


@pytest.mark.parametrize(
    ("cores", "size", "limit", "throttled", "active", "delay"),
    [
        (0.0365, 0.0354, 0.1, 5564, 8483, 0.395),
        (0.0215, 0.0348, 0.1, 2957, 5305, 0.302),
        (0.0215, 0.0348, 0.045, 8060, 9744, 1.356),
    ],
)
def test_the_model_is_near_what_a_kernel_counted_in_31_minutes(cores, size, limit, throttled, active, delay):
    found = throttling(np.array([cores]), limit, Bursts(size))
    assert found.throttled[0] * PERIODS == pytest.approx(throttled, rel=0.2)
    assert found.active[0] * PERIODS == pytest.approx(active, rel=0.05)
    assert found.delay[0] == pytest.approx(delay, rel=0.3)


def test_a_long_burst_is_throttled_only_if_it_has_more_threads_than_the_limit():
    one, eight = (throttling(np.array([0.05]), 2, Bursts(0.6, threads=threads)).share[0] for threads in (1, 8))
    assert one < 0.02
    assert eight > 0.4


@pytest.mark.parametrize("size", [1e-7, 0.001, 0.03, 50])
def test_shares_stay_in_order_from_no_load_to_overload(size):
    found = throttling(np.linspace(0, 0.3, 61), 0.2, Bursts(size))
    assert (found.throttled[0], found.throttled[-1]) == pytest.approx((0, 1), abs=1e-9)
    assert (np.diff(found.throttled) >= 0).all()
    assert (found.throttled <= found.active).all()
    assert np.isfinite(found.delay).all()


@pytest.mark.parametrize("is_always_active", [False, True])
def test_the_counters_give_back_the_size_that_made_them(is_always_active):
    cores = np.array([0.02, 0.06])
    made = throttling(cores, 0.4, Bursts(0.03, threads=MANY_THREADS))
    active = 1 if is_always_active else made.active.mean()
    counters = Counters(0.4, 0.04 * PERIODS / 10, active * PERIODS, made.throttled.mean() * PERIODS)
    bursts, smallest, largest = fit_bursts(Evidence(counters=counters), cores)
    assert smallest == largest == bursts.size == pytest.approx(0.03, rel=0.15)


def test_counters_without_throttling_are_only_an_upper_bound():
    bursts, _, largest = fit_bursts(Evidence(counters=Counters(1, 0.2 * PERIODS / 10, PERIODS, 0)), np.array([0.2]))
    assert bursts.size == 0
    assert 0.005 < largest < 0.03


@pytest.mark.parametrize(
    ("evidence", "size", "largest"),
    [
        pytest.param(Evidence(0.005, 0.007), 0.005, 0.005, id="one by one"),
        pytest.param(Evidence(0.005, 0.04), 0.04, 0.04, id="in groups"),
        pytest.param(Evidence(0.005, 3.0), 0.1, 3.0, id="a changing load"),
        pytest.param(Evidence(2.0, 0.001), 0, 0.2, id="only probes are counted"),
        pytest.param(Evidence(0, 0.001), 0, 0.2, id="no counter"),
    ],
)
def test_requests_and_variance(evidence, size, largest):
    found = fit_bursts(evidence, np.array([0.2]))
    assert (found.bursts.size, found.largest) == (size, largest)


def test_neither_variance_nor_rare_throttling_proves_large_bursts():
    rare = Counters(0.9, 0.2 * PERIODS / 10, PERIODS, PERIODS / 200)
    for evidence in (Evidence(0.005, 0.04), Evidence(0.005, counters=rare)):
        found = fit_bursts(evidence, np.array([0.2]))
        assert found.smallest == 0.005 < found.bursts.size


@pytest.mark.parametrize(("limit", "is_ruled_out"), [(0.9, True), (2, False)])
def test_a_limit_above_one_core_says_nothing_about_long_bursts_of_one_thread(limit, is_ruled_out):
    evidence = Evidence(by_variance=0.5, counters=Counters(limit, 0.2 * PERIODS / 10, PERIODS, 0))
    assert (fit_bursts(evidence, np.array([0.2])).largest < 0.5) == is_ruled_out
