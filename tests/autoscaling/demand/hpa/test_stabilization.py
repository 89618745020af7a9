"""Recommendations that must hold for a while."""

from __future__ import annotations

from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from autoscaling.demand.hpa.builders import NOW, SECOND
from stowplan_autoscaling.demand.hpa.history import Recommendations
from stowplan_autoscaling.demand.hpa.stabilization import stabilize_both, stabilize_down, stabilized_reason

MINUTE = 60 * SECOND


def remembered(*pairs: tuple[int, int]) -> Recommendations:
    """Recommendations, each with its age in nanoseconds."""
    found = Recommendations()
    for replicas, age in pairs:
        found.put(-1, replicas, NOW - age)
    return found


@pytest.mark.parametrize(
    ("current", "proposal", "up", "down", "given", "expected"),
    [
        (100, 3, 0, 3 * MINUTE, ((4, 2 * MINUTE), (5, MINUTE)), 5),
        (1, 7, 5 * MINUTE, 0, ((4, 2 * MINUTE), (5, MINUTE)), 4),
        (2, 1, 5 * MINUTE, 5 * MINUTE, ((3, 3 * MINUTE),), 2),
        (2, 3, 5 * MINUTE, 5 * MINUTE, ((1, 3 * MINUTE),), 2),
        (5, 1, 0, MINUTE, ((5, MINUTE),), 1),
        (5, 1, 0, MINUTE, ((5, MINUTE - 1),), 5),
    ],
)
def test_with_behavior_both_directions_wait(
    current: int, proposal: int, up: int, down: int, given: tuple[tuple[int, int], ...], expected: int
) -> None:
    """A recommendation exactly as old as the window is out."""
    assert stabilize_both(remembered(*given), current, proposal, up, down, NOW) == expected


@pytest.mark.parametrize(("age", "expected"), [(5 * MINUTE, 5), (5 * MINUTE + 1, 1)])
def test_without_behavior_only_scale_downs_wait(age: int, expected: int) -> None:
    """Here a recommendation exactly as old as the window still counts."""
    assert stabilize_down(remembered((5, age)), 1, 5 * MINUTE, NOW) == expected
    assert stabilize_down(remembered((5, age)), 9, 5 * MINUTE, NOW) == 9


def test_the_last_expired_slot_is_used_again() -> None:
    """The list must not grow for ever, and which slot is overwritten shows when a window grows."""
    found = remembered((7, 9 * MINUTE), (8, 8 * MINUTE), (2, MINUTE))
    stabilize_down(found, 1, 5 * MINUTE, NOW)
    assert found.replicas == [7, 1, 2]
    assert stabilize_both(found, 9, 1, 0, 10 * MINUTE, NOW) == 7


def test_a_slot_is_used_again_only_once_its_recommendation_counts_no_more() -> None:
    """Exactly as old as the window it still counts; a nanosecond later its slot is free."""
    for age, replicas in ((5 * MINUTE, [5, 1]), (5 * MINUTE + 1, [1])):
        found = remembered((5, age))
        stabilize_down(found, 1, 5 * MINUTE, NOW)
        assert found.replicas == replicas


@given(
    st.lists(
        st.tuples(st.integers(0, 90), st.integers(0, 9), st.sampled_from([20, 60, 200]), st.integers(0, 5)),
        max_size=60,
    )
)
def test_any_series_of_windows_and_proposals_follows_the_rules(steps: list[tuple[int, int, int, int]]) -> None:
    """Against the rules as upstream has them: windows change, and some syncs have `behavior`."""
    found, now = Recommendations(), NOW
    replicas: list[int] = []
    times: list[int] = []
    for wait, proposal, window, kind in steps:
        now += wait * SECOND
        cutoff, both = now - window * SECOND, kind == 0
        expired = [slot for slot, time in enumerate(times) if time < cutoff]
        young = [number for number, time in zip(replicas, times, strict=True) if time > cutoff - (not both)]
        if both:
            stable = stabilize_both(found, 99, proposal, 0, window * SECOND, now)
        else:
            stable = stabilize_down(found, proposal, window * SECOND, now)
        assert stable == max([*young, proposal])
        if expired:
            replicas[expired[-1]], times[expired[-1]] = proposal, now
        else:
            replicas.append(proposal)
            times.append(now)
        assert (found.replicas, found.times) == (replicas, times)


@given(st.integers(0, 2**32))
def test_the_last_slot_before_a_time_is_found_however_slots_were_used(seed: int) -> None:
    """Against a look at all of them: rounds of many slots, late syncs and other windows in between."""
    random, found, now = Random(seed), Recommendations(), 0
    for _ in range(150):
        now += random.choice([10, 10, 10, 10, 10, 11, 25])
        cutoff = now - random.choice([100, 100, 100, 100, 100, 60, 180])
        for earlier in (cutoff, now - random.randrange(200)):
            slots = [slot for slot, time in enumerate(found.times) if time < earlier]
            assert found.last_before(earlier) == (slots[-1] if slots else -1)
        found.put(found.last_before(cutoff), 1, now)


def test_the_reason_depends_on_the_proposal() -> None:
    """Not on what came out: an unchanged proposal of an unchanged number counts as upward."""
    assert stabilized_reason(5, 5)[0] == "ScaleUpStabilized"
    assert stabilized_reason(5, 4)[0] == "ScaleDownStabilized"
