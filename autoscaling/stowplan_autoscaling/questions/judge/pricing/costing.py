"""Decide what a change costs. docs/contributing/architecture/cost.md lists the rules in the order of `choose_cost`."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from statistics import median
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.cost_choice import CostAgainst, CostBasis, CostChoice, CostRule
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.questions.judge.verdicts.outcomes import COSTS
from stowplan_autoscaling.questions.judge.verdicts.restart_costs import RestartCosts

from .choice import Price, choose_reference

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.releases import AfterReleases
    from stowplan_autoscaling.questions.judge.verdicts.releases import Rehearsal
    from stowplan_autoscaling.questions.runs.measuring import Measures
    from stowplan_autoscaling.questions.runs.storage.comparison import Difference

_MONTHLY: Final = "costPerMonth"
OF_NODES: Final = (*COSTS, "nodes.mean", "nodes.settled", "requested.cpu", "requested.memory")
"""The metrics that are read against the same side as the cost."""


@dataclass(frozen=True, slots=True)
class PriceDoubt:
    """Why the prices cannot tell what a change costs, and what the user can do about it. Both are clauses."""

    reason: str
    remedy: str
    unsure_saving: float | None = None
    """If set, only a monthly saving up to this amount is in doubt. Otherwise, the cost is not known."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """All that is known about the cost of one candidate. The runs are as they were measured, and paired by seed."""

    untouched: Sequence[Measures]
    changed: Sequence[Measures]
    control: Sequence[Measures] = ()
    hours: float
    metric: str = _MONTHLY
    has_unknown_effect: bool = False
    price_doubt: PriceDoubt | None = None
    hidden_saving: PriceDoubt | None = None
    """Why the change may save money even if the runs show no difference."""
    adds_jobs: bool = False
    added_requests: float = 0.0
    """A share of the cluster's requests. It is worked out only if there is a control."""
    price: Price = field(default_factory=Price)
    rehearsal: Rehearsal | None = None

    @property
    def restart_costs(self) -> RestartCosts:
        """Return the costs of the three sides. Without prices, node-hours stand for them."""
        sides = self.untouched, self.control, self.changed
        has_prices = all(self.metric in run.values for run in (*self.untouched, *self.control))
        metric = self.metric if has_prices else "nodeHours"
        return RestartCosts(*([run.values[metric] for run in side] for side in sides))


@dataclass(frozen=True, slots=True)
class Costing:
    """The decision about a candidate's cost. Its methods return copies of runs, and never change the measures."""

    evidence: Evidence
    basis: CostBasis
    rule: CostRule
    releases: AfterReleases | None
    costs: Mapping[int, dict[str, float]] = field(default_factory=dict)
    """The candidate's costs by seed and metric, unless its nodes set them."""
    against: CostAgainst | None = None
    """Set if the control has a say in the cost."""

    def priced(self, run: Measures) -> Measures:
        """Return a run of the candidate with the costs that count."""
        return replace(run, values=run.values | self.costs.get(run.seed, {}))

    def stand_ins(self, baseline: Measures) -> dict[str, float]:
        """Return the figures that stand in for those of a run of the baseline."""
        for control, changed in zip(self.evidence.control, self.evidence.changed, strict=False):
            if control.seed == baseline.seed:
                sources = {"evictions": control}
                if self.basis == "control":
                    sources |= dict.fromkeys(OF_NODES, control)
                elif self.basis == "zero":
                    sources |= dict.fromkeys(COSTS, self.priced(changed))
                known = control.values.keys() & baseline.values.keys()
                return {name: run.values[name] for name, run in sources.items() if name in known}
        return {}

    def reference(self, baseline: Measures, only: Collection[str] = ()) -> Measures:
        """Return the run that the candidate is compared with, in all metrics or in `only` some."""
        figures = {name: value for name, value in self.stand_ins(baseline).items() if not only or name in only}
        return replace(baseline, values=baseline.values | figures)

    def record(self, cost: Difference | None) -> CostChoice:
        """Return the record to store. `cost` is the monthly difference, once it is known whether that is noise."""
        choice, hidden = self._choice(cost), self.evidence.hidden_saving
        if hidden is None or cost is None or choice.basis == "unknown" or choice.reason:
            return choice
        if cost.is_noise or cost.outcome == "no difference":
            return replace(choice, reason=hidden.reason, remedy=hidden.remedy)
        return choice

    def _choice(self, cost: Difference | None) -> CostChoice:
        if self.rule in {"price-unknown", "unsure-saving"} and (doubt := self.evidence.price_doubt):
            return CostChoice(basis=self.basis, rule=self.rule, reason=doubt.reason, remedy=doubt.remedy)
        if cost is None or self.basis == "unknown":
            return CostChoice(basis="unknown", rule=self.rule)
        evidence, gated = self.evidence, self.evidence.price.gated_rise
        if self.against is not None:
            least = _least_rise(evidence)
            gated = least if least > max(0.0 if cost.is_noise else cost.median, 0.0) else None
        if self.releases is not None and self.releases.sets_cost:
            return CostChoice(basis="releases", rule=self.rule, rises=self.releases.rises, gated_rise=gated)
        if self.releases is not None and self.releases.covers_change and cost.outcome == "no difference":
            return CostChoice(basis="releases", rule="unclear-releases", gated_rise=gated)
        before = evidence.control if self.basis == "control" else evidence.untouched
        rises = _rises(before, list(map(self.priced, evidence.changed)))
        return CostChoice(basis=self.basis, rule=self.rule, rises=rises, gated_rise=gated)


