"""The order in which test files are handed to parallel processes."""

from collections import defaultdict
from itertools import zip_longest


def in_working_order(items):
    """Return the tests in an order that keeps the cores busy until the end.

    Tests on a real control plane mostly wait, some for minutes. Each of their files is followed by two others, from
    the start, so that none is left to wait alone at the end. Of the others, those with the most tests go first.
    """
    by_file = defaultdict(list)
    for item in items:
        by_file[item.path].append(item)
    waiting, computing = [], []
    for tests in by_file.values():
        if any(test.get_closest_marker("rig") for test in tests):
            waiting.append(tests)
        else:
            computing.append(tests)
    # The shared control plane of a process runs until the end, and uses CPU even when it is idle. So it starts late.
    waiting.sort(key=_uses_shared_control_plane)
    computing.sort(key=len, reverse=True)
    ordered = []
    for files in zip_longest(waiting, computing[::2], computing[1::2], fillvalue=[]):
        for tests in files:
            ordered += tests
    return ordered


def _uses_shared_control_plane(tests):
    return any("control_plane" in test.fixturenames for test in tests)
