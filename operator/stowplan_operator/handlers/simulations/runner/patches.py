"""Carry the patches and the undo of a run from its results directory to that of `stowplan report`."""

from __future__ import annotations

import zlib
from pathlib import Path

import msgspec

from stowplan_autoscaling.cosim.results.locking import locked
from stowplan_autoscaling.inputs.formats.result_files import ResultFiles, listing
from stowplan_autoscaling.questions.patches.component import Components
from stowplan_autoscaling.questions.patches.folders import (
    PATCHES_FOLDER,
    UNDO_FOLDER,
    files_of,
    named_components,
    replace_components,
)


def pack_patches(results: str) -> bytes:
    """Return the patches and the undo in a results directory, compressed, or b"" if there are none."""
    components = {}
    # The component of `tune` has no name.
    for name in ("", *sorted(named_components(results))):
        patches, undo = (files_of(Path(results, folder, name)) for folder in (PATCHES_FOLDER, UNDO_FOLDER))
        if patches:
            components[name] = patches, undo
    return zlib.compress(msgspec.msgpack.encode(components)) if components else b""


def unpack_patches(packed: bytes) -> dict[str, Components]:
    """Return the components that `pack_patches` packed. Raises ValueError, zlib.error."""
    if not packed:
        return {}
    found = msgspec.msgpack.decode(zlib.decompress(packed), type=dict[str, tuple[dict[str, bytes], dict[str, bytes]]])
    for name, (patches, undo) in found.items():
        if any(part == ".." or Path(part).name != part for part in (name, *patches, *undo)):
            raise ValueError("a name leads out of its folder")
    return {name: Components(*files) for name, files in found.items()}


def write_patches(components: dict[str, Components], results: str) -> None:
    """Write the components, and remove those of an earlier run. Raises InputError, OSError."""
    folder = Path(results)
    if not components and not folder.exists():
        return
    with locked(folder), listing(folder):
        # No cluster was read, so any earlier undo may be of a change that was applied.
        ResultFiles(folder).disown((folder / UNDO_FOLDER).rglob("*"))
        replace_components(results, {**dict.fromkeys(("", *sorted(named_components(results)))), **components})
