"""Add a later patch to an earlier patch of the same object, field by field."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Object

from .merge_keys import merge_keys


class Slot(NamedTuple):
    """The place of one value in a patch."""

    holder: Object
    key: str

    @property
    def value(self) -> Any:
        """The value that the patch sets there."""
        return self.holder[self.key]


def slots_of(patch: Any) -> dict[str, Slot]:
    """Return the places of the values that a patch sets under `spec`, by the path of their field."""
    if not _is_json_patch(patch):
        return dict(_slots(patch, "spec", "spec")) if isinstance(patch, dict) else {}
    slots: dict[str, Slot] = {}
    for operation in patch:
        if operation["op"] != "test" and operation["path"].startswith("/spec/"):
            slots.update(_slots(operation, "value", operation["path"][1:].replace("/", ".")))
    return slots


def _slots(holder: Object, key: str, path: str) -> Iterator[tuple[str, Slot]]:
    value = holder.get(key)
    if isinstance(value, dict):
        for name in value:
            if name != "name":
                yield from _slots(value, name, f"{path}.{name}")
    elif _are_mappings(value):
        for index, item in enumerate(holder[key]):
            yield from _slots({key: item}, key, f"{path}[{item.get('name', index)}]")
    elif key in holder:
        yield path, Slot(holder, key)


def sum_of(earlier: Any, later: Any) -> Any:
    """Return one patch that sets what both set, with the later value where they differ. None if there is no such."""
    if isinstance(earlier, dict) and isinstance(later, dict):
        return _merged(earlier, later, merge_keys(later), "")
    if _is_json_patch(earlier) and _is_json_patch(later):
        return _operations(earlier, later)
    return None


def overrides(later: Object, earlier: Object) -> bool:
    """Return whether a merge patch gives another value to a field that an earlier one sets."""
    total = sum_of(earlier, later)
    return bool(sum_of(total, earlier)["spec"] != total["spec"]) if "spec" in earlier else False


def _merged(earlier: Any, later: Any, keys: Mapping[str, str], field: str) -> Any:
    if isinstance(earlier, dict) and isinstance(later, dict):
        return earlier | {name: _merged(earlier.get(name), value, keys, name) for name, value in later.items()}
    if field in keys and _are_mappings(earlier) and _are_mappings(later):
        key, items = keys[field], list(earlier)
        for item in later:
            names = [other.get(key) for other in items]
            if item.get(key) in names:
                index = names.index(item.get(key))
                items[index] = _merged(items[index], item, keys, "")
            else:
                items.append(item)
        return items
    return later


def _operations(earlier: list[Object], later: list[Object]) -> list[Object]:
    """Give an operation its new value where nothing after it touches that field, and append the others."""
    operations = list(earlier)
    for operation in later:
        if operation["op"] == "test" and operation in operations:
            continue
        touching = [index for index, other in enumerate(operations) if _overlap(other["path"], operation["path"])]
        last = operations[touching[-1]] if touching else {}
        if (last.get("op"), last.get("path")) == (operation["op"], operation["path"]):
            operations[touching[-1]] = _merged(last, operation, {}, "")
        else:
            operations.append(operation)
    return operations


def _overlap(path: str, other: str) -> bool:
    return f"{path}/".startswith(f"{other}/") or f"{other}/".startswith(f"{path}/")


def _are_mappings(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(item, dict) for item in value)


def _is_json_patch(value: Any) -> bool:
    return _are_mappings(value) and all("op" in item and isinstance(item.get("path"), str) for item in value)
