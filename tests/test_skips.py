"""`make test` ends with one line about the tests that it skipped."""

import re
import subprocess
import sys

import pytest

from support import browser, programs, prometheus
from support.skips import Need, summarize

HELM = Need("helm", "tests/install-programs.sh")
JQ = Need("jq", "tests/install-programs.sh")
KWOK = Need("kwok", "make oracle")
TESTS = """
import pytest
from support.skips import Need, skip
@pytest.fixture(scope="module")
def helm(): skip("helm is absent", Need("helm", "install it"))
def test_first(helm): pass
def test_second(helm): pass
@pytest.mark.skip(reason="not on this system")
def test_marked(): pass
@pytest.mark.xfail
def test_known(): assert False
def test_fails(): assert False
def test_errs(absent): pass
"""
PLUGIN = """
from support.skips import SkipSummary
def pytest_configure(config): config.pluginmanager.register(SkipSummary())
"""


@pytest.mark.parametrize(
    ("needs", "line"),
    [
        (
            [JQ, HELM, KWOK, HELM],
            "Skipped 4 tests: 1 needs kwok (make oracle); 3 need helm, jq (tests/install-programs.sh)",
        ),
        ([None, HELM, None], "Skipped 3 tests: 1 needs helm (tests/install-programs.sh); pytest -rs explains 2 more"),
        ([None], "Skipped 1 test: pytest -rs explains 1"),
    ],
)
def test_the_line_names_each_need_once_with_the_way_to_get_it(needs, line):
    assert summarize(needs) == line


@pytest.mark.parametrize(
    ("find", "name"),
    [
        (lambda: programs.program("helm"), "helm"),
        (lambda: prometheus.program("promtool"), "promtool"),
        (browser.chromium, "Chromium"),
    ],
)
def test_a_missing_program_is_a_need_and_in_ci_a_failure(find, name, monkeypatch, tmp_path):
    monkeypatch.setattr("shutil.which", lambda *_, **__: None)
    monkeypatch.setenv("STOWPLAN_PROGRAMS", str(tmp_path))
    for variable in ("STOWPLAN_CHROMIUM", "STOWPLAN_REQUIRE_ORACLE", "STOWPLAN_REQUIRE_BROWSER"):
        monkeypatch.delenv(variable, raising=False)
    with pytest.raises(pytest.skip.Exception) as skipped:
        find()
    assert skipped.value.need.name == name
    monkeypatch.setenv("STOWPLAN_REQUIRE_ORACLE", "1")
    monkeypatch.setenv("STOWPLAN_REQUIRE_BROWSER", "1")
    # A skip that escaped would only skip this test.
    with pytest.raises((pytest.fail.Exception, pytest.skip.Exception), match=f"needs {name}") as ended:
        find()
    assert ended.type is pytest.fail.Exception


def run_pytest(repository, folder, *options):
    (folder / "test_it.py").write_text(TESTS)
    (folder / "conftest.py").write_text(PLUGIN)
    variables = {"PYTHONPATH": str(repository / "tests"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "--basetemp=temporary", *options]
    return subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False).stdout


def test_a_parallel_run_lists_its_failures_and_ends_with_the_line(repository, tmp_path):
    (option,) = re.findall(
        r"^test:.*\n.* (-r\w+) ", (repository / "Makefile").read_text(encoding="utf-8"), re.MULTILINE
    )
    output = run_pytest(repository, tmp_path, "-p", "xdist", "-n1", "-ra", option)
    assert output.splitlines()[-1] == "Skipped 3 tests: 2 need helm (install it); pytest -rs explains 1 more"
    assert re.findall(r"^([A-Z]+) \S", output.partition("short test summary")[2], re.MULTILINE) == [
        "XFAIL",
        "ERROR",
        "FAILED",
    ]


def test_the_reasons_take_the_place_of_the_line_on_request(repository, tmp_path):
    output = run_pytest(repository, tmp_path, "-rs")
    assert set(re.findall(r"^SKIPPED .*: (.*)", output, re.MULTILINE)) == {"helm is absent", "not on this system"}
    assert "3 skipped" in output.splitlines()[-1]
