"""The speed of a queue worker's pods, from histories whose true speed is known."""

import math
from dataclasses import replace

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting.queues.speed import speed_of
from support.queues import fluid_queue

TIMES = np.arange(0, 1800, 30)
RUSH = np.where((TIMES >= 300) & (TIMES < 900), 20, 3)
PODS = np.select([TIMES < 120, TIMES < 600], [0, 3], 9)


def test_the_speed_comes_from_the_times_with_a_backlog_and_pods():
    speed = speed_of(fluid_queue(TIMES, RUSH, PODS, 2))
    assert (speed.per_pod, speed.ceiling, speed.is_lower_bound) == (pytest.approx(2), math.inf, False)


def test_pods_that_get_slower_as_more_are_added_have_a_limit_downstream():
    speed = speed_of(fluid_queue(TIMES, RUSH, PODS, 2, ceiling=10))
    assert (speed.per_pod, speed.ceiling) == pytest.approx((2, 10))


def test_without_a_backlog_only_the_recorded_throughput_is_proven():
    speed = speed_of(fluid_queue(TIMES, RUSH, 4, 100))
    assert (speed.per_pod, speed.is_lower_bound) == (pytest.approx(5), True)


@pytest.mark.parametrize("seconds_in_hand", [2.5, 20])
def test_messages_in_hand_are_not_taken_for_a_backlog(seconds_in_hand):
    """Uncommitted offsets and concurrent consumers keep many messages per pod in a queue in which none waits."""
    rates = 10 + 6 * np.sin(TIMES / 200)
    trace = replace(fluid_queue(TIMES, rates, 4, 100), backlog=rates * seconds_in_hand)
    speed = speed_of(trace)
    assert speed.is_lower_bound
    assert speed.concurrency / speed.per_pod == pytest.approx(seconds_in_hand, rel=0.1)


def test_a_queue_without_messages_has_no_speed():
    assert speed_of(fluid_queue(TIMES, 0, 4, 2)) is None
