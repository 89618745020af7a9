"""Which tests `make test` runs by default."""

import json
import re
import subprocess
import sys
from types import SimpleNamespace

import click
import pytest

from stowplan_operator.cli import cli
from support.quick_check import quick_check


def chosen(names, durations, smoke=()):
    items = [SimpleNamespace(nodeid=name, get_closest_marker=lambda _, name=name: name in smoke) for name in names]
    return [item.nodeid for item in quick_check(items, durations)]


def test_each_function_keeps_its_first_short_case_and_a_new_test_runs():
    durations = {"long": 2.0, "b[0]": 1.5}
    assert chosen(["a[0]", "a[1]", "long", "b[0]", "b[1]", "b[2]", "new"], durations) == ["a[0]", "b[1]", "new"]


def test_a_smoke_test_runs_however_long_it_takes():
    assert chosen(["a", "b"], {"a": 9.0, "b": 9.0}, smoke={"b"}) == ["b"]


def test_each_command_has_one_smoke_test(repository):
    commands = []
    for path in (repository / "tests").rglob("test_*.py"):
        for arguments in re.findall(r"^ *@pytest\.mark\.smoke(.*)", path.read_text(encoding="utf-8"), re.MULTILINE):
            commands += re.findall(r"\w+", arguments) or [f"no command in {path.name}"]
    assert sorted(commands) == sorted(cli.list_commands(click.Context(cli)))


@pytest.mark.slow
def test_a_shared_fixture_counts_for_each_test_that_uses_it(repository, tmp_path):
    (tmp_path / "test_it.py").write_text("""
import time, pytest
@pytest.fixture(scope="module")
def shared(): time.sleep(0.5)
def test_first(shared): pass
def test_second(shared): pass
""")
    script = """
import pathlib, pytest
from support import quick_check
quick_check.DURATIONS = pathlib.Path("durations.json")
pytest.main(["test_it.py"], [quick_check.DurationsWriter()])
"""
    variables = {"PYTHONPATH": str(repository / "tests"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    subprocess.run([sys.executable, "-c", script], cwd=tmp_path, env=variables, check=True, capture_output=True)
    durations = json.loads((tmp_path / "durations.json").read_text())
    assert durations["test_it.py::test_second"] >= 0.5
