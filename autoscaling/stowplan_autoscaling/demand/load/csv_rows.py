"""The columns of a demand file: which one is the time, which hold values, and which series each row belongs to.

| layout | columns |
|---|---|
| one series | a time and a value, under any names |
| one column per series | a time and several numeric columns, as Grafana exports them |
| one row per series and time | a time, a value, and text such as the pod's name |
| one row per request | TIMESTAMP, ContextTokens, GeneratedTokens (Azure LLM traces) |
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.formats.amounts import (
    PLAIN_NUMBER,
    is_missing,
    parse_amount,
    period_hours,
    size_factor,
)
from stowplan_autoscaling.inputs.formats.table import Table, column_key

from .stamps import is_time, parse_time, stamp_of, times_of

TIME_COLUMNS: Final = ("timestamp", "time", "t", "ts", "datetime", "date")
VALUE_COLUMNS: Final = ("value", "cpu_usage_actual")
TOKEN_COLUMNS: Final = ("contexttokens", "generatedtokens")
KNOWN_COLUMNS: Final = (*TIME_COLUMNS, *VALUE_COLUMNS, *TOKEN_COLUMNS)
_SERIES_COLUMNS: Final = frozenset("series metric name pod podname container instance node host service".split())

_LARGEST: Final = 1e15
"""Sums over a year of it still have a fraction."""

_PREFIXES: Final = {"k": 1e3, "K": 1e3, "M": 1e6, "Mil": 1e6, "G": 1e9, "Bil": 1e9, "m": 1e-3}
_PREFIXED: Final = re.compile(r"(Mil|Bil|[kKMGm])(?: +|$|(?=req|ops|rps|cores?|CPU|/))(.*)")
_SMALL_CORES: Final = {
    **dict.fromkeys(("millicore", "millicores", "millicpu", "millicpus"), 1e-3),
    **dict.fromkeys(("microcore", "microcores"), 1e-6),
    **dict.fromkeys(("nanocore", "nanocores"), 1e-9),
}
_RATE: Final = re.compile(r"(.*?) ?(?:/|\bper )\s*(\w+)")
_RATE_NAMES: Final = {"rps": 1.0, "qps": 1.0, "rpm": 60.0, "qpm": 60.0}


class Row(NamedTuple):
    """One sample: its line, its time in nanoseconds, its values (NaN: missing), and the name of its series."""

    line: int
    time: int
    values: tuple[float, ...]
    series: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Samples:
    """The rows of a file in its order."""

    rows: list[Row]
    time_name: str
    tokens: bool
    """One row per request, values are its context and generated tokens."""
    per: float | None
    """The seconds that a value counts for, if its unit says so."""


def read_samples(table: Table, value_column: str = "", *, add: bool = False) -> Samples:
    """`value_column`: the user's choice. `add`: take all numeric columns if there is none. Raises InputError."""
    if all(is_time(name) or PLAIN_NUMBER.fullmatch(name) for name in table.header.cells):
        raise table.error(table.header, None, "the header is missing: add a first line such as timestamp,value")
    if not table.rows:
        raise InputError(table.source, "", "", "there are no rows after the header")
    time = _time_columns(table)
    tokens = [] if value_column else [found for name in TOKEN_COLUMNS if (found := table.column(name)) is not None]
    is_tokens = len(tokens) == len(TOKEN_COLUMNS)
    values = tokens if is_tokens else _value_columns(table, time, value_column, add=add)
    times, reader = times_of(table, time), _Values(table)
    columns = [reader.read(column, may_miss=not is_tokens) for column in values]
    labels = [] if is_tokens else _label_columns(table, [*time, *values], times)
    names = [" ".join(row.cells[column] for column in labels) for row in table.rows]
    lines = [row.line for row in table.rows]
    if is_tokens or len(values) == 1:
        rows = list(map(Row, lines, times, zip(*columns, strict=True), names))
    else:
        rows = [
            Row(line, moment, (value,), f"{name} {column}")
            for column, numbers in zip(values, columns, strict=True)
            for line, moment, value, name in zip(lines, times, numbers, names, strict=True)
        ]
    if ignored := table.unused([*time, *values, *labels]):
        table.notes.append(f"{table.source}: columns that are not needed were ignored: {listed(ignored)}")
    return Samples(rows=rows, time_name=table.header.cells[time[-1]], tokens=is_tokens, per=reader.per)


def listed(names: Sequence[str]) -> str:
    """The first few names, for a message."""
    text = ", ".join(name[:80] for name in names[:8])
    return f"{text} and {len(names) - 8} more" if len(names) > 8 else text


def _time_columns(table: Table) -> list[int]:
    """The column of the time; before it that of the date, if they are apart."""
    first = table.rows[0].cells
    stamps = {index: parts for index, cell in enumerate(first) if (parts := stamp_of(cell))}
    dates = [index for index, parts in stamps.items() if "year" in parts and not parts["hour"]]
    clocks = [index for index, parts in stamps.items() if "year" not in parts]
    named = table.column(*TIME_COLUMNS)
    if dates and clocks and named in {None, dates[0], clocks[0]}:
        return [dates[0], clocks[0]]
    if named is not None:
        return [named]
    names = table.header.cells
    numbers = [index for index, cell in enumerate(first) if names[index] and is_time(cell)]
    unnamed = [index for index in numbers if column_key(names[index]) not in map(column_key, VALUE_COLUMNS)]
    found = list(stamps) or [index for index in unnamed if parse_time(first[index]) >= 10**18]
    if not found and len(numbers) > 1 and unnamed:
        found = unnamed
        table.notes.append(f"{table.source}: column {shown(names[found[0]])} was taken as the time since the start")
    if not found:
        message = f"no column for the time among {listed(names)}: call it timestamp or time"
        raise table.error(table.header, None, message)
    return found[:1]


