"""Merge advice into an overlay or a folder of plain manifests, by editing each value where the folder writes it."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.patches.adoption import MERGED_FILE
from stowplan_autoscaling.questions.patches.fields import FieldEdit
from stowplan_autoscaling.questions.patches.helm_releases import HelmReleases
from stowplan_autoscaling.questions.patches.undo import ObjectRecord

from .inline_values import InlineValues, with_parsed_values
from .places import Field, Places, is_encrypted
from .proof import differences, is_respelled, without_gone_containers
from .rendering import Drafts, Overlay, Renderer, shown_path
from .selection import Selection
from .values import Merge, Rendered


class OwnFiles:
    """One merge into a folder. Nothing is written: `drafts` returns the new files."""

    def __init__(self, renderer: Renderer, editable: Sequence[Path], helm: HelmReleases, merge: Merge) -> None:
        """Render the folder as it is. Raises InputError, OSError."""
        self.renderer, self.path, self._merge = renderer, renderer.folder, merge
        editable = [file for file in editable if not is_encrypted(file.read_bytes())]
        objects = renderer.render({})
        cleaned: dict[Path, bytes] = {}
        if isinstance(renderer, Overlay):
            cleaned, removed = without_gone_containers(renderer, editable, {}, objects)
            merge.removed += removed
        self._before = Rendered(self._render(cleaned) if cleaned else list(map(with_parsed_values, objects)))
        self._places = Places(editable, self.path if isinstance(renderer, Overlay) else None, cleaned)
        self._inline = InlineValues(self._before, helm, self._file_with)
        self._selection = Selection(self.path, self.path / MERGED_FILE, merge)

    def holds(self, record: ObjectRecord) -> bool:
        """Return whether the folder defines an object, or the HelmRelease or Application that installs it."""
        return bool(self._before.candidates(record)) or self._inline.holds(record)

    def merged_parts(self, records: Sequence[ObjectRecord]) -> list[ObjectRecord]:
        """Return the records with only the fields that `drafts` wrote into their own objects."""
        edits: dict[Key, list[FieldEdit]] = defaultdict(list)
        for field, value in self._selection.wanted.items():
            if field.key.kind == value.target.kind:
                edits[value.target].append(value.edit)
        return [replace(record, fields=tuple(edits[record.target])) for record in records if record.target in edits]

    def drafts(self, own: Sequence[ObjectRecord], others: Sequence[ObjectRecord]) -> dict[Path, bytes]:
        """Return the files with all advice for its `own` objects that takes effect. Raises InputError, OSError."""
        selection, places = self._selection, self._places
        added = [record.target.name for record in others if record.is_added]
        for record in others:
            selection.block(record)
        for record in own:
            if found := self._before.candidates(record):
                selection.consider_object(record, found, added)
            else:
                self._inline.offer(record, selection)
        finders = places.written, places.added, places.patched
        placed = selection.placed(self._render, places, finders, self._why_unplaced)
        drafts = places.drafts({place: selection.wanted[field].edit.new for field, place in placed.items()})
        if not placed:
            return drafts
        self._prove(drafts)
        self._merge.unrendered += [
            field.key for field in placed if field.key.kind != selection.wanted[field].target.kind
        ]
        return drafts | selection.accept(placed, self._before.objects)

    def _render(self, drafts: Drafts) -> list[Object]:
        return list(map(with_parsed_values, self.renderer.render(drafts)))

    def _why_unplaced(self, field: Field) -> str:
        if not field.can_be_added:
            file = self._file_with(field.key)
            return f"Edit {shown_path(file)} by hand, or move the text in helm.values of {field.key} to valuesObject"
        if not isinstance(self.renderer, Overlay):
            file = next(self._files_of(field), self.path)
            return f"Edit {shown_path(file)} by hand, since {self._why_not_edited(file)}"
        suspects = "replacements, transformers and patchesJson6902"
        return f"No patch of {shown_path(self.path)} sets this field alone. Look at its {suspects}"

    def _why_not_edited(self, file: Path) -> str:
        if not file.is_relative_to(self.path):
            return "it is outside the folder, which only links to it"
        if file.is_file() and not json.detect_encoding(file.read_bytes()).startswith("utf-8"):
            return "it is not saved as UTF-8"
        if file.is_file() and is_encrypted(file.read_bytes()):
            return "it is encrypted with SOPS"
        return "an edit there would change more than this"

    def _files_of(self, field: Field) -> Iterator[Path]:
        for file in self.renderer.files:
            if field.rendered not in self._render({file: b""}):
                yield file

    def _file_with(self, key: Key) -> Path:
        """Return the file that defines an object, or the folder if no editable one does."""
        return self._places.file_with(key) or self.path

    def _prove(self, drafts: dict[Path, bytes]) -> None:
        """Raise InputError unless the rendered difference is the wanted values and nothing else."""
        expected = self._selection.expected(self._before.objects, list(self._selection.wanted))
        wrong = differences(expected, self._render(drafts))
        names = [f"{key}: {edit.name}" for key, edit in wrong if not is_respelled(edit)]
        if names:
            message = f"is unchanged, since the edit would not render to the advice alone: {some_of(names)}"
            raise InputError(shown_path(self.path), "", "", message)
