"""Say which days a run saw, where a changed schedule differs between the days of the week."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.workloads.schedules import schedules_of
from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import CronSchedule, load_zone, parse_schedule

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.diff.effects import Changes

_DAYS: Final = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
_WEEK: Final = 7 * 24 * 3600 * SECOND


def days_seen(change: Changes, loaded: LoadedSimulation) -> Iterator[str]:
    """Yield the assumption that the whole week is like the run, if a changed workload has a weekly schedule."""
    spec, changed = loaded.spec, set(change.workloads)
    if spec.duration >= _WEEK or not loaded.has_prices:
        return
    manifests = [*loaded.written, *(record.was for record in change.records if record.was)]
    for manifest in manifests:
        if workload_of(manifest) in changed and any(_is_weekly(*schedule) for schedule in schedules_of(manifest.value)):
            yield (
                f"The month is priced from {_moment(spec.start)} to {_moment(spec.start + spec.duration)} UTC, not "
                f"from a whole week, although the schedule of {manifest.described} depends on the weekday."
            )
            return


def _is_weekly(text: str, zone: str) -> bool:
    try:
        schedule = parse_schedule(text, load_zone(zone))
    except ScheduleError:
        return False
    return isinstance(schedule, CronSchedule) and len(schedule.weekdays) < len(_DAYS)


def _moment(time: int) -> str:
    moment = datetime.fromtimestamp(time // SECOND, UTC)
    return f"{_DAYS[moment.weekday()]} {moment:%H:%M}"
