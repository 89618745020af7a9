"""The record of the slow files' times."""

import json
from types import SimpleNamespace

from support.file_times import FileTimesWriter


def test_a_file_has_the_time_of_all_its_tests_and_the_longest_is_first(tmp_path):
    writer = FileTimesWriter(tmp_path / "build/times.json")
    for test, seconds in (("a.py::one", 3.0), ("b.py::one[x::y]", 2.2), ("b.py::two", 2.2)):
        writer.pytest_runtest_logreport(SimpleNamespace(nodeid=test, duration=seconds))
    writer.pytest_sessionfinish()
    assert list(json.loads((tmp_path / "build/times.json").read_text()).items()) == [("b.py", 4), ("a.py", 3)]
