"""Find the moves between instance types whose effect on the cost the built-in rates cannot tell."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import product
from math import inf
from statistics import fmean
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.loading.queries.node_prices import priced_nodes
from stowplan_autoscaling.prices.hardware import cloud_of
from stowplan_autoscaling.prices.rates import family_name
from stowplan_autoscaling.supply.pools import SPOT
from stowplan_autoscaling.text.terms import Term

from .costing import Evidence, PriceDoubt

if TYPE_CHECKING:
    from stowplan_autoscaling.experiment.measuring import Measures
    from stowplan_autoscaling.loading.load import LoadedSimulation

_SUSTAINED_USE: Final = {"n1": 0.3, "n2": 0.2, "n2d": 0.2, "c2": 0.2}
"""Google Cloud's automatic discount for a machine that runs all month."""
_NOTABLE: Final = 0.2
"""A smaller share of a type's cost may move by chance."""
_SPOT_SPREAD: Final = 0.35
"""The spot prices of like families are assumed to differ by up to this share."""
_MORE_SPOT: Final = 0.05


@dataclass(frozen=True, slots=True, kw_only=True)
class _Move:
    """How much more a month the nodes of one type cost with the change."""

    name: str
    family: str
    rise: float
    is_edited: bool
    """Whether the change adds the type to a pool, or takes it from one."""
    is_notable: bool


def doubt_about_swaps(before: LoadedSimulation, after: LoadedSimulation, evidence: Evidence) -> PriceDoubt | None:
    """Return the gravest doubt about a change that replaces nodes by those of another type, at estimated prices."""
    if not (before.estimated_prices or after.estimated_prices):
        return None
    moves = list(_moves(before, after, evidence))
    lost, gained = [move for move in moves if move.rise < 0], [move for move in moves if move.rise > 0]
    swaps = [(old, new) for old, new in product(lost, gained) if _is_swap(old, new)]
    of_families = [(old, new) for old, new in swaps if old.family != new.family]
    flat = before.estimation.flat | after.estimation.flat
    estimated = {*before.estimation.places, *after.estimation.places}
    remedy = f"give your prices with {Term.PRICES}"

    on_both_sides = _offers(before).keys() & _offers(after).keys()
    for move in (*lost, *gained):
        if move.name in on_both_sides & (before.estimation.places.keys() ^ after.estimation.places.keys()):
            return PriceDoubt(f"only one side states a price for {move.name}", remedy)
    for move in (move for swap in of_families for move in swap):
        if move.name in flat:
            return PriceDoubt(f"there is no price for {move.name or 'nodes without a type'}", remedy)
    for _, new in of_families:
        if new.name in after.estimation.for_pods:
            reason = f"other pods may not move to {new.family}, which the pool has not bought so far"
            return PriceDoubt(reason, f"select their architecture, or name a catalog with {Term.CATALOG}", inf)
    if of_spot := _of_spot(swaps, before, after, evidence):
        amount = _SPOT_SPREAD * sum(new.rise for new in dict.fromkeys(new for _, new in of_spot))
        if any(old.is_edited or new.is_edited for old, new in of_spot):
            # A saving stands only if all of today's spot nodes cost a small part of it.
            spot_share = fmean(run.values.get("spotShare", 0.0) for run in evidence.untouched)
            amount = spot_share * sum(_monthly(evidence.untouched, evidence.hours).values()) / _NOTABLE
        return PriceDoubt("spot prices do not follow the list prices of their families", remedy, amount)
    discounts: dict[_Move, float] = {}
    for old, new in of_families:
        if estimated & {old.name, new.name}:
            discounts[old] = max(discounts.get(old, 0.0), _lost_discount(old, new))
    if any(discounts.values()):
        family = max(discounts, key=discounts.__getitem__).family
        reason = f"{family.upper()} gets up to {_SUSTAINED_USE[family]:.0%} off for sustained use"
        return PriceDoubt(reason, remedy, sum(discounts.values()))
    for old, new in swaps:
        if {old.name, new.name} <= flat:
            return PriceDoubt("both instance types are estimated at the same flat rates", remedy, 0.0)
    return None


