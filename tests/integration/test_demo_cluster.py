"""`make demo-cluster`: it shows what it says it shows, and says what to build where it cannot."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from support.prometheus import program


def demo(repository: Path, folder: Path, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, str(repository / "tests" / "integration" / "demo_cluster.py")],
        cwd=folder,
        env={**os.environ, "TMPDIR": str(folder), **variables},
        capture_output=True,
        text=True,
        timeout=540,
        check=False,
    )


@pytest.mark.rig
@pytest.mark.slow
@pytest.mark.further_case
def test_the_bookshop_s_pods_are_placed_by_its_profile_beside_kube_scheduler_s(
    rig: Path, repository: Path, tmp_path: Path
) -> None:
    """The Jobs packed, the storefront placed by kube-scheduler, the profile ready, and nothing left behind."""
    program("prometheus")
    done = demo(repository, tmp_path, STOWPLAN_RIG=str(rig))
    assert done.returncode == 0, done.stderr + done.stdout
    assert re.search(r"^nightly +Completed .* 841 USD a month", done.stdout, re.MULTILINE)
    assert "patches: stowplan-nightly/patches, undo: stowplan-nightly/undo" in done.stdout
    lines = [line.split() for line in done.stdout.splitlines()]
    assert ["NODE", "batch-packer", "default-scheduler"] in lines
    assert "The Jobs fill one batch node before they open the next: 7 + 3 + 0." in done.stdout
    # Cells may be empty, so they are found by the position of their heading.
    header, cells = re.search(r"^(NAME +SCHEDULER .*)\n(batch-packer .*)", done.stdout, re.MULTILINE).groups()
    row = {name[0]: cells[name.start() :].partition(" ")[0] for name in re.finditer(r"\S+", header)}
    assert (row["MODE"], row["READY"], row["PENDING"], row["STRATEGY"]) == ("Active", "True", "0", "MostAllocated")
    assert 'scheduler_schedule_attempts_total{profile="batch-packer",result="scheduled"} 10' in done.stdout
    assert re.search(r"^packing-jobs .* Caution +[1-9][0-9]* USD", done.stdout, re.MULTILINE)
    assert "Caution: all pods of Deployment bookshop/storefront would be on one node." in done.stdout
    assert (
        "generation 1 is still running because generation 2 was rejected: generation 2 failed Simulation packing"
        in done.stdout
    )
    assert ["rehearsal", "0", "6", "3"] in lines, "six pods wait, and the pool asks for three nodes"
    assert list(tmp_path.iterdir()) == []


def test_without_the_programs_it_says_how_to_build_them(repository: Path, tmp_path: Path) -> None:
    """Exit code 3; nothing is started."""
    done = demo(repository, tmp_path, STOWPLAN_RIG=str(tmp_path / "rig"))
    assert done.returncode == 3
    assert "`make demo-cluster` installs or builds one" in done.stderr
    assert done.stdout == ""
