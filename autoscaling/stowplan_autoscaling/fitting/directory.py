"""Writes a fitted Simulation into a results directory, and never over somebody else's files."""

from __future__ import annotations

import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from stowplan_autoscaling.experiment.comparison import RUNS_FOLDER
from stowplan_autoscaling.experiment.running import claim
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.results.folder import replace_file

from .output import DATA

SIMULATION_FILE: Final = "simulation.yaml"
HEADER: Final = b"# stowplan plan replaces this file and data/ when it runs again, unless you remove this line.\n"


def claim_directory(root: str) -> None:
    """Creates the directory, or checks that it may be written again. Raises InputError."""
    claim(root)
    simulation = Path(root, SIMULATION_FILE)
    try:
        is_ours = simulation.read_bytes().startswith(HEADER) if simulation.exists() else not Path(root, DATA).exists()
        if not is_ours:
            message = f"holds a {SIMULATION_FILE} or {DATA}/ that stowplan plan may not replace: name another directory"
            raise InputError(root, "", "", message)
        Path(root, RUNS_FOLDER).mkdir(exist_ok=True)
    except OSError as error:
        raise InputError(root, "", "", f"cannot be written: {error.strerror}") from None


def write_directory(root: str, files: Mapping[str, bytes]) -> str:
    """Replaces an earlier fit, and returns the path of the Simulation. Raises InputError, OSError."""
    claim_directory(root)
    # First, so that the directory stays recognisable if the rest is interrupted.
    replace_file(Path(root, SIMULATION_FILE), HEADER)
    shutil.rmtree(Path(root, DATA), ignore_errors=True)
    write_files(Path(root), {name: data for name, data in files.items() if name != SIMULATION_FILE})
    replace_file(Path(root, SIMULATION_FILE), files[SIMULATION_FILE])
    return str(Path(root, SIMULATION_FILE))


def write_files(root: Path, files: Mapping[str, bytes]) -> None:
    """Each at its relative path. Raises OSError."""
    for name, data in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(data)
