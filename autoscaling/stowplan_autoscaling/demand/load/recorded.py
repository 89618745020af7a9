"""Demand that was measured: a CSV file, or an answer of Prometheus, becomes a series or single arrivals.

The rows of a series must be in order of time. Several series are refused unless they are to be added up. A value holds
until the next one (or straight lines are drawn). A hole of more than three times the usual step is refused, since
nobody knows what happened in it, unless it is to be bridged with the last value.
Files with one row per request become rates in bins, and keep the single arrivals beside them.
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from hashlib import sha256
from io import BytesIO
from itertools import pairwise
from typing import BinaryIO, Final, Literal

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.formats.amounts import DecimalMark
from stowplan_autoscaling.inputs.formats.sources import MAX_CSV_BYTES, Progress, open_source
from stowplan_autoscaling.inputs.formats.table import Table, read_table

from .arrivals import Arrivals
from .checks import above, at_least
from .csv_rows import KNOWN_COLUMNS, Row, listed, read_samples
from .prometheus_json import read_matrix
from .series import MOST_POINTS, Floats, Piecewise, Repeated, Series, held, joined
from .stamps import time_text

GAP_FACTOR: Final = 3.0
"""A step longer than this many median steps is a gap."""

_NANO: Final = 10**9
_MOST_KNOWN_ROWS: Final = 5_000_000
"""A row takes 32 bytes, which a loaded simulation shares."""
_PLAIN: Final = re.compile(rb"time,value\n((?=0,)(?:\d{1,7},\d{1,14}(?:\.\d++)?(?:e-\d\d)?\n){2,}+)")
"""The form in which `plan` writes a series: whole seconds from 0, and plain numbers."""
_JSON: Final = re.compile(rb'\s*(?:\[\s*)?(?:\{\s*["}]|\])')


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadOptions:
    """How a file is read. Raises FieldError.

    `value`: name of the column, default the dialect's. `scale`: factor on every value. `per`: seconds that a value
    counts for (300: requests per five minutes become requests per second). `percent_of`: values are percent of this.
    `interpolation`: hold until the next row, or linear. `start`, `length`: the part of the recording to use, in
    recorded seconds since its first row. `stretch`: play it that many times as slowly. `repeat`: start over at the
    end; otherwise the last value is held (a recording of requests ends with 0). `equal`: which of samples with equal
    stamps counts. `gaps`: refuse or hold. `bin`: seconds per bin for request rows. `context_cost`, `generated_cost`:
    what a token of either kind counts for; both 0 count requests. `decimal`: the decimal mark, default as detected.
    `last_of_any`: the last of equal stamps counts even if they belong to different series.
    """

    value: str = ""
    scale: float = 1.0
    per: float = 1.0
    percent_of: float | None = None
    interpolation: Literal["hold", "linear"] = "hold"
    start: float = 0.0
    length: float | None = None
    stretch: float = 1.0
    repeat: bool = False
    equal: Literal["last", "add"] = "last"
    gaps: Literal["refuse", "hold"] = "refuse"
    bin: float = 1.0
    context_cost: float = 0.0
    generated_cost: float = 0.0
    decimal: DecimalMark = ""
    last_of_any: bool = False

    def __post_init__(self) -> None:
        at_least("scale", self.scale)
        above("per", self.per)
        if self.percent_of is not None:
            at_least("percentOf", self.percent_of)
        at_least("start", self.start)
        if self.length is not None:
            above("length", self.length)
        above("stretch", self.stretch)
        above("bin", self.bin)
        at_least("contextCost", self.context_cost)
        at_least("generatedCost", self.generated_cost)
        for field, value, allowed in (
            ("interpolation", self.interpolation, ("hold", "linear")),
            ("equal", self.equal, ("last", "add")),
            ("gaps", self.gaps, ("refuse", "hold")),
        ):
            if value not in allowed:
                raise FieldError(field, f"{shown(value)}: must be {' or '.join(allowed)}")

    @property
    def factor(self) -> float:
        """What every value is multiplied by."""
        share = 1.0 if self.percent_of is None else self.percent_of / 100
        return self.scale * share / self.per


@dataclass(frozen=True, slots=True, kw_only=True)
class Recording:
    """A file that was read. Times of the series are seconds since the start of the part that is used."""

    series: Series
    arrivals: Arrivals | None
    """The single requests of a file with one row per request; once, even if the series repeats."""
    began: int
    """The stamp of the first row, nanoseconds."""
    duration: float
    """Seconds that the part lasts as played."""
    rows: int
    notes: tuple[str, ...]
    """What the reader should be told: columns ignored, gaps bridged."""


class _Known(dict[object, Recording]):
    """Files that were parsed, by content and options. A comparison loads the same ones for each candidate and seed."""

    _rows = 0

    def add(self, key: object, recording: Recording) -> None:
        """Remember a recording while there is room."""
        if self._rows + recording.rows <= _MOST_KNOWN_ROWS:
            self._rows += recording.rows
            self[key] = recording


_KNOWN: Final = _Known()


def read_recording(source: str, options: ReadOptions | None = None, *, stdin: BinaryIO | None = None) -> Recording:
    """Reads a demand file, plain or gzip. Raises InputError that names file, line and column."""
    options = options or ReadOptions()
    with open_source(source, max_bytes=MAX_CSV_BYTES, stdin=stdin, progress=Progress(None, 0)) as opened:
        data, name = opened.stream.read(), opened.name
    is_json = bool(_JSON.match(data)) or name.lower().removesuffix(".gz").endswith(".json")
    key = sha256(data).digest(), is_json, options
    found = _KNOWN.get(key)
    if found is None:
        found = (None if is_json else _plain(data, options)) or _parsed(data, name, options, is_json=is_json)
        # Notes name the file, which the key does not.
        if not found.notes and found.arrivals is None:
            _KNOWN.add(key, found)
    return found


def _plain(data: bytes, options: ReadOptions) -> Recording | None:
    """Return what `_parsed` would for a file that needs no detection, repair or message, and None for any other."""
    match = _PLAIN.fullmatch(data)
    if match is None or options != ReadOptions(interpolation=options.interpolation):
        return None
    numbers = np.array(match[1].replace(b",", b" ").split(), dtype=np.float64)
    times, values = numbers[::2].copy(), numbers[1::2].copy()
    steps = np.diff(times)
    step = float(np.median(steps))
    if steps.min() <= 0 or steps.max() > GAP_FACTOR * step:
        return None
    series = held(times, values) if options.interpolation == "hold" else joined(times, values)
    return Recording(series=series, arrivals=None, began=0, duration=float(times[-1]) + step, rows=len(times), notes=())


def _parsed(data: bytes, name: str, options: ReadOptions, *, is_json: bool) -> Recording:
    if is_json:
        table = read_matrix(data, name, options.value)
    else:
        known = (*KNOWN_COLUMNS, options.value) if options.value else KNOWN_COLUMNS
        table = read_table(
            BytesIO(data), name, known, example="timestamp,value", decimal=options.decimal, setting="`decimalMark`"
        )
    samples = read_samples(table, "" if is_json else options.value, add=options.equal == "add")
    reader = _Reader(table, samples.time_name)
    try:
        options = _in_unit(options, samples.per)
        if samples.tokens:
            return _requests(reader.in_order(samples.rows), options, name, table.notes)
        rows = reader.one_series(samples.rows, options, chooser=is_json)
        return replace(_samples(rows, options, reader), rows=len(table.rows))
    except FieldError as error:
        raise InputError.of(name, "", error) from None


def _in_unit(options: ReadOptions, per: float | None) -> ReadOptions:
    """With the period that the values' unit names, as in req/min."""
    if per is None or per == options.per:
        return options
    if options.per != 1 or options.scale != 1:
        message = f"the values' unit says that they count per {per:g} s: set `per: {per:g}s`, or remove the unit"
        raise FieldError("", message)
    return replace(options, per=per)


