"""The commands for a workstation do without what Windows lacks. The workflow `checks` runs a plan on Windows itself."""

from io import BytesIO, TextIOWrapper
from types import SimpleNamespace

import pytest

from stowplan_autoscaling.experiment import LocalExecutor, compare, plan_of
from stowplan_autoscaling.questions.runs.executors import forking, worker
from stowplan_operator.cli import application, cli
from support.experiments import written
from support.processes import python_piped

WITHOUT_POSIX = """
import importlib, sys
sys.modules.update(dict.fromkeys(["fcntl", "resource", "pwd", "grp", "termios"]))
from stowplan_operator.cli import COMMANDS
for command in COMMANDS:
    importlib.import_module(command.module)
import stowplan_operator.cli.plan_run
"""


@pytest.mark.slow
def test_every_command_loads_without_the_posix_modules():
    """Shell completion loads all commands, also those that only run on Linux."""
    with python_piped(WITHOUT_POSIX) as process:
        _, errors = process.communicate()
    assert process.returncode == 0, errors


@pytest.mark.slow
@pytest.mark.processes
def test_workers_start_without_signal_masks_and_the_resource_tracker(tmp_path, monkeypatch):
    monkeypatch.setattr(forking, "CAN_FORK", False)
    monkeypatch.setattr(worker, "resource_tracker", None)
    monkeypatch.setattr(worker, "signal", SimpleNamespace())
    compare(plan_of(written(tmp_path, seeds=1)), str(tmp_path / "out"), LocalExecutor(1))
    assert (tmp_path / "out/comparison.json").is_file()


def test_redirected_output_is_utf_8_on_windows(monkeypatch):
    file = TextIOWrapper(BytesIO(), encoding="cp1252", write_through=True)
    monkeypatch.setattr(application, "sys", SimpleNamespace(platform="win32", stdout=file, exit=lambda code: None))
    cli.main(["--version"])
    file.write("4Gi → 8Gi")
    assert file.buffer.getvalue().decode() == "4Gi → 8Gi"
