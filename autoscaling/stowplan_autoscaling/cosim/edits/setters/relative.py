"""Set a key to an amount that is relative to its present one, such as -30%, 2x or +100m."""

from __future__ import annotations

import re
from contextlib import suppress
from copy import deepcopy
from fractions import Fraction
from math import ceil, floor
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.owners import at, long_running, pod_spec_in, template_in
from stowplan_autoscaling.inputs.defaults import SPEC_DEFAULTS
from stowplan_autoscaling.inputs.errors import AbsentError, FieldError, shown
from stowplan_autoscaling.inputs.leaves import Leaf, changed_leaves
from stowplan_scheduler.quantity import NANOS, QuantityError, format_bytes, format_cpu, parse_quantity

from . import ALIASES, OF_CONTAINERS, set_key

_NUMBER: Final = r"[0-9]{1,6}(?:\.[0-9]{1,6})?"
_MIB: Final = 2**20
_NEVER_NEGATIVE: Final = OF_CONTAINERS | {"replicas", "min", "max", "size", "target"}
"""For these keys a sign can only mean a difference. Other fields, such as a priority, may be negative."""
_MARKERS: Final = ("987653", "987654323")
"""Unlikely amounts: one that is small enough for a percentage, and one that is large enough for memory."""


def factor_of(text: str) -> Fraction | None:
    """Return the factor that a text such as 1.5x or -30% stands for, or None for any other text."""
    if re.fullmatch(f"{_NUMBER}x", text):
        return Fraction(text[:-1])
    if re.fullmatch(f"[-+]{_NUMBER}%", text):
        return 1 + Fraction(text[:-1]) / 100
    return None


def set_amount(value: Object, key: str, text: str) -> None:
    """Do what `set_key` does, with a value that may be relative. Raises FieldError."""
    word, _, name = key.partition("@")
    word = ALIASES.get(word, word)
    is_factor = factor_of(text) is not None
    if is_factor and word in OF_CONTAINERS and not name and template_in(value):
        _scale_containers(value, word, text)
    elif is_factor or (word in _NEVER_NEGATIVE and text.startswith(("+", "-"))):
        set_key(value, key, _absolute(value, key, text))
    else:
        set_key(value, key, text)


def _scale_containers(workload: Object, word: str, text: str) -> None:
    """Scale a request or a limit in every long-running container that has it."""
    amounts = {}
    for container in long_running(pod_spec_in(workload)):
        key = f"{word}@{container.get('name')}"
        with suppress(AbsentError):
            amounts[key] = _absolute(workload, key, text)
    if not amounts:
        raise AbsentError("", f"no container sets {word}, so give an absolute amount")
    for key, amount in amounts.items():
        set_key(workload, key, amount)


def _absolute(value: Object, key: str, text: str) -> str:
    field = _field_of(value, key)
    present = _present(field)
    if present is None:
        raise AbsentError("", "is not set, so give an absolute value, or put a text in quotes")
    old, factor = _amount(present), factor_of(text)
    new = old + _amount(text) if factor is None else old * factor
    if new < 0:
        raise FieldError("", f"{shown(text)} takes the present {present} below zero")
    if new == old:
        return str(present)
    if field.path.endswith(("memory", "storage")) or str(present).endswith("i"):
        return format_bytes(ceil(new / _MIB) * _MIB)
    if field.path.endswith("cpu") or str(present).endswith("m"):
        return format_cpu(ceil(new * 1000))
    if old.denominator != 1:
        return str(round(float(new), 6))
    # Rounding must not switch a workload off.
    return "1" if 0 < new < 1 else str(floor(new + Fraction(1, 2)))


def _field_of(value: Object, key: str) -> Leaf:
    """Return the field that a key stands for, by setting it on a copy. So no setter needs a getter beside it."""
    marked = deepcopy(value)
    try:
        set_key(marked, key, _MARKERS[0])
    except FieldError:
        set_key(marked, key, _MARKERS[1])
    for leaf in changed_leaves(value, marked):
        if str(leaf.new) in _MARKERS:
            return leaf
    raise FieldError("", "is no amount, so give an absolute value")


def _present(field: Leaf) -> object:
    """Return the value that applies today, which may be a default."""
    if field.old is not None:
        return field.old
    if field.keys[-3:-1] == ("resources", "requests") and field.parent and field.parent.parent:
        return at(field.parent.parent.old, "limits").get(field.keys[-1])
    return SPEC_DEFAULTS.get(field.path.removeprefix("spec."))


def _amount(value: object) -> Fraction:
    try:
        return Fraction(parse_quantity(str(value)), NANOS)
    except QuantityError:
        raise FieldError("", f"{shown(value)} is no number or quantity, so give an absolute value") from None