def _moves(before: LoadedSimulation, after: LoadedSimulation, evidence: Evidence) -> Iterator[_Move]:
    old, new = _monthly(evidence.untouched, evidence.hours), _monthly(evidence.changed, evidence.hours)
    old_offers, new_offers = _offers(before), _offers(after)
    for name in sorted({*old, *new}):
        rise, is_edited = new[name] - old[name], old_offers[name] != new_offers[name]
        if rise < 0 and is_edited and not new_offers[name]:
            # The run has also paid for these nodes until they were replaced.
            rise = -old[name]
        is_notable = is_edited or abs(rise) > _NOTABLE * max(old[name], new[name])
        yield _Move(name=name, family=family_name(name), rise=rise, is_edited=is_edited, is_notable=is_notable)


def _is_swap(old: _Move, new: _Move) -> bool:
    if old.is_edited and new.is_edited:
        return True
    smaller, larger = sorted((-old.rise, new.rise))
    return (old.is_notable or new.is_notable) and smaller > _NOTABLE * larger


def _monthly(runs: Sequence[Measures], hours: float) -> dict[str, float]:
    costs: dict[str, float] = defaultdict(float)
    for run in runs:
        for name, cost in run.cost_by_instance_type.items():
            costs[name] += cost / len(runs) / hours * HOURS_PER_MONTH
    return costs


def _offers(loaded: LoadedSimulation) -> dict[str, set[tuple[str, str]]]:
    """Return the pools and capacity types of each instance type. The nodes of fixed groups have no pool."""
    offers: dict[str, set[tuple[str, str]]] = defaultdict(set)
    for pool in loaded.pools:
        for machine in pool.types:
            offers[machine.name].update((pool.name, offer.capacity_type) for offer in machine.offers)
    pooled = {name for pool in loaded.pools for name in pool.given}
    for name, node in priced_nodes(loaded).items():
        if name not in pooled:
            offers[node.offering.instance_type].add(("", node.offering.capacity_type))
    return offers


def _of_spot(
    swaps: Sequence[tuple[_Move, _Move]], before: LoadedSimulation, after: LoadedSimulation, evidence: Evidence
) -> list[tuple[_Move, _Move]]:
    """Return the swaps from spot to spot with an estimated price. A move to spot keeps its assumed discount."""
    sides = evidence.untouched, evidence.changed
    old_share, new_share = (fmean([run.values.get("spotShare", 0.0) for run in runs] or [0.0]) for runs in sides)
    if not old_share or new_share > old_share + _MORE_SPOT:
        return []
    estimated = {name for name, terms, _ in before.estimated_prices | after.estimated_prices if terms == SPOT}
    old_spot, new_spot = _spot_types(before), _spot_types(after)
    of_spot = ((old, new) for old, new in swaps if old.name in old_spot and new.name in new_spot)
    doubtful = []
    for old, new in of_spot:
        names = {old.name, new.name}
        has_one_rate = old.family == new.family and names <= estimated
        if names & estimated and not has_one_rate:
            doubtful.append((old, new))
    return doubtful


def _spot_types(loaded: LoadedSimulation) -> set[str]:
    return {name for name, offers in _offers(loaded).items() if any(terms == SPOT for _, terms in offers)}


def _lost_discount(old: _Move, new: _Move) -> float:
    """Return the monthly saving in list prices that the loss of the discount for sustained use would take back."""
    if cloud_of(old.name) != "gcp":
        return 0.0
    old_paid, new_paid = (1 - _SUSTAINED_USE.get(move.family, 0.0) for move in (old, new))
    return -old.rise * max(1 - old_paid / new_paid, 0.0)
