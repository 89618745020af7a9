"""This module rewrites the Simulation that is tuned, so that it can be stored in the results directory."""

from __future__ import annotations

import glob
import os
from pathlib import Path
from typing import Any, Final

from stowplan_autoscaling.inputs.decode import without_nulls

from .changes import candidate_of

_SERIES: Final = ("csv", "file")
_PATHS: Final = (
    ("cluster", "files"),
    ("cluster", "snapshot"),
    ("workloads", "files"),
    ("instanceTypesFile",),
    ("schedulerProfiles", "file"),
    ("prices", "file"),
    ("recording", "file"),
    ("timeline", "file"),
    ("demand", "series", *_SERIES),
    ("demand", "trace", "file"),
    ("demand", "usage", "memorySeries", *_SERIES),
    ("demand", "usage", "worstPod", "containers", "memorySeries", *_SERIES),
    ("demand", "usage", "metrics", "series", *_SERIES),
)
"""These fields of the spec name files. The paths leave out list indexes."""


def relocated(document: dict[str, Any], source: str, root: str) -> dict[str, Any]:
    """Return the Simulation of `source` with its paths relative to `root`, and `current` as its only candidate."""
    way = os.path.relpath(Path(source).parent.resolve(), Path(root).resolve())
    spec = {name: part for name, part in document["spec"].items() if name != "baseline"}
    spec = without_nulls(spec) | {"candidates": [candidate_of(())]}
    for path in _PATHS if way != "." else ():
        spec = _moved(spec, path, way)
    return {**document, "spec": spec}


def _moved(value: Any, path: tuple[str, ...], way: str) -> Any:
    if isinstance(value, list):
        return [_moved(each, path, way) for each in value]
    if not path:
        is_pattern = any(char in value for char in "*?[")
        return str(Path(glob.escape(way) if is_pattern else way, value)) if value else value
    return {**value, path[0]: _moved(value[path[0]], path[1:], way)} if path[0] in value else value
