"""Rows of the results as lines of CSV, a batch at a time: what a column holds is decided once, not cell by cell.

Numbers without a fraction have no point, others go to the microsecond or millionth; None is an empty cell. Texts are
quoted as the csv module quotes them, and never read as a formula by a spreadsheet. Events are lines of JSON.
"""

from __future__ import annotations

import csv
from collections.abc import Iterator, Sequence
from io import StringIO
from types import NoneType
from typing import Any, Final

import msgspec
import numpy as np

from stowplan_scheduler.cache.flags import all_true, true_at

from .records import EventRecord, Row, Waiting, shown

_QUOTED: Final = (",", '"', "\n", "\r")
"""A text with none of these stands in its cell as it is."""
_FORMULA: Final = ("=", "+", "-", "@", "\t", "\r")
"""A spreadsheet evaluates a cell that begins with one of these."""
_SPECIAL: Final = (*_QUOTED, *(f"\0{each}" for each in _FORMULA))
_PLACES: Final = 1e6
_LARGEST: Final = 2.0**43
"""Up to here a number of millionths is exact to a thousandth of one."""
_SMALLEST: Final = 100
"""Fewer millionths are written with an exponent."""
_ENCODER: Final = msgspec.json.Encoder()


def lines_of(rows: Sequence[Row]) -> bytes:
    """The lines of rows of one table in UTF-8, each with its end."""
    columns = [_cells(column) for column in _columns(rows)]
    lines = "\n".join(map(",".join, zip(*columns, strict=True))) + "\n"
    return lines.encode()


def _columns(rows: Sequence[Row]) -> Iterator[tuple[Any, ...]]:
    for column in zip(*rows, strict=True):
        if isinstance(column[0], Waiting):
            yield from zip(*column, strict=True)
        else:
            yield column


def _cells(values: Sequence[Any]) -> list[str]:
    """One column. Most hold values of one type, or those and None."""
    types = set(map(type, values))
    if NoneType in types and len(types) > 1:
        cells = iter(_cells([value for value in values if value is not None]))
        return ["" if value is None else next(cells) for value in values]
    if len(types) > 1:
        return [_cells([value])[0] for value in values]
    kind = types.pop()
    if kind is str:
        return _texts(values)
    if kind is float:
        return _numbers(values)
    if kind is int:
        return _split(_ENCODER.encode(values))
    return [""] * len(values) if kind is NoneType else list(map(str, values))


def text_cell(text: str) -> str:
    """The text with a leading apostrophe if a spreadsheet would take it for a formula."""
    return f"'{text}" if text.startswith(_FORMULA) else text


def _texts(values: Sequence[str]) -> list[str]:
    distinct = dict.fromkeys(values)
    whole = "\0" + "\0".join(distinct)
    if not any(each in whole for each in _SPECIAL):
        return list(values)
    cells = {value: _quoted(text_cell(value)) for value in distinct}
    return [cells[value] for value in values]


def _quoted(text: str) -> str:
    if not any(character in text for character in _QUOTED):
        return text
    line = StringIO()
    csv.writer(line, lineterminator="\n").writerow((text,))
    return line.getvalue()[:-1]


def _numbers(values: Sequence[float]) -> list[str]:
    """As `shown` says; those that are not sure to be the same, or are written with an exponent, one by one."""
    if not any(values):
        return ["0"] * len(values)
    numbers, others = _rounded(values)
    cells = _split(_ENCODER.encode(numbers).replace(b".0,", b",").replace(b".0]", b"]"))
    for index in others:
        cells[index] = str(shown((values[index],))[0])
    return cells


def _rounded(values: Sequence[float]) -> tuple[list[float], list[int]]:
    """All of them to the sixth place, and the places of those for which that is left to `round`.

    A whole number of millionths over a million is the number next to that decimal, as `round` gives it. It is another
    one only if the product was rounded across a half.
    """
    with np.errstate(over="ignore", invalid="ignore"):
        millionths = np.array(values) * _PLACES
        whole = np.rint(millionths)
        size = np.abs(whole)
        is_sure = (np.abs(millionths - whole) < 0.499) & (size < _LARGEST) & ((size >= _SMALLEST) | (size == 0))
        return (whole / _PLACES + 0.0).tolist(), [] if all_true(is_sure) else true_at(~is_sure).tolist()


def _split(numbers: bytes) -> list[str]:
    """The members of a JSON list of numbers."""
    return numbers[1:-1].decode().split(",")


_EventLine = msgspec.defstruct("_EventLine", EventRecord._fields)
"""An event as it stands in its file: an object, where a tuple would be a list."""


def event_lines_of(events: Sequence[EventRecord]) -> bytes:
    """The lines of events in UTF-8, each with its end."""
    times, others = _rounded([event.seconds for event in events])
    for index in others:
        times[index] = round(events[index].seconds, 6)
    lines = map(_EventLine, times, *list(zip(*events, strict=True))[1:])
    return _ENCODER.encode_lines(lines)
