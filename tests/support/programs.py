"""Finds the programs of `tests/programs.txt`, which `tests/install-programs.sh` installs."""

import os
import shutil
from pathlib import Path

import pytest

from .skips import Need, skip

LIST = Path(__file__).parents[1] / "programs.txt"


def installed(name):
    """The bin directory of that entry of the list, or None if it is not installed."""
    rows = (line.split() for line in LIST.read_text().splitlines() if line and not line.startswith("#"))
    packages = {row[0]: row[2:] for row in rows}[name]
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    home = Path(os.environ.get("STOWPLAN_PROGRAMS") or cache / "stowplan" / "programs")
    prefix = home / "_".join(packages).replace("=", "-")
    return prefix / "bin" if (prefix / ".installed").exists() else None


def program(name):
    """The path of the pinned version, else of the one on PATH. Without either the test skips, or fails in CI."""
    directory = installed(name)
    found = str(directory / name) if directory else shutil.which(name)
    if found is None:
        missing(f"needs {name}: run tests/install-programs.sh {name}", Need(name, "tests/install-programs.sh"))
    return found


def missing(reason, need=None):
    """Skip the test, or fail it in CI."""
    if os.environ.get("STOWPLAN_REQUIRE_ORACLE") == "1":
        pytest.fail(reason)
    skip(reason, need)
