"""Format amounts: money, shares, durations and counts."""

from __future__ import annotations

from collections.abc import Sequence
from math import floor, log10
from typing import Final

from .durations import seconds

_NINES: Final = 0.99
"""Beyond this share, objectives differ in places that others do not need."""
_SMALL: Final = 0.01
_TENFOLD: Final = 10
_MOST_PLACES: Final = 6
"""As many as numbers of a comparison have."""


def amount(value: float, unit: str) -> str:
    """A value with its unit: "1.3 s", "12.4%", "51.20 USD", "6"."""
    match unit:
        case "s":
            return seconds(value)
        case "share" if not value:
            return "0%"
        case "share" if _NINES < value < 1:
            return f"{round(100 * value, 3)}%"
        case "share":
            return f"{100 * value:,.{2 if 0 < value < _SMALL else 1}f}%"
        case "h":
            return f"{value:,.{2 if 0 < value < 1 else 1}f} h"
        case "core s":
            return f"{value:,.0f} core s"
        case "/h":
            return f"{value:,.2f} /h"
        case "count" | "pods" | "nodes" | "":
            return _plain(value)
        case _:
            return f"{value:,.{_places(value)}f} {unit}"


def money(value: float, currency: str) -> str:
    """An amount for a month, where cents are noise: "1,240 USD", "8.88 USD"."""
    return f"{value:,.0f} {currency}" if abs(value) >= _TENFOLD else amount(value, currency)


def money_places(value: float) -> int:
    """Return how many decimal places `money` shows of an amount."""
    return 0 if abs(value) >= _TENFOLD else _places(value)


def apportion(total: float, weights: Sequence[float], places: int = 0) -> list[float]:
    """Split a total in proportion to the weights, into rounded parts that add up to the rounded total.

    The parts with the largest remainders are rounded up, so 100 in three equal parts is 34, 33 and 33.
    """
    scale = 10**places
    whole = sum(weights)
    if not whole:
        return [0.0] * len(weights)
    exact = [total * scale * weight / whole for weight in weights]
    units = [floor(part) for part in exact]
    missing = round(round(total, places) * scale) - sum(units)
    for index in sorted(range(len(units)), key=lambda index: units[index] - exact[index])[:missing]:
        units[index] += 1
    return [count / scale for count in units]


def share_of(share: float) -> str:
    """The size of a relative difference: "9.2%", "85%"."""
    size = 100 * abs(share)
    return f"{size:,.{0 if size >= _TENFOLD else 1}f}%"


def _places(value: float) -> int:
    """Of money: two, or as many as show two digits that count of a small amount."""
    size = abs(value)
    return 2 if not size or size >= 1 else min(_MOST_PLACES, max(2, 1 - floor(log10(size))))


def step(value: float, unit: str) -> str:
    """A difference, always with its sign; shares differ by percentage points."""
    sign = "+" if value > 0 else "-" if value < 0 else ""
    if unit == "share":
        return f"{sign}{100 * abs(value):,.{2 if 0 < abs(value) < 0.001 else 1}f} pp"
    return sign + amount(abs(value), unit)


def percent(share: float) -> str:
    """A relative difference: "-19.6%"."""
    return f"{100 * share:+,.{0 if abs(share) >= 1 else 1}f}%"


def counted(number: int, word: str) -> str:
    """A number of things: "1 seed", "5 seeds"."""
    return f"{number:,} {word}{'' if number == 1 else 's'}"


def _plain(value: float) -> str:
    return f"{value:,.0f}" if value == int(value) else f"{value:,.1f}"
