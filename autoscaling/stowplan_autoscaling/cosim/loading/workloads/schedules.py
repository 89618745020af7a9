"""Reads the schedules of objects: of a CronJob, of KEDA's cron triggers and of a NodePool's disruption budgets."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import load_zone, parse_schedule


def schedules_of(value: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield each cron expression with its time zone."""
    spec = at(value, "spec")
    for each in (spec, *entries(at(spec, "disruption"), "budgets")):
        if each.get("schedule"):
            yield str(each["schedule"]), str(each.get("timeZone") or "")
    for trigger in entries(spec, "triggers"):
        if trigger.get("type") == "cron":
            settings = at(trigger, "metadata")
            yield from ((str(settings.get(name)), str(settings.get("timezone") or "")) for name in ("start", "end"))


def idle_schedules(value: Mapping[str, Any], start: int, end: int) -> list[str]:
    """Return the cron expressions that are not due between two times, in nanoseconds."""
    idle = []
    for text, zone in schedules_of(value):
        try:
            due = parse_schedule(text, load_zone(zone)).next(start - 1)
        except ScheduleError:
            # The object is refused, or frozen.
            continue
        if due is not None and due > end:
            idle.append(text)
    return idle
