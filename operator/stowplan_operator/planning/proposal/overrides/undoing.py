"""Plan an undo: take out of the cluster those edits of an earlier change that it still has."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from stowplan_autoscaling.edits.component import KUSTOMIZATION
from stowplan_autoscaling.edits.edit import Identity, Object
from stowplan_autoscaling.edits.fields import FieldEdit, shown_field, value_at
from stowplan_autoscaling.edits.undo import (
    RECORD_FILE,
    ObjectRecord,
    UndoRecord,
    is_as_written,
    read_record,
    record_in,
    states_of,
)
from stowplan_autoscaling.loading.changed_fields import SCHEDULER
from stowplan_autoscaling.results.undo import UndoReport
from stowplan_operator.resources.scheduler_profile import KIND as PROFILE_KIND

from .editing import Editor
from .job_groups import group_of
from .lookup import Lookup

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
    undo = Undo(read_record(folder), str(folder))
    if is_as_written(folder, undo.record):
        return undo
    warnings.append(f"{folder} was edited, so it is planned like any patch, without the saving that was predicted")
    return None


class Undo:
    """An undo as plan, tune or drill wrote it."""

    def __init__(self, record: UndoRecord, source: str) -> None:
        self.record = record
        self._source = source
        self._undone = 0
        self._never_applied: list[str] = []
        self._changed_since: list[str] = []

    def apply(self, editor: Editor, lookup: Lookup) -> UndoReport:
        """Edit the cluster's objects, and return which edits of the change were found."""
        self._undone, self._never_applied, self._changed_since = 0, [], []
        cluster = {Identity.of(value): value for value in lookup.objects}
        # An added profile does nothing once no workload names it.
        records = [found for found in self.record.objects if not (found.is_added and found.target.kind == PROFILE_KIND)]
        for record in records:
            kind, namespace, name = record.target
            live = cluster.get(Identity(record.api_version.rpartition("/")[0], kind, namespace or "default", name))
            if live is not None:
                self._revert(editor, live, record)
            elif record.is_added:
                self._never_applied.append(f"{record.target} is not in the cluster")
            else:
                self._changed_since.append(f"{record.target} is not in the cluster")
        self._unpoint(editor, lookup)
        prediction = self.record.prediction
        return UndoReport(
            edits=sum(len(record.fields) or 1 for record in records) + len(self.record.pointed),
            undone=self._undone,
            never_applied=tuple(self._never_applied),
            changed_since=tuple(self._changed_since),
            by_hand=self.record.by_hand,
            predicted_saving=prediction.saving if prediction else None,
            predicted_cost=prediction.cost if prediction else None,
            currency=prediction.currency if prediction else "",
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

    def _revert(self, editor: Editor, live: Object, record: ObjectRecord) -> None:
        if record.is_added:
            editor.delete(live, self._source)
            self._undone += 1
            return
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
            now = shown_field(value_at(live, field.path))
            self._changed_since.append(f"{record.target}: {field.name} is {now}, not {shown_field(field.new)}")
        for field in found.tied:
            self._changed_since.append(f"{record.target}: {field.name} stays too, since it depends on such a field")
