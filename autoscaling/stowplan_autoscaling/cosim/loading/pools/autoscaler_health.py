"""Read what the Cluster Autoscaler's status says about the autoscaler itself (YAML since 1.30, and text before)."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml

_GO_TIME: Final = re.compile(r"(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)[.\d]* ?([+-]\d\d:?\d\d)?")
"""Go prints a time as in "2026-03-02 12:00:00.5 +0000 UTC"."""
_OLD_HEADING: Final = "Cluster-autoscaler status at "
_OLD_HALT: Final = re.compile(r"Cluster-wide:\s+Health: +Unhealthy")


class AutoscalerHealth(NamedTuple):
    """When the status was written, as a Unix time, and whether too many nodes are unready for any scaling."""

    written_at: float | None = None
    is_halted: bool = False

    def as_status(self) -> dict[str, Any]:
        """Return the keys of a status that say this."""
        status: dict[str, Any] = {}
        if self.written_at is not None:
            status["time"] = datetime.fromtimestamp(self.written_at, UTC).isoformat()
        if self.is_halted:
            status["clusterWide"] = {"health": {"status": "Unhealthy"}}
        return status


def health_of(status: str) -> AutoscalerHealth:
    """Return the health in the text of the status ConfigMap. What the text does not say is healthy."""
    if status.startswith(_OLD_HEADING):
        return AutoscalerHealth(_seconds(status.removeprefix(_OLD_HEADING)), _OLD_HALT.search(status) is not None)
    try:
        value = at(next((document.value for document in read_yaml(status.encode(errors="replace"), "")), None))
    except InputError:
        return AutoscalerHealth()
    is_halted = at(value, "clusterWide", "health").get("status") == "Unhealthy"
    return AutoscalerHealth(_seconds(str(value.get("time"))), is_halted)


def _seconds(text: str) -> float | None:
    found = _GO_TIME.match(text)
    if found is None:
        return None
    try:
        moment = datetime.fromisoformat(f"{found[1]}T{found[2]}{found[3] or 'Z'}")
    except ValueError:
        return None
    # Go prints the year 1 for a time that was never set.
    return moment.timestamp() if 2000 < moment.year < 9999 else None
