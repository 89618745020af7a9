"""Merge advice into a folder of a repository: an overlay, plain manifests, or a component."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import msgspec

from stowplan_autoscaling.edits.adoption import check_folder
from stowplan_autoscaling.edits.component import Components
from stowplan_autoscaling.edits.folders import write_together
from stowplan_autoscaling.edits.undo import RECORD_FILE, UndoRecord
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.loading.owners import at
from stowplan_autoscaling.spec.errors import some_of

from .checked_component import Effects, component_drafts
from .kustomizations import MANIFEST_SUFFIXES, Includes, documents_in, kustomization_in
from .own_files import OwnFiles
from .rendering import Overlay, PlainManifests, Renderer, RenderError, shown_path
from .values import Merge


def check_destination(folder: Path) -> None:
    """Raise InputError, or OSError, unless advice can be merged into a folder."""
    folder = folder.resolve()
    if _is_component(folder):
        check_folder(folder)
    else:
        _renderer_of(folder, Includes(folder)).render({})


def merge_into(advice: Components, folder: Path) -> Merge:
    """Merge advice into a folder, or change nothing. Raises InputError, OSError."""
    folder, record = folder.resolve(), _record_of(advice)
    includes = Includes(folder)
    if _is_component(folder):
        merge, drafts = component_drafts(advice.patches, record.objects, folder, includes.of(folder))
    else:
        renderer = _renderer_of(folder, includes)
        own = [file for file in renderer.files if file.is_relative_to(folder)]
        if isinstance(renderer, Overlay):
            own = [file for file in own if not includes.outside(folder, file)]
        files = OwnFiles(renderer, own)
        merge, drafts = files.merge, files.drafts(record.objects)
        merge.left += [f"no patch makes this part of the advice: {text}" for text in record.by_hand]
        if isinstance(renderer, PlainManifests) and merge.left:
            merge.warnings += [f"a file was skipped: {error}" for error in renderer.unreadable[:3]]
            merge.warnings += [f"a folder was skipped: {text}" for text in renderer.skipped[:3]]
        for includer in includes.of(folder) if drafts else ():
            with suppress(RenderError):
                above = Overlay(includer)
                merge.warnings += Effects(above, above.render({}), drafts, files.merged_parts(record.objects)).left
    for file in drafts:
        if not file.resolve().is_relative_to(folder):
            message = f"is a link to {shown_path(file.resolve())}, and no file outside the folder is changed"
            raise InputError(shown_path(file), "", "", f"{message}: replace the link with a copy")
    merge.changed = sorted(str(file.relative_to(folder)) for file in drafts if not file.name.startswith("."))
    if drafts:
        write_together(folder, {str(file.relative_to(folder)): data for file, data in drafts.items()})
    return merge


def _record_of(advice: Components) -> UndoRecord:
    """Return the values before and after the advice, which its undo has."""
    if not advice.patches:
        return UndoRecord(digest="", objects=())
    try:
        return msgspec.json.decode(advice.undo.get(RECORD_FILE, b""), type=UndoRecord)
    except msgspec.DecodeError:
        raise InputError("", "", "", f"the advice has no readable undo/{RECORD_FILE}: ask for it again") from None


def _is_component(folder: Path) -> bool:
    """Return whether a folder is a component, or becomes one because it has no manifests."""
    file = kustomization_in(folder)
    if file is None:
        return not any(path.suffix in MANIFEST_SUFFIXES for path in folder.rglob("*"))
    return any(at(value).get("kind") == "Component" for value in documents_in(file.read_bytes(), shown_path(file)))


def _renderer_of(folder: Path, includes: Includes) -> Renderer:
    """Return the renderer of an overlay or of plain manifests. Raises InputError for a shared base."""
    renderer: Renderer
    if kustomization_in(folder):
        renderer, sharing = Overlay(folder), includes.sharing(folder)
    else:
        renderer = PlainManifests(folder)
        if not renderer.files:
            causes = [*renderer.unreadable, *renderer.skipped]
            cause = f" ({causes[0]})" if causes else ""
            message = f"has no kustomization and no plain manifests{cause}: name the folder that you deploy"
            raise InputError(shown_path(folder), "", "", message)
        sharing = sorted({user for file in renderer.files for user in includes.sharing(file)})
    if sharing:
        names = some_of([shown_path(path) for path in sharing])
        raise InputError(shown_path(folder), "", "", f"is a base that {names} share: name the overlay of this cluster")
    return renderer
