"""Fill the templates of the catalogs, and turn their clauses into sentences.

A field of a template is a key of the evidence, `object` (the first object) or `objects` (the first few). Numbers take
a format: `duration`, `percent`, a noun that is counted ("3 nodes"), or none. A number that differs between seeds
becomes a range. `{nodes:is|are}` agrees with a number, and `{many:is|are}` with `objects`. A text with a format is
optional: `{detail: (%)}` is " (the text)", or nothing if the text is empty.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from string import Formatter
from typing import Any, Final

from stowplan_autoscaling.base.text import clauses
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.inputs.keys import Key

_MOST_NAMED: Final = 2
_NUMBERS: Final = ("One", "Two", "Three", "Four", "Five", "Six", "Seven", "Eight", "Nine")


def fill(template: str, fields: Mapping[str, Any]) -> str:
    """Return a template with its values. Each number is a list, with its value in each seed."""
    return _FORMATTER.vformat(template, (), fields)


def fields_of(template: str) -> list[str]:
    """Return the names of the fields that a template needs."""
    return [name for _, name, _, _ in _FORMATTER.parse(template) if name]


def capitalized(clause: str) -> str:
    """Return a filled template with a capital. A small count at its start is spelled out."""
    if clause.startswith("cpu "):
        return "CPU" + clause.removeprefix("cpu")
    if re.match(r"[1-9] (node|pod|replica|workload|time)s?\b", clause):
        return _NUMBERS[int(clause[0]) - 1] + clause[1:]
    return clauses.capitalized(clause)


def as_sentence(clause: str) -> str:
    """Return a filled template as a sentence of its own."""
    return clauses.sentence(capitalized(clause))


def named(objects: Sequence[str]) -> str:
    """Name two objects and count the others: "shop/web, shop/api and 3 more". Several workloads need no kind."""
    names = list(objects[:_MOST_NAMED])
    if len(objects) > 1 and all(Key.parse(name).traits.name for name in names):
        names = [Key.parse(name).path for name in names]
    if len(objects) > _MOST_NAMED:
        return f"{', '.join(names)} and {len(objects) - _MOST_NAMED:,} more"
    return " and ".join(names)


def number_range(numbers: Sequence[float], form: str) -> str:
    """Return the numbers of all seeds in a format, as one number or as a range."""
    low, high = _number(min(numbers), form), _number(max(numbers), form)
    text = low if low == high else f"{low} to {high}"
    if form in {"", "duration", "percent", "money"}:
        return text
    return f"{text} {form}" if high == "1" else f"{text} {form}s"


def _number(value: float, form: str) -> str:
    if form == "duration":
        return seconds(value)
    if form == "percent":
        return f"{value:.1%}" if 0 < value < 0.0995 else f"{value:.0%}"
    if form == "money":
        return f"{value:,.0f}" if value >= 10 else f"{value:.2f}"
    return f"{value:,.0f}" if form or abs(value) >= 100 else f"{value:.3g}"


class _Formatter(Formatter):
    def format_field(self, value: Any, format_spec: str) -> str:
        if isinstance(value, str):
            return format_spec.replace("%", value) if format_spec and value else value
        if "|" in format_spec:
            singular, plural = format_spec.split("|")
            return singular if round(max(value)) == 1 else plural
        return number_range(value, format_spec)


_FORMATTER: Final = _Formatter()
