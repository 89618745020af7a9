"""Find the single values in the text of a manifest or a patch, and replace them without touching anything else."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final, NamedTuple

import yaml

from stowplan_scheduler.config.yaml_scalars import resolve_plain

_PLAIN: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_./-]*")
_INLINE_PATCHES: Final = frozenset({"patch", "patchesStrategicMerge"})


class Scalar(NamedTuple):
    """A value on one `line`, counted from 0. In a JSON patch, its `key` is the last step of the operation's path.

    `quote` is the character that a string needs around it in this place, if any.
    """

    start: int
    end: int
    line: int
    key: str
    value: Any
    quote: str


def root_of(text: str) -> yaml.Node | None:
    """Return the root of a text's first document, or None if it has none that can be read."""
    # Kubernetes allows a tab between tokens, and PyYAML does not. A space keeps every position.
    for spelling in dict.fromkeys((text, text.replace("\t", " "))):
        with suppress(yaml.YAMLError):
            return next(yaml.compose_all(spelling, yaml.SafeLoader), None)
    return None


def scalars_of(text: str) -> list[Scalar]:
    """Return the values of a YAML document, with its inline patches and Helm values. An anchored value comes once."""
    return list({scalar.start: scalar for scalar in _in_part(text, 0, len(text))}.values())


def with_scalars(text: str, values: Mapping[Scalar, Any]) -> str:
    """Return a text with new values in the places of old ones."""
    for scalar in sorted(values, key=lambda scalar: scalar.start, reverse=True):
        text = text[: scalar.start] + inline(values[scalar], scalar.quote) + text[scalar.end :]
    return text


def inline(value: Any, quote: str = "") -> str:
    """Return a value on one line, in flow style. With a double `quote` it is JSON."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{inline(key, quote)}: {inline(inner, quote)}" for key, inner in value.items()) + "}"
    if isinstance(value, list):
        return f"[{', '.join(inline(item, quote) for item in value)}]"
    if isinstance(value, str) and _PLAIN.fullmatch(value) and (quote or isinstance(resolve_plain(value), str)):
        return f"{quote}{value}{quote}"
    return json.dumps(value, ensure_ascii=False)


def _in_part(text: str, start: int, end: int) -> Iterator[Scalar]:
    """Yield the values of a part of a text that is a YAML document of its own."""
    try:
        root = root_of(text[start:end])
    except RecursionError:
        return
    pending, seen = [(root, "", "")] if root else [], set()
    while pending:
        node, key, quote = pending.pop()
        if id(node) in seen:
            continue
        seen.add(id(node))
        if isinstance(node, yaml.MappingNode):
            pending += _entries(node)
        elif isinstance(node, yaml.SequenceNode):
            pending += [(item, key, quote) for item in node.value]
        else:
            yield from _in_scalar(text, start, node, key, quote)


def _entries(node: yaml.MappingNode) -> list[tuple[yaml.Node, str, str]]:
    """Return the values of a mapping, each with its key and the quote that JSON asks for."""
    texts = {str(key.value): str(value.value) for key, value in node.value if isinstance(value, yaml.ScalarNode)}
    entries = []
    for key, value in node.value:
        name = str(key.value)
        if name == "value" and texts.get("op") in {"add", "replace"}:
            name = texts.get("path", "").rpartition("/")[2]
        entries.append((value, name, '"' if getattr(key, "style", None) == '"' else ""))
    return entries


def _in_scalar(text: str, offset: int, node: yaml.Node, key: str, quote: str) -> Iterator[Scalar]:
    style, start, end = getattr(node, "style", None) or "", offset + node.start_mark.index, offset + node.end_mark.index
    is_helm_values = key == "values" and style == "|"
    if is_helm_values or (key in _INLINE_PATCHES and style in {"|", ">"}):
        yield from _in_part(text, text.find("\n", start, end) + 1 or end, end)
    elif key in _INLINE_PATCHES and style:
        yield from _in_part(text, start + 1, end - 1)
    elif node.value and text.endswith(written := f"{style}{node.value}{style}", start, end):
        # The node begins with its anchor or tag, which stays.
        value = node.value if style else resolve_plain(node.value)
        yield Scalar(end - len(written), end, text.count("\n", 0, end), key, value, style or quote)
