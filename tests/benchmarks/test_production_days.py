"""An hour of production, played by the real controllers, against what `stowplan plan` makes of it."""

import subprocess
import sys
from pathlib import Path

import pytest

from support.processes import environment
from support.prometheus import PROMETHEUS, program


@pytest.mark.oracle
@pytest.mark.slow
@pytest.mark.usefixtures("oracle")
@pytest.mark.parametrize(
    "trial",
    [
        "karpenter+daemonset+bare-pods+previews+statefulset/limit",
        pytest.param("downscaler+created+request-edit+external-average+two-ksm/stage", marks=pytest.mark.exhaustive),
    ],
)
@pytest.mark.further_case
def test_plan_is_right_about_a_messy_hour(trial):
    program(PROMETHEUS)
    command = [sys.executable, Path(__file__).with_name("production_days.py"), trial]
    done = subprocess.run(command, env=environment(STOWPLAN_DAY_HOURS="1"), capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout.splitlines()[-1:]) == (0, ["1 of 1 trials hold"]), done.stdout + done.stderr
