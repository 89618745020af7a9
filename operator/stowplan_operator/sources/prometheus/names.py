"""Regular expressions that narrow a query to some pods, nodes or namespaces, and are short enough for a URL."""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Final

_LONGEST_PATTERN: Final = 800
_NO_NAME: Final = "-"


def any_of(names: Collection[str]) -> str:
    """Return a pattern for these names. A character that would need quoting matches any character instead."""
    return "|".join(sorted({re.sub(r"[^A-Za-z0-9-]", ".", name) for name in names})) or _NO_NAME


def covering(names: Collection[str], longest: int = _LONGEST_PATTERN) -> str:
    """Return a short pattern that matches at least these names: the names, or their longest prefixes that fit."""
    pattern, length = any_of(names), max(map(len, names), default=0)
    while len(pattern) > longest:
        length -= 1
        names = {name[:length] for name in names}
        pattern = f"({any_of(names)}).*"
    return pattern
