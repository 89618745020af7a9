"""The order in which test files are handed to parallel processes."""

from collections import defaultdict
from itertools import zip_longest


def in_working_order(items):
    """Return the tests in an order that keeps the cores busy until the end.

    Tests on a real control plane mostly wait, some for minutes. Their files take turns with the others from the start,
    so that none is left to wait alone at the end. Of the others, those with the most tests go first.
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
    computing.sort(key=len, reverse=True)
    ordered = []
    for waiting_tests, computing_tests in zip_longest(waiting, computing, fillvalue=[]):
        ordered += waiting_tests + computing_tests
    return ordered
