"""What of a price book a simulation cannot use: a name that is written another way leaves machines without a price."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from stowplan_autoscaling.base.text.terms import Term, field_advice
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.prices.book import PriceBook
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL, SPOT, Offer, Pool

_MOST_NAMES: Final = 5


def unused_prices(
    book: PriceBook, specs: Iterable[SimulationSpec], catalog: Iterable[str], objects: Sequence[Manifest]
) -> Iterator[str]:
    """Warnings: skipped rows, columns that mean nothing, and instance types that occur nowhere.

    specs: where types may stand, that of the simulation and that with a candidate's changes. catalog: names of its
    types.
    """
    if not book.rows:
        return
    yield from (f"{Term.PRICES}: {note}" for note in book.notes)
    if book.unused_columns:
        yield f"{Term.PRICES}: unused columns: {_listed(book.unused_columns)}"
    known = {*catalog, *(_label(manifest) for manifest in objects if manifest.kind == "Node")}
    for spec in specs:
        known |= {each.name for each in spec.instance_types}
        known |= {group.instance_type for group in spec.cluster.node_groups}
        # What other candidates have is known, too: one book serves all of them.
        known |= set(_texts([candidate.spec for candidate in spec.candidates]))
    if unpriced := [name for name in book.unpriced if name in known]:
        yield f"{Term.PRICES}: rows without a price are skipped: {_listed(unpriced)}"
    unknown = list(dict.fromkeys(each.instance_type for each in book.rows if each.instance_type not in known))
    if unknown:
        paid = {each.offering.instance_type for each in book.commitments} & set(unknown)
        yield (
            f"{Term.PRICES}: instance types that the simulation does not use: "
            f"{_listed(unknown)}{('. Committed instances are still billed' if paid else '')}"
        )


def doubtful_prices(
    book: PriceBook, pools: Sequence[Pool], offers: Mapping[str, Offer], objects: Sequence[Manifest]
) -> Iterator[str]:
    """Warnings: nodes that are free where others are not, spot machines at the full price, rows of other zones.

    offers: of the nodes among the objects, by name.
    """
    free = [each.name for each in objects if each.kind == "Node" and each.name not in offers]
    if free and (pools or offers):
        yield (
            f"nodes without a price, which count as free: {_listed(free)}; give one to their node group, "
            f"or to their instance type with {field_advice('spec.instanceTypes or ')}{Term.PRICES}"
        )
    rows = [
        book.row(machine.name, offer.zone, SPOT)
        for pool in pools
        for machine in pool.all_types
        for offer in machine.offers
        if offer.capacity_type == SPOT
    ]
    names = sorted({row.offering.instance_type for row in rows if row is not None and not row.offering.capacity_type})
    if names:
        yield f"{Term.PRICES}: spot instances get the price of a row without a capacityType: {_listed(names)}"
    yield from _other_zones(book, pools)


def _other_zones(book: PriceBook, pools: Sequence[Pool]) -> Iterator[str]:
    bought = {(machine.name, offer.zone) for pool in pools for machine in pool.all_types for offer in machine.offers}
    listed = {each.instance_type for each in book.rows} & {name for name, _ in bought}
    met = {each.instance_type for each in book.rows if not each.zone or (each.instance_type, each.zone) in bought}
    if names := sorted(listed - met):
        yield f"{Term.PRICES}: instance types with rows only for zones in which no pool buys them: {_listed(names)}"


def _label(node: Manifest) -> str:
    labels = (node.value.get("metadata") or {}).get("labels") or {}
    return str(labels.get(INSTANCE_TYPE_LABEL, ""))


def _texts(value: Any) -> Iterator[str]:
    """All texts in plain values, keys of mappings included."""
    if isinstance(value, dict):
        yield from map(str, value)
        yield from _texts(list(value.values()))
    elif isinstance(value, (list, tuple)):
        for each in value:
            yield from _texts(each)
    elif isinstance(value, str):
        yield value


def _listed(names: Sequence[str]) -> str:
    return some_of([shown(name) for name in names], _MOST_NAMES)
