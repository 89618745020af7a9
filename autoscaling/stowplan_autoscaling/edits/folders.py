"""Store patches and their undo in a results directory, without overwriting a user's files."""

from __future__ import annotations

import shutil
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from stowplan_autoscaling.inputs.errors import InputError

from .component import HEADER, KUSTOMIZATION, Components

PATCHES_FOLDER: Final = "patches"
UNDO_FOLDER: Final = "undo"
MANIFEST_UNDO_FOLDER: Final = "undo-manifests"
"""The undo of `plan -f`, which leaves the other two folders as they are."""

_HEADERS: Final = (HEADER, b"# The next run with --set replaces this folder")
"""Version 0.4 wrote the second."""


def named_components(results: str) -> set[str]:
    """Return the names of the components inside patches/ and undo/."""
    roots = (Path(results, PATCHES_FOLDER), Path(results, UNDO_FOLDER))
    return {file.parent.name for root in roots for file in root.glob(f"*/{KUSTOMIZATION}")}


def replace_components(results: str, components: Mapping[str, Components | None], inputs: Sequence[str] = ()) -> None:
    """Write patches/NAME and undo/NAME, or for None remove those of an earlier run. A name may be empty.

    Both folders stay if a user has taken one over, or if one holds any of the `inputs`. Raises InputError, OSError.
    """
    contents: dict[Path, Mapping[str, bytes]] = {}
    for name, new in components.items():
        folders = Path(results, PATCHES_FOLDER, name), Path(results, UNDO_FOLDER, name)
        kept = [folder for folder in folders if not is_replaceable(folder, inputs)]
        if not kept:
            contents.update(zip(folders, new or Components({}, {}), strict=True))
        elif new is not None:
            raise InputError(str(kept[0]), "", "", "would be overwritten: move it, or name other --results")
    for folder, files in contents.items():
        replace_files(folder, files)


def replace_files(folder: Path, files: Mapping[str, bytes]) -> None:
    """Replace the files of a folder. Without any, remove the folder if it is empty. Raises OSError."""
    for file in _files_in(folder):
        file.unlink()
    if files:
        folder.mkdir(parents=True, exist_ok=True)
    else:
        with suppress(OSError):
            folder.rmdir()
    for name, data in files.items():
        (folder / name).write_bytes(data)


def is_replaceable(folder: Path, inputs: Sequence[str] = ()) -> bool:
    """Return whether a folder has no files, or those of an earlier run that are not among the `inputs`."""
    if not _files_in(folder):
        return not folder.is_file()
    read = {path if path.is_dir() else path.parent for path in (Path(text).resolve() for text in inputs)}
    file = folder / KUSTOMIZATION
    return folder.resolve() not in read and file.is_file() and file.read_bytes().startswith(_HEADERS)


def files_of(folder: Path) -> dict[str, bytes]:
    """Return the contents of the files in a folder, by name. Raises OSError."""
    return {path.name: path.read_bytes() for path in sorted(_files_in(folder))}


def write_together(files: Mapping[Path, bytes]) -> None:
    """Write all files, or leave them and their folders as they were. Raises OSError."""
    with ExitStack() as rollback:
        for parent in sorted({parent for file in files for parent in file.parents}):
            if not parent.exists():
                parent.mkdir()
                rollback.callback(parent.rmdir)
        # A full disk shows while the drafts are written, before any file is replaced.
        drafts = {}
        for path, data in files.items():
            file = path.resolve()
            draft = drafts[file] = file.with_name(f".{file.name}.part")
            rollback.callback(draft.unlink, missing_ok=True)
            draft.write_bytes(data)
            if file.exists():
                shutil.copymode(file, draft)
        for file, draft in drafts.items():
            before = file.read_bytes() if file.exists() else None
            draft.replace(file)
            if before is None:
                rollback.callback(file.unlink)
            else:
                rollback.callback(file.write_bytes, before)
        rollback.pop_all()


def _files_in(folder: Path) -> list[Path]:
    return [path for path in folder.glob("*") if path.is_file()]
