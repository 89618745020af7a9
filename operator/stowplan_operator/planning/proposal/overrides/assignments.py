"""Parse the arguments of --set, and combine their values into alternatives."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import product
from math import prod
from typing import Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown

from .lookup import Reference, Selection, parse_target

MOST_ALTERNATIVES: Final = 8

_LONGEST: Final = 4096
_LONGEST_NAME: Final = 50
_FORM: Final = "must be KIND/[NAMESPACE/]NAME:KEY=VALUE, as in hpa/shop/web:target=70"
_ARGUMENT: Final = re.compile(r"([^:=]+):([^=]+)=(.*)")
_TOKEN: Final = re.compile(r""""[^"]*"|'[^']*'|.""")


@dataclass(frozen=True, slots=True, kw_only=True)
class Assignment:
    """One value for one key of an object. `subject` is the object as the user wrote it."""

    subject: str
    target: Reference | Selection
    key: str
    value: str

    @property
    def option(self) -> str:
        """Return the option that makes this assignment."""
        return f"--set {self.subject}:{self.key}={self.value}"

    @property
    def source(self) -> str:
        """Return the assignment as a message names it."""
        return f"{Term.SET} {self.subject}:{self.key}={self.value}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Alternative:
    """One value of each --set. `name` and `description` are empty if it is the only combination."""

    assignments: Sequence[Assignment]
    name: str = ""
    description: str = ""


def alternatives_of(arguments: Sequence[str]) -> list[Alternative]:
    """Return every combination of the arguments' values. Raises InputError."""
    choices = [_parse(argument) for argument in dict.fromkeys(arguments)]
    count = prod(map(len, choices))
    if count > MOST_ALTERNATIVES:
        message = f"the values make {count:,} alternatives: at most {MOST_ALTERNATIVES} are allowed"
        raise InputError(str(Term.SET), "", "", message)
    if count == 1:
        return [Alternative(assignments=[values[0] for values in choices])]
    alternatives: dict[str, Alternative] = {}
    for number, combination in enumerate(product(*choices), start=1):
        varied = [chosen for chosen, values in zip(combination, choices, strict=True) if len(values) > 1]
        description = _description(varied)
        name = _name(description)
        if not name or len(name) > _LONGEST_NAME or name in alternatives:
            name = f"alternative-{number}"
        alternatives[name] = Alternative(assignments=combination, name=name, description=description[:200])
    return list(alternatives.values())


def _name(description: str) -> str:
    """Return the name in JSON and of folders. Scripts rely on it, so it must stay the same between releases."""
    text = re.sub(r"=-([0-9.]+)%", r" minus \1 percent", description.lower())
    text = re.sub(r"=\+([0-9.]+)%", r" plus \1 percent", text)
    text = re.sub(r"=\+", " plus ", text)
    # The sign of another field, such as a priority, is part of an absolute value.
    text = re.sub(r"\b((?:replicas|min|max|target|cpu|memory)[^= ]*)=-", r"\1 minus ", text)
    return re.sub(r"[^a-z0-9.]+", "-", text).strip("-.")


def _description(varied: Sequence[Assignment]) -> str:
    has_one_object = len({assignment.target for assignment in varied}) == 1
    parts = []
    for assignment in varied:
        setting = f"{assignment.key.rpartition('.')[2]}={assignment.value}"
        if isinstance(assignment.target, Reference):
            name = assignment.target.name
        else:
            name = assignment.subject.rstrip("/*").rpartition("/")[2]
        parts.append(setting if has_one_object else f"{name} {setting}")
    return ", ".join(parts)


def _parse(argument: str) -> list[Assignment]:
    if len(argument) > _LONGEST:
        raise InputError(str(Term.SET), "", "", f"at most {_LONGEST:,} characters are allowed: use {Term.PATCH}")
    if argument.partition("=")[0].strip() == "load":
        argument = f"*/*/*:{argument.strip()}"
    found = _ARGUMENT.fullmatch(argument.strip())
    if found is None:
        raise InputError(str(Term.SET), "", "", f"{shown(argument)}: {_FORM}")
    subject, key, text = (part.strip() for part in found.groups())
    try:
        target, values = parse_target(subject), _values(text)
    except FieldError as error:
        raise InputError.of(f"{Term.SET} {subject}:{key}", "", error) from None
    return [Assignment(subject=subject, target=target, key=key, value=value) for value in values]


def _values(text: str) -> list[str]:
    """Split at the commas outside quotes and brackets."""
    values, depth = [""], 0
    for token in _TOKEN.findall(text):
        if token in {"[", "{"}:
            depth += 1
        elif token in {"]", "}"}:
            depth -= 1
        if token == "," and depth == 0:  # noqa: S105 - no password
            values.append("")
        else:
            values[-1] += token
    values = [value.strip() for value in values]
    if not all(values):
        raise FieldError("", "a value is missing; null removes a field")
    if any(re.match(r"[\w.@/:-]+=", value) for value in values[1:]):
        raise FieldError("", f"commas separate alternative values: repeat {Term.SET} for another key")
    return list(dict.fromkeys(values))
