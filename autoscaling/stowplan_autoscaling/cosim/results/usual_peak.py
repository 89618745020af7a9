"""Define what an answer records about the two weeks before its window."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Final, Literal

from .report import ReportPart

_WEEKDAYS: Final = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")


class ReplayedPeak(ReportPart, frozen=True, kw_only=True):
    """Two hours around the Unix time `at`. Without a `workload`, the whole cluster had the load of those hours."""

    at: int
    workload: str = ""
    is_usual: bool = True
    """It is false for a peak that came once, or before a scale-out."""


NoPeakReason = Literal["left-out", "no-prometheus", "query-failed"]
"""Why the two weeks are missing. A recording that was made without them has left them out."""


class PeakCoverage(ReportPart, frozen=True, kw_only=True):
    """What the check at the usual peak had to go on for one candidate."""

    not_run: NoPeakReason | None = None
    """Why the days before the window were not read."""
    hours: int = 0
    """How many hours of the last two weeks have data, from the first sample of the newest workload that is cut."""
    replayed: tuple[ReplayedPeak, ...] = ()
    """If the check ran and this is empty, no usual peak has a load that a run can be given and the window lacks."""
    has_harm: bool = False
    most_replicas: dict[str, int] = {}
    """The highest recorded replicas of each workload whose lower maximum they never passed, in a week or more."""


def history_length(hours: int) -> str:
    """Return a length such as "26 hours" or "10 days"."""
    if hours >= 48:
        return f"{hours // 24} days"
    return "1 hour" if hours == 1 else f"{hours} hours"


class UsualPeak(ReportPart, frozen=True, kw_only=True):
    """The window, and the peaks at which harm was judged too. Times are Unix seconds."""

    window_start: int
    window_end: int
    is_checked: bool = False
    """Whether the peaks were looked for. If none is `replayed` then, the window has all that a run can be given."""
    replayed: tuple[ReplayedPeak, ...] = ()
    candidates: tuple[str, ...] = ()
    """The candidates whose change took effect at a peak, or only lowers maxima that the replicas never passed."""
    cores: tuple[float | None, ...] = ()
    """The highest CPU in each hour of the two weeks: of the changed `workloads`, or else of all."""
    workloads: tuple[str, ...] = ()
    week_monthly: float | None = None
    """The monthly rate of the nodes of the last seven days, if it is over 10% from that of the window."""


def day_and_time(seconds: int) -> str:
    """Return a Unix time as in "Friday 2026-01-16 at 12:40 UTC", in any locale."""
    return f"{weekday_and_date(seconds)} at {datetime.fromtimestamp(seconds, UTC):%H:%M} UTC"


def weekday_and_date(seconds: int) -> str:
    """Return the day of a Unix time in UTC, as in "Friday 2026-01-16"."""
    moment = datetime.fromtimestamp(seconds, UTC)
    return f"{_WEEKDAYS[moment.weekday()]} {moment:%Y-%m-%d}"
