"""What the setters of all kinds share."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import assign
from stowplan_autoscaling.inputs.errors import AbsentError, FieldError, shown
from stowplan_autoscaling.inputs.spec.errors import near

Setter = Callable[[Object, str, str], None]
"""A setter gets the object, the name after the @ of its key, and the value."""


def set_count(field: str, value: Object, _: str, text: str) -> None:
    """Set a field of spec to a whole number. Raises FieldError."""
    if not re.fullmatch(r"[0-9]{1,9}", text):
        raise FieldError("", f"{shown(text)} must be a whole number, 0 or more")
    assign(value, ("spec", field), text)


def chosen(noun: str, items: Sequence[Object], names: Sequence[str], name: str) -> Object:
    """Return the item of that name, or the only one if no name is given."""
    found = [item for item, own in zip(items, names, strict=True) if name in {"", own}]
    if len(found) == 1:
        return found[0]
    if not found:
        raise AbsentError("", f"has no {noun} {name}".strip() + near(name, names))
    if name:
        raise FieldError("", f"has several {noun}s {shown(name)}: use a field path")
    choices = " or ".join(f"@{own}" for own in dict.fromkeys(names))
    raise FieldError("", f"has several {noun}s: add {choices} to the key")


def check_choice(text: str, choices: Sequence[str]) -> None:
    """Raise FieldError unless the text is one of the choices."""
    if text not in choices:
        raise FieldError("", f"{shown(text)} must be one of {', '.join(choices)}")
