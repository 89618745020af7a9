"""The cron trigger: a number of replicas between two schedules. Follows pkg/scalers/cron_scaler.go of KEDA 2.21."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from stowplan_autoscaling.inputs.collect import MAX_PODS
from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import Schedule, load_zone, parse_schedule
from stowplan_autoscaling.inputs.errors import FieldError, shown

_NEVER: Final = 2**63 - 1
_IN_NAMES: Final = str.maketrans({" ": "", "*": "x", "/": "Sl", "?": "Qm", ",": "Cm"})


@dataclass(frozen=True, slots=True)
class Window:
    """When a cron trigger is active, and what it asks for then."""

    start: Schedule
    end: Schedule
    replicas: int

    def value(self, now: int) -> int:
        """The replicas while the next end is not after the next start, else 0."""
        start, end = self.start.next(now), self.end.next(now)
        # A schedule that never fires is Go's zero time, which is before all others.
        return self.replicas if start is not None and (end is None or end <= start) else 0

    def next_change(self, now: int) -> int:
        """Return the first time after `now` at which the value may change."""
        return min(self.start.next(now) or _NEVER, self.end.next(now) or _NEVER)


def label_of(metadata: Mapping[str, str]) -> str:
    """What the scaler calls its metric."""
    return (
        f"cron-{metadata['timezone']}-{metadata['start'].translate(_IN_NAMES)}-{metadata['end'].translate(_IN_NAMES)}"
    )


def window_of(metadata: Mapping[str, str], path: str) -> Window:
    """`path`: of the metadata, which has all four fields. Raises FieldError."""
    try:
        zone = load_zone(metadata["timezone"])
    except ScheduleError:
        message = f"{shown(metadata['timezone'])}: must be a time zone such as Europe/Berlin"
        raise FieldError(f"{path}.timezone", message) from None
    schedules = []
    for name in ("start", "end"):
        if metadata[name].startswith("@"):
            raise FieldError(f"{path}.{name}", f"{shown(metadata[name])}: must have five fields, as in 0 6 * * *")
        try:
            schedules.append(parse_schedule(metadata[name], zone))
        except ScheduleError as error:
            raise FieldError(f"{path}.{name}", f"{shown(metadata[name])}: {error}") from None
    if metadata["start"] == metadata["end"]:
        raise FieldError(f"{path}.end", "must differ from start")
    text = metadata["desiredReplicas"]
    if not (text.isdecimal() and len(text) < 10 and 0 < int(text) <= MAX_PODS):
        raise FieldError(f"{path}.desiredReplicas", f"{shown(text)}: must be an integer from 1 to {MAX_PODS:,}")
    return Window(schedules[0], schedules[1], int(text))
