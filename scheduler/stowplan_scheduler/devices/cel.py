"""CEL selectors of device classes and claims, evaluated by the library of the extra `devices`.

Follows staging/src/k8s.io/dynamic-resource-allocation/cel of Kubernetes v1.37.2.
"""

from __future__ import annotations

import re
from functools import cache, lru_cache
from importlib import import_module
from math import prod
from typing import Any, Final

from stowplan_scheduler.objects.devices import Device, DeviceAttribute

from .cel_values import FUNCTIONS, quantity, semver

MISSING_LIBRARY: Final = "device selectors need a CEL library: pip install 'stowplan[devices]'"
MAX_LENGTH: Final = 10 * 1024
MAX_COST: Final = 1_000_000

_TOO_COSTLY: Final = "operation cancelled: actual cost limit exceeded"
_ADVICE: Final = (
    "consider using CEL optional chaining (.? followed by orValue()) or guarding the check with has() for optional "
    "fields"
)
_NO_KEY: Final = re.compile(r'Key not found in map : "(.*)"')
_STATUS_CODE: Final = re.compile(r"^[A-Z_]+: | \[[A-Z_]+\]$")
_LITERAL: Final = re.compile(r""""(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'""")


class MissingLibraryError(Exception):
    """The extra is not installed."""


class CompileError(Exception):
    """The expression is no valid selector."""


class EvaluationError(Exception):
    """The expression has no boolean value for a device."""


@cache
def _environment() -> Any:
    """None without the library."""
    try:
        cel = import_module("cel_expr_python.cel")
        extensions = [
            getattr(import_module(f"cel_expr_python.ext.ext_{name.lower()}"), f"Ext{name}")()
            for name in ("Bindings", "Optional", "Strings", "Lists")
        ]
    except ImportError:
        return None

    def named(name: str) -> Any:
        return cel.Type.List(cel.Type.DYN) if name == "list" else getattr(cel.Type, name.upper())

    declared = [
        cel.FunctionDecl(
            name.removeprefix("."),
            [
                cel.Overload(f"{name} {types}", named(result), [*map(named, types.split())], name[0] == ".", function)
                for types in overloads
            ],
        )
        for name, (function, result, *overloads) in FUNCTIONS.items()
    ]
    return cel.NewEnv(
        variables={"device": cel.Type.Map(cel.Type.STRING, cel.Type.DYN)},
        extensions=[cel.CelExtension("kubernetes", declared), *extensions],
    )


@lru_cache(maxsize=256)
def _compiled(expression: str) -> Any:
    """The program, or as a text why there is none."""
    if len(expression.encode()) > MAX_LENGTH:
        return f"the expression is longer than {MAX_LENGTH} bytes"
    if _growth(expression) > MAX_COST:
        return "too complex, exceeds cost limit"
    try:
        program = _environment().compile(expression)
    except RuntimeError as failure:
        return "compilation failed: " + _STATUS_CODE.sub("", str(failure))
    result = program.return_type().name().lower()
    return program if result in {"bool", "dyn"} else f"must evaluate to bool or the unknown type, not {result}"


def _growth(expression: str) -> int:
    """A rough bound of the factor by which the expression can enlarge a value.

    The library limits loop iterations, but not the size of strings and lists. An API server refuses such expressions;
    this check is for those that come from files.
    """
    code = re.sub(r"\s", "", _LITERAL.sub("", expression))
    sums = prod(part.count("+") + 1 for part in re.split(r"cel\.bind\(|\.(?:map|optMap|optFlatMap)\(", code))
    ranges = prod(max(int(size or MAX_COST), 1) for size in re.findall(r"lists\.range\((?:([0-9]{1,9})\))?", code))
    return int(sums * ranges * 16 ** len(re.findall(r"\.(?:replace|join|flatten)\(", code)))


def check(expression: str) -> None:
    """Raises CompileError or MissingLibraryError unless the expression can be evaluated."""
    if _environment() is None:
        raise MissingLibraryError(MISSING_LIBRARY)
    if isinstance(problem := _compiled(expression), str):
        raise CompileError(problem)


def matches(expression: str, driver: str, device: Device) -> bool:
    """Whether a device satisfies the expression. Raises CompileError, EvaluationError or MissingLibraryError."""
    check(expression)
    variable = _variable(driver, device)
    assumed: set[str] = set()
    while True:
        try:
            result = _compiled(expression).eval(data={"device": variable})
        except RuntimeError as failure:
            raise EvaluationError(_TOO_COSTLY if "budget" in str(failure) else str(failure)) from None
        kind = result.type().name().lower()
        if kind == "bool":
            return bool(result.value())
        if kind != "error":
            raise EvaluationError(
                f"CEL result of type {kind} could not be converted to bool: "
                + ("unsupported native conversion from string to 'bool'" if kind == "string" else "no such overload")
            )
        missing = _NO_KEY.search(result.value())
        if missing is None:
            text = _STATUS_CODE.sub("", result.value())
            raise EvaluationError("no such overload" if text.startswith("No matching overloads") else text)
        if missing[1] in assumed:
            raise EvaluationError(f"no such key: {missing[1]}. {_ADVICE}")
        # An unknown domain is an empty map. The library has no maps with a default, so the key is added as a domain;
        # if it is missed again, it was the name of an attribute.
        assumed.add(missing[1])
        variable["attributes"].setdefault(missing[1], {})
        variable["capacity"].setdefault(missing[1], {})


def _variable(driver: str, device: Device) -> dict[str, Any]:
    attributes: dict[str, dict[str, object]] = {}
    capacity: dict[str, dict[str, object]] = {}
    for name, attribute in device.attributes.items():
        domain, _, short = name.rpartition("/")
        attributes.setdefault(domain or driver, {})[short] = _value(name, attribute)
    for name, amount in device.capacity.items():
        domain, _, short = name.rpartition("/")
        capacity.setdefault(domain or driver, {})[short] = quantity(amount.value)
    shared = device.allow_multiple_allocations
    return {"driver": driver, "allowMultipleAllocations": shared, "attributes": attributes, "capacity": capacity}


def _value(name: str, attribute: DeviceAttribute) -> object:
    for value in (attribute.int, attribute.bool, attribute.string):
        if value is not None:
            return value
    if attribute.version is None:
        raise EvaluationError(f"attribute {name}: unsupported attribute value")
    try:
        return semver(attribute.version)
    except ValueError as failure:
        raise EvaluationError(f"attribute {name}: parse semantic version: {failure}") from None