def _value_columns(table: Table, time: Sequence[int], wanted: str, *, add: bool) -> list[int]:
    names = table.header.cells
    if (found := table.column(wanted) if wanted else table.column(*VALUE_COLUMNS)) is not None:
        return [found]
    if wanted:
        raise table.error(table.header, None, f"valueColumn: no column {shown(wanted)}: there are {listed(names)}")
    others = [index for index, name in enumerate(names) if name and index not in time]
    numeric = others if len(others) == 1 else [index for index in others if _is_numeric(table, index)]
    if len(numeric) == 1 or (numeric and add):
        return numeric
    if not numeric:
        raise table.error(table.header, None, f"no column for the value: none of {listed(names)} holds numbers")
    message = (
        f"{len(numeric)} columns hold values ({listed([names[index] for index in numeric])}): "
        "choose one with `valueColumn`, or sum them with `equal: Add`"
    )
    raise table.error(table.header, None, message)


def _is_numeric(table: Table, column: int) -> bool:
    """By its first cell that has a value."""
    first = next((row.cells[column] for row in table.rows if not is_missing(row.cells[column])), "")
    try:
        parse_amount(first, table.mark(column) or ".")
    except ValueError:
        return False
    return True


def _label_columns(table: Table, used: Sequence[int], times: Sequence[int]) -> list[int]:
    """The columns that tell series apart: by their name, or because rows of one time differ in them."""
    others = [index for index, name in enumerate(table.header.cells) if name and index not in used]
    varying = [index for index in others if len({row.cells[index] for row in table.rows}) > 1]
    found = [index for index in varying if column_key(table.header.cells[index]) in _SERIES_COLUMNS]
    for index in sorted(varying, key=lambda index: _is_numeric(table, index)):
        keys = [(time, *(row.cells[each] for each in found)) for time, row in zip(times, table.rows, strict=True)]
        if len({(key, row.cells[index]) for key, row in zip(keys, table.rows, strict=True)}) > len(set(keys)):
            found.append(index)
    return sorted(found)


class _Values:
    """Reads columns of values, which must all have the same unit apart from its prefix."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self._factors = {"": 1.0}
        self._unit: tuple[str, float | None] | None = None
        self.per: float | None = None

    def read(self, column: int, *, may_miss: bool) -> list[float]:
        """The values of a column; NaN for those that are missing."""
        table, values = self._table, []
        for row in table.rows:
            amount, text = table.amount(row, column), row.cells[column]
            if amount is None and may_miss:
                values.append(math.nan)
                continue
            if amount is None or not 0 <= amount.value < math.inf:
                raise table.error(row, column, f"{shown(text)}: must be a number of at least 0")
            if amount.unit not in self._factors and not self._learn(amount.unit):
                raise table.error(row, column, f"{shown(text)}: has a different unit from the values before it")
            values.append(amount.value * self._factors[amount.unit])
            if values[-1] > _LARGEST:
                raise table.error(row, column, f"{shown(text)}: must be at most {_LARGEST:g}")
        name = table.header.cells[column]
        if re.fullmatch(r"[\w:]+_total(\{.*\})?", name) and len(values) > 2 and all(a < b for a, b in pairwise(values)):
            raise table.error(table.header, column, "is a counter: export its rate() instead")
        return values

    def _learn(self, unit: str) -> bool:
        """Notes the factor of a unit; returns whether it measures the same as those before it."""
        factor, name, per = _unit_of(unit)
        if name or per:
            if self._unit is not None and self._unit != (name, per):
                return False
            self._unit, self.per = (name, per), per
        self._factors[unit] = factor
        if factor != 1 or name == "%":
            what = f"multiplied by {factor:.10g}" if factor != 1 else "read as plain numbers; `percentOf` sets 100%"
            self._table.notes.append(f"{self._table.source}: values in {shown(unit)} were {what}")
        return True


def _unit_of(unit: str) -> tuple[float, str, float | None]:
    """The factor of a unit's prefix, what it counts, and in how many seconds: `K req/min` is (1000, "req", 60)."""
    per: float | None = None
    if (rate := _RATE.fullmatch(unit)) and (hours := period_hours("min" if rate[2] == "m" else rate[2])):
        unit, per = rate[1], float(round(hours * 3600))
    if size := size_factor(unit):
        return float(size), "bytes", per
    if cores := _SMALL_CORES.get("nanocores" if unit == "n" else unit.lower()):  # the metrics API writes 250000n
        return cores, "cores", per
    prefixed = _PREFIXED.fullmatch(unit)
    factor, name = (_PREFIXES[prefixed[1]], prefixed[2].lower()) if prefixed else (1.0, unit.lower())
    return factor, name, per or _RATE_NAMES.get(name)
