"""This module writes a fitted Simulation into a results directory, and never overwrites the user's files."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from stowplan_autoscaling.cosim.results.directory import claimed
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.atomic import replace_file
from stowplan_autoscaling.inputs.formats.result_files import ResultFiles, has_contents, inputs_in, write_result

from .output import DATA

CURRENT: Final = "current"
PROPOSED: Final = "proposed"
"""The names of the candidates without and with the change."""

SIMULATION_FILE: Final = "simulation.yaml"
HEADER: Final = b"# stowplan plan replaces this file and data/ when it runs again, unless you remove this line.\n"
_ANONYMIZED_FILE: Final = ".stowplan-anonymized"
"""This file is in a directory as long as all of its results are of anonymized clusters."""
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
            write_result(ignore, _GITIGNORE)


def separate_anonymized(folder: Path, inputs: Sequence[str], *, is_anonymized: bool) -> None:
    """Refuse to put the results of an anonymized cluster beside others. Raises InputError, OSError.

    Whoever shares such results sends the whole directory. An earlier recording, patches and kept/ would go along, and
    they cannot be deleted, because the user may still need them.
    """
    marker = folder / _ANONYMIZED_FILE
    if not is_anonymized:
        marker.unlink(missing_ok=True)
    elif not marker.exists():
        given = inputs_in(folder, inputs)
        if any(path not in given and not path.name.startswith(".") for path in folder.iterdir()):
            message = "holds results that may have real names, and the snapshot is anonymized"
            raise InputError(str(folder), "", "", f"{message}: name a new directory with --results")
        write_result(marker, b"")


def _check(root: str) -> None:
    simulation = Path(root, SIMULATION_FILE)
    if simulation.exists() and not simulation.read_bytes().startswith(HEADER):
        message = f"holds a {SIMULATION_FILE} that stowplan plan may not replace: name another directory"
        raise InputError(root, "", "", message)


def write_directory(root: str, files: Mapping[str, bytes], inputs: Sequence[str] = ()) -> str:
    """Replace an earlier fit, and return the path of the Simulation. Raises InputError, OSError.

    Those of the `inputs` that are in its data stay, or move aside if they are among the `files`.
    """
    folder = Path(root)
    with claimed(root):
        _check(root)
        # An interrupted write leaves no Simulation that would run on half of its data.
        write_simulation(folder, HEADER)
        data = {folder / name: contents for name, contents in files.items() if name != SIMULATION_FILE}
        results, given = ResultFiles(folder), inputs_in(folder / DATA, inputs)
        results.remove([folder / DATA], but={*data, *given})
        for path, contents in data.items():
            if path.is_file() and not given.isdisjoint((path, *path.parents)) and not has_contents(path, contents):
                results.move_aside(path)
            results.write(path, contents, is_durable=False)
        write_simulation(folder, files[SIMULATION_FILE])
    return str(folder / SIMULATION_FILE)


def remove_fit(folder: Path, inputs: Sequence[str]) -> None:
    """Remove the Simulation of a claimed directory, and its data apart from the `inputs`. Raises OSError."""
    write_simulation(folder, HEADER)
    ResultFiles(folder).remove([folder / DATA, folder / SIMULATION_FILE], but=inputs_in(folder / DATA, inputs))


def write_simulation(folder: Path, contents: bytes) -> None:
    """Replace the Simulation of a claimed directory. One that moves aside is masked first. Raises OSError."""
    results, path = ResultFiles(folder), folder / SIMULATION_FILE
    if path.is_file() and not path.is_symlink() and not results.is_ours(path):
        _mask(path)
    results.write(path, contents)


def _mask(path: Path) -> None:
    """Mask the credentials of a Simulation's profiles, and keep the rest of its text. Raises OSError."""
    from stowplan_autoscaling.cosim.loading.schedulers.credentials import masked_simulation
    from stowplan_autoscaling.inputs.formats.yaml_text import YamlText

    # In a file that is no YAML any more, no credential can be told from the user's edits.
    with suppress(InputError):
        text = YamlText(path.read_bytes(), str(path), is_lenient=True)
        masked = masked_simulation(text.value)
        if masked != text.value:
            replace_file(path, text.with_value(masked))
