"""Write the `test` operations that stop a JSON patch if a field no longer has the value that a change gave it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.cosim.loading.schema.showing import rule_at
from stowplan_autoscaling.inputs.shapes import Keep, Rule

from .merge_keys import is_custom
from .undo import is_kept_by

_GET_DEFAULTS: Final = frozenset(
    "disruption fallback grpc limits persistentVolumeClaimRetentionPolicy podFailurePolicy ports strategy "
    "updateStrategy volumes".split()
)
"""The API server or a CRD adds defaults anywhere below these fields."""
_OF_QUANTITIES: Final = frozenset({"averageValue", "divisor", "hard", "limits", "overhead", "requests", "sizeLimit"})
_WITHOUT_CREDENTIALS: Final = ("host", "queueURL")
"""A snapshot has these values of a KEDA trigger only in part."""
_END_MARK: Final = "end of the list"


class Place(NamedTuple):
    """A field of an object: its path without list indexes, and its JSON pointer."""

    keys: tuple[str, ...] = ()
    pointer: str = ""

    def at_key(self, key: str) -> Place:
        """Return the place of an entry of this mapping."""
        step = key.replace("~", "~0").replace("/", "~1")
        return Place((*self.keys, key), f"{self.pointer}/{step}")

    def at_index(self, index: int | str) -> Place:
        """Return the place of an item of this list. The index "-" is its end."""
        return Place(self.keys, f"{self.pointer}/{index}")

    def operation(self, verb: str, value: Any) -> Object:
        """Return the operation that adds or tests a value here."""
        return {"op": verb, "path": self.pointer, "value": value}


class PatchTests:
    """The tests for the fields of one object. They hold for its manifest, and for what the API server makes of that."""

    def __init__(self, value: Object) -> None:
        row = kind_of(value["kind"], value["apiVersion"])
        self._kept = None if row is None else row.kept
        self._is_custom = is_custom(value)

    def of_value(self, place: Place, value: Any) -> list[Object]:
        """Return one test of a whole value, or else a test of each part that is served as it was written."""
        return list(self._parts(place, self._as_served(value)))

    def of_length(self, place: Place, length: int) -> list[Object]:
        """Return operations that fail unless a list has this length. JSON patches have no test for that."""
        end = place.at_index(length)
        mark = place.at_index("-").operation("add", _END_MARK)
        return [mark, end.operation("test", _END_MARK), {"op": "remove", "path": end.pointer}]

    def hides_identity(self, place: Place, item: Object) -> bool:
        """Return whether another item could pass all tests of this one, as a KEDA trigger with another query does."""
        return "name" not in item and self._rule(place) is not Keep.WHOLE

    def _parts(self, place: Place, value: Any) -> Iterator[Object]:
        if self._is_exact(place, value):
            yield place.operation("test", value)
        elif isinstance(value, dict):
            for key, inner in value.items():
                yield from self._parts(place.at_key(key), inner)
        elif isinstance(value, list) and self._keeps_length(place):
            yield from self.of_length(place, len(value))
            for index, item in enumerate(value):
                yield from self._parts(place.at_index(index), item)

    def _is_exact(self, place: Place, value: Any) -> bool:
        """Return whether a snapshot holds all of a value, and the API server serves it unchanged."""
        key, rule = place.keys[-1], self._rule(place)
        if isinstance(value, dict | list):
            if rule is not Keep.WHOLE or not _GET_DEFAULTS.isdisjoint(place.keys):
                return False
            if isinstance(value, list):
                return all(self._is_exact(place, item) for item in value)
            return all(self._is_exact(place.at_key(name), inner) for name, inner in value.items())
        if callable(rule):
            return key not in _WITHOUT_CREDENTIALS and is_kept_by(rule, key, value)
        is_quantity = place.keys[-2:] == ("target", "value") or not _OF_QUANTITIES.isdisjoint(place.keys)
        may_be_omitted = value in (0, False) and key != "tolerationSeconds" and not self._is_custom
        return rule is Keep.WHOLE and not is_quantity and not may_be_omitted

    def _keeps_length(self, place: Place) -> bool:
        """Return whether a snapshot has each item of a list. It has one word in place of a probe's command."""
        rule = self._rule(place)
        return rule is Keep.WHOLE or isinstance(rule, dict)

    def _rule(self, place: Place) -> Rule:
        return Keep.WHOLE if self._kept is None else rule_at(self._kept, place.keys)

    def _as_served(self, value: Any) -> Any:
        """Return a value without the empty fields that the API server drops."""
        if isinstance(value, list):
            return [self._as_served(item) for item in value]
        if not isinstance(value, dict):
            return value
        dropped: tuple[object, ...] = (None,) if self._is_custom else (None, "", [])
        return {key: self._as_served(inner) for key, inner in value.items() if inner not in dropped}
