"""spec.instanceTypesFile: tells the formats apart, and merges the files of a pattern."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import fields, replace
from hashlib import sha256
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cluster.kubelet.allocatable import allocatable
from stowplan_autoscaling.cosim.loading.manifests import Files, Manifest
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.formats.json_reader import json_documents
from stowplan_autoscaling.inputs.formats.sources import Format
from stowplan_autoscaling.inputs.prices.catalog import CatalogType, read_catalog
from stowplan_autoscaling.inputs.prices.catalog_csv import read_csv_catalog
from stowplan_autoscaling.inputs.prices.catalog_json import read_json_catalog
from stowplan_autoscaling.inputs.prices.hardware import Hardware, HardwareList
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.pools import MachineType, Offer

from .instance_types import Catalog, region_of

_FIELD: Final = "spec.instanceTypesFile"
_KWOK_RESERVED: Final = {"cpu": "100m", "memory": "10Mi"}
"""Overhead of every instance type of Karpenter's kwok provider (kwok/cloudprovider/helpers.go)."""
_MOST_PARSED: Final = 4
_PARSED: Final[dict[tuple[bytes, Format, str], HardwareList]] = {}
_LISTS: Final = ("InstanceTypes", "value", "items")
"""Where the command lines and the APIs behind them put the list."""


def catalog_of(spec: SimulationSpec, files: Files, objects: Sequence[Manifest]) -> Catalog:
    """The types of the simulation's catalog files. Raises FieldError."""
    name = spec.instance_types_file
    if not name:
        return Catalog()
    region = region_of(spec, objects)
    hardware: dict[str, Hardware] = {}
    complete: dict[str, MachineType] = {}
    warnings: list[str] = []
    currency = ""
    try:
        for path in _paths(name, files):
            found = _read_once(*files.read(path), path, region)
            if isinstance(found, HardwareList):
                hardware.update((each.name, _merged(hardware.get(each.name), each)) for each in found.types)
                warnings += found.warnings
                if any(each.price is not None for each in found.types):
                    currency = currency or found.currency
            else:
                complete = {**{each.name: _complete(each) for each in found}, **complete}
    except InputError as error:
        raise FieldError(_FIELD, str(error)) from None
    return Catalog(hardware=hardware, complete=complete, currency=currency, warnings=tuple(warnings))


def _paths(name: str, files: Files) -> list[str]:
    if not any(char in name for char in "*?["):
        return [files.path(name)]
    try:
        return list(files.expand([name], _FIELD, ""))
    except InputError as error:
        raise FieldError(_FIELD, error.message) from None


def _read_once(data: bytes, form: Format, path: str, region: str) -> HardwareList | Sequence[CatalogType]:
    """Parse each catalog once, although a plan reads copies of it under several paths."""
    key = sha256(data).digest(), form, region
    if key in _PARSED:
        return _PARSED[key]
    found = _read(data, form, path, region)
    # Warnings name the path.
    if isinstance(found, HardwareList) and not found.warnings and len(_PARSED) < _MOST_PARSED:
        _PARSED[key] = found
    return found


def _read(data: bytes, form: Format, path: str, region: str) -> HardwareList | Sequence[CatalogType]:
    if form is not Format.JSON and not data.lstrip().startswith((b"[", b"{")):
        return read_csv_catalog(data, path)
    try:
        pages: list[Any] = [msgspec.json.decode(each) for each in json_documents(data, path)]
    except InputError as error:
        raise InputError(path, "", "", f"not a list of instance types in JSON: {error.message}") from None
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise InputError(path, "", "", f"not a list of instance types in JSON: {error}") from None
    if isinstance(pages[-1], dict) and pages[-1].get("NextToken"):
        raise InputError(path, "", "NextToken", "the list is only one page: run the command without --max-items")
    lists = [
        next((page[key] for key in _LISTS if key in page), None) if isinstance(page, dict) else page for page in pages
    ]
    found = None
    if all(isinstance(each, list) for each in lists):
        found = read_json_catalog([entry for each in lists for entry in each or ()], path, region)
    return read_catalog(data, path) if found is None else found


def _merged(first: Hardware | None, second: Hardware) -> Hardware:
    """The first, with what only the second knows."""
    if first is None:
        return second
    names = (each.name for each in fields(first))
    missing = {name: getattr(second, name) for name in names if not getattr(first, name)}
    return replace(first, **missing | {"traits": {**second.traits, **first.traits}})


def _complete(entry: CatalogType) -> MachineType:
    return MachineType(
        name=entry.name,
        capacity=entry.resources,
        allocatable=allocatable(entry.resources, kube_reserved=_KWOK_RESERVED, eviction_hard={}),
        architecture=entry.architecture,
        os=entry.os,
        offers=tuple(Offer(*offer) for offer in entry.offers),
    )
