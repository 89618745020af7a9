"""Numbers as spreadsheets and dashboards write them: `1.234,5`, `$0.0960 hourly`, `8 GiB`, `1.2K req/s`."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Mapping
from typing import Final, Literal, NamedTuple

from stowplan_autoscaling.inputs.errors import shown

DecimalMark = Literal["", ".", ","]
"""The empty string: not known."""

DECIMAL_MARKS: Final[Mapping[str, DecimalMark]] = {"Auto": "", "Point": ".", "Comma": ","}
"""By the value of a `decimalMark` setting."""

HOURS_PER_MONTH: Final = 730
"""8,760 hours a year divided by twelve, as price lists count."""

PLAIN_NUMBER: Final = re.compile(r"[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]{1,3})?")

_MISSING: Final = frozenset({"", "-", "--", "\N{EN DASH}", "\N{EM DASH}", "nan", "na", "n/a", "null", "none", "nil"})
_MISSING_WORDS: Final = frozenset(
    {"undefined", "unavailable", "no data", "#n/a", "#div/0!", "#value!", "#ref!", "#num!"}
)
_SIGNS: Final = {
    "US$": "USD", "CA$": "CAD", "C$": "CAD", "AU$": "AUD", "A$": "AUD", "R$": "BRL",
    "$": "$", "€": "EUR", "£": "GBP", "₹": "INR", "₩": "KRW", "¥": "¥",
}  # fmt: skip
_CODES: Final = "USD EUR GBP CHF JPY CNY INR KRW CAD AUD NZD SGD HKD BRL MXN SEK NOK DKK PLN CZK ZAR ILS TRY RUB TWD"
_CURRENCY: Final = "|".join([*map(re.escape, _SIGNS), *(rf"(?<![A-Z]){code}(?![A-Z])" for code in _CODES.split())])
_CURRENCY_IN_TEXT: Final = re.compile(_CURRENCY, re.IGNORECASE)
_AMOUNT: Final = re.compile(
    rf"(?P<sign>[+-]?) ?(?P<currency>(?:{_CURRENCY}) ?)?(?P<late_sign>-?)"
    r"(?P<digits>[0-9]+(?:[.,][0-9]+|[ '][0-9]{3}(?![0-9]))*|[.,][0-9]+)(?P<exponent>[eE][+-]?[0-9]{1,3})?"
    r" ?(?P<unit>(?:[^\W\d_]|[%/$€£₹₩¥])[^0-9]{0,40})?"
)
_NUMBERS: Final = {
    ".": re.compile(r"(?:[0-9]*|[1-9][0-9]{0,2}(?:[, '][0-9]{3})+|[1-9][0-9]?(?:,[0-9]{2})+,[0-9]{3})(?:\.[0-9]+)?"),
    ",": re.compile(r"(?:[0-9]*|[1-9][0-9]{0,2}(?:[. '][0-9]{3})+)(?:,[0-9]+)?"),
}
_PERIODS: Final = {
    **dict.fromkeys(("s", "sec", "second", "secondly"), 1 / 3600),
    **dict.fromkeys(("min", "minute", "minutely"), 1 / 60),
    **dict.fromkeys(("h", "hr", "hrs", "hour", "hourly"), 1.0),
    **dict.fromkeys(("d", "day", "daily"), 24.0),
    **dict.fromkeys(("wk", "week", "weekly"), 168.0),
    **dict.fromkeys(("mo", "mon", "month", "monthly"), float(HOURS_PER_MONTH)),
    **dict.fromkeys(("y", "yr", "year", "yearly", "annually"), 12.0 * HOURS_PER_MONTH),
}
_SIZES: Final = {"b": 1, "byte": 1, "bytes": 1} | {
    prefix + suffix: base**power
    for power, prefix in enumerate("kmgtp", start=1)
    for suffix, base in (("i", 1024), ("ib", 1024), ("b", 1000))
}


class Amount(NamedTuple):
    """A number with the unit and the currency that were written with it."""

    value: float
    unit: str = ""
    currency: str = ""
    """A code such as EUR, or the sign where several currencies share it ($, ¥)."""


class AmbiguousNumberError(ValueError):
    """A number such as 1,234 whose decimal mark is not known."""


def is_missing(text: str) -> bool:
    """Whether a cell says that there is no value: empty, NaN, n/a, a spreadsheet error."""
    lower = text.lower()
    return lower in _MISSING or lower in _MISSING_WORDS


def decimal_mark_of(text: str) -> DecimalMark:
    """The decimal mark that a cell proves: a comma for 0,5 and 1.234,5; none for 12, 1,234 and text."""
    found = _match(text) if "." in text or "," in text else None
    if found is None:
        return ""
    point, comma = (bool(_NUMBERS[mark].fullmatch(found["digits"])) for mark in ".,")
    return "" if point == comma else "." if point else ","


def parse_amount(text: str, mark: DecimalMark = ".") -> Amount:
    """The number in a cell. Raises ValueError if there is none, AmbiguousNumberError if it depends on the mark."""
    if mark == "." and PLAIN_NUMBER.fullmatch(text):
        return Amount(float(text))
    found = _match(text)
    if found is None:
        raise ValueError(f"{shown(text)}: must be a number")
    digits = found["digits"]
    readings = [
        float("".join("." if char == each else char for char in digits if char == each or char.isdigit()) + exponent)
        for each in mark or ".,"
        if _NUMBERS[each].fullmatch(digits)
        for exponent in [found["exponent"] or ""]
    ]
    if not readings:
        like = f" with a decimal {'point' if mark == '.' else 'comma'}, like the others" if mark else ""
        raise ValueError(f"{shown(text)}: must be a number{like}")
    if readings[0] != readings[-1]:
        raise AmbiguousNumberError(f"{shown(text)}: could be {min(readings):.10g} or {max(readings):.10g}")
    currency, unit = split_currency(f"{found['currency'] or ''} {found['unit'] or ''}")
    return Amount(-readings[0] if "-" in (found["sign"], found["late_sign"]) else readings[0], unit, currency)


def _match(text: str) -> re.Match[str] | None:
    if len(text) > 80:
        return None
    if not text.isascii():  # full-width digits, no-break spaces, typographic signs
        text = unicodedata.normalize("NFKC", text).replace("\N{MINUS SIGN}", "-")
        text = text.replace("\N{RIGHT SINGLE QUOTATION MARK}", "'")
    return _AMOUNT.fullmatch(text)


def split_currency(unit: str) -> tuple[str, str]:
    """The currency in a unit, and the rest: `EUR/h` gives ("EUR", "/h")."""
    found = [sign.upper() for sign in _CURRENCY_IN_TEXT.findall(unit)]
    currency = max((_SIGNS.get(sign, sign) for sign in found), key=len, default="")  # a code says more than a sign
    return currency, _CURRENCY_IN_TEXT.sub("", unit).strip()


def is_unit(text: str) -> bool:
    """Whether a text is a currency, a size, a period or a rate."""
    currency, rest = split_currency(text)
    return bool(currency) or "/" in rest or rest.lower() in {*_SIZES, *_PERIODS, "%", "ms", "cores", "rps", "utc"}


def period_hours(unit: str) -> float | None:
    """The hours in `hourly`, `/mo` or `per year`; None for other text."""
    return _PERIODS.get(unit.lower().removeprefix("per").strip(" /."))


def per_hour(amount: Amount, hours: float = 1.0) -> float:
    """A price per hour. `hours`: the period of an amount without a unit. Raises ValueError for other units."""
    period = period_hours(amount.unit) if amount.unit else hours
    if period is None:
        raise ValueError(f"the unit {shown(amount.unit)} is not a period: use one such as hourly, /h or per month")
    return amount.value / period


def size_factor(unit: str) -> int | None:
    """The bytes in `GiB`, `Mi` or `kB`; None for other text."""
    return _SIZES.get(unit.lower())


def in_bytes(amount: Amount, unit: str) -> float:
    """A size in bytes. `unit`: that of an amount without one. Raises ValueError for other units."""
    factor = size_factor(amount.unit or unit)
    if factor is None:
        raise ValueError(f"the unit {shown(amount.unit)} is not a size: use one such as MiB, GiB or GB")
    return amount.value * factor
