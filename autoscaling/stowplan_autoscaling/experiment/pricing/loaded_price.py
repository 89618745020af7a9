"""Price a small change by its requests, at the loaded price: a pool's cost over the requests of its workloads."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from statistics import fmean
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.experiment.footprints import GPU_SHARE, RATES, Footprint
from stowplan_autoscaling.experiment.run_tables import Floats
from stowplan_autoscaling.inputs.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.loading.fields import Use
from stowplan_autoscaling.results.levels import rounded

from .placement import Placement
from .pool_use import PoolUse, runs_on_every_node

if TYPE_CHECKING:
    from stowplan_autoscaling.changes.effects import Changes
    from stowplan_autoscaling.experiment.cell import Cell
    from stowplan_autoscaling.experiment.measuring import Measures
    from stowplan_autoscaling.experiment.plan import Plan

SMALL_SHARE: Final = 0.05
"""If a pool's requests move by more than this share, the packing changes and its node count can show the change."""
_SAME_REQUESTS: Final = 0.01
"""Surge pods and an HPA's jitter move a workload's requests by up to this share."""
_CHANCE_NODES: Final = 2
_CHANCE_SHARE: Final = 0.05
"""The cost of a whole run is chance within that many nodes, or this share."""


class Price(NamedTuple):
    """What a change adds to the cost of an hour, and the largest share by which it moves the requests of a pool."""

    hourly: float
    share: float


def moves_other_pods(changes: Changes) -> bool:
    """Return whether a change decides where pods run, rather than only how many there are and how large."""
    if changes.is_cluster_wide or any(map(runs_on_every_node, changes.workloads)):
        return True
    placed = {
        workload
        for record in changes.records
        if record.use is Use.PLACEMENT and "resources." not in record.leaf.path
        for workload in record.workloads
    }
    return bool(placed.intersection(changes.constrained).difference(changes.started, changes.ended))


def price_of(
    workloads: Sequence[str],
    before: Placement,
    after: Placement,
    old: Measures,
    new: Measures,
    scaled_by_hand: Collection[str] = (),
) -> Price:
    """Return the price of what some workloads request in the run `new`, less what they request in `old`.

    For the workloads in `scaled_by_hand`, even the smallest difference counts.
    """
    hourly = 0.0
    moved: dict[tuple[str, str], Floats] = defaultdict(lambda: np.zeros(3))
    for name in workloads:
        was, now = _requests(old, name), _requests(new, name)
        jitter = 0.0 if name in scaled_by_hand else _SAME_REQUESTS
        growth = np.where(np.abs(now - was) > jitter * was, now - was, 0.0)
        grows = bool(growth[2] > 0 if growth[2] else growth[:2] @ RATES > 0)
        # The larger of the two clusters shows whether the requests need nodes of their own.
        placement, run = (after, new) if grows else (before, old)
        if not growth.any() or name not in placement.workloads:
            continue
        uses = placement.uses(name, run.pools or ())
        if not uses:
            continue
        requested = np.sum([(use.cpu, use.memory, use.gpus) for use in uses], axis=0)
        follows = max((use.elastic for use in uses if grows or use.shrinks), default=0.0)
        hourly += follows * float(growth @ _loaded_rates(uses, requested))
        for use in uses:
            moved[use.pool, use.capacity_type] += growth / np.maximum(requested, np.abs(growth)).clip(min=1e-9)
    return Price(hourly, max((float(np.abs(shares).max()) for shares in moved.values()), default=0.0))


def _scaled_by_hand(changes: Changes) -> set[str]:
    """Return the workloads whose `spec.replicas` a change sets."""
    return {name for record in changes.records if record.leaf.path == "spec.replicas" for name in record.workloads}


def _requests(run: Measures, workload: str) -> Floats:
    footprint = (run.footprints or {}).get(workload, Footprint())
    return np.array([footprint.cpu_requested, footprint.memory_requested, footprint.gpus_requested])


def _loaded_rates(uses: Sequence[PoolUse], requested: Floats) -> Floats:
    """Return the price of a core, a byte and a GPU for an hour, at which the requests pay for all of the nodes."""
    of_gpus = GPU_SHARE * sum(use.hourly for use in uses if use.gpus)
    of_rest = sum(use.hourly for use in uses) - of_gpus
    weight = float(requested[:2] @ RATES)
    return np.array([*(RATES * (of_rest / weight if weight else 0.0)), of_gpus / requested[2] if of_gpus else 0.0])


class SmallChanges:
    """The prices of those candidates whose change is too small for the node count to show, by cell."""

    def __init__(self, plan: Plan, changed: Mapping[str, Changes], found: Mapping[Cell, Measures]) -> None:
        self._plan, self._found = plan, found
        self._baseline = {cell.seed: run for cell, run in found.items() if cell.candidate == plan.baseline}
        self.prices: dict[Cell, Price] = {}
        self.candidates: set[str] = set()
        # A hand-written Simulation has no chance placement from a real cluster, and is often about single nodes.
        if plan.first.spec.recording is None or not all(map(_has_cost, found.values())):
            return
        before = Placement(plan.first)
        for name, changes in changed.items():
            if moves_other_pods(changes):
                continue
            after = Placement(plan.loaded[name])
            by_hand = _scaled_by_hand(changes)
            prices = {
                cell: price_of(changes.workloads, before, after, self._baseline[cell.seed], run, by_hand)
                for cell, run in found.items()
                if cell.candidate == name and cell.seed in self._baseline
            }
            if prices and fmean(price.share for price in prices.values()) <= SMALL_SHARE and not self._shows(prices):
                self.prices |= prices
                self.candidates.add(name)

    def _shows(self, prices: Mapping[Cell, Price]) -> bool:
        """Return whether the nodes contradict the price in every seed, as when one pod fewer fits on each."""
        errors = []
        for cell, price in prices.items():
            old, new = self._baseline[cell.seed].values, self._found[cell].values
            chance = old["costPerMonth"] * max(_CHANCE_SHARE, _CHANCE_NODES / max(old.get("nodes.mean", 0.0), 1.0))
            error = new["costPerMonth"] - old["costPerMonth"] - price.hourly * HOURS_PER_MONTH
            errors.append(np.sign(error) if abs(error) > chance else 0)
        return bool(abs(sum(errors)) == len(errors))

    def priced_runs(self) -> dict[Cell, Measures]:
        """Return the runs, in which a small change costs what the baseline does, plus its price."""
        runs = dict(self._found)
        hours = self._plan.first.spec.duration / 3600e9
        for cell, price in self.prices.items():
            old = self._baseline[cell.seed]
            costs = {
                "cost": rounded(old.values["cost"] + price.hourly * hours),
                "costPerMonth": rounded(old.values["costPerMonth"] + price.hourly * HOURS_PER_MONTH),
            }
            runs[cell] = replace(runs[cell], values=runs[cell].values | costs, transition=old.transition)
        return runs


def _has_cost(run: Measures) -> bool:
    return run.pools is not None and "costPerMonth" in run.values
