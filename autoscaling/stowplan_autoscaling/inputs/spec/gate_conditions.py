"""The terms in which users state a gate: the conditions of --fail-on, and the limit of --max-cost-increase."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

OF_COMPARISONS: Final = (
    "harm",
    "caution",
    "worse",
    "trade-off",
    "not-evaluated",
    "inconclusive",
    "no-difference",
    "pods-missing",
    "misses-a-limit",
    "no-backtest",
)


class CostLimit(NamedTuple):
    """The largest rise in cost that passes: an amount a month, or a percentage."""

    value: float
    is_percent: bool

    @classmethod
    def parse(cls, text: str) -> CostLimit:
        """Return the limit for a text such as 200 or 5%. Raises ValueError."""
        found = re.fullmatch(r"([0-9]{1,12}(?:\.[0-9]+)?) ?(%?)", text.strip())
        if found is None:
            raise ValueError(f'"{text}" is neither an amount a month, such as 200, nor a percentage, such as 5%')
        return cls(float(found[1]), is_percent=bool(found[2]))
