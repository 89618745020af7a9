"""The form of an allow-list of fields.

A shape maps the name of a field to a rule, and applies to every item of a list. A field without a rule is withheld: its
value is dropped, and a checksum tells whether it changed (see `stowplan_operator.sources.snapshot.redaction`).
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from enum import Enum
from hashlib import sha256
from typing import Any, Final


class Keep(Enum):
    """Keep says what happens to a field as a whole."""

    WHOLE = "kept with all that is in it"
    CHECKSUM = "withheld"
    NOTHING = "dropped without a checksum"


Rule = Keep | Mapping[str, "Rule"] | Callable[[str, Any], Any]
"""A rule that is a function gets the field's name and value, and returns what is stored in its place, or None."""

Shape = Mapping[str, Rule]

WITHHELD: Final = "withheld"
"""This top-level key of a stored object has the checksums of its withheld fields, by path without list indexes."""
OTHERS: Final = "*"
"""In a shape, this name has the rule for all fields that are not named."""


def fields(names: str = "", /, **rules: Rule) -> dict[str, Rule]:
    """Returns a shape that keeps the fields in `names` whole, and has `rules` for others."""
    return {**dict.fromkeys(names.split(), Keep.WHOLE), **rules}


def everything(**rules: Rule) -> dict[str, Rule]:
    """Returns a shape for a part that has no free text outside `rules`, and whose reader names unknown fields."""
    return {OTHERS: Keep.WHOLE, **rules}


def presence(_key: str, _value: Any) -> dict[str, Any]:
    """Return an empty mapping, which says only that the field is set."""
    return {}


def checksum(values: list[Any]) -> str:
    """Return what is stored in place of the values of a withheld field."""
    try:
        text = json.dumps(values, sort_keys=True, default=str)
    except TypeError:
        # YAML allows keys of mixed types, which cannot be sorted.
        text = repr(values)
    return sha256(text.encode()).hexdigest()[:4]