class _Reader:
    """Puts the samples of a file in order, and says where one is wrong."""

    def __init__(self, table: Table, time_name: str) -> None:
        self.name, self.notes = table.source, table.notes
        self._step, self._time_name = table.step, time_name
        self.period = 0.0
        """Seconds between the samples of series that were summed; the rows of their sum may be closer."""

    def place(self, row: Row) -> str:
        """Where a row is in the file."""
        return f"{self._step} {row.line}"

    def error(self, row: Row, message: str) -> InputError:
        """An error about the time of a row."""
        return InputError(f"{self.name}: {self.place(row)}", "", self._time_name, message)

    def in_order(self, rows: list[Row]) -> list[Row]:
        """The rows of one series, oldest first. The file may have the newest first."""
        if len(rows) > 2 and rows[0].time > rows[-1].time and all(a.time >= b.time for a, b in pairwise(rows)):
            rows = sorted(rows, key=_time)
        for before, row in pairwise(rows):
            if row.time < before.time:
                message = (
                    f"{time_text(row.time)} is {_duration(before.time - row.time)} before {self.place(before)}: "
                    "the clock jumped back; rows must ascend"
                )
                raise self.error(row, message)
        _check_span(rows[0], rows[-1], self)
        return rows

    def one_series(self, rows: list[Row], options: ReadOptions, *, chooser: bool) -> list[Row]:
        """One row per time. `chooser`: whether `valueColumn` can choose among the series."""
        by_series: dict[str, list[Row]] = {}
        for row in rows:
            by_series.setdefault(row.series, []).append(row)
        series = sorted((self.in_order(each) for each in by_series.values()), key=lambda each: each[0].time)
        _check_span(series[0][0], max((each[-1] for each in series), key=_time), self)
        overlap = next((later for earlier, later in pairwise(series) if later[0].time <= earlier[-1].time), None)
        if overlap is not None and options.equal == "add":
            if missing := [row for row in rows if math.isnan(row.values[0])]:
                self.notes.append(
                    f"{self.name}: {len(missing)} values are empty or NaN and count as 0 beside those of other series, "
                    f"the first in {self.place(missing[0])}"
                )
            summed, self.period = _summed([self._distinct(each, add=True) for each in series])
            return summed
        if overlap is not None and not options.last_of_any:
            choose = ", or choose one with `valueColumn`" if chooser else ", or keep only one in the file"
            message = f"{len(series)} series cover the same times ({listed(list(by_series))}): "
            raise self.error(overlap[0], f"{message}sum them with `equal: Add`{choose}")
        return self._distinct(sorted(rows, key=_time), add=options.equal == "add")

    def _distinct(self, rows: list[Row], *, add: bool) -> list[Row]:
        """One row per time: the sum, or the last."""
        found, dropped = rows[:1], []
        for row in rows[1:]:
            before = found[-1]
            if row.time != before.time:
                found.append(row)
            elif math.isnan(before.values[0]):
                found[-1] = row
            elif not math.isnan(row.values[0]):
                found[-1] = row._replace(values=(before.values[0] + row.values[0],)) if add else row
                dropped += [before] * (not add and before.values != row.values)
        if dropped:
            self.notes.append(
                f"{self.name}: {len(dropped)} rows were replaced by a later one with the same time, the first in "
                f"{self.place(dropped[0])}; `equal: Add` sums them instead"
            )
        return found


