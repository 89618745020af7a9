"""An unexpected exception is reported as a bug, wherever it is raised."""

import pytest

from stowplan_autoscaling.cosim import Run
from stowplan_autoscaling.experiment import LocalExecutor
from stowplan_operator.cli import main
from support.broken_runs import break_runs_of_workers, broken_run
from support.drill_clusters import Cluster


@pytest.mark.parametrize("in_worker", [pytest.param(True, marks=[pytest.mark.processes, pytest.mark.slow]), False])
def test_the_line_below_a_traceback_says_that_it_is_a_bug(tmp_path, monkeypatch, capsys, in_worker):
    source = Cluster().deployment("web", 1).write(tmp_path, candidates=[{"name": "current"}], seeds=1)
    monkeypatch.setattr("sys.argv", ["stowplan", "compare", "-f", source, "-j1", "--results", str(tmp_path / "out")])
    if in_worker:
        executor = LocalExecutor(1, prepare=break_runs_of_workers)
        monkeypatch.setattr("stowplan_operator.cli.comparison_run.executor_of", lambda *_: executor)
    else:
        monkeypatch.setattr(Run, "go", broken_run)
    with pytest.raises(SystemExit, match="1"):
        main()
    errors = capsys.readouterr().err
    assert "in broken_run" in errors
    assert errors.splitlines()[-1].startswith("stowplan: error: this is a bug in Stowplan")
    assert "resumes" not in errors
