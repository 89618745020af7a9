"""Write the confirmed fixes of all drills as one set of patches."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from pathlib import PurePosixPath
from typing import Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.candidate import candidate_patches, object_of
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.loading.workloads.managers import release_of
from stowplan_autoscaling.cosim.results.notes import note
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.questions.patches.component import NODES_FILE, NODES_NOTE, commented, components_of
from stowplan_autoscaling.questions.patches.fields import combined, fields_of, shown_field
from stowplan_autoscaling.questions.patches.folders import PATCHES_FOLDER, UNDO_FOLDER, replace_components

from .result import DrillReport, DrillResult, WrittenFixes

_HEADER: Final = "The drills confirmed these fixes. `stowplan drill --patch` of this folder runs every drill with them."


def write_fixes(
    report: DrillReport, candidate: str, origins: Origins, results: str, name: str, inputs: Sequence[str]
) -> DrillReport:
    """Write a candidate's fixes to patches/NAME, and return the report with what was written. Raises OSError."""
    drills = [drill for drill in report.drills if drill.candidate == candidate]
    folder, undo = (str(PurePosixPath(root, name)) for root in (PATCHES_FOLDER, UNDO_FOLDER))
    edits, nodes = [], []
    for edit in _all_edits(drills, origins):
        if edit.old is None and edit.target.kind == "Node":
            nodes.append(edit.new)
        else:
            edits.append(edit)
    confirmed = [fix for drill in drills for fix in drill.fixes if fix.confirmed]
    unpatched = list(dict.fromkeys(fix.text for fix in confirmed if "spec" in fix.change))
    by_hand = list(unpatched)
    if nodes:
        by_hand.append(f"add the nodes of {folder}/{NODES_FILE}. `stowplan plan --patch` of that folder counts them")
    components = None
    if edits or nodes:
        cluster = [manifest.ref for manifest in origins.objects.values()]
        comments = [_HEADER, *(f"Do this by hand: {text}" for text in by_hand)]
        objects = list(map(object_of, origins.objects.values()))
        components = components_of(edits, cluster, comments, objects=objects, by_hand=by_hand, unpatched=unpatched)
        if nodes:
            listed = {"apiVersion": "v1", "kind": "List", "items": nodes}
            components.patches[NODES_FILE] = commented([NODES_NOTE], listed)
    try:
        replace_components(results, {name: components}, inputs)
    except InputError as error:
        unwritten = note("no-patches", f"no patches were written: {error}", is_decisive=True)
        return report.with_notes(unwritten, *report.note_details)
    if components is None:
        return report
    for edit in edits:
        if edit.old is not None and (release := release_of(edit.old)):
            by_hand.append(f"make the edit of {edit.target} in the values of {release.described}")
    lines = tuple(map(_described, edits))
    written = WrittenFixes(
        candidate=candidate, folder=folder, undo=undo, edits=lines, by_hand=tuple(by_hand), outline=_outline(edits)
    )
    return replace(report, patches=(*report.patches, written))


def written_changes(drills: Sequence[DrillResult], origins: Origins) -> list[dict[str, Any]]:
    """Return the changes of a trial that has the confirmed fixes of all drills, as `write_fixes` writes them."""
    edits = _all_edits(drills, origins)
    written = {"patches": candidate_patches(edits), "objects": [edit.new for edit in edits if edit.old is None]}
    confirmed = (fix for drill in drills for fix in drill.fixes if fix.confirmed)
    return [written, *({"spec": fix.change["spec"]} for fix in confirmed if "spec" in fix.change)]


def _all_edits(drills: Sequence[DrillResult], origins: Origins) -> list[ObjectEdit]:
    return combined(edit for drill in drills for edit in _edits_of(drill, origins))


def _edits_of(drill: DrillResult, origins: Origins) -> list[ObjectEdit]:
    """Return the objects before and after a drill's confirmed fixes, applied in the order in which they ran."""
    edits: dict[Key, ObjectEdit] = {}
    for fix in drill.fixes:
        if not fix.confirmed:
            continue
        reason = f"Confirmed by the drill {drill.title}: {fix.text}\n"
        for value in fix.change["objects"]:
            added = ObjectEdit(reason, None, value)
            edits[added.target] = added
        for entry in fix.change["patches"]:
            key = Key(**entry["target"])
            if key not in edits:
                written = object_of(origins.objects[str(key)])
                edits[key] = ObjectEdit("", written, written)
            source, old, new = edits[key]
            edits[key] = ObjectEdit(source + reason, old, merged(new, entry["patch"]))
    return list(edits.values())


def _outline(edits: Sequence[ObjectEdit]) -> tuple[str, ...]:
    targets: dict[str, list[str]] = defaultdict(list)
    for edit in edits:
        if edit.old is None:
            spec = {name: value for name, value in edit.latest["spec"].items() if name != "selector"}
            targets[f"added, with {shown_field(spec)}"].append(str(edit.target))
            continue
        changes = []
        for field in fields_of(edit.old, edit.new):
            if isinstance(field.new, dict):
                changes.append(f"{field.name} set")
            else:
                changes.append(f"{field.name} {shown_field(field.old)} → {shown_field(field.new)}")
        targets["; ".join(changes)].append(str(edit.target))
    return tuple(f"{', '.join(names)}: {changes}" for changes, names in targets.items())


def _described(edit: ObjectEdit) -> str:
    if edit.old is None:
        return f"{edit.target} added: {shown_field(edit.latest['spec'])}"
    changes = [
        f"{field.name} {shown_field(field.old)} → {shown_field(field.new)}" for field in fields_of(edit.old, edit.new)
    ]
    return f"{edit.target}: {'; '.join(changes)}"
