"""The keys of a chart's values that may set a field, and the draft of a values file with values in them."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from itertools import count
from pathlib import Path
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.inputs.formats.yaml_scalars import Scalar, scalars_of, with_scalars
from stowplan_autoscaling.inputs.formats.yaml_text import YamlText
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.questions.patches.fields import value_at, with_field

from .places import Field
from .rendering import shown_path
from .values import FieldPath, is_same, walk

_NAMES: Final = {
    "cpu": "cpu|request|limit|guarantee",
    "memory": "mem|request|limit|guarantee",
    "averageUtilization": "target|cpu|utili",
    "targetCPUUtilizationPercentage": "target|cpu|utili",
    "minReplicas": "min|replica",
    "minReplicaCount": "min|replica",
    "maxReplicas": "max",
    "maxReplicaCount": "max",
    "stabilizationWindowSeconds": "stabiliz|window",
}
"""Patterns for what charts call a field. They only keep markers out of unrelated keys, where those break templates."""
_BLOCKS: Final = ("resources", "behavior")
"""Charts copy these whole from their values."""
_UNITS: Final = {"cpu": "m", "memory": "Mi"}
_FIRST_QUANTITY: Final = 7001
_FIRST_NUMBER: Final = 11


class WrittenKey(NamedTuple):
    """A value that the values file already has."""

    file: Path
    scalar: Scalar

    def __str__(self) -> str:
        return f"{shown_path(self.file)}:{self.scalar.line + 1}"


class AddedKey(NamedTuple):
    """A key that the values file is given."""

    file: Path
    path: FieldPath

    def __str__(self) -> str:
        return f"{'.'.join(map(str, self.path))} in {shown_path(self.file)}"


ValueKey = WrittenKey | AddedKey


class ValueKeys:
    """The places of one values file."""

    most_renderings = 24

    def __init__(self, file: Path, all_values: Object, rendered_texts: Collection[str]) -> None:
        """Read the file. No marker is one of the `rendered_texts`. Raises InputError, OSError."""
        self._file, self._all_values, self._taken = file, all_values, rendered_texts
        self._text = YamlText(file.read_bytes(), shown_path(file), is_lenient=True)
        self._scalars = scalars_of(self._text.text)

    def written(self, field: Field) -> list[ValueKey]:
        """Return the values of the file that may be the source of a field."""
        return [WrittenKey(self._file, scalar) for scalar in self._scalars if _may_set(scalar.key, scalar.value, field)]

    def inherited(self, field: Field) -> list[ValueKey]:
        """Return the keys of the defaults and of earlier values files that may be the source of a field."""
        return [
            AddedKey(self._file, path)
            for path, value in walk(self._all_values)
            if path and _may_set(str(path[-1]), value, field) and self._can_add(path)
        ]

    def in_blocks(self, field: Field) -> list[ValueKey]:
        """Return the keys that a field would have in each block such as `resources`, also in one that is not set."""
        name, tail = _block_of(field)
        if not tail:
            return []
        blocks: list[FieldPath] = [(name,)]
        for path, value in walk(self._all_values):
            if path and name in str(path[-1]).lower() and isinstance(value, dict | None):
                blocks.append(path)
            elif name == "resources" and isinstance(value, dict) and "image" in value:
                blocks.append((*path, name))
        paths = [(*block, *tail) for block in dict.fromkeys(blocks)]
        return [AddedKey(self._file, path) for path in paths if self._can_add(path)]

    def rest_of_block(self, field: Field, place: ValueKey) -> dict[ValueKey, Any]:
        """Return what else a new block must hold. A chart drops its preset or fallback once the block is set."""
        _, tail = _block_of(field)
        if not isinstance(place, AddedKey) or not tail or place.path[-len(tail) :] != tail:
            return {}
        block = place.path[: -len(tail)]
        if value_at(self._all_values, block):
            return {}
        rendered = value_at(field.rendered, field.path[: -len(tail)])
        leaves = [(path, value) for path, value in walk(rendered) if path and not isinstance(value, dict | None)]
        return {AddedKey(self._file, (*block, *path)): value for path, value in leaves if _is_keys(path)}

    def markers(self, places: Mapping[ValueKey, Field]) -> dict[ValueKey, Any]:
        """Return a valid quantity or number for each place, since a chart may check it or calculate with it."""
        quantities, numbers = count(_FIRST_QUANTITY), count(_FIRST_NUMBER)
        markers: dict[ValueKey, Any] = {}
        for place, field in places.items():
            unit = _UNITS.get(str(field.path[-1]))
            choices = (f"{number}{unit}" for number in quantities) if unit else numbers
            markers[place] = next(marker for marker in choices if str(marker) not in self._taken)
        return markers

    def drafts(self, values: Mapping[ValueKey, Any]) -> dict[Path, bytes]:
        """Return the file with these values in their places, if it differs. Raises InputError."""
        if not values:
            return {}
        scalars = {place.scalar: value for place, value in values.items() if isinstance(place, WrittenKey)}
        data = self._text.encoded(with_scalars(self._text.text, scalars))
        text = YamlText(data, self._text.source, is_lenient=True) if scalars else self._text
        added = text.value
        for place, value in values.items():
            if isinstance(place, AddedKey):
                added = with_field(added, place.path, value)
        if added is text.value:
            return {self._file: data}
        if text.value is None:
            comments = f"{text.text.rstrip()}\n" if text.text.strip() else ""
            return {self._file: text.encoded(comments + dumped(added).decode())}
        return {self._file: text.with_value(added)}

    def _can_add(self, path: FieldPath) -> bool:
        """Return whether the file lacks a key, and has each list on the way to it. Helm replaces a list whole."""
        own = self._text.value
        has_lists = all(value_at(own, path[: depth + 1]) for depth, step in enumerate(path) if isinstance(step, int))
        return has_lists and value_at(own, path) is None


def _may_set(key: str, value: Any, field: Field) -> bool:
    if field.value is None or isinstance(value, dict | list | bool) or not is_same(value, field.value):
        return False
    name = str(field.path[-1])
    return re.search(_NAMES.get(name, re.escape(name)), key, re.IGNORECASE) is not None


def _block_of(field: Field) -> tuple[str, FieldPath]:
    """Return the name of the block that holds a field, and the field's path in it, which is empty without one."""
    for name in _BLOCKS:
        if name in field.path:
            return name, field.path[field.path.index(name) + 1 :]
    return "", ()


def _is_keys(path: FieldPath) -> bool:
    return all(isinstance(step, str) for step in path)
