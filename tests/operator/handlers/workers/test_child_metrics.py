"""One page of metrics for all child workers."""

from stowplan_operator.handlers.workers.child_metrics import merged

PAGE = b"""# HELP pods Pods.
# TYPE pods gauge
pods %d
# HELP wait Waits.
# TYPE wait histogram
wait_bucket{le="1",why="a {b} c"} 1e+06
wait_count 2
"""


def test_each_family_comes_once_with_the_samples_of_every_group():
    assert merged({"a": PAGE % 1, "b": PAGE % 2}).decode().splitlines() == [
        "# HELP pods Pods.",
        "# TYPE pods gauge",
        'pods{worker_group="a"} 1',
        'pods{worker_group="b"} 2',
        "# HELP wait Waits.",
        "# TYPE wait histogram",
        'wait_bucket{worker_group="a",le="1",why="a {b} c"} 1e+06',
        'wait_count{worker_group="a"} 2',
        'wait_bucket{worker_group="b",le="1",why="a {b} c"} 1e+06',
        'wait_count{worker_group="b"} 2',
    ]


def test_without_workers_the_page_is_empty():
    assert merged({}) == b""
