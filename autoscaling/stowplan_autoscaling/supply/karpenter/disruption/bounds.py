"""A cheap proof that taking nodes away cannot work, so that most candidates need no scheduling round.

Beside the pods that move there are others that find a place in every round that is of any use: on nodes, or on the one
new machine. What fits on no other node must all go to that machine: of each kind of pod as many as the nodes have no
room for, and of each resource at least what the nodes together have too little of. If no type that is cheaper than what
goes is that big, the round would end in nothing. Room on nodes only shrinks during a round, and every other rule only
makes it harder, so nothing that works is ever left out.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.supply.karpenter.amounts import Demand
from stowplan_autoscaling.supply.karpenter.instance_types import Column, Mask
from stowplan_autoscaling.supply.karpenter.room import Spare
from stowplan_autoscaling.supply.karpenter.scheduler import Catalogue
from stowplan_autoscaling.supply.karpenter.snapshot import Snapshot
from stowplan_scheduler.cache.flags import any_true, true_at

from .candidate_columns import Selection
from .loads import PodLoad


def is_hopeless(
    snapshot: Snapshot, catalogue: Catalogue, gone: Sequence[str], moving: PodLoad, others: PodLoad, price: float,
    now: int,
) -> bool:  # fmt: skip
    """Whether no machine cheaper than `price` holds what fits on no other node. `gone`: names of the nodes."""
    needed = _needed(snapshot, gone, moving, others, now)
    if not needed:
        return False
    for template in catalogue.templates:
        mask = template.mask & (template.table.cheapest(template.requirements) < price)
        for column, amount in needed.items():
            mask &= template.free(column) >= amount
        if any_true(mask):
            return False
    return True


def _needed(
    snapshot: Snapshot, gone: Sequence[str], moving: PodLoad, others: PodLoad, now: int
) -> dict[int, int]:  # fmt: skip
    """By column, what the new machine must have at the least; nothing if it is not clear that one is needed."""
    rows = np.array([snapshot.rows[name] for name in gone], np.intp)
    everywhere = snapshot.table.room
    # Pods of candidates stay off nodes that have not settled; those that have not started yet may go there. One that
    # goes to a node which is not initialized counts as not placed.
    settled = snapshot.table.settled_room(now) if moving.have_begun else snapshot.table.initialized_room
    needed: dict[int, int] = {}
    for demand, count in moving.counts.items():
        stranded = count - settled.holds(demand).without(rows)
        if demand in others.counts:
            stranded = max(stranded, count + others.counts[demand] - everywhere.holds(demand).without(rows))
        if stranded > 0:
            for column, amount in demand:
                needed[column] = needed.get(column, 0) + stranded * amount
    for column, amount in moving.totals.items():
        lacking = max(
            amount - settled.left(column).without(rows),
            amount + others.totals.get(column, 0) - everywhere.left(column).without(rows),
        )
        if lacking > needed.get(column, 0):
            needed[column] = lacking
    return needed


def are_hopeless_alone(
    snapshot: Snapshot, catalogue: Catalogue, candidates: Selection, others: PodLoad, now: int
) -> list[bool]:
    """Which of the candidates cannot go alone: all at once what `is_hopeless` says of one.

    Each resource of a machine is looked at for itself, so some that are hopeless are not found.
    """
    rows = snapshot.table.places.rows_of_number[candidates.numbers]
    rooms = snapshot.table.room, snapshot.table.initialized_room, snapshot.table.settled_room(now)
    needed = {}
    for column, own in candidates.totals.items():
        room = [each.left(column) for each in rooms]
        needed[column] = _lacking(own, others.totals.get(column, 0), room, rows, candidates.have_begun)
    hopeless = _have_no_machine(catalogue, needed, candidates)
    # A full cluster has much room in all, in pieces that no pod fits into: pods are counted where sums leave hope.
    stranded = {column: np.zeros(len(rows), np.int64) for column in needed}
    for demand, (which, own) in _by_demand(candidates, ~hopeless).items():
        room = [each.holds(demand) for each in rooms]
        pods = _lacking(own, others.counts.get(demand, 0), room, rows[which], candidates.have_begun[which])
        for column, amount in demand:
            stranded[column][which] += pods * amount
    found: list[bool] = (hopeless | _have_no_machine(catalogue, stranded, candidates)).tolist()
    return found


def _lacking(own: Column, others: int, room: Sequence[Spare], rows: NDArray[np.intp], have_begun: Mask) -> Column:
    """What finds no place if each of `rows` goes alone. `room`: on all nodes, initialized and settled ones."""
    everywhere, initialized, settled = (each.without_each(rows) for each in room)
    found: Column = np.maximum(own - np.where(have_begun, settled, initialized), own + others - everywhere).clip(min=0)
    return found


def _by_demand(candidates: Selection, chosen: Mask) -> dict[Demand, tuple[Column, Column]]:
    """Which of the chosen candidates have pods that demand this, and how many."""
    found: defaultdict[Demand, list[int]] = defaultdict(list)
    loads = candidates.loads
    for index in true_at(chosen).tolist():
        for demand, count in loads[index].counts.items():
            found[demand] += index, count
    return {demand: (np.array(pairs[::2]), np.array(pairs[1::2])) for demand, pairs in found.items()}


def _have_no_machine(catalogue: Catalogue, needed: dict[int, Column], candidates: Selection) -> Mask:
    """Which of the candidates need more than any machine has that is cheaper than they are."""
    hopeless: Mask = np.zeros(len(candidates.prices), dtype=np.bool_)
    for amounts in needed.values():
        hopeless |= amounts > 0
    for template in catalogue.templates if any_true(hopeless) else ():
        cheapest = template.table.cheapest(template.requirements)
        order = true_at(template.mask)
        order = order[cheapest[order].argsort(kind="stable")]
        cheaper = cheapest[order].searchsorted(candidates.prices)
        fits: Mask = np.ones(len(hopeless), dtype=np.bool_)
        for column, amounts in needed.items():
            fits &= amounts <= _most_of_first(template.free(column)[order])[cheaper]
        hopeless &= ~fits
    return hopeless


def _most_of_first(amounts: Column) -> Column:
    """The most among so many from the front; among none of them, less than nothing."""
    found: Column = np.maximum.accumulate(np.concatenate(([-1], amounts)))
    return found
