"""Set the field at a path such as spec.template.spec.containers[web].image."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.errors import AbsentError, FieldError, InputError, shown
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml
from stowplan_autoscaling.inputs.spec.errors import near

from .edit import Object

NULL: Final = "null"

_STEP: Final = re.compile(r"\.?(?:\[([^\]]+)\]|((?:\\\.|[^.\[\]\\])+))")
_MOST_STEPS: Final = 32
_TEXT_MAPS: Final = frozenset({"labels", "annotations", "nodeSelector", "matchLabels"})
_AMOUNT_MAPS: Final = frozenset({"hard", "requests"})
_TEXT_FIELDS: Final = frozenset({"values", "nodes"})


def parse_path(text: str) -> list[str]:
    """Return the keys, names and indexes of a path. Raises FieldError."""
    found = list(_STEP.finditer(text))
    if "".join(step[0] for step in found) != text or not 0 < len(found) <= _MOST_STEPS:
        raise FieldError("", f"{shown(text)} is not a field path such as spec.template.spec.containers[web].image")
    steps = [step[1].strip("\"'") if step[1] else step[2].replace("\\.", ".") for step in found]
    for index, step in enumerate(steps[:-1]):
        if step in _TEXT_MAPS or step in _AMOUNT_MAPS:
            # Nothing is nested in these, so the dots of a key need no escape.
            return [*steps[: index + 1], ".".join(steps[index + 1 :])]
    return steps


def assign(value: Object, steps: Sequence[str], text: str) -> None:
    """Set or remove a field in place. Missing mappings are created. Raises FieldError."""
    holder: Any = value
    for depth, step in enumerate(steps):
        place = _place(holder, step, ".".join(steps[:depth]))
        old = holder[place] if isinstance(holder, list) else holder.get(place)
        if old is None and text == NULL:
            raise AbsentError("", f"the snapshot has no {step} to remove there{near(step, list(holder))}")
        if depth < len(steps) - 1:
            if old is None:
                holder[place] = [] if steps[depth + 1].isdecimal() else {}
            holder = holder[place]
        elif text == NULL:
            del holder[place]
        else:
            holder[place] = _typed(text, old, steps)


def words_of(text: str) -> list[str]:
    """Return the values of a list that is written as a+b, or in YAML as [a, b]. Raises FieldError."""
    value = _typed(text, [], ())
    words = value.split("+") if isinstance(value, str) else value
    if not isinstance(words, list) or not words or not all(isinstance(word, str) for word in words):
        raise FieldError("", f"{shown(text)} must be one or more names, as in a+b or [a,b]")
    return words


def _place(holder: Any, step: str, path: str) -> Any:
    """Return the key in a mapping, or the index in a list."""
    if isinstance(holder, dict):
        return step
    if not isinstance(holder, list):
        raise FieldError(path, f"is a single value, and has no {step}")
    names = [str(at(item).get("name") or at(item).get("key") or index) for index, item in enumerate(holder)]
    if names.count(step) > 1:
        raise FieldError(path, f"has several items {shown(step)}: use an index")
    if step in names:
        return names.index(step)
    if step.isdecimal() and int(step) < len(holder):
        return int(step)
    raise AbsentError(path, f"has no item {shown(step)}{near(step, names)}")


def _typed(text: str, old: Any, steps: Sequence[str]) -> Any:
    """Return a value in the type of its field. One in brackets or quotes is YAML."""
    if text.startswith(("[", "{", '"', "'")):
        try:
            return next(iter(read_yaml(f"value: {text}".encode(errors="replace"), ""))).value["value"]
        except InputError:
            raise FieldError("", f"{shown(text)} is not valid YAML") from None
    if isinstance(old, list):
        return text.split("+")
    # A field with a percentage, such as maxSurge, takes a number too.
    is_text = isinstance(old, str) and not old.endswith("%")
    if is_text or _TEXT_MAPS.intersection(steps) or steps[-1] in _TEXT_FIELDS or "metadata" in steps[-2:]:
        return text
    if re.fullmatch(r"-?[0-9]{1,18}", text):
        return int(text)
    return {"true": True, "false": False}.get(text, text)
