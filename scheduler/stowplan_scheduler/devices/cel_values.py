"""The functions that Kubernetes adds to CEL for quantities, semantic versions, lists and sets.

The CEL library cannot hold values of our own types, so quantities and versions travel as bytes with a tag. Equal
values have equal bytes, which makes `==` work. Follows staging/src/k8s.io/apiserver/pkg/cel/library of Kubernetes
v1.37.2.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any, Final

from stowplan_scheduler.quantity import MAX_INT64, NANOS, parse_quantity

_NUMBER: Final = r"(?:0|[1-9][0-9]*)"
_PART: Final = rf"(?:{_NUMBER}|[0-9]*[A-Za-z-][0-9A-Za-z-]*)"
_SEMVER: Final = re.compile(
    rf"({_NUMBER}\.{_NUMBER}\.{_NUMBER}(?:-{_PART}(?:\.{_PART})*)?)(?:\+[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?"
)


def quantity(text: str | float) -> bytes:
    """A quantity as a CEL value. Raises QuantityError."""
    return b"q%d" % parse_quantity(text)


def semver(text: str, normalize: bool = False) -> bytes:
    """A version as a CEL value; build metadata never counts. Raises ValueError."""
    if normalize:
        parts = [re.sub(r"^0+(?=[0-9])", "", part) for part in text.removeprefix("v").split(".", 2)]
        text = ".".join([*parts, "0", "0"][:3])
    found = _SEMVER.fullmatch(text)
    if found is None:
        raise ValueError(f"{text!r} is not a semantic version")
    return b"v" + found[1].encode()


def _nanos(value: bytes | int) -> int:
    if isinstance(value, int):
        return value * NANOS
    if value[:1] != b"q":
        raise ValueError("no such overload")
    return int(value[1:])


def _version(value: bytes) -> tuple[Any, ...]:
    """Sorts as semantic versions do: a pre-release comes before its release, its numbers before its words."""
    if value[:1] != b"v":
        raise ValueError("no such overload")
    release, _, pre = value[1:].decode().partition("-")
    parts = [(0, int(part), "") if part.isdecimal() else (1, 0, part) for part in pre.split(".")]
    return *map(int, release.split(".")), not pre, parts


def _compare(left: bytes, right: bytes) -> int:
    key: Callable[[bytes], Any] = _nanos if left[:1] == b"q" else _version
    return int(key(left) > key(right)) - int(key(left) < key(right))


def _is_integer(value: bytes) -> bool:
    return _nanos(value) % NANOS == 0 and abs(_nanos(value)) <= MAX_INT64 * NANOS


def _as_integer(value: bytes) -> int:
    if not _is_integer(value):
        raise ValueError("cannot convert value to integer")
    return _nanos(value) // NANOS


def _succeeds(parse: Callable[..., bytes]) -> Callable[..., bool]:
    def test(*args: object) -> bool:
        try:
            parse(*args)
        except ValueError:
            return False
        return True

    return test


def _contains(whole: list[Any], part: list[Any]) -> bool:
    return all(item in whole for item in part)


FUNCTIONS: Final[dict[str, tuple[Callable[..., Any], str, *tuple[str, ...]]]] = {
    "quantity": (quantity, "bytes", "string"),
    "isQuantity": (_succeeds(quantity), "bool", "string"),
    "semver": (semver, "bytes", "string", "string bool"),
    "isSemver": (_succeeds(semver), "bool", "string", "string bool"),
    "sign": (lambda value: _compare(value, b"q0"), "int", "bytes"),
    "sets.contains": (_contains, "bool", "list list"),
    "sets.equivalent": (lambda a, b: _contains(a, b) and _contains(b, a), "bool", "list list"),
    "sets.intersects": (lambda a, b: any(item in a for item in b), "bool", "list list"),
    ".compareTo": (_compare, "int", "bytes bytes"),
    ".isLessThan": (lambda a, b: _compare(a, b) < 0, "bool", "bytes bytes"),
    ".isGreaterThan": (lambda a, b: _compare(a, b) > 0, "bool", "bytes bytes"),
    ".isInteger": (_is_integer, "bool", "bytes"),
    ".asInteger": (_as_integer, "int", "bytes"),
    ".asApproximateFloat": (lambda value: _nanos(value) / NANOS, "double", "bytes"),
    ".add": (lambda a, b: b"q%d" % (_nanos(a) + _nanos(b)), "bytes", "bytes bytes", "bytes int"),
    ".sub": (lambda a, b: b"q%d" % (_nanos(a) - _nanos(b)), "bytes", "bytes bytes", "bytes int"),
    ".major": (lambda value: _version(value)[0], "int", "bytes"),
    ".minor": (lambda value: _version(value)[1], "int", "bytes"),
    ".patch": (lambda value: _version(value)[2], "int", "bytes"),
    ".isSorted": (lambda items: items == sorted(items), "bool", "list"),
    ".sum": (sum, "dyn", "list"),
    ".min": (min, "dyn", "list"),
    ".max": (max, "dyn", "list"),
}
"""By name, with a dot in front for methods: the implementation, the type of the result, the types of each overload."""
