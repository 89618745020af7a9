"""What a pod of each workload uses. A fit of only some namespaces stores this for the others, which get no load."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

POD_USAGE_FILE: Final = "data/pod-usage.json"
BUSY: Final = 0.95
"""CPU counts with this quantile, since the bursts of neighbours rarely coincide. Memory counts with its peak."""


def read_pod_usage(source: str) -> dict[str, tuple[float, float]]:
    """Return the cores and bytes that are stored beside a Simulation file, by workload."""
    path = Path(source).parent / POD_USAGE_FILE
    return msgspec.json.decode(path.read_bytes(), type=dict[str, tuple[float, float]]) if path.is_file() else {}
