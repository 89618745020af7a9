"""Gather the evidence for `choose_cost`, and derive a comparison's stored fields from what it decides."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.cost_choice import CostChoice
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.inputs.spec.option_terms import terms_of
from stowplan_autoscaling.questions.diff.restarts import eases_consolidation, edits_scale_down, restarts_between
from stowplan_autoscaling.questions.judge.edit_effect import RunState, is_in
from stowplan_autoscaling.questions.judge.pricing.choice import Prices
from stowplan_autoscaling.questions.judge.pricing.costing import OF_NODES, Costing, Evidence, choose_cost
from stowplan_autoscaling.questions.judge.pricing.passed_over import cheaper_gpus, freed_architecture, unscaled_nodes
from stowplan_autoscaling.questions.judge.pricing.swaps import doubt_about_swaps
from stowplan_autoscaling.questions.judge.verdicts.moved_outcomes import FLOORS
from stowplan_autoscaling.questions.judge.verdicts.outcomes import BILLS, COSTS, FOOTPRINT
from stowplan_autoscaling.questions.judge.verdicts.statistics import band, quantile
from stowplan_autoscaling.questions.runs.storage.comparison import (
    Band,
    CandidateReport,
    ComparisonReport,
    Control,
    Difference,
)

from .findings import findings_of
from .transitions import settled_nodes

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.judge.verdicts.releases import Rehearsal
    from stowplan_autoscaling.questions.runs.executors.cell import Cell
    from stowplan_autoscaling.questions.runs.measuring import Measures


def costings_of(
    plan: Plan,
    changed: Mapping[str, Changes],
    found: Mapping[Cell, Measures],
    unknown: Collection[str],
    rehearsals: Mapping[str, Rehearsal | None],
    control_runs: Mapping[str, Mapping[int, Measures] | None],
) -> dict[str, Costing]:
    """Return the decision about the cost of each change. `unknown` names those whose effect cannot be predicted."""
    prices, untouched = Prices(plan, changed, found), _by_seed(found, plan.baseline)
    costings = {}
    for name, changes in changed.items():
        runs = [run for seed, run in _by_seed(found, name).items() if seed in untouched]
        evidence = Evidence(
            untouched=[untouched[run.seed] for run in runs],
            changed=runs,
            hours=plan.first.spec.duration / 3600e9,
            has_unknown_effect=name in unknown,
            price=prices.of(name),
            rehearsal=rehearsals.get(name),
        )
        before, after = plan.first, plan.loaded[name]
        with terms_of(before.simulation):
            hidden = freed_architecture(plan.whole.first, plan.whole.loaded[name], changes.workloads)
            evidence = dataclasses.replace(evidence, hidden_saving=hidden or unscaled_nodes(before, after))
            if plan.small_run is None:
                doubt = cheaper_gpus(after, changes.workloads, evidence) or doubt_about_swaps(before, after, evidence)
                evidence = dataclasses.replace(evidence, price_doubt=doubt)
        if (controls := control_runs.get(name)) and (restarts := restarts_between(before, after)):
            paired = (controls[run.seed] for run in runs)
            control = [replace(run, values=run.values | {"nodes.settled": settled_nodes(run)}) for run in paired]
            controlled = dataclasses.replace(
                evidence, control=control, adds_jobs=bool(restarts.jobs), added_requests=prices.added_requests(name)
            )
            cost = controlled.restart_costs.restarts
            # Such a policy keeps nodes away for good, while a restart frees them only until the next peak.
            frees_nodes = edits_scale_down(changes.records) or eases_consolidation(before, after)
            if not (frees_nodes and cost.rise < -cost.tolerance):
                evidence = controlled
        costings[name] = choose_cost(evidence)
    return costings


def as_reported(plan: Plan, costings: Mapping[str, Costing], found: Mapping[Cell, Measures]) -> dict[Cell, Measures]:
    """Return the runs for the stored `metrics`, which have the price of the requests where that sets the cost."""
    runs, untouched = dict(found), _by_seed(found, plan.baseline)
    for cell, run in found.items():
        costing = costings.get(cell.candidate)
        if costing is not None and costing.basis == "requests" and cell.seed in untouched:
            runs[cell] = replace(costing.priced(run), transition=untouched[cell.seed].transition)
    return runs


def without_restarts(
    plan: Plan, costings: Mapping[str, Costing], found: Mapping[Cell, Measures]
) -> dict[Cell, Measures]:
    """Return the runs less the effect of their restarts, so that candidates with other controls can be compared."""
    runs, untouched = dict(found), _by_seed(found, plan.baseline)
    for cell, run in found.items():
        if cell.candidate in costings and (today := untouched.get(cell.seed)):
            figures = costings[cell.candidate].stand_ins(today)
            names = (name for name in figures if name in run.values)
            own = {name: rounded(run.values[name] - figures[name] + today.values[name]) for name in names}
            runs[cell] = replace(run, values=run.values | own)
    return runs


def with_paired_costs(
    bands: Mapping[str, Band], seeds: Sequence[tuple[Measures, Measures]], costing: Costing
) -> dict[str, Band]:
    """Return a candidate's bands, with each cost at the baseline's median plus the median difference.

    `seeds` pairs its runs with the baseline's. Two medians may come from different seeds, so that a table of them
    contradicts the saving: 100, 110, 150 against 90, 80, 140 saves 10, although the medians differ by 20.
    """
    paired = dict(bands)
    sides = [(costing.reference(today).values, run.values) for run, today in seeds]
    for metric in bands.keys() & {*COSTS, FOOTPRINT}:
        pairs = [(old[metric], new[metric]) for old, new in sides if metric in old and metric in new]
        # The median of two seeds is their mean, which adds up already.
        if len(pairs) > 2:
            before = quantile([old for old, _ in pairs], 0.5)
            rise = quantile([new - old for old, new in pairs], 0.5)
            paired[metric] = replace(bands[metric], median=rounded(before + rise))
    return paired


def with_share(difference: Difference, costing: Costing) -> Difference:
    """Return a difference that the releases set with their share and their seeds, and any other as it is."""
    effect = costing.releases
    if effect is None or difference.metric not in BILLS or not effect.sets_cost or effect.share is None:
        return difference
    scale = difference.median / effect.rise
    low, high = rounded(min(effect.rises) * scale), rounded(max(effect.rises) * scale)
    return replace(difference, share=rounded(effect.share), low=low, high=high, is_indicative=False)


def with_cost(plan: Plan, candidate: CandidateReport, costing: Costing, cost: Difference | None) -> CandidateReport:
    """Return a candidate with the record of its cost, and the fields that follow from that record."""
    choice = replace(costing.record(cost), against=costing.against)
    return replace(
        candidate,
        cost_choice=choice,
        priced_by="requests" if choice.basis == "requests" else "nodes",
        gated_rise=choice.gated_rise,
        may_free_no_node=choice.basis == "requests" and costing.evidence.price.may_free_no_node,
        after_releases=costing.releases,
        control=_control(plan, candidate, costing) if costing.evidence.control else None,
    )


def without_cost(report: ComparisonReport, names: Collection[str]) -> ComparisonReport:
    """Return the report without the cost of some candidates, such as those that need the whole cluster for it."""

    def withheld(candidate: CandidateReport) -> CandidateReport:
        choice = candidate.cost_choice
        return replace(
            candidate,
            metrics={metric: band for metric, band in candidate.metrics.items() if metric not in COSTS},
            unknown_metrics=tuple(sorted({*candidate.unknown_metrics, *(candidate.metrics.keys() & COSTS)})),
            allocation=None,
            cost_choice=choice
            if choice.rule == "price-unknown"
            else CostChoice(basis="unknown", rule="effect-unknown"),
        )

    return replace(
        report,
        candidates=tuple(withheld(found) if found.name in names else found for found in report.candidates),
        differences=tuple(row for row in report.differences if row.candidate not in names or row.metric not in COSTS),
    )


def without_unknown_prices(report: ComparisonReport) -> ComparisonReport:
    """Return the report without the amounts of the candidates whose price is not known."""
    names = {candidate.name for candidate in report.candidates if candidate.cost_choice.rule == "price-unknown"}
    return without_cost(report, names) if names else report


def _control(plan: Plan, candidate: CandidateReport, costing: Costing) -> Control:
    runs = costing.evidence.control
    names = candidate.metrics.keys() & ({"evictions", *OF_NODES} if costing.against else {"evictions"})
    bands = {name: band([run.values.get(name) for run in runs]) for name in sorted(names)}
    restarts = restarts_between(plan.first, plan.loaded[candidate.name])
    assert restarts is not None
    restarted = RunState(findings_of({run.seed: run for run in runs}))
    today = findings_of({run.seed: run for run in costing.evidence.untouched})
    return Control(
        workloads=tuple(sorted(restarts.workloads)),
        nodes=len(restarts.nodes),
        jobs=tuple(sorted(restarts.jobs)),
        metrics={name: values for name, values in bands.items() if values is not None},
        outcomes=_moved_by_restarts(costing.evidence),
        moves_cost=costing.against is not None and costing.evidence.restart_costs.restarts_matter,
        cost_against=costing.against or "control",
        ended_findings=tuple(found for found in today if not is_in(found, restarted)),
        unused_commitment=quantile([run.unused_commitment for run in runs], 0.5),
    )


def _moved_by_restarts(evidence: Evidence) -> dict[str, float]:
    """Return the control's medians of the outcomes in which it differs from the untouched cluster."""
    names = {name for run in (*evidence.control, *evidence.untouched) for name in run.values}
    moved = {}
    for name in sorted(name for name in names if family_of(name) in FLOORS):
        # A run leaves out a workload's outcome if that is zero.
        untouched, restarted = (
            quantile([run.values.get(name, 0.0) for run in side], 0.5)
            for side in (evidence.untouched, evidence.control)
        )
        if restarted != untouched:
            moved[name] = rounded(restarted)
    return moved


def _by_seed(found: Mapping[Cell, Measures], candidate: str) -> dict[int, Measures]:
    return {cell.seed: found[cell] for cell in sorted(found) if cell.candidate == candidate}
