"""Work out what a test leaves behind in an object that it did not create."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from stowplan_autoscaling.cosim.loading.owners import at, entries

from .cluster import MANAGER, without_server_fields
from .spec import Object


@dataclass(slots=True)
class Touched:
    """An object that stays. `item` names it, and `before` is how the test found it, or empty if that is not known."""

    item: Object
    before: Object
    written: list[Object] = field(default_factory=list)
    is_put_back: bool = False

    def changed_fields(self, now: Object) -> list[str]:
        """Return the fields that the test has written, and that differ from before."""
        if not self.before:
            return []
        before, now = without_server_fields(self.before), without_server_fields(now)
        # An object that was put back has also lost what its manifest leaves out.
        written = [*self.written, before] if self.is_put_back else self.written
        fields = {".".join(path) for item in written for path in _differences(item, before, now)}
        return sorted(name for name in fields if name.partition(".")[0] not in {"apiVersion", "status"})

    def other_managers(self, now: Object) -> list[Object]:
        """Return the object's managedFields without the test. What it put back returns to its earlier managers."""
        others = _other_managers(now)
        if not others or self.is_put_back:
            # Without any entry, the next apply would conflict with "before-first-apply". So the earlier ones return.
            return _other_managers(self.before) + others
        taken: Object = {}
        for entry in entries(now["metadata"], "managedFields"):
            if entry.get("manager") == MANAGER:
                taken = _union(taken, at(entry, "fieldsV1"))
        managers = {_identity(entry): entry for entry in others}
        for earlier in _other_managers(self.before):
            if restored := _restored(at(earlier, "fieldsV1"), taken, self.before, now):
                entry = managers.get(_identity(earlier), earlier | {"fieldsV1": {}})
                managers[_identity(earlier)] = entry | {"fieldsV1": _union(at(entry, "fieldsV1"), restored)}
        return list(managers.values())


def _identity(entry: Object) -> tuple[str | None, ...]:
    """Return what tells entries of managedFields apart. An applier has one entry for all API versions."""
    version = entry.get("apiVersion") if entry.get("operation") == "Update" else None
    return entry.get("manager"), entry.get("operation"), entry.get("subresource"), version


def _union(fields: Object, more: Object) -> Object:
    return fields | {key: _union(fields.get(key, {}), below) for key, below in more.items()}


def _restored(owned: Object, taken: Object, before: Any, now: Any) -> Object:
    """Return the fields that are in both sets, and have their earlier value. The sets are in the format FieldsV1."""
    restored = {}
    for key in owned.keys() & taken.keys():
        earlier, present = _child(before, key), _child(now, key)
        if below := _restored(owned[key], taken[key], earlier, present):
            restored[key] = below
        elif not owned[key] and earlier == present:
            restored[key] = {}
    return restored


def _child(value: Any, key: str) -> Any:
    """Return the field or list item that a key of FieldsV1 names. Other keys only say that something exists."""
    kind, _, name = key.partition(":")
    if kind == "f":
        return at(value).get(name)
    if kind == "k":
        return next((item for item in value or () if json.loads(name).items() <= item.items()), None)
    return None


def _other_managers(item: Object) -> list[Object]:
    return [entry for entry in entries(at(item, "metadata"), "managedFields") if entry.get("manager") != MANAGER]


def _differences(written: Any, before: Any, now: Any, *path: str) -> Iterator[tuple[str, ...]]:
    if isinstance(written, dict):
        for key, value in written.items():
            yield from _differences(value, at(before).get(key), at(now).get(key), *path, str(key))
    elif before != now:
        yield path
