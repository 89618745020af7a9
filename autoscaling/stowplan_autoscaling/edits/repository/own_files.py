"""Merge advice into an overlay or a folder of plain manifests, by editing each value where the folder writes it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.edits.adoption import MERGED_FILE
from stowplan_autoscaling.edits.component import commented
from stowplan_autoscaling.edits.edit import Object, written_key
from stowplan_autoscaling.edits.fields import FieldEdit, shown_field, value_at, with_field
from stowplan_autoscaling.edits.undo import ObjectRecord
from stowplan_autoscaling.edits.yaml_text import YamlText
from stowplan_autoscaling.inputs.encoding import wide_encoding
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.loading.owners import at
from stowplan_autoscaling.spec.errors import some_of

from .places import Field, Place, Places
from .probing import Probe
from .proof import differences, is_respelled, without_gone_containers
from .rendering import Overlay, Renderer, shown_path
from .values import (
    TIED,
    AdvisedValue,
    Merge,
    Rendered,
    as_written,
    effective_value,
    is_higher,
    is_same,
    item_of,
    values_of,
)

_RECORD_COMMENT: Final = (
    "Written by --merge-into: the values that it merged last. Commit this file. A value that you have changed since "
    "gets no more cuts, until you delete its line here."
)


class OwnFiles:
    """One merge into a folder. Nothing is written: `drafts` returns the new files."""

    def __init__(self, renderer: Renderer, editable: Sequence[Path]) -> None:
        """Render the folder as it is. Raises InputError, OSError."""
        self.merge = Merge()
        self._renderer, self._folder = renderer, renderer.folder
        objects = renderer.render({})
        cleaned: dict[Path, bytes] = {}
        if isinstance(renderer, Overlay):
            cleaned, self.merge.merged = without_gone_containers(renderer, editable, {}, objects)
        self._before = Rendered(renderer.render(cleaned) if cleaned else objects)
        self._places = Places(editable, self._folder if isinstance(renderer, Overlay) else None, cleaned)
        self._record_file = self._folder / MERGED_FILE
        self._record: Object = {}
        if self._record_file.is_file():
            self._record = dict(at(YamlText(self._record_file.read_bytes(), shown_path(self._record_file)).value))
        self._wanted: dict[Field, AdvisedValue] = {}
        self._blocked: set[tuple[str, ...]] = set()

    def merged_parts(self, records: Sequence[ObjectRecord]) -> list[ObjectRecord]:
        """Return the records with only the fields that `drafts` wrote."""
        edits: dict[Key, list[FieldEdit]] = defaultdict(list)
        for value in self._wanted.values():
            edits[value.target].append(value.edit)
        return [replace(record, fields=tuple(edits[record.target])) for record in records if record.target in edits]

    def drafts(self, records: Sequence[ObjectRecord]) -> dict[Path, bytes]:
        """Return the files with all advice that takes effect. Raises InputError, OSError."""
        self._select(records)
        placed = self._place()
        drafts = self._places.drafts({place: self._wanted[field].edit.new for field, place in placed.items()})
        if not placed:
            return drafts
        self._prove(drafts)
        for field, value in self._wanted.items():
            self.merge.merged.append(f"{value.text} ({placed[field]})")
            self._record[str(value.target)] = {**at(self._record, str(value.target)), value.edit.name: value.edit.new}
        return drafts | {self._record_file: commented([_RECORD_COMMENT], dict(sorted(self._record.items())))}

    def _select(self, records: Sequence[ObjectRecord]) -> None:
        """Keep the values whose fields render to what the cluster has."""
        absent, added = [], [record.target.name for record in records if record.is_added]
        for record in records:
            found, values = self._before.candidates(record), list(values_of(record))
            if record.is_added:
                self.merge.left.append(f"{record.target} is a new object. Add it by hand, from patches/ of the results")
            elif not found:
                absent.append(str(record.target))
                self._blocked.update(value.group for value in values)
            else:
                for value in values:
                    self._consider(record, value, found, added)
        if absent:
            self.merge.left.append(f"the advice for objects that it does not hold: {some_of(absent, 10)}")

    def _consider(self, record: ObjectRecord, advised: AdvisedValue, found: list[Object], added: list[str]) -> None:
        rendered = found[0]
        value = as_written(advised, rendered)
        if len(found) > 1:
            self._leave(advised, "The folder defines this object more than once")
        elif record.has_namesakes and written_key(rendered) != record.target:
            self._leave(advised, "The manifest has no namespace, and several namespaces have an object of this name")
        elif value is None:
            self._leave(advised, f"The manifest is of {rendered['apiVersion']}, which has no such field")
        elif value.edit.new in added:
            # It is no part of the workload's sizing, so it blocks none of that.
            self.merge.left.append(f"{value.text}. Set it by hand, once the new object exists")
        elif is_same(value_at(rendered, value.edit.path), value.edit.new):
            return
        elif _passes_limit(value, rendered, record):
            self._leave(value, "The folder gives a lower limit than this request")
        elif reason := self._against(value, rendered):
            self._leave(value, reason)
        else:
            self._wanted[Field(rendered, value.edit.path)] = value

    def _against(self, value: AdvisedValue, rendered: Object) -> str:
        """Return why a field must keep its value, or an empty string."""
        path, old = value.edit.path, value.edit.old
        if value.edit.new is None or item_of(path) == path or value_at(rendered, item_of(path)) is None:
            return "The manifest has other containers or list items than the cluster, so edit it by hand"
        written, present = value_at(rendered, path), effective_value(rendered, path)
        merged = at(self._record, str(value.target)).get(value.edit.name)
        if merged is not None and not is_same(written, merged):
            if not value.is_repair or not is_higher(value.edit.new, present or 0):
                return f"You changed it after a merge, so your {shown_field(written)} stays"
        if not is_same(present, old) and not is_same(written, old):
            return (
                f"The folder gives {shown_field(written)}, which the cluster does not have. Merge again once they agree"
            )
        return ""

    def _leave(self, value: AdvisedValue, reason: str) -> None:
        self.merge.left.append(f"{value.text}. {reason}")
        self._blocked.add(value.group)

    def _place(self) -> dict[Field, Place]:
        """Return a place for each value that stays wanted: the one that has it, else a document, else a new patch."""
        finders = self._places.written, self._places.added, self._places.patched
        probes: list[Probe] = []
        while True:
            for field, value in list(self._wanted.items()):
                if value.group in self._blocked:
                    del self._wanted[field]
                    self._leave(value, TIED)
            pending: dict[Field, Any] = {field: value.edit.new for field, value in self._wanted.items()}
            placed: dict[Field, Place] = {}
            for number, finder in enumerate(finders):
                if number == len(probes) or not pending.keys() <= probes[number].fields:
                    probes[number : number + 1] = [Probe(self._renderer, self._places, list(pending), finder)]
                placed |= probes[number].exclusive(pending)
                pending = {field: new for field, new in pending.items() if field not in placed}
            if not pending:
                return placed
            # Without these values, a place that they share with others can no longer be edited.
            for field in pending:
                self._leave(self._wanted.pop(field), self._why_unplaced(field, probes[0]))

    def _why_unplaced(self, field: Field, written: Probe) -> str:
        if field in written.sources:
            return f"Edit {written.sources[field]} by hand, which sets other fields too"
        if not isinstance(self._renderer, Overlay):
            file = next(self._files_of(field), self._folder)
            return f"Edit {shown_path(file)} by hand, since {self._why_not_edited(file)}"
        suspects = "replacements, transformers and patchesJson6902"
        return f"No patch of {shown_path(self._folder)} sets this field alone. Look at its {suspects}"

    def _why_not_edited(self, file: Path) -> str:
        if not file.is_relative_to(self._folder):
            return "it is outside the folder, which only links to it"
        if file.is_file() and wide_encoding(file.read_bytes()):
            return "it is not saved as UTF-8"
        return "an edit there would change more than this"

    def _files_of(self, field: Field) -> Iterator[Path]:
        for file in self._renderer.files:
            if field.rendered not in self._renderer.render({file: b""}):
                yield file

    def _prove(self, drafts: dict[Path, bytes]) -> None:
        """Raise InputError unless the rendered difference is the wanted values and nothing else."""
        expected = {id(value): value for value in self._before.objects}
        for field, value in self._wanted.items():
            expected[id(field.rendered)] = with_field(expected[id(field.rendered)], field.path, value.edit.new)
        wrong = differences(list(expected.values()), self._renderer.render(drafts))
        names = [f"{key}: {edit.name}" for key, edit in wrong if not is_respelled(edit)]
        if names:
            message = f"is unchanged, since the edit would not render to the advice alone: {some_of(names)}"
            raise InputError(shown_path(self._folder), "", "", message)


def _passes_limit(value: AdvisedValue, rendered: Object, record: ObjectRecord) -> bool:
    """Return whether an advised request is above a limit that stays, which the API server would refuse."""
    path = value.edit.path
    if path[-2:-1] != ("requests",):
        return False
    limit = (*path[:-2], "limits", path[-1])
    stays = all(edit.path != limit for edit in record.fields)
    return stays and is_higher(value.edit.new, value_at(rendered, limit))
