"""Find when a snapshot or a kubectl dump was taken."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.inputs.config_maps import SNAPSHOT, TAKEN_AT
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.timestamps import parse_time

from .fields import Object


def snapshot_seconds(objects: Sequence[Object]) -> float | None:
    """Return the Unix time of a snapshot, or None if it shows only when its objects last changed."""
    return taken_at(objects) / NANOS if _is_dated(objects) else None


def taken_at(objects: Sequence[Object]) -> int:
    """Return when a snapshot was taken, in Unix nanoseconds, or 0 if nothing shows that."""
    noted = (at(each, "data").get(TAKEN_AT) for each in objects if at(each, "metadata").get("name") == SNAPSHOT)
    return max(_times(noted), default=0) or max(_times(_timestamps(objects)), default=0)


def _is_dated(objects: Sequence[Object]) -> bool:
    """Return whether `taken_at` is the snapshot's time, rather than that of the last change of an object."""
    for value in objects:
        if at(value, "metadata").get("name") == SNAPSHOT and at(value, "data").get(TAKEN_AT):
            return True
        if any(condition.get("lastHeartbeatTime") for condition in entries(at(value, "status"), "conditions")):
            return True
    return False


def _timestamps(objects: Sequence[Object]) -> Iterator[object]:
    """Yield the objects' timestamps, which date a kubectl dump. Kubelets report at least every five minutes."""
    for each in objects:
        yield at(each, "metadata").get("creationTimestamp")
        for condition in entries(at(each, "status"), "conditions"):
            yield from (condition.get(name) for name in ("lastHeartbeatTime", "lastTransitionTime"))


def _times(texts: Iterator[object]) -> Iterator[int]:
    for text in {str(each) for each in texts if each}:
        with suppress(ValueError):
            yield parse_time(text)
