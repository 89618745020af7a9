"""Draw a curve in one line of a terminal."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import IO, Final

_SPARKS: Final = " ▁▂▃▄▅▆▇█"
_PLAIN_SPARKS: Final = " .:-=+*#@"


def sparks_of(file: IO[str]) -> str:
    """Return the characters of a sparkline that the encoding of a file has."""
    try:
        _SPARKS.encode(getattr(file, "encoding", None) or "utf-8")
    except (UnicodeEncodeError, LookupError):
        return _PLAIN_SPARKS
    return _SPARKS


def sparkline(curve: Sequence[float], sparks: str = _SPARKS, columns: int = 24, *, top: float = 0.0) -> str:
    """A curve in one line, each column the largest value of its part; from 0 to its maximum, or a higher `top`."""
    if not curve:
        return ""
    columns = min(columns, len(curve))
    bounds = [len(curve) * column // columns for column in range(columns + 1)]
    values = [max(curve[low:high]) for low, high in pairwise(bounds)]
    highest = max(top, *values)
    steps = len(sparks) - 1
    return "".join(sparks[0 if value <= 0 else max(1, round(value / highest * steps))] for value in values)
