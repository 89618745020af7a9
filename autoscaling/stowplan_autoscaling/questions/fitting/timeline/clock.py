"""This module chooses when a run without history begins, and how long it lasts."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.dumps.taken_at import taken_at
from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.cosim.loading.queries.cron_triggers import (
    HOUR,
    WEEK,
    WEEKLY_PERIODS,
    busiest_time,
    cron_scalers,
    period_of,
)
from stowplan_autoscaling.cosim.loading.workloads.schedules import schedules_of
from stowplan_autoscaling.questions.fitting.output import duration, timestamp
from stowplan_autoscaling.questions.fitting.snapshot import Object, key_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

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


def cron_clock_spec(loaded: LoadedSimulation, changed: Sequence[Object]) -> dict[str, Any]:
    """Return the fields for manifests with cron triggers: one period, up to a week, that begins at its busiest time."""
    scalers = list(cron_scalers(loaded.objects))
    values = [cron.scaler.value for cron in scalers]
    values += [value for value in changed if value["kind"] == "ScaledObject" and any(schedules_of(value))]
    if not values:
        return {}
    period = min(max(map(period_of, values)), WEEK)
    start = busiest_time(scalers, loaded.spec.start, loaded.spec.start + period)
    spec: dict[str, Any] = {"start": timestamp(start // SECOND)}
    if period > HOUR:
        spec |= {"duration": duration(period // SECOND), "sampling": {"period": "1m", "fullPeriod": "5m"}}
    if period == WEEK:
        # At ten minutes, a single sample would make a starting pod count as stuck.
        spec["sampling"] = {"period": "9m", "fullPeriod": "3h"}
        for path, value in WEEKLY_PERIODS.items():
            spec = put(spec, path, value)
    return spec
