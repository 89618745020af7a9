"""The Python of the manual and of the example plugins uses only the listed names, and those exist."""

import ast
import importlib
import re
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[1]
PAGES = sorted([*ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/**/*.md")])
PACKAGES = ("stowplan_scheduler", "stowplan_autoscaling", "stowplan_operator")


def blocks_of(page):
    return re.findall(r"^```python\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL)


def listed_names():
    """Return each module and name of the reference page."""
    module, names = "", set()
    for line in (ROOT / "docs/reference/python.md").read_text().splitlines():
        if line.startswith("## "):
            module = line.removeprefix("## ")
        elif line.startswith("| `stowplan_"):
            home, *members = re.findall(r"`([\w.]+)`", line)
            names |= {(home, member) for member in members}
        elif line.startswith("| `"):
            names |= {(module, member) for member in re.findall(r"`(\w+)`", line.split("|")[1])}
    return names


def test_every_listed_name_exists():
    names = listed_names()
    assert ("stowplan_scheduler.scheduler", "Scheduler") in names
    assert [name for module, name in sorted(names) if not hasattr(importlib.import_module(module), name)] == []


def test_the_examples_import_only_listed_names():
    programs = [block for page in PAGES for block in blocks_of(page)]
    programs += [file.read_text() for file in ROOT.glob("examples/**/*.py")]
    imported = {
        (node.module, alias.name)
        for program in programs
        for node in ast.walk(ast.parse(program))
        if isinstance(node, ast.ImportFrom) and node.module.startswith(PACKAGES)
        for alias in node.names
    }
    assert ("stowplan_autoscaling.report", "write_report") in imported
    assert imported - listed_names() == set()


@pytest.mark.slow
def test_the_examples_that_need_no_cluster_run_as_written(tmp_path):
    def run(page):
        (tmp_path / "example.py").write_text(blocks_of(ROOT / "docs" / page)[0])
        done = subprocess.run(
            [sys.executable, "example.py"], cwd=tmp_path, check=True, stdout=subprocess.PIPE, text=True
        )
        return done.stdout

    with tarfile.open(ROOT / "tests/compat/stored.tar.gz") as archive:
        (tmp_path / "simulation.yaml").write_bytes(archive.extractfile("stored/tiny.yaml").read())
    assert "Rank(" in run("reference/python-api.md")
    run("reference/report.md")
    assert "<html" in (tmp_path / "report.html").read_text()
    assert run("contributing/architecture/scheduler.md") == "default/web -> n1\n"
