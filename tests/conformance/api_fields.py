"""Writes the table of the API's fields that objects of a Simulation are checked with, from the pinned client's models.

    python tests/conformance/api_fields.py  # writes cosim/loading/validation/api_fields.json

`make crds` does it. A line is a type: its fields, each with its type, or that of what is in a list of it; "" for texts,
numbers, and mappings. The client is generated from the definitions of the Kubernetes release whose
number it has (37.x: v1.37).
"""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path
from typing import Any, Final

from kubernetes import client

TABLE: Final = Path(__file__).parents[2] / "autoscaling/stowplan_autoscaling/cosim/loading/validation/api_fields.json"
ROOTS: Final = (
    "V1CronJob",
    "V1DaemonSet",
    "V1Deployment",
    "V1HorizontalPodAutoscaler",
    "V1Job",
    "V1LimitRange",
    "V1PersistentVolume",
    "V1PersistentVolumeClaim",
    "V1Pod",
    "V1PodDisruptionBudget",
    "V1PriorityClass",
    "V1ReplicaSet",
    "V1ResourceQuota",
    "V1Service",
    "V1StatefulSet",
    "V1StorageClass",
    "V2HorizontalPodAutoscaler",
)

_LIST: Final = re.compile(r"List\[(.*)\]")

_LEAVES: Final = frozenset({"V1FieldsV1"})
"""Of these the API takes any content."""

_STATUS: Final = "status"
"""Is the cluster's: whatever stands there is not looked at."""


def table() -> dict[str, dict[str, str]]:
    """By type, by field in JSON: the type of what is in it."""
    found: dict[str, dict[str, str]] = {}
    waiting = list(ROOTS)
    while waiting:
        name = waiting.pop()
        if name in found:
            continue
        model: Any = getattr(client, name)
        fields = {model.attribute_map[field]: _inner(kind) for field, kind in model.openapi_types.items()}
        if name in ROOTS:
            fields[_STATUS] = ""
        found[name] = fields
        waiting += [kind for kind in fields.values() if kind]
    return found


def _inner(kind: str) -> str:
    while (found := _LIST.fullmatch(kind)) is not None:
        kind = found[1]
    is_model = hasattr(getattr(client, kind, None), "attribute_map")
    return kind if is_model and kind not in _LEAVES else ""


def text() -> str:
    """The file: a line per type."""
    lines = (f"  {json.dumps(name)}: {json.dumps(fields, sort_keys=True)}" for name, fields in sorted(table().items()))
    return "{\n" + ",\n".join(lines) + "\n}\n"


if __name__ == "__main__":
    TABLE.write_text(text(), encoding="utf-8")
    print(TABLE, file=sys.stderr)
