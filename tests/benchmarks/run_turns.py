"""Runs `stowplan simulate` from several source trees in turns, so that all meet the same state of the machine.

Each tree gets a process of its own. Only one runs at a time: after ten virtual minutes it hands over to the next.
"""

from __future__ import annotations

import compileall
import os
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = ("scheduler", "autoscaling", "operator")

# It asks for each turn with a line that holds the CPU seconds of the engine so far. It has to work in old commits, too.
PROGRAM = """
import os, sys, time
report = open(os.dup(1), "w", buffering=1)
os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
sys.stdin.readline()
from stowplan_operator.cli import main, simulation_run

def engine():
    from stowplan_autoscaling.cosim import run

    def in_turns(simulation, *, progress, **others):
        began, due = time.process_time(), 0.0

        def reached(seconds):
            nonlocal due
            if seconds >= due:
                due = seconds + 600
                print(time.process_time() - began, file=report)
                sys.stdin.readline()

        found = run(simulation, progress=reached, **others)
        print(time.process_time() - began, file=report)
        sys.stdin.readline()
        return found

    return in_turns

assert simulation_run.__file__.startswith(os.environ["PYTHONPATH"].split(os.pathsep)[-1]), simulation_run.__file__
simulation_run.engine = engine
sys.argv[0] = "stowplan"
main()
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Cost:
    """CPU seconds of a whole process and of the engine in it, and its peak resident size in megabytes."""

    seconds: float
    engine: float
    memory: float


def export(commit: str, folder: Path) -> Path | None:
    """The packages and examples of a commit; None if git does not have it, as in a shallow clone."""
    try:
        command = ["git", "-C", str(ROOT), "archive", commit, *PACKAGES, "examples"]
        archive = subprocess.run(command, capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        return None
    folder.mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", str(folder)], input=archive, check=True)
    return folder


def compile_tree(tree: Path) -> None:
    """Otherwise one side would be measured compiling its source."""
    for package in PACKAGES:
        compileall.compile_dir(tree / package, quiet=1)


def take_turns(runs: Sequence[tuple[Path, Sequence[str]]]) -> list[Cost]:
    """`runs`: a tree and the arguments of `stowplan` each. Raises CalledProcessError."""
    processes = [_start(tree, arguments) for tree, arguments in runs]
    engine = [0.0] * len(processes)
    costs: dict[int, Cost] = {}
    try:
        while len(costs) < len(processes):
            for index, process in enumerate(processes):
                if index in costs:
                    continue
                assert process.stdin is not None
                assert process.stdout is not None
                process.stdin.write(b"\n")
                if line := process.stdout.readline():
                    engine[index] = float(line)
                else:
                    costs[index] = _cost_of(process, runs[index][1], engine[index])
    finally:
        for process in processes:
            with process:
                process.kill()
    return [costs[index] for index in range(len(processes))]


def _start(tree: Path, arguments: Sequence[str]) -> subprocess.Popen[bytes]:
    path = os.pathsep.join(str(tree / package) for package in PACKAGES)
    environment = {**os.environ, "PYTHONPATH": path, "OPENBLAS_NUM_THREADS": "1", "OMP_NUM_THREADS": "1"}
    command = [sys.executable, "-P", "-c", PROGRAM, *arguments]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, env=environment)


def _cost_of(process: subprocess.Popen[bytes], arguments: Sequence[str], engine: float) -> Cost:
    _, status, used = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, ["stowplan", *arguments])
    return Cost(seconds=used.ru_utime + used.ru_stime, engine=engine, memory=used.ru_maxrss / 1024)
