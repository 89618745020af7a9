"""Choose the advised values that a target may take, and find a place for each. Nothing is written here."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from stowplan_autoscaling.cosim.edits.edit import Object, written_key
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.formats.yaml_text import YamlText
from stowplan_autoscaling.questions.patches.component import commented
from stowplan_autoscaling.questions.patches.fields import shown_field, value_at, with_field
from stowplan_autoscaling.questions.patches.undo import ObjectRecord

from .places import Field
from .probing import P, Probe, Render, Writer
from .rendering import shown_path
from .values import (
    TIED,
    AdvisedValue,
    EditedValue,
    FieldPath,
    Merge,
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


class Selection:
    """The values that one target is to get, by their rendered fields. It tells `merge` why it leaves the others."""

    def __init__(self, target: Path, record_file: Path, merge: Merge) -> None:
        """Read the record of the values that were merged last. Raises InputError, OSError."""
        self.wanted: dict[Field, AdvisedValue] = {}
        self._target, self._record_file, self._merge = target, record_file, merge
        self._blocked: set[tuple[str, ...]] = set()
        self._followers: dict[Field, list[FieldPath]] = {}
        self._record: Object = {}
        if record_file.is_file():
            self._record = dict(at(YamlText(record_file.read_bytes(), shown_path(record_file)).value))

    def consider_object(self, record: ObjectRecord, found: Sequence[Object], added: Sequence[str]) -> None:
        """Keep the values whose fields render to what the cluster has. `added` names the advice's new objects."""
        rendered = found[0]
        for advised in values_of(record):
            value = as_written(advised, rendered)
            if len(found) > 1:
                self.leave(advised, f"{shown_path(self._target)} defines this object more than once")
            elif record.has_namesakes and written_key(rendered) != record.target:
                self.leave(advised, "The manifest has no namespace, and several namespaces have an object of this name")
            elif value is None:
                self.leave(advised, f"The manifest is of {rendered['apiVersion']}, which has no such field")
            elif value.edit.new in added:
                # It is no part of the workload's sizing, so it blocks none of that.
                self._merge.left.append(f"{value.text}. Set it by hand, once the new object exists")
            else:
                self.consider(record, value, Field(rendered, value.edit.path))

    def consider(self, record: ObjectRecord, value: AdvisedValue, field: Field) -> None:
        """Keep one of an object's values for a field, unless the field has it or must keep its own."""
        if is_same(field.value, value.edit.new):
            return
        if _passes_limit(value, field, record):
            self.leave(value, f"{shown_path(self._target)} gives a lower limit than this request")
        elif reason := self._against(value, field):
            self.leave(value, reason)
        else:
            self.wanted[field] = value

    def block(self, record: ObjectRecord) -> None:
        """Leave the values that were checked together with those of an object that the target does not get."""
        self._blocked.update(value.group for value in values_of(record))

    def leave(self, value: AdvisedValue, reason: str) -> None:
        """Leave a value to a person, and with it those that were only checked together with it."""
        self._merge.left.append(f"{value.text}. {reason}")
        self._blocked.add(value.group)

    def placed(
        self, render: Render, writer: Writer[P], finders: Sequence[Callable[[Field], list[P]]],
        why_unplaced: Callable[[Field], str],
    ) -> dict[Field, P]:  # fmt: skip
        """Return a place for each value that stays wanted, from the first finder that has one for it alone."""
        probes: list[Probe[P]] = []
        while True:
            for field, value in list(self.wanted.items()):
                if value.group in self._blocked:
                    self.leave(self.wanted.pop(field), TIED)
            pending: dict[Field, Any] = {field: value.edit.new for field, value in self.wanted.items()}
            placed: dict[Field, P] = {}
            for number, finder in enumerate(finders):
                if number == len(probes) or not pending.keys() <= probes[number].fields:
                    probes[number : number + 1] = [Probe(render, writer, list(pending), finder)]
                for field, place in probes[number].exclusive(pending).items():
                    placed[field] = place
                    self._followers[field] = probes[number].followers[field]
                pending = {field: new for field, new in pending.items() if field not in placed}
            if not pending:
                return placed
            # Without these values, a place that they share with others can no longer be edited.
            for field in pending:
                shared = next((probe.sources[field] for probe in probes if field in probe.sources), None)
                reason = (
                    why_unplaced(field) if shared is None else f"Edit {shared} by hand, which sets other fields too"
                )
                self.leave(self.wanted.pop(field), reason)

    def expected(self, before: Sequence[Object], fields: Sequence[Field]) -> list[Object]:
        """Return the rendered objects with the advice in some of the wanted fields."""
        objects = {id(value): value for value in before}
        for field in fields:
            advised = self.wanted[field].edit.new
            for path in (field.path, *self._followers.get(field, ())):
                objects[id(field.rendered)] = with_field(objects[id(field.rendered)], path, advised)
        return list(objects.values())

    def accept(self, placed: Mapping[Field, Hashable], before: Sequence[Object]) -> dict[Path, bytes]:
        """Note that the wanted values are in these places, and return the new record of them."""
        for field, value in self.wanted.items():
            self._merge.edited.append(EditedValue(value, self._target, str(placed[field])))
            self._record[str(value.target)] = {**at(self._record, str(value.target)), value.edit.name: value.edit.new}
        after = self.expected(before, list(self.wanted))
        self._merge.objects += [(old, new) for old, new in zip(before, after, strict=True) if old is not new]
        return {self._record_file: commented([_RECORD_COMMENT], dict(sorted(self._record.items())))}

    def _against(self, value: AdvisedValue, field: Field) -> str:
        """Return why a field must keep its value, or an empty string."""
        path, old = field.path, value.edit.old
        if value.edit.new is None or item_of(path) == path or value_at(field.rendered, item_of(path)) is None:
            return "The manifest has other containers or list items than the cluster, so edit it by hand"
        written, present = field.value, effective_value(field.rendered, path)
        merged = at(self._record, str(value.target)).get(value.edit.name)
        if merged is not None and not is_same(written, merged):
            if not value.is_repair or not is_higher(value.edit.new, present or 0):
                return f"You changed it after a merge, so your {shown_field(written)} stays"
        if not is_same(present, old) and not is_same(written, old):
            given = f"{shown_path(self._target)} gives {shown_field(written)}"
            return f"{given}, which the cluster does not have. Merge again once they agree"
        return ""


def _passes_limit(value: AdvisedValue, field: Field, record: ObjectRecord) -> bool:
    """Return whether an advised request is above a limit that stays, which the API server would refuse."""
    if field.path[-2:-1] != ("requests",):
        return False
    limit = ("limits", field.path[-1])
    stays = all(edit.path != (*value.edit.path[:-2], *limit) for edit in record.fields)
    return stays and is_higher(value.edit.new, value_at(field.rendered, (*field.path[:-2], *limit)))
