"""Reads the file of spec.recording: replicas, nodes and cost of the real cluster over time."""

from __future__ import annotations

import csv
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.formats.encoding import text_of
from stowplan_autoscaling.inputs.spec.recording import RecordingSpec

SECONDS: Final = "seconds"
NODES: Final = "nodes"
COST: Final = "cost"
BACKLOG: Final = "backlog of "
"""A column with this before a workload's name has the messages in its queues."""
POOL_NODES: Final = "nodes of "
"""A column with this before a pool's name has its nodes."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Recorded:
    """Each value holds from its time until the next. `columns`: nodes, cost and workloads, by their heading."""

    seconds: NDArray[np.float64]
    columns: Mapping[str, NDArray[np.float64]]
    backlogs: Mapping[str, NDArray[np.float64]] = field(default_factory=dict)
    pools: Mapping[str, NDArray[np.float64]] = field(default_factory=dict)


def recorded_of(spec: RecordingSpec | None, files: Files) -> Recorded | None:
    """What the file holds; None without a recording. Raises FieldError."""
    if spec is None or not spec.file:
        return None
    path = files.path(spec.file)
    try:
        return _parsed(text_of(files.read(path)[0], path))
    except InputError as error:
        raise FieldError("spec.recording.file", str(error)) from None
    except (ValueError, csv.Error) as error:
        raise FieldError("spec.recording.file", f"{path}: {error}") from None


@lru_cache(maxsize=1)
def _parsed(text: str) -> Recorded:
    """Return the table of a recording. All candidates of a question share it, so it is read-only."""
    lines = [(number, cells) for number, cells in enumerate(csv.reader(text.splitlines()), 1) if cells]
    names = lines[0][1] if lines else []
    if names[:1] != [SECONDS] or len(lines) < 3:
        raise ValueError(f"must have a header that begins with {SECONDS}, and at least two rows")
    for index, name in enumerate(names[1:], 1):
        is_known = name in {NODES, COST} or name.startswith(POOL_NODES) or (" " in name and "/" in name)
        if name in names[:index] or not is_known:
            raise ValueError(f"column {shown(name)}: must be unique, and nodes, cost or as in Deployment shop/web")
    table = np.array([_row(number, cells, len(names)) for number, cells in lines[1:]])
    if table[0, 0] != 0 or (np.diff(table[:, 0]) <= 0).any():
        raise ValueError(f"{SECONDS} must begin with 0 and ascend")
    table.flags.writeable = False
    columns = {name: table[:, at] for at, name in enumerate(names) if at}
    backlogs = {name.removeprefix(BACKLOG): columns.pop(name) for name in names if name.startswith(BACKLOG)}
    pools = {name.removeprefix(POOL_NODES): columns.pop(name) for name in names if name.startswith(POOL_NODES)}
    return Recorded(seconds=table[:, 0], columns=columns, backlogs=backlogs, pools=pools)


def _row(number: int, cells: list[str], width: int) -> NDArray[np.float64]:
    try:
        row = np.array(cells, dtype=np.float64)
    except ValueError:
        row = np.zeros(0)
    if len(row) != width or not np.isfinite(row).all() or (row < 0).any():
        raise ValueError(f"line {number}: must have {width} numbers, none of them negative")
    return row
