"""Skip a test for lack of a program or a file, and sum up a run's skips in one line."""

from collections import defaultdict
from typing import NamedTuple

import pytest


class Need(NamedTuple):
    """What a test lacks. Its `source` is the command that gets it, or the page that says how."""

    name: str
    source: str


def skip(reason, need):
    """Skip the running test, and record its need for `SkipSummary`."""
    __tracebackhide__ = True
    skipped = pytest.skip.Exception(reason)
    skipped.need = need
    raise skipped


def summarize(needs):
    """Return the line about the skipped tests. Each has one entry in `needs`, which is None if it named no need."""
    by_source = defaultdict(list)
    for name, source in sorted(filter(None, needs)):
        by_source[source].append(name)
    parts = []
    for source, names in sorted(by_source.items()):
        verb = "needs" if len(names) == 1 else "need"
        parts.append(f"{len(names)} {verb} {', '.join(dict.fromkeys(names))} ({source})")
    if None in needs:
        parts.append(f"pytest -rs explains {needs.count(None)}{' more' if parts else ''}")
    return f"Skipped {len(needs)} {'test' if len(needs) == 1 else 'tests'}: {'; '.join(parts)}"


class SkipSummary:
    """A plugin that ends the output with one line about the skipped tests, unless pytest has listed their reasons."""

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, call):
        report = yield
        if report.skipped and (need := getattr(call.excinfo.value, "need", None)):
            # xdist sends a report's attributes to the main process, but only those of plain types.
            report.need = tuple(need)
        return report

    def pytest_unconfigure(self, config):
        terminal = config.pluginmanager.get_plugin("terminalreporter")
        if terminal and terminal.stats.get("skipped") and not terminal.hasopt("skipped"):
            terminal.write_line(summarize([getattr(report, "need", None) for report in terminal.stats["skipped"]]))
