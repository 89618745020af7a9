"""Store patches and their undo in a results directory, without overwriting a user's files."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.atomic import replace_file, replacing
from stowplan_autoscaling.inputs.formats.result_files import ResultFiles, has_contents
from stowplan_autoscaling.inputs.formats.sources import MANIFEST_SUFFIXES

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
    """Replace the files of a folder. Without any, remove the folder if it is empty. Raises OSError.

    Patches work only together, so all move aside if one of the user's files would be lost.
    """
    if not files and not (folder / KUSTOMIZATION).exists():
        return
    # The kustomization marks the folder as replaceable, so it is the last to go and the first to come.
    old = sorted(_files_in(folder), key=lambda file: file.name == KUSTOMIZATION)
    replaced = [file for file in old if file.name not in files or not has_contents(file, files[file.name])]
    results = ResultFiles(folder)
    if all(map(results.is_ours, replaced)):
        results.remove(file for file in old if file.name not in files)
    else:
        for file in old:
            results.move_aside(file)
    for name in sorted(files, key=lambda name: name != KUSTOMIZATION):
        results.write(folder / name, files[name], is_durable=False)
    with suppress(OSError):
        folder.rmdir()


def is_replaceable(folder: Path, inputs: Sequence[str] = ()) -> bool:
    """Return whether a folder has no patches, or those of an earlier run that are not among the `inputs`."""
    if not any(file.suffix in MANIFEST_SUFFIXES for file in _files_in(folder)):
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
        with ExitStack() as drafts:
            for path, data in files.items():
                file = path.resolve()
                draft = drafts.enter_context(replacing(file))
                draft.write(data)
                draft.flush()
                if file.exists():
                    rollback.callback(_restore, file, file.read_bytes())
                else:
                    rollback.callback(file.unlink, missing_ok=True)
        rollback.pop_all()


def _restore(file: Path, data: bytes) -> None:
    if not has_contents(file, data):
        replace_file(file, data)


def _files_in(folder: Path) -> list[Path]:
    return [path for path in folder.glob("*") if path.is_file()]
