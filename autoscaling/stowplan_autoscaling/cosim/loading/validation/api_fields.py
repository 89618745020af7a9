"""The fields that the API has, at any depth: what else stands in an object, `kubectl apply` refuses.

The table beside this module is written by tests/conformance/api_fields.py (`make crds`) from the models of the client
for Kubernetes v1.37.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any, Final

from stowplan_autoscaling.inputs.decode import field_path
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_autoscaling.inputs.spec.errors import near

_TABLE: Final = Path(__file__).with_name("api_fields.json")
_OLDER: Final = {("HorizontalPodAutoscaler", "autoscaling/v1"): "V1HorizontalPodAutoscaler"}
"""Kinds that are also read in a version of before."""


def check_fields(kind: str, value: Mapping[str, Any]) -> None:
    """Raises FieldError for a field that the API does not have. Kinds that are not in the table are not looked at."""
    for error in unknown_fields(kind, value):
        raise error


def unknown_fields(kind: str, value: Mapping[str, Any]) -> Iterator[FieldError]:
    """Yield an error for each field that the API does not have."""
    types = _types()
    name = _OLDER.get((kind, str(value.get("apiVersion"))))
    if name is None:
        name = next((f"{version}{kind}" for version in ("V2", "V1") if f"{version}{kind}" in types), None)
    if name is not None:
        yield from _check(types, name, {field: inner for field, inner in value.items() if field != WITHHELD}, "")


def _check(types: Mapping[str, Mapping[str, str]], name: str, value: Any, path: str) -> Iterator[FieldError]:
    """What is of another form than its type is reported by another check."""
    if isinstance(value, list):
        for index, entry in enumerate(value):
            yield from _check(types, name, entry, field_path(path, index))
    elif isinstance(value, dict):
        known = types[name]
        for field, inner in value.items():
            here = field_path(path, str(field))
            if field not in known:
                yield FieldError(here, f"unknown field{near(str(field), list(known))}")
            elif known[field]:
                yield from _check(types, known[field], inner, here)


@cache
def _types() -> Mapping[str, Mapping[str, str]]:
    """By type, by field: the type of what is in it, in lists, too; "" for what has no fields."""
    found: dict[str, dict[str, str]] = json.loads(_TABLE.read_bytes())
    return found
