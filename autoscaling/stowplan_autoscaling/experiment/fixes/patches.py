"""Store as patches the fixes that are too long to read as options of a command."""

from __future__ import annotations

import json
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.edits.candidate import object_of
from stowplan_autoscaling.edits.component import KUSTOMIZATION, components_of
from stowplan_autoscaling.edits.edit import ObjectEdit
from stowplan_autoscaling.edits.folders import is_replaceable
from stowplan_autoscaling.edits.origins import Origins
from stowplan_autoscaling.edits.setters import set_key
from stowplan_autoscaling.inputs.errors import FieldError

if TYPE_CHECKING:
    from stowplan_autoscaling.experiment.comparison import ComparisonReport, Finding
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.results.report import FixEdit

_FOLDER: Final = "fixes"
_LONGEST_VALUES: Final = 100
_MOST_OPTIONS: Final = 4


def write_fix_patches(report: ComparisonReport, loaded: LoadedSimulation, root: str) -> None:
    """Write a Kustomize component for each long fix of the unchanged cluster. Raises OSError."""
    if not (findings := _with_long_fixes(report)):
        return
    origins = Origins(loaded)
    cluster = [manifest.ref for manifest in origins.objects.values()]
    for found in findings:
        folder = _folder(found, root)
        if is_replaceable(folder) and (edits := _object_edits(found, origins)):
            folder.mkdir(parents=True, exist_ok=True)
            for name, data in components_of(edits, cluster, [found.message]).patches.items():
                (folder / name).write_bytes(data)


def fix_patches(report: ComparisonReport, root: str) -> dict[tuple[FixEdit, ...], str]:
    """Return the path of each component that `write_fix_patches` has written, by the edits that it makes."""
    folders = {found.edits: _folder(found, root) for found in _with_long_fixes(report)}
    return {edits: str(folder) for edits, folder in folders.items() if (folder / KUSTOMIZATION).is_file()}


def _with_long_fixes(report: ComparisonReport) -> list[Finding]:
    findings = report.candidates[0].findings if report.nodes else ()
    return [
        found
        for found in findings
        if len(found.edits) > _MOST_OPTIONS or sum(len(edit.value) for edit in found.edits) > _LONGEST_VALUES
    ]


def _folder(found: Finding, root: str) -> Path:
    # The name follows from the edits, so a printed command keeps its meaning after other questions.
    return Path(root, _FOLDER, f"{found.code}-{sha256(msgspec.json.encode(found.edits)).hexdigest()[:6]}")


def _object_edits(found: Finding, origins: Origins) -> list[ObjectEdit]:
    """Return the old and new objects of a fix, or none if no patch can make all of it."""
    edits: dict[str, ObjectEdit] = {}
    for edit in found.edits:
        if edit.object not in origins.objects:
            return []
        if edit.object not in edits:
            old = object_of(origins.objects[edit.object])
            edits[edit.object] = ObjectEdit(found.fix, old, json.loads(json.dumps(old, default=str)))
        try:
            set_key(edits[edit.object].latest, edit.key, edit.value)
        except FieldError:
            return []
    return list(edits.values())
