"""Reads instance types from a CSV file: our own columns, or those that ec2instances.info exports."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from io import BytesIO
from typing import Final

from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.formats.amounts import Amount, in_bytes, is_missing, per_hour
from stowplan_autoscaling.inputs.formats.table import Row, Table, column_key, read_table
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .hardware import Hardware, HardwareList, architecture_of, checked, eni_pods, gpu_traits, label_value

_COLUMNS: Final[Mapping[str, tuple[str, ...]]] = {
    "name": ("API Name", "instance_type", "machine_type", "name", "type"),
    "cpus": ("vcpus", "vcpu", "cpus", "cpu"),
    "memory": ("memory_mib", "memory_mb", "memory_gib", "memory_gb", "Instance Memory", "memory"),
    "arch": ("arch", "architecture"),
    "gpus": ("gpus", "gpu"),
    "gpu-name": ("gpu_name", "GPU model"),
    "gpu-manufacturer": ("gpu_manufacturer",),
    "nvme": ("local_nvme_gb",),
    "storage": ("Instance Storage",),
    "interfaces": ("interfaces", "Max ENIs"),
    "addresses": ("ipv4_per_interface",),
    "all addresses": ("Max IPs",),
    "price": ("on_demand_usd_per_hour", "On Demand", "Linux On Demand cost", "price_per_hour", "price"),
    "spot": (
        "spot_usd_per_hour",
        "spot_price",
        "Linux Spot Average cost",
        "Linux Spot cost",
        "Linux Spot Minimum cost",
    ),
    **{name: (f"allocatable_{name}",) for name in ("cpu", "pods")},
    "allocatable memory": ("allocatable_memory",),
    **{name: (name,) for name in ("category", "family", "generation", "size", "cpu-manufacturer", "hypervisor")},
}
_REQUIRED: Final = {"name": "name", "cpus": "vcpus", "memory": "memory_mib"}
_ALLOCATABLE: Final = {"cpu": "cpu", "allocatable memory": "memory", "pods": "pods"}
_FROM_NAME: Final = ("category", "family", "generation", "size")
_EXAMPLE: Final = "name,vcpus,memory_mib"


def read_csv_catalog(data: bytes, source: str) -> HardwareList:
    """The types of the file. Raises InputError with line and column."""
    table = read_table(BytesIO(data), source, [name for names in _COLUMNS.values() for name in names], example=_EXAMPLE)
    reader = _Reader(table)
    found: dict[str, Hardware] = {}
    for row in table.rows:
        try:
            each = reader.hardware(row)
        except FieldError as error:
            raise table.error(row, reader.columns.get(error.field), error.message) from None
        if each is not None and found.setdefault(each.name, each) != each:
            raise table.error(row, reader.columns["name"], f"{shown(each.name)}: occurs twice: keep one region's rows")
    if not found:
        raise InputError(source, "", "", "there are no instance types after the header")
    return HardwareList(tuple(found.values()), reader.currency, tuple(table.notes))


class _Reader:
    """Methods raise FieldError with the key of the column."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self.currency = ""
        found = ((key, table.column(*names)) for key, names in _COLUMNS.items())
        self.columns = {key: column for key, column in found if column is not None}
        for key, name in _REQUIRED.items():
            if key not in self.columns:
                raise table.error(table.header, None, f"no column {name}: a catalog needs at least {_EXAMPLE}")
        self._title = table.column("name")
        self._is_in_mib = column_key(table.header.cells[self.columns["memory"]]) in {"memorymib", "memorymb"}
        self._is_bare = column_key(table.header.cells[self.columns["memory"]]) == "memory"

    def hardware(self, row: Row) -> Hardware | None:
        """None for a type that cannot be a node."""
        name, title = self._text(row, "name"), self._table.text(row, self._title)
        if " " in name or title.startswith(("Standard ", "Basic ")):
            # The Azure export has "Standard D2s v5" and "D2s v5" for Standard_D2s_v5.
            name = (title if title.startswith(("Standard ", "Basic ")) else name).replace(" ", "_")
        architecture = architecture_of(re.split(r"[,\s]+", self._text(row, "arch")))
        if architecture is None:
            return None
        interfaces = int(self._number(row, "interfaces"))
        addresses = int(self._number(row, "addresses") or self._number(row, "all addresses") // max(interfaces, 1))
        traits = {key: label_value(text) for key in (*_FROM_NAME, "cpu-manufacturer") if (text := self._text(row, key))}
        if "hypervisor" in self.columns:
            traits["hypervisor"] = label_value(self._text(row, "hypervisor"))
        traits |= gpu_traits(self._text(row, "gpu-name"), self._text(row, "gpu-manufacturer"))
        has_nvme = "nvme" in self._text(row, "storage").lower()
        hardware = Hardware(
            name=name,
            cpus=self._number(row, "cpus"),
            memory=self._memory(row),
            architecture=architecture,
            gpus=int(self._number(row, "gpus")),
            local_storage=int(self._number(row, "storage" if has_nvme else "nvme")),
            pods=eni_pods(interfaces, addresses) or int(self._number(row, "pods")),
            allocatable={name: text for key, name in _ALLOCATABLE.items() if (text := self._quantity(row, key))},
            traits=traits,
            price=self._price(row, "price"),
            spot_price=self._price(row, "spot"),
        )
        return checked(replace(hardware, gpus=0) if "inferentia" in traits.get("gpu-name", "") else hardware)

    def _text(self, row: Row, key: str) -> str:
        text = row.cells[self.columns[key]] if key in self.columns else ""
        return "" if not text or is_missing(text) else text

    def _number(self, row: Row, key: str) -> float:
        """0 for an empty cell. Text may follow the number: "2 vCPUs for a 2h 24m burst", "1X V100"."""
        text = self._text(row, key)
        if not text:
            return 0
        if whole := re.match(r"[0-9]{1,9}(?=$|X| +[A-Za-z(])", text):
            return int(whole[0])
        if key == "gpus" and re.match(r"1/\d", text):
            return 0
        amount = self._amount(row, key)
        return 0 if amount is None else amount.value

    def _amount(self, row: Row, key: str) -> Amount | None:
        amount = self._table.amount(row, self.columns.get(key))
        if amount is not None and not 0 <= amount.value < 1e15:
            raise FieldError(key, f"{shown(self._text(row, key))}: must be a number, zero or more")
        return amount

    def _memory(self, row: Row) -> int:
        amount = self._amount(row, "memory")
        if amount is None:
            return 0
        if self._is_bare and not amount.unit:
            raise FieldError("memory", "has no unit: call the column memory_mib or memory_gib, or write 8 GiB")
        # Clouds write GB and MB for the binary units.
        unit = {"gb": "GiB", "mb": "MiB", "tb": "TiB"}.get(amount.unit.lower(), amount.unit)
        try:
            return round(in_bytes(amount._replace(unit=unit), "MiB" if self._is_in_mib else "GiB") / 2**20)
        except ValueError as error:
            raise FieldError("memory", str(error)) from None

    def _quantity(self, row: Row, key: str) -> str:
        text = self._text(row, key)
        try:
            if text and parse_quantity(text) <= 0:
                raise FieldError(key, f"{shown(text)}: must be greater than zero")
        except QuantityError as error:
            raise FieldError(key, f"{shown(text)}: {error}") from None
        return text

    def _price(self, row: Row, key: str) -> float | None:
        amount = self._amount(row, key)
        if amount is None:
            return None
        in_dollars = "usd" in self._table.header.cells[self.columns[key]].lower()
        currency = "USD" if amount.currency == "$" or in_dollars else amount.currency
        if currency and self.currency not in {"", currency}:
            raise FieldError(key, f"is in {currency}, an earlier price in {self.currency}: amounts are not converted")
        self.currency = self.currency or currency
        try:
            return per_hour(amount)
        except ValueError as error:
            raise FieldError(key, str(error)) from None
