"""This module writes a fitted Simulation into a results directory, and never overwrites the user's files."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from stowplan_autoscaling.experiment.storage.directory import claimed
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.atomic import replacing

from .output import DATA

CURRENT: Final = "current"
PROPOSED: Final = "proposed"
"""The names of the candidates without and with the change."""

SIMULATION_FILE: Final = "simulation.yaml"
HEADER: Final = b"# stowplan plan replaces this file and data/ when it runs again, unless you remove this line.\n"
_GITIGNORE: Final = b"""\
# The recording and the other results have your cluster's real names. Empty this file to commit them.
/*
!/patches/
!/fixes/
!/undo/
!/undo-manifests/
"""


def claim_directory(root: str) -> None:
    """Create the directory, or check that it may be overwritten. Raises InputError, OSError."""
    with claimed(root):
        _check(root)
        ignore = Path(root, ".gitignore")
        if not os.path.lexists(ignore):
            ignore.write_bytes(_GITIGNORE)


def _check(root: str) -> None:
    simulation = Path(root, SIMULATION_FILE)
    if not (simulation.read_bytes().startswith(HEADER) if simulation.exists() else not Path(root, DATA).exists()):
        message = f"holds a {SIMULATION_FILE} or {DATA}/ that stowplan plan may not replace: name another directory"
        raise InputError(root, "", "", message)


def write_directory(root: str, files: Mapping[str, bytes]) -> str:
    """Replace an earlier fit, and return the path of the Simulation. Raises InputError, OSError."""
    simulation = Path(root, SIMULATION_FILE)
    with claimed(root):
        _check(root)
        # An interrupted write leaves no Simulation that would run on half of its data.
        simulation.write_bytes(HEADER)
        present = {SIMULATION_FILE, *_keep_unchanged(Path(root), DATA, files)}
        write_files(Path(root), {name: data for name, data in files.items() if name not in present})
        with replacing(simulation) as file:
            file.write(files[SIMULATION_FILE])
    return str(simulation)


def _keep_unchanged(root: Path, name: str, files: Mapping[str, bytes]) -> list[str]:
    """Empty a folder of all but the files that have their new contents already, and return those.

    A second question about a large cluster has thousands of them.
    """
    folder = root / name
    if folder.is_symlink() or not folder.is_dir():
        return []
    unchanged = []
    for path in sorted(folder.iterdir()):
        inner = f"{name}/{path.name}"
        if path.is_symlink():
            path.unlink()
        elif path.is_dir():
            unchanged += _keep_unchanged(root, inner, files)
        elif inner in files and path.read_bytes() == files[inner]:
            unchanged.append(inner)
        else:
            path.unlink()
    if not unchanged:
        folder.rmdir()
    return unchanged


def write_files(root: Path, files: Mapping[str, bytes]) -> None:
    """Write each file at its path relative to `root`. Raises OSError."""
    for name, data in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(data)
