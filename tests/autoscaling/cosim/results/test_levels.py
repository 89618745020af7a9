"""Sums over a run, with numbers worked out by hand."""

from __future__ import annotations

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from stowplan_autoscaling.cosim.results.levels import Counted, Curve, Held, Lasting, Values
from stowplan_autoscaling.cosim.results.report import CURVE_BINS, Distribution, Level, WorkCounts


def test_the_mean_of_a_level_is_weighted_by_time() -> None:
    """2 for 10 s, 8 for 30 s: (20 + 240) / 40 = 6.5."""
    held = Held()
    held.set(0, 2)
    held.set(10, 8)
    assert held.level(40) == Level(minimum=2, mean=6.5, maximum=8, final=8)


def test_a_level_remembers_what_was_above_and_below_its_end() -> None:
    """5, 9, 1 and 4 for a second each."""
    held = Held()
    for second, value in enumerate((5, 9, 1, 4)):
        held.set(second, value)
    assert held.level(4) == Level(minimum=1, mean=4.75, maximum=9, final=4)


def test_a_level_counts_from_its_first_value() -> None:
    """A workload that comes after an hour has not been at zero before."""
    held = Held()
    held.set(100, 4)
    assert held.level(200) == Level(minimum=4, mean=4, maximum=4, final=4)


def test_a_level_without_values_is_zero() -> None:
    """And does not divide by nothing."""
    assert Held().level(10) == Level()


def test_percentiles_are_by_nearest_rank() -> None:
    """Of 1..100 the 50th, 90th and 99th."""
    values = Values()
    for value in range(100, 0, -1):
        values.add(value)
    assert values.distribution() == Distribution(count=100, mean=50.5, p50=50, p90=90, p99=99, maximum=100)


def test_work_counts_are_whole_numbers() -> None:
    """5 and 10 nodes: 15 in all, 7.5 on average."""
    counted = Counted()
    counted.add([5])
    counted.add([10])
    assert counted.counts() == WorkCounts(total=15, mean=7.5, maximum=10)


def test_a_curve_has_the_mean_of_each_part() -> None:
    """60 s in sixty parts: 1 for 30.5 s, then 3. The 31st second is half of each: 2."""
    curve = Curve(60)
    curve.set(0, 1)
    curve.set(30.5, 3)
    means = curve.means(60)
    assert means == (1.0,) * 30 + (2.0,) + (3.0,) * 29


def test_a_curve_ends_where_the_run_was_stopped() -> None:
    """The last part is the mean of what was reached of it."""
    curve = Curve(60)
    curve.set(0, 4)
    assert curve.means(2.5) == (4.0, 4.0, 4.0)


@given(
    st.lists(st.tuples(st.floats(0.001, 50), st.floats(0, 1000)), min_size=1, max_size=30),
    st.floats(0.001, 100),
)
def test_a_curve_keeps_the_area(pieces: list[tuple[float, float]], rest: float) -> None:
    """Whatever the width of its parts: the sum over the parts is the sum over the pieces."""
    duration = sum(length for length, _ in pieces) + rest
    curve, time, area = Curve(duration), 0.0, 0.0
    for length, value in pieces:
        curve.set(time, value)
        area += length * value
        time += length
    curve.set(time, 0)
    means = curve.means(duration)
    assert len(means) == CURVE_BINS
    assert math.fsum(means) * duration / CURVE_BINS == pytest.approx(area, rel=1e-6, abs=1e-4)


@given(st.lists(st.tuples(st.floats(0, 9), st.floats(0, 1000)), max_size=30), st.sampled_from([60.0, 7.3, 100.1]))
def test_a_curve_says_the_same_however_often_it_is_asked(pieces: list[tuple[float, float]], duration: float) -> None:
    """At each moment what one says that has not been asked before."""
    asked, time = Curve(duration), 0.0
    for number, (length, value) in enumerate(pieces):
        asked.set(time, value)
        fresh, before = Curve(duration), 0.0
        for span, level in pieces[: number + 1]:
            fresh.set(before, level)
            before = min(before + span, duration)
        time = min(time + length, duration)
        assert asked.means(time) == fresh.means(time)


@given(st.lists(st.tuples(st.floats(0, 9), st.floats(-1000, 1000)), min_size=1, max_size=30), st.integers(0, 29))
def test_a_level_and_a_curve_follow_many_values_as_they_are_set_one_by_one(
    pieces: list[tuple[float, float]], cut: int
) -> None:
    """In two batches, of which the first may be the whole; a time may come twice."""
    times = [sum(length for length, _ in pieces[:number]) for number in range(len(pieces))]
    values = [value for _, value in pieces]
    until = times[-1] + 1
    one, many = (Held(), Curve(until)), (Held(), Curve(until))
    for time, value in zip(times, values, strict=True):
        for each in one:
            each.set(time, value)
    for batch in (slice(0, cut), slice(cut, None)):
        if times[batch]:
            for each in many:
                each.follow(times[batch], values[batch])
    assert one[0].level(until) == many[0].level(until)
    assert one[1].means(until) == many[1].means(until)


def test_a_distribution_takes_in_what_came_since_it_was_asked_for() -> None:
    """One value, then another."""
    values = Values()
    values.add(4)
    assert values.distribution().maximum == 4
    values.add(8)
    assert values.distribution() == Distribution(count=2, mean=6, p50=4, p90=8, p99=8, maximum=8)


def test_what_does_not_last_is_left_out_unit_by_unit() -> None:
    """At least 10 s: the first unit from 0 to 30 and from 35 on, the second from 15 to 25; the third is too short."""
    lasting = Lasting(10)
    lasting.follow((0, 15, 20, 25, 30, 35), (1, 3, 2, 1, 0, 1))
    assert [lasting.area(until) for until in (44, 45)] == [40, 50]