def _time(row: Row) -> int:
    return row.time


def _check_span(first: Row, last: Row, reader: _Reader) -> None:
    if last.time - first.time >= 2**62:
        raise reader.error(last, f"{time_text(last.time)} is more than a century after {reader.place(first)}")


def _summed(series: Sequence[Sequence[Row]]) -> tuple[list[Row], float]:
    """The sum of series that may be sampled at different moments, and their step. One that is absent counts 0."""
    rows = sorted({row.time: row for each in series for row in each}.values(), key=_time)
    began = rows[0].time
    times = np.array([row.time - began for row in rows], np.int64)
    own = [np.array([row.time - began for row in each], np.int64) for each in series]
    steps = np.concatenate([np.diff(each) for each in own])
    step = int(np.median(steps)) if steps.size else 1
    total, is_known = np.zeros(len(rows)), np.zeros(len(rows), np.bool_)
    for each, starts in zip(series, own, strict=True):
        # A sample holds until the next one if that comes in time, and otherwise for one step.
        lengths = np.append(np.diff(starts), step)
        ends = starts + np.where(lengths < 1.5 * step, lengths, step)
        covered = np.arange(*times.searchsorted([starts[0], ends[-1]]))
        index = starts.searchsorted(times[covered], side="right") - 1
        values = np.array([row.values[0] for row in each])[index]
        counts = (times[covered] < ends[index]) & ~np.isnan(values)
        total[covered[counts]] += values[counts]
        is_known[covered[counts]] = True
    sums = np.where(is_known, total, np.nan).tolist()
    return [Row(row.line, row.time, (value,)) for row, value in zip(rows, sums, strict=True)], step / _NANO


def _duration(nanos: int) -> str:
    return f"{nanos / _NANO:.10g} s"


# ---- one row per request -------------------------------------------------------------------------------------------


def _requests(rows: Sequence[Row], options: ReadOptions, name: str, notes: list[str]) -> Recording:
    times = _seconds_since_first(rows)
    arrivals = Arrivals(times, _weights(rows, options)).window(options.start, options.length, options.stretch)
    if not len(arrivals):
        raise _outside(float(times[-1]), options, name)
    duration = (
        options.length * options.stretch
        if options.length is not None
        else _whole_bins(float(times[-1] - options.start) * options.stretch, options.bin)
    )
    if duration / options.bin > MOST_POINTS:
        raise FieldError("bin", f"{options.bin:g} s over {duration:g} s: at most {MOST_POINTS:,} bins")
    rates = arrivals.rates(options.bin, duration)
    return Recording(
        series=Repeated(rates, duration) if options.repeat else rates,
        arrivals=arrivals,
        began=rows[0].time,
        duration=duration,
        rows=len(rows),
        notes=tuple(notes),
    )


