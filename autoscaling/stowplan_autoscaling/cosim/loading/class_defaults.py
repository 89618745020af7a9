"""The defaults that the API server gives a node class. A manifest that leaves one out replaces no node."""

from __future__ import annotations

from typing import Any, Final

from stowplan_autoscaling.inputs.ecosystem.clouds import node_classes
from stowplan_autoscaling.inputs.leaves import Object
from stowplan_autoscaling.inputs.shapes import WITHHELD, checksum

from .owners import at

_DEFAULTS: Final = {kind.name: kind.defaults for kind, _ in node_classes()}
_COMPLETED_ONLY: Final = {kind.name: kind.completed_only for kind, _ in node_classes()}


def with_completed_fields(value: Object) -> Object:
    """Return an object whose partly given fields have the server's defaults for the rest, if it is a node class."""
    spec = at(value, "spec")
    completed: dict[str, Any] = {
        name: {**default, **spec[name]}
        for name, default in _DEFAULTS.get(str(value.get("kind")), {}).items()
        if isinstance(default, dict) and isinstance(spec.get(name), dict)
    }
    return {**value, "spec": spec | completed} if completed else value


def without_defaults(value: Object | None) -> Object | None:
    """Return a node class without the fields and checksums that only state a default, and any other object as it is."""
    if value is None or not (defaults := _DEFAULTS.get(str(value.get("kind")))):
        return value
    spec, checksums = dict(at(with_completed_fields(value), "spec")), dict(at(value, WITHHELD))
    for name, default in defaults.items():
        if name in _COMPLETED_ONLY[value["kind"]]:
            continue
        if spec.get(name) == default:
            del spec[name]
        if checksums.get(f"spec.{name}") == checksum([default]):
            del checksums[f"spec.{name}"]
    return {**value, "spec": spec, WITHHELD: checksums}
