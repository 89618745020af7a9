"""Where `stowplan plan` runs its simulations, and how much they write."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from click.testing import CliRunner

from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows
from stowplan_operator.cli import cli, comparison_run
from support.dask_cluster import DaskCluster
from support.recorded_cluster import Life, RecordedCluster


@pytest.fixture
def plan(tmp_path):
    """Runs a plan of one workload at rest for an hour, without a history."""
    cluster = RecordedCluster(300)
    cluster.node("node-0")
    cluster.workload("web", [Life()], 0.1)
    snapshot, _ = cluster.write(tmp_path)
    usual = ["plan", "--snapshot", str(snapshot), "--results", str(tmp_path / "out"), "--seeds", "1", "--no-report"]
    return lambda *more: CliRunner().invoke(cli, [*usual, *more], catch_exceptions=False)


def rows_in(folder):
    return len(list(read_rows(str(folder / "out/runs/current/seed-0"), "series/workloads.csv", "seconds")))


@pytest.mark.slow
def test_a_workload_at_rest_has_a_row_every_five_minutes_unless_all_are_asked_for(plan, tmp_path):
    assert plan("--jobs", "1").exit_code == 0
    assert rows_in(tmp_path) == 13
    assert plan("--jobs", "1", "--all-rows").exit_code == 0
    assert rows_in(tmp_path) == 241


@pytest.mark.slow
def test_it_runs_on_dask(plan, tmp_path):
    with closing(DaskCluster(tmp_path, 1)) as dask:
        done = plan("--executor", dask.dask_address)
    assert done.exit_code == 0, done.output
    assert rows_in(tmp_path) == 13


def test_a_second_plan_cannot_replace_the_simulation_that_the_first_is_about_to_run(plan, monkeypatch):
    seconds = []

    def overtaken(*_):
        monkeypatch.setattr(comparison_run._Terminal, "written", lambda *_: None)
        with ThreadPoolExecutor(1) as other:
            seconds.append(other.submit(plan).result())

    monkeypatch.setattr(comparison_run._Terminal, "written", overtaken)
    assert plan().exit_code == 0
    assert [(each.exit_code, "is in use by another run" in each.stderr) for each in seconds] == [(2, True)]
    assert plan().exit_code == 0


@pytest.mark.parametrize("arguments", [("--executor", "nonsense"), ("--executor", "dask://127.0.0.1:1", "--jobs", "1")])
def test_an_unusable_executor_is_refused_before_anything_is_read(plan, tmp_path, arguments):
    done = plan(*arguments)
    assert done.exit_code == 2
    assert "--executor" in done.stderr
    assert not (tmp_path / "out").exists()
