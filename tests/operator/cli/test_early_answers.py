"""An answer is shown as soon as it is decided, and Ctrl-C keeps it."""

import json
import os
import pty
import signal
import subprocess
import sys
from contextlib import suppress

import pytest

from stowplan_operator.planning import stages
from stowplan_operator.planning.steps import Steps
from support.commands import invoke
from support.processes import CLI, environment

pytestmark = pytest.mark.slow

NEW_IMAGE = "--set=deploy/storefront:spec.template.spec.containers[0].image=shop:next"
LOW_LIMIT = "--set=nodepool/default:spec.limits.cpu=8"
HUGE_PODS = "--set=deploy/storefront:cpu=500"
KEEPS = "Ctrl-C keeps this answer"


def stored(results):
    return json.loads((results / "comparison.json").read_text())


def interrupt(*_, **__):
    raise KeyboardInterrupt


@pytest.fixture
def plan(tmp_path, monkeypatch):
    """Return a function that plans on the example, and is interrupted where the whole cluster would run."""
    monkeypatch.setattr(stages, "_compared", interrupt)
    return lambda *options, code: invoke("plan", "--example", "--results", tmp_path, "-j1", *options, code=code)


@pytest.mark.processes
def test_ctrl_c_in_a_terminal_keeps_the_answer_on_the_screen_and_passes_no_gate(tmp_path):
    options = "--example", NEW_IMAGE, "--fail-on=harm", "--seeds=50", "-j1", "--results", tmp_path
    ours, theirs = pty.openpty()
    with subprocess.Popen(
        [sys.executable, "-c", CLI, "plan", *options], stdout=theirs, stderr=theirs, start_new_session=True,
        env=environment(TERM="xterm", COLUMNS="200"),
    ) as process, os.fdopen(ours, "rb", buffering=0) as terminal:  # fmt: skip
        os.close(theirs)
        screen = b""
        while b"of 100 runs" not in screen:
            screen += terminal.read(4096)
        os.killpg(process.pid, signal.SIGINT)
        # Linux reports a closed terminal as an error.
        with suppress(OSError):
            while more := terminal.read(4096):
                screen += more
    early, _, later = screen.decode().partition(KEEPS)
    assert process.returncode == 130
    assert "No harm found" in early
    assert "Next: apply" in early
    assert "the early answer is kept" in later
    assert "Not evaluated" not in later
    assert stored(tmp_path)["candidates"][1]["outcome"]["word"] == "No harm found"


def test_a_new_image_is_answered_before_the_history_is_read(plan, tmp_path, monkeypatch):
    monkeypatch.setattr(Steps, "write_whole", interrupt)
    result = plan(NEW_IMAGE, "-o", "json", code=130)
    assert "No harm found" in result.stderr.partition(KEEPS)[0]
    assert json.loads(result.stdout) == stored(tmp_path)
    assert (tmp_path / "patches/proposed").is_dir()


@pytest.mark.parametrize("options", [[LOW_LIMIT], [HUGE_PODS], [HUGE_PODS, "--quick", "--max-cost-increase=5%"]])
def test_proven_harm_is_shown_before_the_replay(plan, tmp_path, options):
    assert "\nHarm: " in plan(*options, code=130).stderr.partition(KEEPS)[0]
    assert stored(tmp_path)["verdict"]["summary"].startswith("Harm: ")


@pytest.mark.parametrize(("options", "code"), [([LOW_LIMIT, "--fail-on=harm"], 3), ([HUGE_PODS], 0)])
def test_quick_ends_at_proven_harm(plan, options, code):
    assert plan("--quick", *options, code=code).stdout.startswith("Harm: ")


def test_a_harmless_limit_has_no_early_answer_to_keep(plan, tmp_path):
    result = plan("--quick", "--set=nodepool/default:spec.limits.cpu=2000", "--fail-on=harm", code=130)
    assert KEEPS not in result.stderr
    assert not (tmp_path / "comparison.json").exists()
