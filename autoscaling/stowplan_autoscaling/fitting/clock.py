"""This module chooses when a run without history begins, and how long it lasts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from stowplan_autoscaling.inputs.config_maps import SNAPSHOT, TAKEN_AT
from stowplan_autoscaling.loading.owners import at, entries
from stowplan_autoscaling.loading.schedules import schedules_of
from stowplan_scheduler.timestamps import parse_time

from .output import duration, timestamp
from .snapshot import Object, key_of

PRESENT_LOAD_SECONDS: Final = 3600
"""A run without history has constant load and lasts this long, unless the change involves a schedule."""
_DAY: Final = 86_400


def clock_spec(objects: Sequence[Object], changed: Sequence[Object]) -> dict[str, str]:
    """Return spec.duration, and spec.start if the snapshot shows when it was taken."""
    keys = {key_of(each) for each in changed}
    names = {(key.namespace, key.name) for key in keys}
    involved = (
        each
        for each in objects
        if key_of(each) in keys or (key_of(each).namespace, at(each, "spec", "scaleTargetRef").get("name")) in names
    )
    has_schedule = any(any(schedules_of(each)) for each in (*changed, *involved))
    spec = {"duration": duration(_DAY if has_schedule else PRESENT_LOAD_SECONDS)}
    taken = taken_at(objects)
    return spec | ({"start": timestamp(taken // 10**9)} if taken else {})


def taken_at(objects: Sequence[Object]) -> int:
    """Return when a snapshot was taken, in Unix nanoseconds, or 0 if nothing shows that."""
    noted = (at(each, "data").get(TAKEN_AT) for each in objects if at(each, "metadata").get("name") == SNAPSHOT)
    return max(_times(noted), default=0) or max(_times(_timestamps(objects)), default=0)


def is_dated(objects: Sequence[Object]) -> bool:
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
