"""Express an edit or its undo as patches that mean the same to kubectl and Kustomize, and keep what is withheld."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from typing import Any, Final, Literal, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.cosim.loading.schema.showing import rule_at
from stowplan_autoscaling.inputs.leaves import by_name
from stowplan_autoscaling.inputs.shapes import Keep

from .fields import UNDONE_BY_KEY, FieldEdit, fields_of, value_at, with_field
from .json_patches import JsonPatch
from .merge_keys import STRATEGIES, is_custom, merge_keys, stops_rolling

_OWN_MAPS: Final = (("metadata", "labels"), ("metadata", "annotations"))
_OMITTED_IF_EMPTY: Final = ("labels", "nodeSelector", "requests", "limits")


class Patch(NamedTuple):
    """A patch. Its `form` is the --type of `kubectl patch`, or "delete"."""

    form: Literal["strategic", "merge", "json", "delete"]
    body: Object | list[Object]


class _NotMergeableError(Exception):
    """A merge patch would overwrite redacted values, or mean different things to kubectl and Kustomize."""


def patches_of(old: Object, new: Object | None, *, is_undo: bool = False, prefers_json: bool = False) -> list[Patch]:
    """Return the patches that turn an object into its new version, or delete it.

    A JSON patch comes first, so that a failed test leaves the object unchanged. A merge patch does the rest.
    """
    if new is None:
        return [Patch("delete", _addressed(old, {"$patch": "delete"}))]
    by_json, unlabelled = new, old
    for field in fields_of(old, new, shared=UNDONE_BY_KEY):
        if _may_lack_mapping(old, field, is_undo=is_undo):
            by_json = with_field(by_json, field.path, field.old)
        elif field.new is None and field.keys[:2] in _OWN_MAPS:
            # Kustomize would turn the null of a merge patch into the label or annotation "null".
            unlabelled = with_field(unlabelled, field.path, None)
    json_patch = JsonPatch(old, by_json, is_undo=is_undo)
    if not prefers_json and not json_patch.protects_later_edits:
        with suppress(_NotMergeableError):
            return _in_two_steps(JsonPatch(old, unlabelled, is_undo=is_undo), unlabelled, new)
    return _in_two_steps(json_patch, by_json, new)


def _in_two_steps(first: JsonPatch, between: Object, new: Object) -> list[Patch]:
    """Return a JSON patch, and the merge patch from its result to the new object. Either is left out if it is empty."""
    patches = [Patch("json", first.operations)] if first.operations else []
    if any(fields_of(between, new)):
        body = _merge_patch(between, new, (), new, first.emptied)
        for name in STRATEGIES:
            if stops_rolling(new, name) and "type" in at(body, "spec", name):
                # The API server may have added this default, although no manifest shows it.
                body = put(body, ("spec", name, "rollingUpdate"), None)
        patches.append(Patch("merge" if is_custom(new) else "strategic", _addressed(new, body)))
    return patches


def _may_lack_mapping(old: Object, field: FieldEdit, *, is_undo: bool) -> bool:
    """Return whether a field is in a mapping that the cluster or the manifest may lack, so that JSON cannot reach it.

    A snapshot withholds most annotations. The API server fills in a strategy, and unlike Kustomize it drops a mapping
    that the change has emptied.
    """
    if field.keys[-2:-1] == ("annotations",):
        return field.new is not None and field.keys == field.path
    if is_custom(old) or len(field.keys) < 2:
        return False
    is_emptied = is_undo and field.keys[-2] in _OMITTED_IF_EMPTY and value_at(old, field.path[:-1]) == {}
    return is_emptied or field.keys[1] in STRATEGIES


def _addressed(value: Object, patch: Object) -> Object:
    metadata = {name: value["metadata"][name] for name in ("name", "namespace") if name in value["metadata"]}
    metadata |= patch.pop("metadata", {})
    return {"apiVersion": value["apiVersion"], "kind": value["kind"], "metadata": metadata, **patch}


def _merge_patch(old: Any, new: Any, keys: tuple[str, ...], whole: Object, emptied: Collection[str]) -> Any:
    if keys == ("spec", "selector"):
        raise _NotMergeableError
    if new is None and isinstance(old, dict) and keys[-1] in emptied:
        new = {}
    if isinstance(old, dict) and isinstance(new, dict):
        changed = [name for name in old | new if old.get(name) != new.get(name)]
        return {name: _merge_patch(old.get(name), new.get(name), (*keys, name), whole, emptied) for name in changed}
    if new == [] and not is_custom(whole):
        # Kustomize would keep the empty list, which the API server drops.
        return None
    if not isinstance(old, list) or not isinstance(new, list):
        return new
    merge_key = merge_keys(whole).get(keys[-1])
    row = kind_of(whole["kind"], whole["apiVersion"])
    if merge_key is None and row is not None and rule_at(row.kept, keys) is Keep.WHOLE:
        return new
    was, now = by_name(old), by_name(new)
    if merge_key != "name" or was is None or now is None or list(was) != list(now):
        raise _NotMergeableError
    # Kustomize moves the items of a patch to the front, so those before a changed one are named too.
    items = [{"name": name, **_merge_patch(was[name], now[name], keys, whole, emptied)} for name in now]
    while items and len(items[-1]) == 1:
        items.pop()
    return items
