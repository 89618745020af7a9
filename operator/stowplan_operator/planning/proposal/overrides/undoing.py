"""Plan an undo: take out of the cluster those edits of an earlier change that it still has."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.edit import Identity, Object
from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER, changed_fields
from stowplan_autoscaling.cosim.loading.owners import controller_in
from stowplan_autoscaling.cosim.loading.workloads.managers import HELM, managers_of
from stowplan_autoscaling.cosim.results.undo import UndoReport
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.patches.component import KUSTOMIZATION
from stowplan_autoscaling.questions.patches.fields import (
    UNDONE_BY_KEY,
    FieldEdit,
    fields_of,
    shown_field,
    value_at,
    with_field,
)
from stowplan_autoscaling.questions.patches.rollback import REPLICAS, located, scaled_workloads
from stowplan_autoscaling.questions.patches.undo import (
    RECORD_FILE,
    ObjectRecord,
    UndoRecord,
    edits_since,
    is_as_written,
    read_record,
    record_in,
    states_of,
)
from stowplan_operator.planning.proposal.server_fields import with_server_fields
from stowplan_operator.resources.scheduler_profile import KIND as PROFILE_KIND

from .editing import Editor
from .hpa_versions import needs_v1_target, with_v1_target
from .job_groups import group_of
from .lookup import Lookup
from .patch_files import ObjectPatch, PatchFiles, read_component_file
from .undo_files import conflicts_of

_SCHEDULER_NAME: Final = ("spec", "template", "spec", "schedulerName")


def undo_at(path: str, texts: Mapping[str, str], warnings: list[str]) -> Undo | None:
    """Return the undo that a --patch names, or None for other patches. Raises InputError, OSError.

    A text has no folder, so it is an undo if it is the record alone.
    """
    if path in texts:
        record = record_in(texts[path], path)
        return None if record is None else Undo(record, path)
    folder = Path(path).parent if Path(path).name == KUSTOMIZATION else Path(path)
    if not all((folder / name).is_file() for name in (KUSTOMIZATION, RECORD_FILE)):
        return None
    record = read_record(folder)
    if is_as_written(folder, record):
        files = PatchFiles()
        read_component_file(folder / KUSTOMIZATION, files)
        return Undo(record, str(folder), files.patches)
    warnings.append(f"{folder} was edited, so it is planned like any patch, without the saving that was predicted")
    return None


class Undo:
    """An undo as plan, tune or drill wrote it."""

    def __init__(self, record: UndoRecord, source: str, patches: Sequence[ObjectPatch] = ()) -> None:
        self.record = record
        self._source = source
        self._patches = patches
        self._deletions: list[str] = []
        self._undone = 0
        self._never_applied: list[str] = []
        self._changed_since: list[str] = []

    def apply(self, editor: Editor, lookup: Lookup) -> UndoReport:
        """Edit the cluster's objects, and return which edits of the change were found."""
        self._undone, self._never_applied, self._changed_since, self._deletions = 0, [], [], []
        cluster = {Identity.of(value): value for value in lookup.objects}
        # An added profile does nothing once no workload names it.
        records = [_by_key(found) for found in self.record.objects if not found.is_added]
        added = [found for found in self.record.objects if found.is_added and found.target.kind != PROFILE_KIND]
        scaled = scaled_workloads(lookup.objects)
        for record in added:
            if (live := cluster.get(record.identity)) is None:
                self._never_applied.append(f"{record.target} is not in the cluster")
            else:
                self._delete(editor, live, record, is_scaled=located(live) in scaled)
        still_scaled = scaled_workloads(_remaining(lookup.objects, editor))
        for record in records:
            if (live := cluster.get(record.identity)) is None:
                self._changed_since.append(f"{record.target} is not in the cluster")
            elif located(live) in scaled:
                fields = self._beside_autoscaler(live, record, stays=located(live) in still_scaled)
                self._revert(editor, live, replace(record, fields=fields))
            else:
                self._revert(editor, live, record)
        self._unpoint(editor, lookup)
        prediction = self.record.prediction
        return UndoReport(
            edits=sum(len(record.fields) or 1 for record in (*added, *records)) + len(self.record.pointed),
            undone=self._undone,
            never_applied=tuple(self._never_applied),
            changed_since=tuple(self._changed_since),
            by_hand=(*self.record.by_hand, *self.record.spared),
            predicted_saving=prediction.saving if prediction else None,
            predicted_cost=prediction.cost if prediction else None,
            currency=prediction.currency if prediction else "",
            deletions=tuple(self._deletions),
            conflicts=tuple(conflicts_of(self._patches, self.record, editor.edited, lookup)),
        )

    def _unpoint(self, editor: Editor, lookup: Lookup) -> None:
        """Take the schedulerName out of the recorded one-off pods that got it by hand."""
        for place, scheduler in self.record.pointed.items():
            templates = [
                template
                for template in lookup.recorded()
                if place in (group_of(template).namespace, group_of(template).path)
                and value_at(template, _SCHEDULER_NAME) == scheduler
            ]
            for template in templates:
                editor.restore(template, [FieldEdit(_SCHEDULER_NAME, None, scheduler)], self._source)
            if templates:
                self._undone += 1
            else:
                self._never_applied.append(f"no recorded one-off pod of {place} has the schedulerName {scheduler}")

    def _delete(self, editor: Editor, live: Object, record: ObjectRecord, *, is_scaled: bool) -> None:
        """Delete an object that the change added, unless it was edited or taken over since."""
        line = str(record.target)
        if record.manifest is None:
            line += ". This undo is from an earlier release, so later edits of the object cannot be seen"
        else:
            served = with_v1_target(live) if needs_v1_target(live, record.manifest) else live
            written = with_server_fields(served, record.manifest)
            edits = [leaf for leaf in edits_since(written, served) if leaf.keys != REPLICAS or not is_scaled]
            lines = [f"{leaf.shown} is {shown_field(leaf.new)}, not {shown_field(leaf.old)}" for leaf in edits]
            lines += _new_owners(record.manifest, live)
            if lines:
                self._changed_since.append(f"{record.target}: {some_of(lines, 2)}")
                return
        editor.delete(live, self._source)
        self._undone += 1
        self._deletions.append(line)

    def _beside_autoscaler(self, live: Object, record: ObjectRecord, *, stays: bool) -> tuple[FieldEdit, ...]:
        """Return the fields of an autoscaled workload. Its replicas go back only if its autoscaler goes."""
        fields = []
        for field in record.fields:
            if field.path != REPLICAS:
                fields.append(field)
            elif stays:
                self._changed_since.append(f"{record.target}: an autoscaler sets the replicas")
            else:
                fields.append(replace(field, new=value_at(live, REPLICAS)))
        return tuple(fields)

    def _revert(self, editor: Editor, live: Object, record: ObjectRecord) -> None:
        found = states_of(live, record.fields)
        if found.undone:
            editor.restore(live, found.undone, self._source)
            self._undone += len(found.undone)
        for field in found.never_applied:
            line = f"{record.target}: {field.name} is still {shown_field(field.old)}"
            if record.target.kind == SCHEDULER:
                line += ", as far as the snapshot shows"
            self._never_applied.append(line)
        for field in found.changed_since:
            self._changed_since.append(f"{record.target}: {_later_value(live, field)}")
        for field in found.tied:
            self._changed_since.append(f"{record.target}: {field.name} stays, since one of its bounds was edited")


