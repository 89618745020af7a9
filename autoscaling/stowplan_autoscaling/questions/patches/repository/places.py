"""The places of a folder in which a value can be written, and the drafts of its files with values in them."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Object, written_key
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_scalars import Scalar, scalars_of, with_scalars
from stowplan_autoscaling.inputs.formats.yaml_text import NotEditableError, YamlText
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.patches.fields import value_at, with_field
from stowplan_autoscaling.questions.patches.patches import patches_of

from .kustomizations import MANIFEST_SUFFIXES, kustomization_in
from .rendering import shown_path
from .values import FieldPath, is_same, item_of

PATCH_HEADER: Final = b"# Stowplan's advice for values that this overlay did not set (--merge-into). You may edit it.\n"

WORD: Final = "stowplan-probe-"
"""A marker in a manifest is this word with a number."""

_SOPS: Final = re.compile(rb'^(?:\xef\xbb\xbf)?sops *:|"sops"\s*:\s*{', re.MULTILINE)
_DOCUMENT_START: Final = re.compile(rb"^(?=---(?:\s|$))", re.MULTILINE)
_SCHEMA: Final = re.compile(rb"^kind: CustomResourceDefinition\s", re.MULTILINE)
_LONGEST_NAME: Final = 200


class Document:
    """One YAML document of a file, which begins at a `line`. It has no `text` if it cannot be edited."""

    def __init__(self, file: Path, line: int, data: bytes) -> None:
        self.file, self.line, self.data = file, line, data

    @cached_property
    def text(self) -> YamlText | None:
        """The document as text that can be edited. A schema is long, and never holds an advised value."""
        with suppress(InputError):
            return None if _SCHEMA.search(self.data) else YamlText(self.data, shown_path(self.file))
        return None

    @cached_property
    def scalars(self) -> list[Scalar]:
        """Its single values, with those of inline patches."""
        return scalars_of(self.text.text) if self.text else []


class Written(NamedTuple):
    """A value that a document already has."""

    document: Document
    scalar: Scalar

    def __str__(self) -> str:
        return f"{shown_path(self.document.file)}:{self.document.line + self.scalar.line}"


class Added(NamedTuple):
    """A field that an object's manifest, or a merge patch of it, is given. In a List, that is `within` its items."""

    document: Document
    field: Field
    within: FieldPath

    def __str__(self) -> str:
        return shown_path(self.document.file)


class Patched(NamedTuple):
    """A field that a new patch of the overlay sets."""

    file: Path
    field: Field

    def __str__(self) -> str:
        return shown_path(self.file)


class Field:
    """A field of a rendered object. Each advised value has one, which is equal only to itself."""

    def __init__(self, rendered: Object, path: FieldPath, *, can_be_added: bool = True) -> None:
        self.rendered, self.path = rendered, path
        self.can_be_added = can_be_added
        """False if the object has its values as a text, which a new field or a patch would replace whole."""
        self.key = written_key(rendered)
        self.value = value_at(rendered, path)
        self.followers: Sequence[FieldPath] = ()
        """The paths of the object's other fields that may change with this one."""


Place = Written | Added | Patched


