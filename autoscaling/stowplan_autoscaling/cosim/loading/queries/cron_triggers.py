"""Find the period and the busiest time of KEDA's cron triggers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.loading.dumps.fields import Object
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import scaled_object_of
from stowplan_autoscaling.cosim.loading.workloads.schedules import schedules_of
from stowplan_autoscaling.demand.keda.cron import Window
from stowplan_autoscaling.demand.keda.triggers import ExternalTrigger
from stowplan_autoscaling.demand.keda.validation import check_scaled_object

HOUR: Final = 60 * MINUTE
DAY: Final = 24 * HOUR
WEEK: Final = 7 * DAY
WEEKLY_PERIODS: Final = {("controllers", "hpa", "syncPeriod"): "2m", ("metrics", "server", "resolution"): "1m"}
"""The fields of the run that prices a week. At their usual 15 seconds, it would take minutes."""
_YEAR: Final = 365 * DAY
_FIELD_PERIODS: Final = (HOUR, DAY, _YEAR, _YEAR, WEEK)
"""The time within which a schedule repeats if it restricts the minute, hour, day, month or weekday."""


class CronScaler(NamedTuple):
    """A ScaledObject with its cron triggers."""

    scaler: Manifest
    windows: Sequence[Window]

    def replicas(self, now: int) -> int:
        """Return the replicas that the triggers ask for."""
        return max(window.value(now) for window in self.windows)


def cron_scalers(objects: Sequence[Manifest]) -> Iterator[CronScaler]:
    """Yield each ScaledObject among checked objects that has a cron trigger and is not paused."""
    for scaler in objects:
        if scaler.kind == "ScaledObject" and not (scaled := scaled_object_of(scaler)).is_paused:
            triggers = [trigger for trigger in check_scaled_object(scaled) if isinstance(trigger, ExternalTrigger)]
            if windows := [trigger.window for trigger in triggers if trigger.window]:
                yield CronScaler(scaler, windows)


def period_of(scaler: Object) -> int:
    """Return the time within which all schedules of a ScaledObject repeat, and at least an hour."""
    periods = [HOUR]
    for text, _ in schedules_of(scaler):
        fields = zip(text.split(), _FIELD_PERIODS, strict=False)
        periods += [period for field, period in fields if field not in {"*", "?"}]
    return max(periods)


def busiest_time(scalers: Sequence[CronScaler], start: int, end: int) -> int:
    """Return a time at which the triggers ask for the most replicas, and have done so for up to half an hour."""
    edges = {start, end}
    for window in (window for scaler in scalers for window in scaler.windows):
        for schedule in (window.start, window.end):
            due = schedule.next(start)
            while due is not None and due < end:
                edges.add(due)
                due = schedule.next(due)
    begin, until = max(pairwise(sorted(edges)), key=lambda span: sum(scaler.replicas(span[0]) for scaler in scalers))
    return begin + min(until - begin, HOUR) // 2
