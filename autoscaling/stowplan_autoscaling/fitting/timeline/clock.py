"""This module chooses when a run without history begins, and how long it lasts."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.fitting.output import duration, timestamp
from stowplan_autoscaling.fitting.snapshot import Object, key_of
from stowplan_autoscaling.loading.dumps.taken_at import taken_at
from stowplan_autoscaling.loading.owners import at
from stowplan_autoscaling.loading.workloads.schedules import schedules_of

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
