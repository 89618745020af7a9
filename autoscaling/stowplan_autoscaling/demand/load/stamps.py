"""Timestamps in demand files. Times are integers of nanoseconds, so that differences are exact; no zone means UTC."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta, timezone
from decimal import Decimal
from typing import Final

from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.formats.amounts import period_hours
from stowplan_autoscaling.inputs.formats.table import Table, column_key

NANO: Final = 10**9
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_LATEST: Final = 10**11
"""Larger numbers are milli-, micro- or nanoseconds: as seconds they would be beyond the year 5000."""
_DATES_FROM: Final = 10**8 * NANO
"""Earlier times (before 1973) are counted from the start of a recording."""
_SERIAL_DAYS: Final = range(36_526 * NANO, 73_051 * NANO)
"""The years 2000 to 2099 as a spreadsheet counts them, in days since 1899-12-30; 1970 began on day 25,569."""

_MONTHS: Final = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_NUMBER: Final = re.compile(r"[0-9]{1,20}(?:[.,][0-9]{1,18})?(?:[eE]\+?[01]?[0-9])?")
_CLOCK: Final = (
    r"(?P<hour>\d{1,2}):(?P<minute>\d\d)(?::(?P<second>\d\d)(?:[.,:](?P<fraction>\d{1,9}))?)?(?:\s?(?P<half>[AP])M)?"
    r"\s?(?:Z|UTC|GMT)?(?P<zone>[+-]\d\d(?::?\d\d)?)?(?: UTC)?"
)
_DATES: Final = (
    r"(?P<year>\d{4})[-./](?P<month>\d{1,2})[-./](?P<day>\d{1,2})",
    r"(?P<day>\d{1,2})\.(?P<month>\d{1,2})\.(?P<year>\d{4}|\d\d)",
    r"(?P<first>\d{1,2})[-/](?P<other>\d{1,2})[-/](?P<year>\d{4}|\d\d)",
    r"(?P<day>\d{1,2})[- ](?P<month>[a-z]{3,9})[- ](?P<year>\d{4}|\d\d)",
    r"(?P<month>[a-z]{3,9}) (?P<day>\d{1,2}),? (?P<year>\d{4})",
)
_STAMPS: Final = (
    *(re.compile(rf"{date}(?:(?:[-T ]|, | @ ){_CLOCK})?", re.IGNORECASE) for date in _DATES),
    re.compile(_CLOCK, re.IGNORECASE),
)
_RULE: Final = 'must be a time such as 2026-01-31T08:00:00Z, "2026-01-31 08:00:00", or a number of seconds'


def stamp_of(text: str) -> dict[str, str] | None:
    """The parts of a date, a time of day, or both; None for numbers and other text."""
    found = next(filter(None, (pattern.fullmatch(text) for pattern in _STAMPS)), None)
    return None if found is None else found.groupdict("")


def is_time(text: str) -> bool:
    """Whether a cell looks like a time."""
    return bool(_NUMBER.fullmatch(text) or stamp_of(text))


def parse_time(text: str, *, day_first: bool = False) -> int:
    """A timestamp in nanoseconds. `day_first`: how to read 01/02/2026. Raises ValueError."""
    text = text.strip()
    if _NUMBER.fullmatch(text):
        nanos = int(text) * NANO if text.isdigit() else int(Decimal(text.replace(",", ".")) * NANO)
        while nanos // NANO > _LATEST:
            nanos //= 1000
        return nanos
    parts = stamp_of(text)
    if parts is None:
        raise ValueError(f"{shown(text)}: {_RULE}")
    if "first" in parts:
        parts["day" if day_first else "month"], parts["month" if day_first else "day"] = parts["first"], parts["other"]
    try:
        whole = (_moment(parts) - _EPOCH) // timedelta(seconds=1)
    except ValueError as error:
        raise ValueError(f"{shown(text)}: {error}") from None
    return whole * NANO + int(parts["fraction"].ljust(9, "0"))


def _moment(parts: dict[str, str]) -> datetime:
    hour, minute, second = (int(parts[name] or 0) for name in ("hour", "minute", "second"))
    if parts["half"]:
        hour = hour % 12 + 12 * (parts["half"].upper() == "P")
    if "year" not in parts:  # time elapsed
        return _EPOCH + timedelta(hours=hour, minutes=minute, seconds=second)
    name, zone = parts["month"][:3].lower(), parts["zone"].replace(":", "").ljust(5, "0")
    month = int(name) if name.isdigit() else _MONTHS.index(name) + 1 if name in _MONTHS else 0
    offset = timedelta(hours=int(zone[1:3]), minutes=int(zone[3:])) * (-1 if zone[0] == "-" else 1)
    year = int(parts["year"]) + 2000 * (len(parts["year"]) == 2)
    return datetime(year, month, int(parts["day"]), hour, minute, second, tzinfo=timezone(offset))


def times_of(table: Table, columns: Sequence[int]) -> list[int]:
    """The time of each row, from one column or from those of the date and the time. Raises InputError."""
    texts = [" ".join(row.cells[column] for column in columns) for row in table.rows]
    column, first = columns[-1], stamp_of(texts[0])
    if first is None:
        return _counted(table, column, texts, _parsed(table, column, texts))
    if "first" not in first:
        return _parsed(table, column, texts)
    readings = {}
    for order in ("month", "day"):
        with suppress(InputError):
            readings[order] = _parsed(table, column, texts, day_first=order == "day")
    if not readings:
        return _parsed(table, column, texts, day_first=int(first["first"]) > 12)
    spans = {order: max(times) - min(times) for order, times in readings.items()}
    order = min(spans, key=spans.__getitem__)
    if len(set(spans.values())) > 1:
        table.notes.append(
            f"{table.source}: dates such as {shown(texts[0])} were read with the {order} first, which makes them "
            "follow each other; write them as YYYY-MM-DD if that is wrong"
        )
    return readings[order]


def _parsed(table: Table, column: int, texts: Sequence[str], *, day_first: bool = False) -> list[int]:
    known: dict[str, int] = {}
    for row, text in zip(table.rows, texts, strict=True):
        if text not in known:
            try:
                known[text] = parse_time(text, day_first=day_first)
            except ValueError as error:
                raise table.error(row, column, str(error)) from None
    return [known[text] for text in texts]


def _counted(table: Table, column: int, texts: Sequence[str], times: list[int]) -> list[int]:
    """Times that are written as numbers: since 1970, as spreadsheet days, or since the start in the column's unit."""
    earliest, latest, count = min(times), max(times), len(set(times))
    if "E+" in texts[0] and len(texts[0].partition("E")[0]) < 10 and earliest >= _DATES_FROM and count < len(times):
        message = f"{shown(texts[0])}: a spreadsheet has rounded the timestamps: format the column as a plain number"
        raise table.error(table.rows[0], column, message)
    if earliest in _SERIAL_DAYS and latest - earliest < (count - 1) * NANO / 2:
        table.notes.append(f"{table.source}: times such as {texts[0]} were read as a spreadsheet's serial dates")
        return [round((time - 25_569 * NANO) * 86_400, -8) for time in times]
    unit = table.units[column] or re.split("[_ ]", table.header.cells[column])[-1]
    if latest >= _DATES_FROM:
        return times
    if column_key(unit) in {"ms", "millis", "milliseconds"}:
        return [time // 1000 for time in times]
    seconds = round(3600 * (period_hours(unit) or period_hours(unit.removesuffix("s")) or 0)) or 1
    return [time * seconds for time in times]


def time_text(nanos: int) -> str:
    """A timestamp for messages: as a date where it is one, else in seconds."""
    if nanos < _DATES_FROM or nanos > 2 * _LATEST * NANO:
        return f"{nanos / NANO:g}"
    whole, rest = divmod(nanos, NANO)
    text = (_EPOCH + timedelta(seconds=whole)).strftime("%Y-%m-%d %H:%M:%S")
    return f"{text}.{rest:09d}".rstrip("0") if rest else text
