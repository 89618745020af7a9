"""Reads extenders' replies as Go's encoding/json does.

Keys match in any case, null is the zero value, unknown keys and anything after the first value are ignored, and a value
of the wrong type is an error.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final, NamedTuple, NoReturn, TypeVar

T = TypeVar("T", str, int, list[Any], dict[str, Any])

LONGEST_TEXT: Final = 1024
"""Characters kept of one error or reason: they end up in pod conditions, events and logs."""

_KINDS: Final[dict[type, str]] = {str: "a string", int: "a 64-bit integer", list: "a list", dict: "an object"}


class ExtenderError(Exception):
    """The extender reported an error, or its reply cannot be used."""


class FilterReply(NamedTuple):
    """ExtenderFilterResult. `names` and `nodes` are None where the reply lacks NodeNames or Nodes."""

    names: list[str] | None
    nodes: list[str] | None
    failed: dict[str, str]
    unresolvable: dict[str, str]


class Victims(NamedTuple):
    """MetaVictims: pod UIDs, and how many of them a disruption budget protects."""

    uids: list[str]
    violations: int


def read_filter(url: str, body: bytes) -> FilterReply:
    """Raises ExtenderError."""
    with _reading(url):
        reply = _struct(_decoded(body), "the reply")
        _raise_reported(reply)
        names = nodes = None
        if reply.get("nodenames") is not None:
            names = [_text(name, "NodeNames[]") for name in _typed(reply["nodenames"], list, "NodeNames")]
        if reply.get("nodes") is not None:
            items = _typed(_struct(reply["nodes"], "Nodes").get("items"), list, "Nodes.items")
            metas = (_struct(_struct(item, "a node").get("metadata"), "a node's metadata") for item in items)
            nodes = [_text(meta.get("name"), "a node's name") for meta in metas]
        return FilterReply(names, nodes, _reasons(reply, "FailedNodes"), _reasons(reply, "FailedAndUnresolvableNodes"))


def read_priorities(url: str, body: bytes) -> list[tuple[str, int]]:
    """HostPriorityList as (node, score). Raises ExtenderError."""
    with _reading(url):
        entries = (_struct(entry, "a priority") for entry in _typed(_decoded(body), list, "the reply"))
        return [(_text(entry.get("host"), "Host"), _typed(entry.get("score"), int, "Score")) for entry in entries]


def read_preemption(url: str, body: bytes) -> dict[str, Victims]:
    """ExtenderPreemptionResult, by node. Raises ExtenderError."""
    with _reading(url):
        listed = _struct(_decoded(body), "the reply").get("nodenametometavictims")
        found = {}
        for node, value in _typed(listed, dict, "NodeNameToMetaVictims").items():
            victims = _struct(value, "a node's victims")
            uids = [_text(_struct(pod, "a pod").get("uid"), "UID") for pod in _typed(victims.get("pods"), list, "Pods")]
            found[_text(node, "a node")] = Victims(
                uids, _typed(victims.get("numpdbviolations"), int, "NumPDBViolations")
            )
        return found


def read_bind(url: str, body: bytes) -> None:
    """Raises ExtenderError unless ExtenderBindingResult reports success."""
    with _reading(url):
        _raise_reported(_struct(_decoded(body), "the reply"))


@contextmanager
def _reading(url: str) -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise ExtenderError(f"invalid reply from extender at URL {url}: {error}") from None


def _decoded(body: bytes) -> object:
    try:
        return json.JSONDecoder(parse_constant=_refuse).raw_decode(body.decode(errors="replace").lstrip(" \t\r\n"))[0]
    except (ValueError, RecursionError):
        raise ValueError("it is not JSON") from None


def _refuse(constant: str) -> NoReturn:
    raise ValueError(constant)


def _typed(value: object, kind: type[T], what: str) -> T:
    if value is None:
        return kind()
    if not isinstance(value, kind) or _is_bad_number(value):
        raise ValueError(f"{what} must be {_KINDS[kind]}")
    return value


def _is_bad_number(value: object) -> bool:
    """What Python takes for an int, and Go does not."""
    return isinstance(value, bool) or (isinstance(value, int) and not -(1 << 63) <= value < 1 << 63)


def _struct(value: object, what: str) -> dict[str, Any]:
    return {key.lower(): item for key, item in _typed(value, dict, what).items()}


def _text(value: object, what: str) -> str:
    """JSON can hold half of a surrogate pair, which no encoder accepts later."""
    return _typed(value, str, what)[:LONGEST_TEXT].encode(errors="replace").decode()


def _reasons(reply: dict[str, Any], field: str) -> dict[str, str]:
    listed = _typed(reply.get(field.lower()), dict, field)
    return {_text(node, field): _text(reason, f"a reason in {field}") for node, reason in listed.items()}


def _raise_reported(reply: dict[str, Any]) -> None:
    reported = _text(reply.get("error"), "Error")
    if reported:
        raise ExtenderError(reported)