def _weights(rows: Sequence[Row], options: ReadOptions) -> Floats:
    if not options.context_cost and not options.generated_cost:
        return np.full(len(rows), options.factor)
    tokens = np.asarray([row.values for row in rows], dtype=np.float64)
    result: Floats = options.factor * (options.context_cost * tokens[:, 0] + options.generated_cost * tokens[:, 1])
    return result


def _whole_bins(seconds: float, width: float) -> float:
    """So many seconds as bins that hold the last arrival, too."""
    return (math.floor(seconds / width) + 1) * width


# ---- samples -------------------------------------------------------------------------------------------------------


def _samples(rows: Sequence[Row], options: ReadOptions, reader: _Reader) -> Recording:
    name, notes = reader.name, reader.notes
    step = reader.period or (float(np.median(np.diff(_seconds_since_first(rows)))) if len(rows) > 1 else 0.0)
    rows = _known(rows, reader)
    times = _seconds_since_first(rows)
    values = np.asarray([row.values[0] for row in rows], dtype=np.float64) * options.factor
    _check_gaps(times, step, rows, options, reader)
    whole = held(times, values) if options.interpolation == "hold" else joined(times, values)
    span = float(times[-1]) + step
    if options.start and options.start > times[-1]:
        raise _outside(float(times[-1]), options, name)
    end = span if options.length is None else options.start + options.length
    if options.length is not None and end > span:
        notes.append(f"{name}: the recording ends {end - span:.10g} s before start + length: its last value is held")
    part = _part(whole, options, end, cut=options.length is not None)
    duration = (end - options.start) * options.stretch
    if options.repeat and not duration:
        raise InputError(name, "", "", "a single row cannot be repeated: give a length")
    return Recording(
        series=Repeated(part, duration) if options.repeat else part,
        arrivals=None,
        began=rows[0].time,
        duration=duration,
        rows=len(rows),
        notes=tuple(notes),
    )


def _part(whole: Piecewise, options: ReadOptions, end: float, *, cut: bool) -> Piecewise:
    part = whole
    if options.start or cut:
        part = whole.window(options.start, end if cut else math.inf)
    return part if options.stretch == 1 else part.stretched(options.stretch)


def _known(rows: Sequence[Row], reader: _Reader) -> Sequence[Row]:
    """Without the rows that have no value. The first and the last row stay, with the value nearest to them."""
    known = [row for row in rows if not math.isnan(row.values[0])]
    if len(known) == len(rows):
        return rows
    if not known:
        raise InputError(reader.name, "", "", "no row has a value: all are empty or NaN")
    first = next(row for row in rows if math.isnan(row.values[0]))
    reader.notes.append(
        f"{reader.name}: {len(rows) - len(known)} values are empty or NaN and were filled from their neighbours, "
        f"the first in {reader.place(first)}"
    )
    before = [] if known[0] is rows[0] else [rows[0]._replace(values=known[0].values)]
    after = [] if known[-1] is rows[-1] else [rows[-1]._replace(values=known[-1].values)]
    return [*before, *known, *after]


def _check_gaps(times: Floats, step: float, rows: Sequence[Row], options: ReadOptions, reader: _Reader) -> None:
    """Gaps are refused or noted. `step`: the usual one, in seconds."""
    steps = np.diff(times)
    gaps: NDArray[np.int64] = np.flatnonzero(steps > GAP_FACTOR * step)
    if not gaps.size:
        return
    row = rows[int(gaps[0]) + 1]
    hole = f"no rows for {steps[gaps[0]]:.10g} s where the usual step is {step:.10g} s"
    if options.gaps == "refuse":
        raise reader.error(row, f"a gap before {time_text(row.time)}: {hole}; `gaps: Hold` bridges it")
    reader.notes.append(
        f"{reader.name}: {gaps.size} gaps were bridged with the value before; the first, {reader.place(row)}: {hole}"
    )


def _seconds_since_first(rows: Sequence[Row]) -> Floats:
    began = rows[0].time
    return np.asarray([row.time - began for row in rows], dtype=np.int64) / _NANO


def _outside(last: float, options: ReadOptions, name: str) -> InputError:
    message = f"{options.start:g}: nothing is recorded from there on; the last row is at {last:.10g} s"
    return InputError(name, "", "start", message)
