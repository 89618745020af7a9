"""Measures how long each test file takes. tests/slow_files.json keeps the result for the slow tests."""

import json
from collections import Counter


class FileTimesWriter:
    """A plugin that sums the times of each file's tests and fixtures, and writes them with the longest first."""

    def __init__(self, path):
        self._path = path
        self._seconds = Counter()

    def pytest_runtest_logreport(self, report):
        self._seconds[report.nodeid.partition("::")[0]] += report.duration

    def pytest_sessionfinish(self):
        times = {file: round(seconds) for file, seconds in self._seconds.most_common()}
        self._path.parent.mkdir(parents=True, exist_ok=True)
        self._path.write_text(json.dumps(times, indent=0) + "\n", encoding="utf-8")
