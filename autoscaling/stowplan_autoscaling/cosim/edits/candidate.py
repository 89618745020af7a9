"""Convert between edits and the patches of an entry of a Simulation's spec.candidates."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.leaves import by_name
from stowplan_autoscaling.inputs.spec.merging import merged

from .edit import Object, ObjectEdit


def object_of(manifest: Manifest) -> Object:
    """Return a loaded object with its kind and namespace, which its file may leave out."""
    namespace = {"namespace": manifest.namespace} if manifest.namespace else {}
    metadata = at(manifest.value, "metadata") | namespace
    return {**manifest.value, "apiVersion": manifest.api_version, "kind": manifest.kind, "metadata": metadata}


def edit_of(manifest: Manifest, patch: Mapping[str, Any]) -> ObjectEdit:
    """Return the edit that a candidate's patch makes to an object."""
    old = object_of(manifest)
    return ObjectEdit("", old, merged(old, patch))


def candidate_patches(edits: Iterable[ObjectEdit]) -> list[Object]:
    """Return a candidate's `patches` for the edits of existing objects."""
    return [
        {"target": edit.target.target, "patch": _patch(edit.old, edit.new)}
        for edit in edits
        if edit.old is not None and edit.old != edit.new
    ]


def _patch(old: Any, new: Any) -> Any:
    if isinstance(old, dict) and isinstance(new, dict):
        return {key: _patch(old.get(key), new.get(key)) for key in old | new if old.get(key) != new.get(key)}
    before, after = by_name(old), by_name(new)
    if not before or not after:
        return new
    items = _patch(before, after)
    # Only a mapping from names can remove an item.
    return items if None in items.values() else [{"name": name, **item} for name, item in items.items()]
