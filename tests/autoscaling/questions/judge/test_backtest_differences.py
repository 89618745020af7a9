"""A poor backtest says what differs, when and by how much, and offers only a window that helps."""

import pytest

from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestCurve
from stowplan_autoscaling.questions.judge.confidence.differences import (
    advise_on_differences,
    describe_difference,
    find_difference,
)

WEB = "Deployment shop/web"
HOUR = Backtest(start="2026-01-05T10:00:00Z", duration=3600, totals=(), workloads=(), curves=())


def curve(recorded, predicted, name=WEB, unit="pods"):
    """Return a curve with one value for every ten minutes."""
    return BacktestCurve(name=name, title=name, unit=unit, recorded=tuple(recorded), predicted=tuple(predicted))


def difference(own, parts=(), throttled=()):
    return find_difference(own, parts, HOUR.duration, throttled)


def test_a_workload_is_named_with_its_time_and_both_counts():
    found = difference(curve([4, 9, 9, 4, 4, 4], [4] * 6))
    clause = "from 10:10 to 10:30 UTC, shop/web averaged 9.0 replicas, but 4.0 in the replay"
    assert describe_difference(found, HOUR) == clause


def test_a_total_is_told_by_the_pool_that_differs():
    pools = [curve([8] * 6, [8] * 6, "base", "nodes"), curve([1] * 6, [1, 1, 4, 4, 4, 4], "batch", "nodes")]
    found = difference(curve([9] * 6, [9, 9, 12, 12, 12, 12], "nodeHours", "nodes"), pools)
    clause = "from 10:20 to 11:00 UTC, pool batch averaged 1.0 nodes, but 4.0 in the replay"
    assert describe_difference(found, HOUR) == clause


def test_a_cost_that_differs_on_equal_counts_blames_no_pool():
    found = difference(curve([2] * 6, [3] * 6, "cost", "USD/h"), [curve([8] * 6, [8] * 6, "base", "nodes")])
    assert "the cluster averaged 2.00 USD/h, but 3.00 in the replay" in describe_difference(found, HOUR)


@pytest.mark.parametrize(
    ("recorded", "predicted", "ending"),
    [
        ([9, 9, 4, 4, 4, 4], [4] * 6, "again on the part that the replay matches, with --end 2026-01-05T11:00:00Z"),
        (
            [4, 4, 4, 4, 9, 9],
            [4] * 6,
            "Prometheus on the part that the replay matches, with --end 2026-01-05T10:40:00Z",
        ),
    ],
)
def test_a_part_that_matches_is_offered_with_its_options(recorded, predicted, ending):
    advice = advise_on_differences([difference(curve(recorded, predicted))], HOUR)
    assert advice.endswith(f"{ending} --history 40m")


@pytest.mark.parametrize(
    "curves",
    [
        pytest.param([([4, 9] * 3, [4] * 6)], id="recurs"),
        pytest.param([([9, 9, 9, 9, 4, 4], [4] * 6)], id="too short"),
        pytest.param([([2, 2, 2, 2, 20, 20], [2, 2, 2, 2, 12, 12])], id="only the quiet part matches"),
        pytest.param([([9, 9, 4, 4, 4, 4], [4] * 6), ([4, 4, 4, 4, 9, 9], [4] * 6)], id="each has another"),
    ],
)
def test_no_window_is_offered_that_would_not_help(curves):
    assert advise_on_differences([difference(curve(*pair)) for pair in curves], HOUR) is None


@pytest.mark.parametrize(("predicted", "is_blamed"), [(6, True), (12, False)])
def test_a_cpu_limit_explains_only_missing_replicas(predicted, is_blamed):
    found = difference(curve([9] * 6, [predicted] * 6), throttled={WEB})
    assert ("its CPU limit hid some load" in describe_difference(found, HOUR)) == is_blamed
    assert ("CPU limit" in (advise_on_differences([found], HOUR) or "")) == is_blamed
