"""An unexpected exception is reported as a bug, wherever it is raised, unless a third-party plugin raised it."""

import pytest

from stowplan_autoscaling.cosim import Run
from stowplan_autoscaling.experiment import LocalExecutor
from stowplan_operator.cli import main
from support.broken_runs import break_plugins_of_workers, break_runs_of_workers, broken_run, run_with_a_broken_plugin
from support.drill_clusters import Cluster


@pytest.fixture(params=[pytest.param(True, marks=[pytest.mark.processes, pytest.mark.slow]), False])
def errors_of(request, tmp_path, monkeypatch, capsys):
    """Return a function that breaks the run of a comparison, in a worker or here, and returns the error output."""

    def compare(go, prepare):
        source = Cluster().deployment("web", 1).write(tmp_path, candidates=[{"name": "current"}], seeds=1)
        arguments = ["stowplan", "compare", "-f", source, "-j1", "--results", str(tmp_path / "out")]
        monkeypatch.setattr("sys.argv", arguments)
        if request.param:
            executor = LocalExecutor(1, prepare=prepare)
            monkeypatch.setattr("stowplan_operator.cli.comparison_run.executor_of", lambda *_: executor)
        else:
            monkeypatch.setattr(Run, "go", go)
        with pytest.raises(SystemExit, match="1"):
            main()
        return capsys.readouterr().err

    return compare


def test_the_line_below_a_traceback_says_that_it_is_a_bug(errors_of):
    errors = errors_of(broken_run, break_runs_of_workers)
    assert "in broken_run" in errors
    assert errors.splitlines()[-1].startswith("stowplan: error: this is a bug in Stowplan")
    assert "resumes" not in errors


def test_an_exception_of_a_plugin_names_it_and_is_no_bug(errors_of):
    errors = errors_of(run_with_a_broken_plugin, break_plugins_of_workers)
    assert errors.splitlines()[-1].startswith("""stowplan: error: plugin "PreferTier" failed with KeyError: 'tier'""")
    assert "broken_runs.py:" in errors
    assert "bug" not in errors.splitlines()[-1]
    assert "Traceback" not in errors
