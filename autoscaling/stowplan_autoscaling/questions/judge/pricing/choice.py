"""Choose how a change is priced: by its nodes or its requests, and against its control or the untouched cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.loading.schema.fields import Use
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.keys import runs_on_every_node
from stowplan_autoscaling.inputs.prices.shares import RATES
from stowplan_autoscaling.questions.judge.verdicts.statistics import Sample, Weight, weigh
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

from .by_requests import RequestPrice
from .recorded import RecordedCluster

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.cost_choice import CostAgainst
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.judge.verdicts.restart_costs import RestartCosts
    from stowplan_autoscaling.questions.runs.executors.cell import Cell
    from stowplan_autoscaling.questions.runs.measuring import Measures

_MONTHLY: Final = "costPerMonth"
_NOISE_NODES: Final = 2
_NOISE_SHARE: Final = 0.05
"""The cost of a whole run may be noise within that many nodes, or this share."""
_SAME_NODES: Final = 0.02
"""Seeds have the same nodes if their costs differ by at most this share of one, which boot times explain."""
_CLOSE_NODES: Final = 0.15
_FEW_REMOVALS: Final = 10
"""A baseline leaves little to chance if its seeds are within that share of a node, and remove fewer nodes than this."""
_MORE_REQUESTS: Final = 0.01
"""A change that adds this share of the cluster's requests answers for the whole rise of the bill."""


def choose_reference(costs: RestartCosts, added_requests: float = 0.0) -> CostAgainst:
    """Return what a change's cost is read against, so that no stated amount contradicts the bill.

    `added_requests` is a share of the cluster's requests.
    """
    bill, own = costs.bill, costs.own
    requests_raise_bill = added_requests >= _MORE_REQUESTS and _rises_in_every_seed(bill)
    own_rise_is_sure = weigh(own) is Weight.REAL or _rises_in_every_seed(own)
    own_rise_is_larger = own_rise_is_sure and (own.median, own.rise) > (bill.median, bill.rise)
    saves_more_than_bill = own.may_be_real and own.median < min(bill.median, 0.0)
    if requests_raise_bill and not own_rise_is_larger:
        return "baseline"
    if saves_more_than_bill:
        return "baseline" if bill.median < 0 else "neither"
    return "control"


def _rises_in_every_seed(cost: Sample) -> bool:
    return min(cost.steps) > 0 and weigh(cost) is not Weight.NOISE


@dataclass(frozen=True, slots=True)
class Price:
    """`by_requests` has the monthly rise in each seed, unless the nodes set it."""

    by_requests: Floats | None = None
    gated_rise: float | None = None
    explains_nodes: bool = False
    """Whether the change, and not just the restart of its pods, accounts for the nodes of its runs."""
    may_free_no_node: bool = False
    of_requests: float = 0.0
    """The median monthly price of the added requests in whole runs, even if the nodes set the cost."""


class Prices:
    """The prices of the candidates that change only the number or the size of some pods."""

    def __init__(self, plan: Plan, changed: Mapping[str, Changes], found: Mapping[Cell, Measures]) -> None:
        self._plan, self._changed, self._found = plan, changed, found
        self._baseline = {cell.seed: run for cell, run in found.items() if cell.candidate == plan.baseline}
        self._prices: dict[str, Price] = {}
        self._request_prices: dict[str, RequestPrice] = {}
        # A hand-written Simulation has no chance placement from a real cluster, and is often about single nodes.
        if plan.first.spec.recording is None or not all(map(_has_cost, found.values())):
            return
        small = plan.small_run
        before = small.recorded if small else RecordedCluster(Placement(plan.first))
        for name, changes in changed.items():
            seeds = self._seeds(name)
            if not seeds or _moves_other_pods(changes):
                continue
            after = small.sides[name] if small else RecordedCluster(Placement(plan.whole.loaded[name]))
            price = RequestPrice(before, after, changes, seeds)
            self._request_prices[name] = price
            if small is None:
                of_requests = float(np.median(price.monthly)) if changes.workloads else 0.0
                self._prices[name] = replace(_WholeRuns(price, seeds).price(), of_requests=of_requests)
            elif any(price.objections()):
                # Outside a fluid pool, a small run decides only if the nodes stay, or else withholds the cost.
                self._prices[name] = Price()
            else:
                self._prices[name] = Price(price.monthly, may_free_no_node=any(price.doubts_about_saving()))

    @property
    def by_requests(self) -> set[str]:
        """Return the candidates whose requests set their price."""
        return {name for name, price in self._prices.items() if price.by_requests is not None}

    def of(self, candidate: str) -> Price:
        """Return what a candidate's requests say about its cost."""
        return self._prices.get(candidate, Price())

    def added_requests(self, candidate: str) -> float:
        """Return the requests that a change adds on balance, as a share of all. CPU and memory are weighed by price."""
        baseline, _ = self._seeds(candidate)[0]
        requested = sum(float(np.array([use.cpu, use.memory]) @ RATES) for use in baseline.pools or ())
        if not requested or not self._changed[candidate].workloads:
            return 0.0
        price = self._request_price(candidate)
        lasting = (growth for name, growth in price.growth.items() if name not in price.new_jobs)
        return sum(float(growth.mean(axis=0)[COMPUTE] @ RATES) for growth in lasting) / requested

    def _request_price(self, name: str) -> RequestPrice:
        if name not in self._request_prices:
            before, after = (RecordedCluster(Placement(side)) for side in (self._plan.first, self._plan.loaded[name]))
            self._request_prices[name] = RequestPrice(before, after, self._changed[name], self._seeds(name))
        return self._request_prices[name]

    def _seeds(self, candidate: str) -> list[tuple[Measures, Measures]]:
        return [(self._baseline[cell.seed], self._found[cell]) for cell in self._cells(candidate)]

    def _cells(self, candidate: str) -> list[Cell]:
        return sorted(cell for cell in self._found if cell.candidate == candidate and cell.seed in self._baseline)