class Places:
    """The documents that a merge may edit. With an `overlay`, it may also add patches to that folder."""

    most_renderings = 1

    def __init__(
        self, files: Sequence[Path], overlay: Path | None = None, edited: Mapping[Path, bytes] | None = None
    ) -> None:
        """Read the files, or take their `edited` contents."""
        self._edited = dict(edited or {})
        self._documents: dict[Path, list[Document]] = {}
        kustomization = kustomization_in(overlay) if overlay else None
        self._kustomization = kustomization if kustomization in files else None
        for file in files:
            if file.suffix in MANIFEST_SUFFIXES or file.name == "Kustomization":
                self._documents[file] = list(_split(file, self._edited.get(file) or file.read_bytes()))

    def written(self, field: Field) -> list[Place]:
        """Return the values that may be the source of a field. Only rendering tells which one is."""
        key = str(field.path[-1])
        return [
            Written(document, scalar)
            for document in self._all()
            if key.encode() in document.data
            for scalar in document.scalars
            if scalar.key == key and is_same(scalar.value, field.value)
        ]

    def added(self, field: Field) -> list[Place]:
        """Return the documents that are about a field's object, have its container, and can take the field."""
        if not field.can_be_added:
            return []
        names = {field.key.name, self._before_overlay(field.key).name}
        found: list[Place] = []
        for document in self._all():
            text = document.text if field.key.kind.encode() in document.data else None
            if text is None:
                continue
            for within, value in _objects_of_kind(text.value, field.key.kind):
                own = written_key(value)
                is_elsewhere = not self._sets_namespace and own.namespace not in {"", field.key.namespace}
                if own.name in names and not is_elsewhere and self._suits(value, field.path):
                    with suppress(NotEditableError):
                        text.with_value(with_field(text.value, (*within, *field.path), "probe"))
                        found.append(Added(document, field, within))
        return found

    def _suits(self, document: Object, path: FieldPath) -> bool:
        """Return whether a document has a field's container. A patch of only its image or variables gets no size."""
        is_patch = self._overlay is not None and "selector" not in at(document, "spec")
        needed = path[: path.index("resources") + 1] if is_patch and "resources" in path else item_of(path)
        return value_at(document, needed) is not None

    def patched(self, field: Field) -> list[Place]:
        """Return the file for a new patch of a field's object, if this is an overlay."""
        if self._kustomization is None or self._overlay is None or not field.can_be_added:
            return []
        stem = re.sub(r"[^a-z0-9.-]+", "_", f"stowplan {field.key}".lower())[:_LONGEST_NAME]
        file, number = self._kustomization.with_name(f"{stem}.yaml"), 1
        while file.exists() or file.is_symlink():
            number += 1
            file = file.with_name(f"{stem}_{number}.yaml")
        return [Patched(file, field)]

    def file_with(self, key: Key) -> Path | None:
        """Return the first file with a document about an object of this kind and name."""
        for document in self._all():
            if key.kind.encode() in document.data and document.text:
                if any(
                    written_key(value).name == key.name for _, value in _objects_of_kind(document.text.value, key.kind)
                ):
                    return document.file
        return None

    def markers(self, places: Mapping[Place, Field]) -> dict[Place, Any]:
        """Return a unique word for each place."""
        return {place: f"{WORD}{number}" for number, place in enumerate(places)}

    def drafts(self, values: Mapping[Place, Any]) -> dict[Path, bytes]:
        """Return the files that differ once these values are in their places. Raises InputError."""
        scalars: dict[Document, dict[Scalar, Any]] = defaultdict(dict)
        fields: dict[Document, dict[Added, Any]] = defaultdict(dict)
        patched: dict[Path, dict[Field, Any]] = defaultdict(dict)
        for place, value in values.items():
            if isinstance(place, Written):
                scalars[place.document][place.scalar] = value
            elif isinstance(place, Added):
                fields[place.document][place] = value
            else:
                patched[place.file][place.field] = value
        drafts, entries = dict(self._edited), []
        for file, own in patched.items():
            drafts[file], target = self._patch(own)
            entries.append({"path": file.name, "target": target})
        for file, documents in self._documents.items():
            parts = [_edited(document, scalars.get(document), fields.get(document)) for document in documents]
            if parts != [document.data for document in documents]:
                drafts[file] = b"".join(parts)
        if entries and self._kustomization is not None:
            data = drafts.get(self._kustomization) or self._kustomization.read_bytes()
            text = YamlText(data, shown_path(self._kustomization))
            patches = [*(text.value.get("patches") or ()), *entries]
            drafts[self._kustomization] = text.with_value(text.value | {"patches": patches})
        return drafts

    def _patch(self, values: Mapping[Field, Any]) -> tuple[bytes, dict[str, str]]:
        """Return a patch that sets fields of one object, and its target."""
        rendered = next(iter(values)).rendered
        key = self._before_overlay(written_key(rendered))
        names = {"name": key.name, "namespace": key.namespace} if key.namespace else {"name": key.name}
        old = new = {**rendered, "metadata": names}
        for field, value in values.items():
            new = with_field(new, field.path, value)
        # With a target, the overlay still builds after the object is deleted.
        target = {"kind": key.kind, **{part: name.replace(".", r"\.") for part, name in names.items()}}
        return PATCH_HEADER + dumped(patches_of(old, new)[-1].body), target

    def _before_overlay(self, key: Key) -> Key:
        """Return the name by which the overlay's patches find an object. They run before it renames anything."""
        prefix, suffix = (str(at(self._overlay).get(part) or "") for part in ("namePrefix", "nameSuffix"))
        name = key.name.removeprefix(prefix).removesuffix(suffix)
        return Key(key.kind, "" if self._sets_namespace else key.namespace, name)

    @property
    def _sets_namespace(self) -> bool:
        return bool(at(self._overlay).get("namespace"))

    @cached_property
    def _overlay(self) -> Object | None:
        documents = self._documents.get(self._kustomization, ()) if self._kustomization else ()
        return next((document.text.value for document in documents if document.text and document.text.value), None)

    def _all(self) -> Iterator[Document]:
        for documents in self._documents.values():
            yield from documents


def is_encrypted(data: bytes) -> bool:
    """Return whether a file is one of SOPS, whose checksum any edit would break."""
    return _SOPS.search(data) is not None


def _objects_of_kind(document: Any, kind: str) -> Iterator[tuple[FieldPath, Object]]:
    """Yield a document, or the items of a List, if they are of a kind. Each comes with its path."""
    items = at(document).get("items")
    if at(document).get("kind") == kind:
        yield (), document
    elif isinstance(items, list):
        yield from ((("items", index), item) for index, item in enumerate(items) if at(item).get("kind") == kind)


def _split(file: Path, data: bytes) -> Iterator[Document]:
    line = 1
    for part in _DOCUMENT_START.split(data):
        yield Document(file, line, part)
        line += part.count(b"\n")


def _edited(document: Document, scalars: Mapping[Scalar, Any] | None, fields: Mapping[Added, Any] | None) -> bytes:
    data, text = document.data, document.text if scalars or fields else None
    if text and scalars:
        data = text.encoded(with_scalars(text.text, scalars))
        text = YamlText(data, text.source)
    if text and fields:
        value = text.value
        for place, new in fields.items():
            value = with_field(value, (*place.within, *place.field.path), new)
        data = text.with_value(value)
    return data
