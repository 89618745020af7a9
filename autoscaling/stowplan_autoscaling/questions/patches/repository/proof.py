"""Compare what a folder renders before and after a merge."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Identity, Object, written_key
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_text import YamlText
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.patches.fields import FieldEdit, fields_of, with_field

from .places import PATCH_HEADER
from .rendering import Drafts, Renderer, shown_path
from .values import FieldPath, is_same

_OWN_PATCHES: Final = (PATCH_HEADER.rstrip(), b"# kubectl patch ")


def differences(before: Sequence[Object], after: Sequence[Object]) -> Iterator[tuple[Key, FieldEdit]]:
    """Yield each field that differs. An object that comes or goes differs in its kind."""
    old, new = (_numbered(objects) for objects in (before, after))
    for identity in old | new:
        if identity in old and identity in new:
            yield from ((written_key(old[identity]), edit) for edit in fields_of(old[identity], new[identity]))
        else:
            yield written_key((old | new)[identity]), FieldEdit(("kind",), None, None)


def is_respelled(edit: FieldEdit) -> bool:
    """Return whether a difference is only that of two spellings of a quantity."""
    return edit.old is not None and is_same(edit.old, edit.new)


def _numbered(objects: Sequence[Object]) -> dict[tuple[Identity, int], Object]:
    """Return objects by their identity. Plain manifests may define one twice."""
    found: dict[tuple[Identity, int], Object] = {}
    for value in objects:
        identity, number = Identity.of(value), 0
        while (identity, number) in found:
            number += 1
        found[identity, number] = value
    return found


def without_gone_containers(
    renderer: Renderer, files: Sequence[Path], drafts: Drafts, rendered: Sequence[Object]
) -> tuple[dict[Path, bytes], list[str]]:
    """Return Stowplan's patches among `files` without the containers that only they still name, and a line for each.

    Kustomize would add such a container without an image, and the API server would refuse the workload.
    """
    gone = [(written_key(value), path) for value in rendered for path in _bare_containers(value, ())]
    edited: dict[Path, bytes] = {}
    lines = []
    for file in files if gone else ():
        data = file.read_bytes()
        for key, path in gone if data.startswith(_OWN_PATCHES) else ():
            with suppress(InputError, LookupError):
                text = YamlText(edited.get(file, data), shown_path(file))
                if not isinstance(text.value, dict) or text.value.get("kind") != key.kind:
                    continue
                without = with_field(text.value, path, None)
                if without == text.value:
                    continue
                draft = {file: text.with_value(without)}
                if _only_removes(rendered, renderer.render({**drafts, **draft}), key, path):
                    edited |= draft
                    lines.append(f"{key}: {FieldEdit(path, None, None).name} is gone, so its advice is removed")
    return edited, lines


def _only_removes(before: Sequence[Object], after: Sequence[Object], key: Key, path: FieldPath) -> bool:
    removed = [(target, edit.path, edit.new) for target, edit in differences(before, after)]
    return (key, path, None) in removed and all(new is None and place == path for _, place, new in removed)


def _bare_containers(value: Mapping[str, object], path: FieldPath) -> Iterator[FieldPath]:
    """Yield the paths of the containers that have nothing but a name and resources."""
    for key, inner in value.items():
        if key in {"containers", "initContainers"} and isinstance(inner, list):
            for item in inner:
                if isinstance(item, dict) and "name" in item and item.keys() <= {"name", "resources"}:
                    yield (*path, key, {"name": item["name"]})
        elif key in {"spec", "template", "jobTemplate", "jobTargetRef"} and isinstance(inner, dict):
            yield from _bare_containers(inner, (*path, key))
