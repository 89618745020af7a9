"""Reads a saved answer of Prometheus' `query_range` as a table with one row per series and time.

It may be the whole answer, its `data`, or the list of series that `promtool query range -o json` prints. Several
answers in one file, as for a range that was split, are joined.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.formats.json_reader import json_documents
from stowplan_autoscaling.inputs.formats.table import Row, Table

from .csv_rows import listed


class _Series(msgspec.Struct):
    values: list[tuple[float, str | float | None]]
    metric: dict[str, str] = {}


def read_matrix(data: bytes, source: str, wanted: str = "") -> Table:
    """`wanted`: the series to keep, by a label's value or as label=value. Raises InputError."""
    notes: list[str] = []
    found = [each for document in json_documents(data, source) for each in _series(document, source, notes)]
    if not any(each.values for each in found):
        raise InputError(source, "", "", "the query returned no series: check its labels and its time range")
    names = [",".join(f"{key}={value}" for key, value in sorted(each.metric.items())) for each in found]
    chosen = [
        (name, each)
        for name, each in zip(names, found, strict=True)
        if not wanted or any(wanted.replace('"', "") in {value, f"{key}={value}"} for key, value in each.metric.items())
    ]
    if not chosen:
        raise InputError(source, "", "", f"valueColumn: no series has the label {shown(wanted)}: {listed(names)}")
    for _, each in chosen:
        if (name := each.metric.get("__name__", "")).endswith("_total"):
            raise InputError(source, "", "", f"{shown(name)} is a counter: query its rate() instead")
    # Where two answers meet, both have the sample.
    samples = {(name, f"{time:.3f}"): str(value) for name, each in chosen for time, value in each.values}
    rows = [
        Row(number, (time, "" if value in {"+Inf", "-Inf"} else value, name))
        for number, ((name, time), value) in enumerate(samples.items(), start=1)
    ]
    header = ("timestamp", "value", "series" if len({name for name, _ in chosen}) > 1 else "")
    return Table(
        source=source, header=Row(0, header), rows=rows, units=[""] * 3, notes=notes, decimal=".", step="sample"
    )


def _series(document: msgspec.Raw, source: str, notes: list[str]) -> Iterator[_Series]:
    try:
        value: Any = msgspec.json.decode(document)
        if isinstance(value, dict) and value.get("status") == "error":
            raise InputError(source, "", "", f"is a Prometheus error response: {shown(value.get('error'), 200)}")
        if isinstance(value, dict):
            warnings = msgspec.convert(value.get("warnings") or [], list[str])
            notes.extend(f"{source}: Prometheus warned: {shown(text, 200)}" for text in warnings[:5])
            value = value.get("data", value)
        if isinstance(value, dict) and value.get("resultType", "matrix") != "matrix":
            raise InputError(source, "", "", "is the response to an instant query: use /api/v1/query_range")
        value = value.get("result", [value]) if isinstance(value, dict) else value
        yield from msgspec.convert(value, list[_Series])
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError) as error:
        raise InputError(source, "", "", f"is JSON, but not a Prometheus query_range response: {error}") from None
