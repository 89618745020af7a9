"""Reads a price book: a CSV file in any form that `inputs.table` reads. Column names may have any case and order.

| column | meaning |
|---|---|
| type (instanceType, API Name) | instance type; required |
| price (pricePerHour), pricePerMonth or On Demand | of one instance per hour, or for 730 hours; one is required |
| spotPrice | the spot price, in a list that has both prices in one row |
| capacityType | on-demand or spot; empty: any |
| zone | empty: any |
| currency | the same in all rows |
| discount | 0.15 or 15%; taken off the price |
| committed | number of instances that are paid for whether used or not |
| committedPrice | per hour, or per month if the price is, of each of them; empty: the price after the discount |

A price may carry its currency and its period: `$0.096 hourly`, `70,08 €/month`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import BinaryIO, Final

from stowplan_autoscaling.base.text.terms import field_advice
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.formats.amounts import (
    HOURS_PER_MONTH,
    Amount,
    DecimalMark,
    is_missing,
    per_hour,
    period_hours,
    split_currency,
)
from stowplan_autoscaling.inputs.formats.table import Row, Table, column_key, read_table

from .book import CURRENCY_RULE, DEFAULT_CURRENCY, Commitment, Offering, PriceBook, PriceRow, is_currency

_COLUMNS: Final[Mapping[str, str]] = {
    **dict.fromkeys(("type", "instancetype", "apiname", "machinetype"), "type"),
    **dict.fromkeys(("price", "priceperhour", "hourlyprice"), "price"),
    **dict.fromkeys(("pricepermonth", "monthlyprice"), "month"),
    **dict.fromkeys(("ondemand", "ondemandprice", "linuxondemandcost", "ondemandusdperhour"), "on-demand"),
    **dict.fromkeys(("spotprice", "linuxspotaveragecost", "spotusdperhour"), "spot"),
    "capacitytype": "capacity",
    **dict.fromkeys(("zone", "availabilityzone"), "zone"),
    "currency": "currency",
    "discount": "discount",
    **dict.fromkeys(("committed", "committedcount"), "committed"),
    "committedprice": "committed price",
}
_PRICES: Final = ("price", "month", "on-demand")
_CAPACITY_TYPES: Final = {"": "", "ondemand": "on-demand", "spot": "spot"}
_SHARED_SIGNS: Final = {"$": ("USD", "CAD", "AUD", "NZD", "SGD", "HKD", "MXN", "TWD"), "¥": ("JPY", "CNY")}
_LARGEST: Final = 1e9


def read_price_book(stream: BinaryIO, source: str, currency: str = "", *, decimal: DecimalMark = "") -> PriceBook:
    """The book. `currency`: that it must have, if it says any. Raises InputError with file, line and column."""
    table = read_table(
        stream, source, _COLUMNS, example="type,price", decimal=decimal, setting="spec.prices.decimalMark"
    )
    reader = _Reader(table, currency)
    if not table.rows:
        raise InputError(source, "", "", "there are no rows after the header")
    rows: dict[Offering, PriceRow] = {}
    commitments: list[Commitment] = []
    unpriced: dict[str, None] = {}
    for row in table.rows:
        prices = list(reader.prices(row))
        if not prices:
            unpriced[table.text(row, reader.columns["type"])] = None
        for price in prices:
            if price.offering in rows:
                raise reader.error(row, "type", f"{_described(price.offering)} occurs twice")
            rows[price.offering] = price
        if prices and (commitment := reader.commitment(row, prices[0])):
            commitments.append(commitment)
    if not rows:
        raise InputError(source, "", "", "no row has a price")
    return PriceBook(
        currency=reader.currency or DEFAULT_CURRENCY,
        rows=rows,
        commitments=tuple(commitments),
        unused_columns=table.unused(reader.columns.values()),
        notes=tuple(table.notes),
        unpriced=tuple(unpriced),
    )


def _columns(table: Table) -> dict[str, int]:
    """Positions by what a column means; others are ignored."""
    header = table.header
    found: dict[str, int] = {}
    for index, name in enumerate(header.cells):
        meaning = _COLUMNS.get(column_key(name))
        if meaning is None:
            continue
        if meaning in found:
            raise table.error(header, None, f"columns {header.cells[found[meaning]]} and {name} mean the same")
        found[meaning] = index
    if "price" in found or "month" in found:  # the user's own price beside the list price
        found.pop("on-demand", None)
    if "on-demand" in found and "type" not in found and (name_column := table.column("name")) is not None:
        found["type"] = name_column  # an instance catalog
    if "type" not in found:
        raise table.error(header, None, "no column type: the header must have type, and price or pricePerMonth")
    if sum(name in found for name in _PRICES) != 1:
        raise table.error(header, None, "exactly one of the columns price (per hour), pricePerMonth is needed")
    if "committed price" in found and "committed" not in found:
        raise table.error(header, None, "committedPrice needs the column committed, the number of instances")
    return found


class _Reader:
    """Reads the cells of a price book by what they mean, and keeps track of its currency."""

    def __init__(self, table: Table, currency: str) -> None:
        self._table = table
        self._wanted = currency
        self.currency = currency
        self.columns = _columns(table)
        self._price = next(name for name in _PRICES if name in self.columns)
        unit = split_currency(table.units[self.columns[self._price]])[1]
        self._hours = period_hours(unit) or (HOURS_PER_MONTH if self._price == "month" else 1)

    def error(self, row: Row, name: str, message: str) -> InputError:
        """An error about a cell."""
        return self._table.error(row, self.columns.get(name), message)

    def prices(self, row: Row) -> Iterator[PriceRow]:
        """Yields the prices in a row. A row may have none, and is then skipped."""
        name, zone = self._text(row, "type"), self._text(row, "zone")
        if not name:
            raise self.error(row, "type", "is empty: must be an instance type")
        capacity = _CAPACITY_TYPES.get(column_key(self._text(row, "capacity")))
        if capacity is None:
            raise self._invalid(row, "capacity", "must be on-demand, spot or empty (any)")
        if text := self._text(row, "currency"):
            code, rest = split_currency(text)
            if not is_currency(text) and (rest or not code):
                raise self._invalid(row, "currency", CURRENCY_RULE)
            self._see_currency(row, "currency", text if rest else code)
        is_list = self._price == "on-demand"
        price, spot, discount = self._hourly(row, self._price), self._hourly(row, "spot"), self._discount(row)
        if price is not None:
            yield PriceRow(Offering(name, zone, capacity or ("on-demand" if is_list else "")), price, discount)
        if spot is not None:
            yield PriceRow(Offering(name, zone, "spot"), spot, discount)

    def commitment(self, row: Row, listed: PriceRow) -> Commitment | None:
        """The instances of a row that are paid for whether used or not."""
        count, price = self._amount(row, "committed"), self._hourly(row, "committed price")
        if count is None:
            if price is not None:
                raise self.error(row, "committed", "must be set beside committedPrice")
            return None
        if not count.value.is_integer():
            raise self._invalid(row, "committed", "must be a whole number of instances")
        if not count.value:
            return None
        return Commitment(listed.offering, int(count.value), listed.net if price is None else price)

    def _text(self, row: Row, name: str) -> str:
        return self._table.text(row, self.columns.get(name))

    def _invalid(self, row: Row, name: str, rule: str) -> InputError:
        return self.error(row, name, f"{shown(self._text(row, name))}: {rule}")

    def _amount(self, row: Row, name: str) -> Amount | None:
        amount = self._table.amount(row, self.columns.get(name))
        if amount is not None and not 0 <= amount.value <= _LARGEST:
            raise self._invalid(row, name, f"must be a number from 0 to {_LARGEST:g}")
        return amount

    def _hourly(self, row: Row, name: str) -> float | None:
        amount = self._amount(row, name)
        if amount is None:
            return None
        in_usd = "usd" in column_key(self._table.text(self._table.header, self.columns[name]))
        self._see_currency(row, name, amount.currency or ("USD" if in_usd else ""))
        try:
            return per_hour(amount, self._hours)
        except ValueError as error:
            raise self._invalid(row, name, str(error)) from None

    def _discount(self, row: Row) -> float:
        if is_missing(self._text(row, "discount")):
            return 0.0
        amount = self._table.amount(row, self.columns["discount"]) or Amount(0.0)
        share = amount.value / 100 if amount.unit == "%" else amount.value
        if amount.currency or amount.unit not in {"", "%"} or not 0 <= share <= 1:
            raise self._invalid(row, "discount", "must be a share from 0 to 1, or a percentage such as 15%")
        return share

    def _see_currency(self, row: Row, name: str, currency: str) -> None:
        if not currency:
            return
        possible = _SHARED_SIGNS.get(currency, (currency,))
        if self.currency and self.currency != currency and self.currency not in possible:
            why = "spec.prices.currency is" if self._wanted else "an earlier row has"
            raise self._invalid(row, name, f"{why} {self.currency}; amounts are not converted")
        if not self.currency and currency == "¥":
            remedy = field_advice("set spec.prices.currency") or "add the column currency"
            raise self._invalid(row, name, f"could be JPY or CNY: {remedy}")
        self.currency = self.currency or possible[0]


def _described(offering: Offering) -> str:
    terms = [text for text in (offering.zone, offering.capacity_type) if text]
    return f"{shown(offering.instance_type)}{' (' + ', '.join(terms) + ')' if terms else ''}"
