"""Simulations with extenders, on examples/gpu-sharing: who may be called, and what a call costs in virtual time."""

from __future__ import annotations

import csv
import json
import shutil
import subprocess
import sys
from contextlib import chdir

import pytest
import yaml
from click.testing import CliRunner

from stowplan_operator.cli import cli
from support.http_extender import serving

FUNCTION = ("--extender", "extender.py:simulate")
PLACE = ("simulate", "cluster.yaml", "-c", "scheduler.yaml")
RUN = ("simulate", "-f", "simulation.yaml")


@pytest.fixture
def example(repository, tmp_path):
    return shutil.copytree(repository / "examples/gpu-sharing", tmp_path / "example")


def stowplan(folder, *arguments):
    with chdir(folder):
        result = CliRunner().invoke(cli, arguments, prog_name="stowplan", catch_exceptions=False)
    return subprocess.CompletedProcess(arguments, result.exit_code, result.stdout, result.stderr)


def in_new_process(folder, *arguments):
    """Run a command that needs a process of its own, which keeps its connections and warns only once."""
    command = [sys.executable, "-m", "stowplan_operator", *arguments]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def edit(path, old, new):
    path.write_text(path.read_text().replace(old, new))


def attempts(folder, *options, run=stowplan):
    done = run(folder, *RUN, "--results", "out", *options)
    assert done.returncode == 0, done.stderr
    with (folder / "out/attempts.csv").open() as file:
        return list(csv.DictReader(file)), done.stderr


@pytest.mark.parametrize("command", [PLACE, RUN])
def test_no_extender_is_called_unless_the_user_allows_it(example, command):
    paths = []

    def reply(path, body):
        paths.append(path)
        return 500, b""

    with serving(reply) as url:
        edit(example / "scheduler.yaml", "http://127.0.0.1:8888", url)
        unasked = stowplan(example, *command)
        insecure = stowplan(example, *command, "--call-extenders")
    assert (unasked.returncode, insecure.returncode, paths) == (2, 2, [])
    assert f"extenders[0]: {url} is not called unless you allow it" in unasked.stderr
    assert "urlPrefix: the URL must begin with https://" in insecure.stderr


def test_a_function_places_pods_on_cards(example):
    done = stowplan(example, *PLACE, *FUNCTION, "-o", "json")
    assert done.returncode == 0, done.stderr
    assert "1 node has no GPU, 2 no card has enough free memory" in done.stdout
    assert json.loads(done.stdout)["configurations"][0]["pods"]["placed"] == 6


def test_each_call_takes_its_virtual_time(example):
    edit(example / "simulation.yaml", "20ms", "2s")
    rows, _ = attempts(example, *FUNCTION)
    placed = [row for row in rows if row["result"] == "Scheduled"]
    assert [row["node"] for row in placed] == ["gpu-1"] * 4 + ["gpu-2"] * 2
    # One cycle at a time: a millisecond of its own and one filter call. Binds run beside the next cycle.
    assert float(placed[5]["seconds"]) - float(placed[0]["seconds"]) == pytest.approx(5 * 2.001)
    assert "no card has enough free memory" in rows[-1]["message"]


def test_a_call_that_is_longer_than_its_timeout_fails(example):
    edit(example / "simulation.yaml", "20ms", "31s")
    rows, _ = attempts(example, *FUNCTION)
    assert {row["message"] for row in rows} == {'Post "http://127.0.0.1:8888/filter": the request timed out'}


@pytest.mark.slow
def test_a_function_that_raises_fails_its_calls_and_is_reported_once(example):
    (example / "broken.py").write_text("def answer(request):\n    return 1 / 0\n")
    rows, stderr = attempts(example, "--extender", "http://127.0.0.1:8888/=broken.py:answer", run=in_new_process)
    assert rows[0]["message"].endswith("ZeroDivisionError: division by zero")
    assert stderr.count("answer raised ZeroDivisionError") == 1


@pytest.mark.parametrize(
    ("value", "message"),
    [("extender.py", "must be FILE:NAME"), ("none.py:f", "cannot be loaded"), ("extender.py:f", "has no function f")],
)
def test_a_function_that_is_not_there_is_one_error(example, value, message):
    done = stowplan(example, *RUN, "--extender", value)
    assert (done.returncode, len(done.stderr.splitlines())) == (2, 1)
    assert message in done.stderr


@pytest.mark.slow
def test_a_real_extender_is_asked_but_never_told_to_bind(example):
    paths = []

    def reply(path, body):
        paths.append(path)
        return 200, b'{"NodeNames": ["cpu-1"]}'

    with serving(reply) as url:
        edit(example / "scheduler.yaml", "http://127.0.0.1:8888", url)
        allowed = ("--allow-url-network=127.0.0.1", "--allow-url-http", f"--allow-url-port={url.rpartition(':')[2]}")
        rows, stderr = attempts(example, "--call-extenders", *allowed, run=in_new_process)
    assert ([row["node"] for row in rows], paths) == (["cpu-1"] * 7, ["/filter"] * 7)
    assert "Traceback" not in stderr


@pytest.mark.slow
@pytest.mark.processes
def test_a_comparison_runs_the_function_in_its_processes_with_fresh_memory(example):
    simulation = yaml.safe_load((example / "simulation.yaml").read_text())
    slow = {"name": "slow", "spec": {"controllers": {"scheduler": {"extenderCall": "3s"}}}}
    simulation["spec"]["candidates"] = [{"name": "fast"}, slow]
    (example / "simulation.yaml").write_text(yaml.safe_dump(simulation))
    options = ("--seeds", "2", "--jobs", "2", "--results", "out", "--no-report")
    done = stowplan(example, "compare", "-f", "simulation.yaml", *options, *FUNCTION)
    assert done.returncode == 0, done.stderr
    tables = list((example / "out").rglob("attempts.csv"))
    assert [table.read_text().count("Scheduled") for table in tables] == [6] * 4
