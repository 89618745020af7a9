"""Give a run the operator's price book and catalog."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from io import BytesIO
from pathlib import Path
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.pools.catalogs import catalog_of
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.prices.reader import read_price_book
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.questions.fitting import Settings

from .messages import PRICES_INVALID, Request, RunError

_BOOK: Final = "the operator's price book"
_CATALOG: Final = "the operator's catalog"


@dataclass(frozen=True, slots=True)
class OperatorPrices:
    """The paths of a run's own copies of the two files, or "" for one that the operator lacks."""

    book: str = ""
    catalog: str = ""
    types_in_book: frozenset[str] = frozenset()

    @property
    def names(self) -> dict[str, str]:
        """Return what messages call each file, by its path."""
        return {path: name for path, name in ((self.book, _BOOK), (self.catalog, _CATALOG)) if path}

    def for_inline(self, spec: Mapping[str, Any]) -> dict[str, Any]:
        """Return the spec of an inline cluster with the files, unless it has instance types or prices of its own."""
        priced = dict(spec)
        has_own = any(spec.get(field) for field in ("instanceTypes", "instanceTypesFile", "prices"))
        has_own |= any(pool.get("machines") for pool in spec.get("nodePools") or ())
        has_own |= any("price" in group for group in at(priced, "cluster").get("nodeGroups") or ())
        if self.book and not has_own:
            priced["prices"] = {"file": self.book}
        if self.catalog and not has_own:
            priced["instanceTypesFile"] = self.catalog
        return priced

    def for_fit(self, settings: Settings, spec: Mapping[str, Any]) -> Settings:
        """Return the settings with which a fit prices its recording as the runs of a live Simulation will be priced."""
        own = {field: spec[field] for field in ("instanceTypes", "provider") if spec.get(field)}
        if currency := at(spec, "prices").get("currency"):
            own["prices"] = {"currency": currency}
        notes = list(settings.notes)
        priced = {entry["name"] for entry in own.get("instanceTypes", ()) if "price" in entry}
        if overruled := sorted(priced & self.types_in_book):
            notes.append(f"{_BOOK} overrides the price of {some_of(overruled)} in spec.instanceTypes")
        book, catalog = (Files("").read(path)[0] if path else None for path in (self.book, self.catalog))
        return replace(
            settings, prices=book, catalog=catalog, prices_source=_BOOK, catalog_source=_CATALOG, price_fields=own,
            notes=notes,
        )  # fmt: skip


def write_prices(request: Request, folder: Path) -> OperatorPrices:
    """Write a request's price files into its directory, and check them. Raises RunError."""
    prices = OperatorPrices(_write(folder / "prices.csv", request.prices), _write(folder / "catalog", request.catalog))
    try:
        catalog_of(
            SimulationSpec.model_validate({"duration": "1h", "instanceTypesFile": prices.catalog}), Files(""), ()
        )
        rows = read_price_book(BytesIO(Files("").read(prices.book)[0]), prices.book).rows if prices.book else {}
    except InputError as error:
        raise RunError(PRICES_INVALID, str(error.naming(prices.names))) from None
    except FieldError as error:
        raise RunError(PRICES_INVALID, error.message.replace(prices.catalog, _CATALOG)) from None
    return replace(prices, types_in_book=frozenset(offering.instance_type for offering in rows))


def _write(path: Path, contents: bytes) -> str:
    if not contents.strip():
        return ""
    path.write_bytes(contents)
    return str(path.absolute())
