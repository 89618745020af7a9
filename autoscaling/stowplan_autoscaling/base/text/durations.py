"""The format of durations in answers, findings and tables."""

from __future__ import annotations

from typing import Final

_MINUTE: Final = 60
_HOUR: Final = 3600


def seconds(value: float) -> str:
    """Format a duration with at most one decimal: "250 ms", "90 s", "2.5 min", "24 h"."""
    size = abs(value)
    if 0 < size < 1:
        return f"{value * 1000:z,.0f} ms"
    if size < 2 * _MINUTE:
        number, unit = value, "s"
    elif size < 2 * _HOUR:
        number, unit = value / _MINUTE, "min"
    else:
        number, unit = value / _HOUR, "h"
    digits = f"{number:z,.1f}".removesuffix(".0")
    return f"{digits} {unit}"


def clock(value: float) -> str:
    """Return a moment of the run in hours, minutes and seconds: "06:12:00"."""
    whole = int(value)
    return f"{whole // 3600:02d}:{whole // 60 % 60:02d}:{whole % 60:02d}"