def choose_cost(evidence: Evidence) -> Costing:
    """Return what a candidate's cost is read from, by the first rule that applies."""
    by_requests = _costs_by_requests(evidence)
    releases = _releases(evidence, by_requests)
    if evidence.has_unknown_effect:
        return Costing(evidence, "unknown", "effect-unknown", releases)
    if evidence.price_doubt is not None and evidence.price_doubt.unsure_saving is None:
        return Costing(evidence, "unknown", "price-unknown", releases, _same_costs(evidence))
    if releases is not None and releases.sets_cost:
        return Costing(evidence, "releases", "clear-releases", releases, _costs_by_releases(evidence, releases))
    if releases is not None and _replay_misleads(evidence, releases):
        return Costing(evidence, "releases", "unclear-releases", releases, _costs_by_releases(evidence, releases))
    if by_requests:
        return Costing(evidence, "requests", "small-change", releases, by_requests)
    if _has_unsure_saving(evidence):
        return Costing(evidence, "zero", "unsure-saving", releases, _same_costs(evidence))
    if not evidence.control:
        return Costing(evidence, "nodes", "measured", releases)
    if evidence.adds_jobs:
        return Costing(evidence, "control", "one-time-jobs", releases, against="control")
    against = choose_reference(evidence.restart_costs, evidence.added_requests)
    if against == "baseline" and evidence.restart_costs.bill.median > 0:
        return Costing(evidence, "nodes", "requests-grow", releases, against=against)
    if against == "baseline":
        return Costing(evidence, "nodes", "smaller-saving", releases, against=against)
    if against == "neither":
        return Costing(evidence, "zero", "no-saving", releases, against=against)
    return Costing(evidence, "control", "same-restarts", releases, against=against)


def _releases(evidence: Evidence, by_requests: Mapping[int, dict[str, float]]) -> AfterReleases | None:
    """Return the effect of the rehearsed releases, beside what the replay alone would say."""
    if evidence.rehearsal is None:
        return None
    changed, control = evidence.changed, evidence.control or evidence.untouched
    if evidence.has_unknown_effect:
        changed = control = evidence.untouched
    elif by_requests:
        changed, control = [replace(run, values=by_requests[run.seed]) for run in changed], evidence.untouched
    return evidence.rehearsal.beside_replay(changed, evidence.untouched, control)


def _replay_misleads(evidence: Evidence, releases: AfterReleases) -> bool:
    """Return whether the replay of a profile shows a restart, or a saving that the releases do not confirm."""
    if evidence.rehearsal is None or evidence.rehearsal.moves_jobs or not releases.is_whole_change:
        return False
    return releases.restarts_one_side or sum(_rises(evidence.untouched, evidence.changed, evidence.metric)) < 0


def _has_unsure_saving(evidence: Evidence) -> bool:
    """Return whether the change costs no more than either other side, and saves no more than is in doubt."""
    doubt, rises = evidence.price_doubt, _rises(evidence.untouched, evidence.changed)
    if doubt is None or doubt.unsure_saving is None or not rises:
        return False
    rise = median(rises)
    if evidence.control:
        rise = max(rise, median(_rises(evidence.control, evidence.changed)))
    return -doubt.unsure_saving <= round(rise) <= 0


def _same_costs(evidence: Evidence) -> dict[int, dict[str, float]]:
    return {run.seed: _raised(run, dict.fromkeys(COSTS, 0.0)) for run in evidence.untouched}


def _costs_by_requests(evidence: Evidence) -> dict[int, dict[str, float]]:
    if evidence.price.by_requests is None:
        return {}
    months = evidence.hours / HOURS_PER_MONTH
    seeds = zip(evidence.untouched, evidence.price.by_requests.tolist(), strict=True)
    return {run.seed: _raised(run, {_MONTHLY: rise, "cost": rise * months}) for run, rise in seeds}


def _costs_by_releases(evidence: Evidence, releases: AfterReleases) -> dict[int, dict[str, float]]:
    hours, nodes = evidence.hours, 0.0
    if releases.is_clear and releases.before and releases.after:
        nodes = releases.after.nodes - releases.before.nodes
    rises = {_MONTHLY: releases.rise, "cost": releases.rise * hours / HOURS_PER_MONTH, "nodeHours": nodes * hours}
    return {run.seed: _raised(run, rises) for run in evidence.untouched}


def _raised(run: Measures, rises: Mapping[str, float]) -> dict[str, float]:
    return {name: rounded(run.values[name] + rise) for name, rise in rises.items() if name in run.values}


def _rises(before: Sequence[Measures], after: Sequence[Measures], metric: str = _MONTHLY) -> tuple[float, ...]:
    seeds = ((old.values, new.values) for old, new in zip(before, after, strict=True))
    return tuple(new[metric] - old[metric] for old, new in seeds if metric in old and metric in new)


def _least_rise(evidence: Evidence) -> float:
    """Return the lowest rise that a gate counts: the price of the added requests, up to the measured rise.

    A node that a restart leaves behind may go again, but not once higher requests have filled it.
    """
    # Requests have no price of their own in a pool whose size something else sets, such as the policy WhenEmpty.
    by_share = evidence.untouched[0].values[_MONTHLY] * evidence.added_requests
    measured = median(_rises(evidence.untouched, evidence.changed))
    return rounded(min(max(by_share, evidence.price.of_requests), measured))
