"""Imports are most of the time that a review of the diff takes."""

import subprocess
import sys
from importlib import import_module

import pytest
import yaml

from support.pull_requests import workload

ENGINE = (
    "stowplan_autoscaling.cosim.engine",
    "stowplan_autoscaling.cosim.loading.load",
    "stowplan_autoscaling.demand.hpa",
    "stowplan_autoscaling.demand.load",
    "stowplan_autoscaling.questions.tune",
    "stowplan_autoscaling.supply",
    "stowplan_scheduler.scheduler",
    "requests",
)
PROGRAM = """
import atexit, sys
from stowplan_operator.cli import cli
atexit.register(lambda: print(*sys.modules, file=sys.stderr))
cli(["plan", "--base", "1.yaml", "-f", "2.yaml"])
"""


@pytest.mark.slow
def test_a_review_that_ends_at_the_diff_imports_no_engine(tmp_path):
    for version in (1, 2):
        (tmp_path / f"{version}.yaml").write_text(yaml.safe_dump(workload(image=f"app:{version}")))
    done = subprocess.run([sys.executable, "-c", PROGRAM], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert "No capacity setting changes" in done.stdout
    assert set(ENGINE) & set(done.stderr.split()) == set()


@pytest.mark.slow
def test_a_program_that_reads_a_comparison_imports_no_engine():
    program = "import sys; from stowplan_autoscaling.experiment import read_comparison; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert "stowplan_autoscaling.cosim.engine.run" not in done.stdout.split()


@pytest.mark.parametrize(
    "name", ["autoscaling.cosim", "autoscaling.experiment", "autoscaling.questions.fitting", "operator.planning"]
)
def test_a_lazy_package_has_all_that_it_exports(name):
    package = import_module(f"stowplan_{name}")
    assert [export for export in package.__all__ if not hasattr(package, export)] == []
    assert not hasattr(package, "no_such_name")