class _WholeRuns:
    """The rules that choose between the nodes of whole runs and the price of the requests."""

    def __init__(self, requests: RequestPrice, seeds: Sequence[tuple[Measures, Measures]]) -> None:
        self._requests = requests
        self._before, self._after = np.array([[run.values[_MONTHLY] for run in runs] for runs in seeds]).T
        self._rises = self._after - self._before
        self._rise = rounded(float(np.median(self._rises)))
        self._node_price = self._before[0] / max(seeds[0][0].values.get("nodes.mean", 0.0), 1.0)
        self._launches = max(old.values.get("nodesStarted", 0.0) for old, _ in seeds)
        self._removals = max(old.values.get("nodesEnded", 0.0) for old, _ in seeds)

    def price(self) -> Price:
        """Return the price by the first rule that applies."""
        if len(self._rises) == 1:
            return self._pool_is_fluid() or Price(explains_nodes=self._requests.moves(self._rise))
        return (
            self._seeds_agree()
            or self._calm_seeds_miss_the_price()
            or self._smaller_pods_leave_gaps()
            or self._pool_is_fluid()
            or self._median_of_nodes()
        )

    def _seeds_agree(self) -> Price | None:
        spread = max(np.ptp(self._before), np.ptp(self._after))
        if not self._requests.growth or spread > _SAME_NODES * self._node_price:
            return None
        if self._removals and self._requests.rolled_out:
            # Any rollout delays consolidation alike in all seeds, so the verdict may still put it down to that.
            return Price(gated_rise=self._rise)
        return Price(explains_nodes=True)

    def _calm_seeds_miss_the_price(self) -> Price | None:
        spread, errors = np.ptp(self._before), self._rises - self._requests.monthly
        if spread > _CLOSE_NODES * self._node_price or self._removals >= _FEW_REMOVALS:
            return None
        if self._rise < 0 and not self._requests.moves(-1):
            # Requests that only grow save nothing, so such seeds are close by chance.
            return None
        is_missed = errors.min() > spread or errors.max() < -spread
        if self._requests.growth and is_missed and not any(self._requests.objections()):
            return Price(gated_rise=self._rise, explains_nodes=True)
        return None

    def _smaller_pods_leave_gaps(self) -> Price | None:
        monthly = self._requests.monthly
        if (monthly < 0).all() and (self._rises > monthly).all() and any(self._requests.leaving_gaps()):
            return Price(gated_rise=self._rise)
        return None

    def _pool_is_fluid(self) -> Price | None:
        noise = upward_noise = max(_NOISE_SHARE * self._before[0], _NOISE_NODES * self._node_price)
        if not self._launches and not self._removals and self._requests.moves(1):
            # Where no node comes or goes without the change, one that its requests add is no chance.
            upward_noise = _SAME_NODES * self._node_price
        errors = self._rises - self._requests.monthly
        if (errors > upward_noise).all() or (errors < -noise).all() or any(self._requests.objections()):
            return None
        return Price(self._requests.monthly)

    def _median_of_nodes(self) -> Price:
        requests = self._requests
        if requests.is_held_by_requests:
            # The verdict may still put these nodes down to repacking. A cost gate may not.
            return Price(gated_rise=rounded(max(self._rise, float(np.median(requests.monthly)))))
        return Price(gated_rise=self._rise if requests.moves(1) else None, explains_nodes=requests.moves(self._rise))


def _moves_other_pods(changes: Changes) -> bool:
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


def _has_cost(run: Measures) -> bool:
    return run.pools is not None and _MONTHLY in run.values
