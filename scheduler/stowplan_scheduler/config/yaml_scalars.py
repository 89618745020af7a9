"""What a YAML scalar without quotes means to Kubernetes, for every YAML reader of Stowplan.

Follows go.yaml.in/yaml/v2 (resolve.go) and sigs.k8s.io/yaml (yaml.go). They differ from PyYAML: `y` and `n` are
booleans, `1:30` and timestamps are strings, `08` and `1e3` are numbers.
"""

from __future__ import annotations

import math
import re
from array import array
from typing import Final

from .gotext import json_float

Scalar = str | bool | int | float | None

_CONSTANTS: Final[dict[str, Scalar]] = {
    **dict.fromkeys("y Y yes Yes YES true True TRUE on On ON".split(), True),
    **dict.fromkeys("n N no No NO false False FALSE off Off OFF".split(), False),
    **dict.fromkeys(("", "~", "null", "Null", "NULL")),
    **dict.fromkeys((".nan", ".NaN", ".NAN"), math.nan),
    **dict.fromkeys((".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF"), math.inf),
    **dict.fromkeys(("-.inf", "-.Inf", "-.INF"), -math.inf),
}
_FLOAT: Final = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_INTEGER: Final = re.compile(r"([-+]?)(?:0[xX]([0-9a-fA-F]+)|0[bB]([01]+)|0[oO]?([0-7]+)|(0|[1-9][0-9]{0,19}))")


def resolve_plain(text: str) -> Scalar:
    """None, a boolean, a number, or the text itself. Whole numbers beyond 64 bits are floats, as in Go."""
    if text in _CONSTANTS:
        return _CONSTANTS[text]
    if text[0] not in "+-.0123456789":
        return text
    plain = text if text[0] == "." else text.replace("_", "")
    if (integer := _integer(plain)) is not None:
        return integer
    # A number beyond float64 is an error for Go's parser, and the scalar stays a string.
    return float(plain) if _FLOAT.fullmatch(plain) and math.isfinite(float(plain)) else text


def _integer(text: str) -> int | None:
    """`strconv.ParseInt(text, 0, 64)`, or the unsigned form: hexadecimal, binary and two kinds of octal."""
    match = _INTEGER.fullmatch(text)
    if match is None:
        return None
    sign, *groups = match.groups()
    value = next(int(digits, base) for digits, base in zip(groups, (16, 2, 8, 10), strict=True) if digits)
    value = -value if sign == "-" else value
    return value if -(1 << 63) <= value < 1 << (63 if sign else 64) else None


def number_key(number: float) -> str:
    """A number as the key of a JSON object. Floats are written as `strconv.FormatFloat(number, 'g', -1, 32)`."""
    if isinstance(number, int):
        return str(number)
    single = array("f", [number])[0]
    if not math.isfinite(single):
        return ".nan" if math.isnan(single) else ".inf" if single > 0 else "-.inf"
    shortest = next(text for size in range(9) if array("f", [float(text := f"{single:.{size}e}")])[0] == single)
    return json_float(float(shortest)) if -4 <= int(shortest.partition("e")[2]) < 6 else shortest
