"""Store as patches the fixes that add an object, or are too long to read as options of a command."""

from __future__ import annotations

import json
from pathlib import Path
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.edits.candidate import object_of
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.edits.setters import set_key
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.questions.answer.finding_cards import patch_name
from stowplan_autoscaling.questions.patches.component import KUSTOMIZATION, components_of
from stowplan_autoscaling.questions.patches.folders import is_replaceable, replace_files

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Finding

_FOLDER: Final = "fixes"
_LONGEST_VALUES: Final = 100
_MOST_OPTIONS: Final = 4


def write_fix_patches(report: ComparisonReport, loaded: LoadedSimulation, root: str) -> None:
    """Write a Kustomize component for each such fix. Raises OSError."""
    if not (findings := _needing_patches(report)):
        return
    origins = Origins(loaded)
    cluster = [manifest.ref for manifest in origins.objects.values()]
    for found in findings:
        folder = _folder(found, root)
        if is_replaceable(folder) and (edits := _object_edits(found, origins)):
            replace_files(folder, components_of(edits, cluster, [found.message]).patches)


def fix_patches(report: ComparisonReport, root: str) -> dict[str, str]:
    """Return the path of each component that `write_fix_patches` has written, by its name."""
    folders = (_folder(found, root) for found in _needing_patches(report))
    return {folder.name: str(folder) for folder in folders if (folder / KUSTOMIZATION).is_file()}


def _needing_patches(report: ComparisonReport) -> list[Finding]:
    findings = report.candidates[0].findings if report.nodes else ()
    long = [
        found
        for found in findings
        if len(found.edits) > _MOST_OPTIONS or sum(len(edit.value) for edit in found.edits) > _LONGEST_VALUES
    ]
    if not report.nodes and report.review is None:
        # A user's own Simulation takes no --patch.
        return []
    return [*long, *(found for candidate in report.candidates for found in candidate.findings if found.addition)]


def _folder(found: Finding, root: str) -> Path:
    return Path(root, _FOLDER, patch_name(found))


def _object_edits(found: Finding, origins: Origins) -> list[ObjectEdit]:
    """Return the old and new objects of a fix, or none if no patch can make all of it."""
    if found.addition:
        return [ObjectEdit(found.fix, None, manifest) for manifest in found.addition.manifests]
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
