"""The tests that `make test` runs by default, and the file of durations from which they are chosen."""

import json
import time
from pathlib import Path

import pytest

DURATIONS = Path(__file__).parent.parent / "durations.json"
LONGEST = 0.15
"""A test that took more seconds is left to `make test CASES=all`. Such tests are few, but take most of the time."""


def quick_check(items, durations):
    """Return the smoke tests, and each function's first case that is not known to take long."""
    chosen, functions = [], set()
    for item in items:
        function = item.nodeid.partition("[")[0]
        is_short = durations.get(item.nodeid, 0) <= LONGEST
        if item.get_closest_marker("smoke") or (is_short and function not in functions):
            chosen.append(item)
            functions.add(function)
    return chosen


def deselect_others(config, items):
    """Leave only the tests of the quick check in `items`."""
    chosen = quick_check(items, json.loads(DURATIONS.read_text(encoding="utf-8")))
    kept = set(chosen)
    config.hook.pytest_deselected(items=[item for item in items if item not in kept])
    items[:] = chosen


class DurationsWriter:
    """A plugin that times the tests of one process, and writes the durations of the longer ones if all pass.

    A test's duration includes each shared fixture that it uses. Otherwise leaving out the first test of a file would
    only pass that fixture's time to the second.
    """

    def __init__(self):
        self._fixtures = {}
        self._durations = {}

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef):
        started = time.monotonic()
        try:
            return (yield)
        finally:
            self._fixtures[fixturedef.argname] = time.monotonic() - started

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item):
        started = time.monotonic()
        try:
            return (yield)
        finally:
            fixtures = sum(self._fixtures.get(name, 0) for name in item.fixturenames)
            self._durations[item.nodeid] = time.monotonic() - started + fixtures

    def pytest_sessionfinish(self, exitstatus):
        if exitstatus != pytest.ExitCode.OK:
            return
        longer = {test: round(took, 2) for test, took in self._durations.items() if took > LONGEST}
        DURATIONS.write_text(json.dumps(longer, indent=0, sort_keys=True) + "\n", encoding="utf-8")
