"""Users' cases: situations from public bug reports and from real files, each run as the command that a user types.

A case is a folder with its inputs and a `case.toml`. `run` is a shell command, `right` says in words what must happen,
`source` names the report, and `check` is a Python expression over the names that `outcome` returns.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from contextlib import chdir
from pathlib import Path

import pytest
from click.testing import CliRunner

from stowplan_operator.cli import cli
from support.processes import CLI, environment

CASES = sorted(each.parent for each in Path(__file__).parent.glob("*/*/case.toml"))
PLAIN_COMMAND = r"stowplan [\w ,./:=-]+"


def outcome(done, folder):
    try:
        out = json.loads(done.stdout)
    except ValueError:
        out = {}
    return {
        "code": done.returncode,
        "out": out,
        "text": done.stdout + done.stderr,
        "said": json.dumps([out.get("warnings"), out.get("findings"), done.stderr], ensure_ascii=False).lower(),
        "workload": {each["workload"].split("/")[-1]: each for each in out.get("workloads", [])},
        "pods": [each["pods"] for each in out.get("configurations", [])],
        "folder": folder,
    }


def run(command, folder):
    """A plain command runs in this process, because importing Stowplan again takes longer than most cases do."""
    variables = {"KUBECONFIG": str(folder.parent / "none")}
    if both := re.fullmatch(r"(stowplan [^;]+) >other.json 2>other.log;(?: echo \$\? >other.code;)? (.+)", command):
        other = run(both[1], folder)
        for suffix, text in (("json", other.stdout), ("log", other.stderr), ("code", str(other.returncode))):
            (folder / f"other.{suffix}").write_text(text)
        return run(both[2], folder)
    if prepared := re.fullmatch(rf"(mkdir .+)(?:;| &&) ({PLAIN_COMMAND})", command):
        subprocess.run(["bash", "-ec", prepared[1]], cwd=folder, check=True)
        return run(prepared[2], folder)
    if re.fullmatch(PLAIN_COMMAND, command):
        with chdir(folder):
            result = CliRunner().invoke(cli, command.split()[1:], env=variables, catch_exceptions=False)
        return subprocess.CompletedProcess(command, result.exit_code, result.stdout, result.stderr)
    script = folder.parent / "stowplan"
    script.write_text(f'#!/bin/sh\nexec "{sys.executable}" -c "{CLI}" "$@"\n')
    script.chmod(0o755)
    return subprocess.run(
        ["bash", "-c", command],
        cwd=folder,
        env=environment(PATH=f"{folder.parent}{os.pathsep}{os.environ['PATH']}", **variables),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        errors="replace",
        check=False,
    )


@pytest.mark.slow
@pytest.mark.shares_runs
@pytest.mark.parametrize("source", CASES, ids=lambda each: f"{each.parent.name}/{each.name}")
def test_a_users_case_gets_the_right_answer(source, tmp_path):
    case = tomllib.loads((source / "case.toml").read_text())
    folder = shutil.copytree(source, tmp_path / "case")
    done = run(case["run"], folder)
    assert "Traceback (most recent call last)" not in done.stderr
    assert eval(f"({case['check']})", outcome(done, folder)), f"{case['right']}\n{done.stderr}"
