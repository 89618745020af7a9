"""The nodes that a simulation can have and what they cost: catalogs, prices and pools, put together."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from stowplan_autoscaling.loading.checks.price_use import doubtful_prices, unused_prices
from stowplan_autoscaling.prices import PriceBook
from stowplan_autoscaling.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.pools import Offer, Pool

from .manifests import Files, Manifest
from .pool_catalogs import catalog_of
from .pool_loading import check_stock_outs, node_offers, pools_of
from .pool_members import strangers
from .pool_types import Estimate, InstanceTypes


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSupply:
    """`node_offers`: what the nodes among the objects cost. `estimates`: the offerings without a known price."""

    pools: tuple[Pool, ...]
    node_offers: Mapping[str, Offer]
    prices: PriceBook
    estimates: frozenset[Estimate]
    warnings: tuple[str, ...]


def node_supply(
    spec: SimulationSpec, base: SimulationSpec, objects: Sequence[Manifest], files: Files, prices: PriceBook
) -> NodeSupply:
    """`base`: spec without a candidate's changes. Raises FieldError."""
    catalog = catalog_of(spec, files, objects)
    warnings = []
    if catalog.currency and not prices.rows and not spec.prices.currency:
        prices = replace(prices, currency=catalog.currency)
    elif catalog.currency not in {"", prices.currency}:
        warnings.append(
            f"spec.instanceTypesFile: its prices in {catalog.currency} are not converted to {prices.currency}"
        )
    types = InstanceTypes(spec, catalog, prices, objects)
    pools = pools_of(spec, types, objects)
    check_stock_outs(spec, pools, types)
    offers = node_offers(spec, types, objects)
    warnings += [
        *unused_prices(prices, (base, spec), {*types.names, *types.inferred}, objects),
        *strangers(pools, objects),
        *doubtful_prices(prices, pools, offers, objects),
        *types.warnings(),
    ]
    return NodeSupply(
        pools=pools, node_offers=offers, prices=prices, estimates=frozenset(types.estimates), warnings=tuple(warnings)
    )
