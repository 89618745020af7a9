"""Find the moves between instance types whose effect on the cost the built-in rates cannot tell."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import product
from statistics import fmean
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.queries.node_prices import priced_nodes
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.prices.hardware import cloud_of
from stowplan_autoscaling.inputs.prices.rates import family_name
from stowplan_autoscaling.questions.diff.restarts import outdated_nodes
from stowplan_autoscaling.supply.pools import SPOT

from .costing import Evidence, PriceDoubt

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.runs.measuring import Measures

_SUSTAINED_USE: Final = {"n1": 0.3, "n2": 0.2, "n2d": 0.2, "c2": 0.2}
"""Google Cloud's automatic discount for a machine that runs all month."""
_NOTABLE: Final = 0.2
"""A smaller share of a type's cost may move by chance."""
_SPOT_SPREAD: Final = 0.35
"""The spot prices of like families are assumed to differ by up to this share."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Move:
    """How much more a month the nodes of one type cost with the change."""

    name: str
    family: str
    rise: float
    is_edited: bool
    """Whether the change adds the type to a pool, or takes it from one."""
    is_notable: bool
    spot_share: float
    """The share of spot nodes in the cost of those that move."""
    is_disallowed: bool
    """Whether the change takes the family from the pool of some of its nodes."""


def doubt_about_swaps(before: LoadedSimulation, after: LoadedSimulation, evidence: Evidence) -> PriceDoubt | None:
    """Return the gravest doubt about a change that replaces nodes by those of another type, at estimated prices."""
    if not (before.estimated_prices or after.estimated_prices):
        return None
    moves = list(_moves(before, after, evidence))
    lost, gained = [move for move in moves if move.rise < 0], [move for move in moves if move.rise > 0]
    swaps = [(old, new) for old, new in product(lost, gained) if _is_swap(old, new)]
    flat = before.estimation.flat | after.estimation.flat
    estimated = {*before.estimation.places, *after.estimation.places}
    remedy = f"give your prices with {Term.PRICES}"

    on_both_sides = _offers(before).keys() & _offers(after).keys()
    for move in (*lost, *gained):
        if move.name in on_both_sides & (before.estimation.places.keys() ^ after.estimation.places.keys()):
            return PriceDoubt(f"only one side states a price for {move.name}", remedy)
    for old, new in swaps:
        unpriced = flat & {old.name, new.name}
        if unpriced and old.family != new.family:
            return PriceDoubt(f"there is no price for {min(unpriced) or 'nodes without a type'}", remedy)
    of_spot = {name for name, terms, _ in before.estimated_prices | after.estimated_prices if terms == SPOT}
    if unsure := [(amount, reason) for amount, reason in _unsure_amounts(swaps, estimated, of_spot) if amount > 0]:
        return PriceDoubt(max(unsure)[1], remedy, sum(amount for amount, _ in unsure))
    for old, new in swaps:
        if {old.name, new.name} <= flat:
            return PriceDoubt("both instance types are estimated at the same flat rates", remedy, 0.0)
    return None


def _unsure_amounts(
    swaps: Sequence[tuple[_Move, _Move]], estimated: set[str], of_spot: set[str]
) -> Iterator[tuple[float, str]]:
    """Yield each monthly amount that may be no saving, and why. The sets have the types with estimated prices."""
    freed = {old: -old.rise for old, _ in swaps}
    for old, cost in freed.items():
        successors = [new for source, new in swaps if source is old]
        discount = _sustained_use(old)
        kept = min((_sustained_use(new) for new in successors if estimated & {old.name, new.name}), default=discount)
        lost_discount = cost * (1 - old.spot_share) * (1 - (1 - discount) / (1 - kept))
        yield lost_discount, f"{old.family.upper()} gets up to {discount:.0%} off for sustained use"

        one_sided = [new for new in successors if (new.name in of_spot) != (old.name in of_spot)]
        others = [new for new in successors if new in one_sided or (new.name in of_spot and new.family != old.family)]
        is_forced = (others and old.is_disallowed) or (one_sided and old.is_edited)
        new_cost = sum(new.rise for new in others) * cost / sum(freed.values())
        unsure_if_spot = cost if is_forced else _SPOT_SPREAD * new_cost
        yield unsure_if_spot * old.spot_share, "spot prices do not follow the list prices of their families"


def _sustained_use(move: _Move) -> float:
    return _SUSTAINED_USE.get(move.family, 0.0) if cloud_of(move.name) == "gcp" else 0.0


def _moves(before: LoadedSimulation, after: LoadedSimulation, evidence: Evidence) -> Iterator[_Move]:
    old, new = _monthly(evidence.untouched, evidence.hours), _monthly(evidence.changed, evidence.hours)
    old_offers, new_offers = _offers(before), _offers(after)
    nodes, outdated = priced_nodes(before), outdated_nodes(after) - outdated_nodes(before)
    pool_of = {node: pool.name for pool in after.pools for node in pool.given}
    families = {(pool, family_name(name)) for name, offers in new_offers.items() for pool, _ in offers}
    for name in sorted({*old, *new}):
        family, rise, is_edited = family_name(name), new[name] - old[name], old_offers[name] != new_offers[name]
        prices = {key: node.price for key, node in nodes.items() if node.offering.instance_type == name and node.price}
        offering = {pool for pool, _ in new_offers[name]}
        leaving = {node: price for node, price in prices.items() if node in outdated and pool_of[node] not in offering}
        if rise < 0 and leaving:
            # The run has also paid for these nodes until they were replaced.
            rise = min(rise, -old[name] * sum(leaving.values()) / sum(prices.values()))
        if moving := leaving or prices:
            spot_share = fmean([nodes[node].offering.capacity_type == SPOT for node in moving], list(moving.values()))
        else:
            spot_share = float(any(terms == SPOT for _, terms in old_offers[name]))
        pools = {pool_of[node] for node in leaving} or {pool for pool, _ in old_offers[name] if pool}
        yield _Move(
            name=name,
            family=family,
            rise=rise,
            is_edited=is_edited,
            is_notable=is_edited or abs(rise) > _NOTABLE * max(old[name], new[name]),
            spot_share=spot_share,
            is_disallowed=any((pool, family) not in families for pool in pools),
        )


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
        for machine in () if pool.is_deleted else pool.types:
            offers[machine.name].update((pool.name, offer.capacity_type) for offer in machine.offers)
    pooled = {name for pool in loaded.pools for name in pool.given}
    for name, node in priced_nodes(loaded).items():
        if name not in pooled:
            offers[node.offering.instance_type].add(("", node.offering.capacity_type))
    return offers