def _new_owners(manifest: Object, live: Object) -> list[str]:
    """Return a line for each controller or Helm release that has taken over an added object.

    Argo CD and Flux do not count, because they are how a change's own files reach the cluster.
    """
    earlier = {manager.kind for manager in managers_of(manifest)}
    kinds = {HELM[1], controller_in(live).get("kind")} - earlier
    return [f"it now belongs to {owner.kind} {owner.name}" for owner in managers_of(live) if owner.kind in kinds]


def _later_value(live: Object, field: FieldEdit) -> str:
    """Say what a field is now. Of a mapping or an item, name only the first part that someone has edited."""
    edit = FieldEdit(field.path, field.new, value_at(live, field.path))
    if isinstance(edit.old, dict) and isinstance(edit.new, dict):
        parts = fields_of(edit.old, edit.new, edit.path)
        edit = next((part for part in parts if changed_fields(with_field(live, part.path, part.old), live)), edit)
    return f"{edit.name} is {shown_field(edit.new)}, not {shown_field(edit.old)}"


def _by_key(record: ObjectRecord) -> ObjectRecord:
    """Return a record with a field for each key of the mappings that an undo removes key by key."""
    fields = [part for field in record.fields for part in fields_of(field.old, field.new, field.path, UNDONE_BY_KEY)]
    return replace(record, fields=tuple(fields))


def _remaining(objects: Sequence[Object], editor: Editor) -> list[Object]:
    """Return the objects that are not deleted, and do not go with a deleted owner as the HPA of a ScaledObject does."""
    deleted = {located(edit.old) for edit in editor.edited.values() if edit.is_deleted}
    remaining = []
    for value in objects:
        key, owner = located(value), controller_in(value)
        if deleted.isdisjoint({key, Key(owner.get("kind", ""), key.namespace, owner.get("name", ""))}):
            remaining.append(value)
    return remaining
