"""Combine runs into ranges over seeds, differences, goals, settings and the verdict."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import permutations
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.origins import rollouts_of
from stowplan_autoscaling.cosim.loading.pools.group_objects import added_groups, group_names
from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.results.backtest import Backtest
from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.cosim.results.directory import COMPARISON_SCHEMA
from stowplan_autoscaling.cosim.results.survey import SurveyedNode, read_incidents, read_pool_sizes
from stowplan_autoscaling.cosim.results.undo import read_undo
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.candidates import Goal
from stowplan_autoscaling.inputs.spec.measures import (
    CURRENCY,
    MEASURES,
    PER_WORKLOAD,
    SECONDS,
    Measure,
    measure_of,
    split_metric,
)
from stowplan_autoscaling.inputs.spec.option_terms import terms_of
from stowplan_autoscaling.inputs.spec.selection import is_selected
from stowplan_autoscaling.questions.diff.effects import Changes
from stowplan_autoscaling.questions.diff.restarts import restarts_between
from stowplan_autoscaling.questions.judge.checks.profile_reach import NOT_REACHED, unplaced_gaps
from stowplan_autoscaling.questions.judge.confidence.assumptions import notes_of
from stowplan_autoscaling.questions.judge.confidence.change_assumptions import change_assumptions
from stowplan_autoscaling.questions.judge.confidence.coverage import changes_of, coverage_of
from stowplan_autoscaling.questions.judge.confidence.pool_sizes import hidden_maximum_gaps, pool_size_checks
from stowplan_autoscaling.questions.judge.confidence.profile_notes import profile_notes
from stowplan_autoscaling.questions.judge.confidence.unknown_effects import UnknownEffects
from stowplan_autoscaling.questions.judge.idle_requests import with_idle_requests
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.judge.pricing.assumed_load import with_idle_rise
from stowplan_autoscaling.questions.judge.pricing.costing import Costing
from stowplan_autoscaling.questions.judge.today.findings import findings_of_today
from stowplan_autoscaling.questions.judge.today.idle_autoscaler import nodes_of_today
from stowplan_autoscaling.questions.judge.today.recorded_figures import slow_starts_of
from stowplan_autoscaling.questions.judge.verdicts.case import case_of, rescaled
from stowplan_autoscaling.questions.judge.verdicts.judge import Decision, judge
from stowplan_autoscaling.questions.judge.verdicts.needed_checks import edits_scheduler, profile_check
from stowplan_autoscaling.questions.judge.verdicts.outcomes import BILLS, COSTS, FOOTPRINT, with_workloads
from stowplan_autoscaling.questions.judge.verdicts.ranking import Differences, Evidence, goal_report
from stowplan_autoscaling.questions.judge.verdicts.recommendation import Recommendation
from stowplan_autoscaling.questions.judge.verdicts.redundancy import with_comparable_risks
from stowplan_autoscaling.questions.judge.verdicts.releases import Rehearsal
from stowplan_autoscaling.questions.judge.verdicts.statistics import BOOTSTRAP_SEED, RESAMPLES, band, paired, quantile
from stowplan_autoscaling.questions.judge.verdicts.workloads import has_fewer_replicas, workload_effects
from stowplan_autoscaling.questions.runs.executors.cell import Cell
from stowplan_autoscaling.questions.runs.measuring import Measures, RunCurve
from stowplan_autoscaling.questions.runs.storage.comparison import (
    Band,
    CandidateReport,
    ComparisonReport,
    CurveReport,
    Difference,
    Finding,
    MetricReport,
    OriginReport,
    Ruling,
    RunEntry,
)
from stowplan_scheduler import __version__
from stowplan_scheduler.timestamps import format_time

from .allocation import simulated_rows
from .billed import allocations_of
from .changed_curves import changed_curves
from .costs import (
    as_reported,
    costings_of,
    with_cost,
    with_paired_costs,
    with_share,
    without_restarts,
    without_unknown_prices,
)
from .findings import explanations_of, findings_of
from .reviewing import (
    checks_of,
    misplacements_of,
    review_of,
    rollout_gaps,
    rulings_of,
    titled_rulings,
    with_release_harms,
    with_rollouts,
)
from .settings import Settings, changes, effects_of, settings_of_all, settings_report
from .transitions import median_transition, shrinkage, transition_gaps, with_settled_nodes
from .waits import stated_wait

_USUAL_TOLERANCE: Final = "1%"
_LEAST_SECONDS: Final = 0.001
_LEAST_SHARE: Final = 0.0001
_ROUNDING: Final = 1e-9
_ONLY_FOR_GOALS: Final = ("waiting.p95", "pending.p95", "evictions")
_NOT_RUN: Final = "has not run"
Found = Mapping[Cell, Measures]


def judged_runs(
    plan: Plan,
    found: Found,
    stopped: Mapping[Cell, str] | None,
    backtest: Backtest | None,
    checked: Sequence[Ruling],
    rehearsals: Mapping[str, Rehearsal | None] | None,
    control_runs: Mapping[str, Mapping[int, Measures] | None] | None,
) -> tuple[ComparisonReport, Recommendation]:
    """Return the comparison without its summary, and what that is worded from. See `plan.reporting`."""
    names = [candidate.name for candidate in plan.candidates]
    whole = plan.whole
    changed = changes_of(whole)
    scaled = {workload for own in changed.values() for workload in rescaled(own)}
    if plan.small_run is not None:
        found = plan.small_run.in_cluster(found)
    found = _aligned(plan, _without_stopped(plan, changed, found))
    checks_profiles = rehearsals is not None
    rehearsals, control_runs = rehearsals or {}, control_runs or {}
    has_further_runs = None not in rehearsals.values() and None not in control_runs.values()
    is_complete = has_further_runs and all(cell in found for cell in plan.cells)
    unknown = UnknownEffects(plan, changed, with_settled_nodes(found))
    costings = costings_of(plan, changed, found, unknown.workloads, rehearsals, control_runs)
    priced = {name for name, costing in costings.items() if costing.basis == "requests"}
    found = unknown.neutral_runs(with_settled_nodes(as_reported(plan, costings, found)))
    bands = {name: _bands(plan, name, found) for name in names}
    for name, costing in costings.items():
        bands[name] = with_paired_costs(bands[name], _seeds(plan, name, plan.baseline, found), costing)
    metrics = _metrics(plan, bands, found)
    medians = {metric: each.median for metric, each in bands[plan.baseline].items()}
    defaults = with_workloads(plan.outcomes, medians)
    if any(measures.transition for measures in found.values()):
        defaults = tuple(map(_by_the_month, defaults))
    own = plan.goals if plan.first.spec.goals else ()
    by_name = {metric.name: metric for metric in metrics}
    costed = found | {cell: costings[cell.candidate].priced(found[cell]) for cell in found if cell.candidate in changed}
    differences = _differences(plan, metrics, costed, costings, own, defaults)
    review = review_of(whole, changed)
    of_checks = {
        name: checks_of(whole, name, misplacements_of(name, plan, found, rehearsals.get(name))) for name in changed
    }
    if review is not None:
        review = with_rollouts(review, plan, changed, without_restarts(plan, costings, found))
        for name, costing in costings.items():
            if is_complete:
                review = review.with_checks(name, CheckReport(name="replay"))
            if costing.releases or (is_complete and checks_profiles and edits_scheduler(review.diff_of(name))):
                review = review.with_checks(name, profile_check(costing.releases))
            review = review.with_checks(name, *pool_size_checks(plan.loaded[name], costing.evidence))
        review = plan.peak.with_checks(with_release_harms(review, filter(None, rehearsals.values())))
        review = review.with_harms([harm for own in of_checks.values() for harm in own.harms])
        checked = [*rulings_of(review), *plan.peak.rulings, *_side_effects_of_releases(costings), *checked]
    else:
        checked = [*(ruling for own in of_checks.values() for ruling in titled_rulings(own)), *checked]
    decisions = _decisions(plan, changed, costed, differences, defaults, by_name, checked, backtest, costings)
    for name, decision in decisions.items():
        for metric, judged in decision.differences.items():
            differences[name, plan.baseline, metric] = with_share(judged, costings[name])
    runs = {name: [each for each in _of(plan, name, found) if each is not None] for name in names}
    simulated = {
        name: simulated_rows(plan.loaded[name], own, plan.by, bands[name]) for name, own in runs.items() if own
    }
    allocations, costs = allocations_of(plan, simulated), {name: rows.costs() for name, rows in simulated.items()}
    listed = _listed_workloads(plan, changed, found)
    workloads = {
        name: workload_effects(
            listed, _seeds(plan, name, plan.baseline, found), costs.get(plan.baseline), costs.get(name), backtest
        )
        for name in changed
    }
    proven = {
        (name, plan.baseline, FOOTPRINT)
        for name in changed
        if has_fewer_replicas(workloads[name], changed[name].workloads)
    }
    proven |= {(name, plan.baseline, metric) for name in priced for metric in BILLS}
    differences |= {key: _beside_backtest(differences[key], backtest) for key in differences if key not in proven}
    outcomes = tuple(goal_report(goal, names, plan.baseline, bands, differences) for goal in defaults)
    goals = tuple(goal_report(goal, names, plan.baseline, bands, differences) for goal in own) or outcomes
    settings = settings_of_all({name: changed[name].records if name in changed else () for name in names})
    effects = effects_of(settings, tuple(differences.values()), [goal.metric for goal in goals])
    is_estimate = any(measures.is_estimate for measures in found.values())
    spec = plan.first.spec
    gains = [each for each in differences.values() if each.baseline == plan.baseline and each.outcome == "better"]
    saving = {each.candidate for each in gains if each.metric in {*COSTS, FOOTPRINT}} - priced
    footprints = {name: [run.footprints for run in own] for name, own in runs.items()}
    with terms_of(whole.first.simulation):
        of_runs = {
            name: [
                *unknown.gaps.get(name, ()),
                *transition_gaps(plan.loaded[name], runs[name], runs[plan.baseline]),
                *of_checks[name].gaps,
                *rollout_gaps(whole, name),
                *unplaced_gaps(
                    whole.first, whole.loaded[name], next(iter(footprints[name]), {}), costings[name].releases
                ),
                *hidden_maximum_gaps(plan.loaded[name], costings[name].evidence),
                *plan.peak.gaps.get(name, ()),
            ]
            for name in changed
        }
        coverage = coverage_of(whole, changed, backtest, saving, of_runs, footprints=footprints)
        of_changes = [
            note
            for name in changed
            for note in profile_notes(whole, name, costings[name].releases, saves=name in saving)
            # Weights explain nothing about pods that no run has placed.
            if note.code != "weak-packing" or all(gap.code != NOT_REACHED for gap in of_runs[name])
        ]
        of_changes += [note for own in of_checks.values() for note in own.notes]
        of_changes += change_assumptions(whole, changed, bands, runs)
        waits = {
            name: stated_wait(
                costings[name].evidence,
                changed[name].workloads,
                has_nodes=plan.small_run is None,
                gaps=coverage.gaps_of(name),
                does_harm=any(ruling.blocks for ruling in decision.rulings),
            )
            for name, decision in decisions.items()
        }
        states_wait = any(wait.is_clear and (wait.before.node or wait.after.node) for wait in waits.values() if wait)
        notes = notes_of(whole, bands, of_changes, is_estimate=is_estimate, states_wait=states_wait)
    nodes = nodes_of_today(plan) if spec.recording else ()
    candidates = []
    for index, name in enumerate(names):
        side = _candidate(plan, index, bands[name], settings, found, stopped or {}, scaled)
        side = replace(side, allocation=allocations.get(name), workloads=workloads.get(name, ()))
        if name in costings:
            side = with_cost(plan, side, costings[name], differences.get((name, plan.baseline, "costPerMonth")))
        candidates.append(replace(side, wait=waits.get(name)))
    evidence = Evidence(
        names=names,
        baseline=plan.baseline,
        goals=goals,
        outcomes=outcomes,
        metrics=by_name,
        differences=differences,
        monthly=medians.get("costPerMonth"),
        is_estimate=is_estimate,
        coverage=coverage,
        decisions=decisions,
        bands=bands,
    )
    recommendation = Recommendation(evidence, has_results=bool(found))
    report = ComparisonReport(
        schema=COMPARISON_SCHEMA,
        name=plan.name,
        is_complete=is_complete,
        start=format_time(spec.start),
        duration=spec.duration / 1e9,
        seeds=plan.seeds,
        currency=_currency(found),
        baseline=plan.baseline,
        verdict=recommendation.verdict(),
        goals=goals,
        metrics=metrics,
        candidates=tuple(candidates),
        differences=tuple(each for (_, against, _), each in differences.items() if against == plan.baseline),
        settings=settings_report(settings, effects),
        effects=effects,
        origin=OriginReport(
            version=__version__,
            kubernetes=" and ".join(dict.fromkeys(plan.loaded[name].spec.kubernetes.tag for name in names)),
            digests={name: plan.loaded[name].digest for name in names},
            resamples=RESAMPLES,
            bootstrap_seed=BOOTSTRAP_SEED,
        ),
        backtest=backtest,
        is_estimate=is_estimate,
        notes=notes,
        assumptions=tuple(note.text for note in notes),
        premises=tuple(note.text for note in notes if note.is_decisive),
        coverage=coverage,
        review=review and replace(review, undo=read_undo(plan.source)),
        has_own_goals=bool(own),
        only=plan.only,
        asked=plan.asked,
        rollouts=rollouts_of(plan.loaded.values()),
        pool_sizes=read_pool_sizes(plan.source) if spec.recording else (),
        node_groups=(*group_names(whole.first.written), *added_groups(*whole.loaded.values())),
        nodes=nodes,
        incidents=read_incidents(whole.source) if spec.recording else (),
        slow_starts=slow_starts_of(spec.recording),
        snapshot_monthly=_snapshot_monthly(plan, nodes),
        rulings=tuple(ruling for each in decisions.values() for ruling in each.rulings),
        needs_more_seeds=any(each.needs_more_seeds for each in decisions.values()),
    )
    report = with_idle_requests(with_idle_rise(unknown.withheld_from(without_unknown_prices(report)), whole))
    return plan.peak.stated_in(plan.small_run.stated_in(report) if plan.small_run else report), recommendation


def _side_effects_of_releases(costings: Mapping[str, Costing]) -> Iterator[Ruling]:
    for costing in costings.values():
        if costing.evidence.rehearsal is not None and costing.releases is not None:
            yield from costing.evidence.rehearsal.side_effects(yields_to_replay=costing.releases.yields_to_replay)


def _snapshot_monthly(plan: Plan, nodes: Sequence[SurveyedNode]) -> float | None:
    prices = [node.monthly for node in nodes if node.monthly is not None]
    is_whole = bool(nodes) and len(prices) == len(nodes) and not plan.first.prices.commitments
    return round(sum(prices), 2) if is_whole else None


def _by_the_month(goal: Goal) -> Goal:
    """Return a goal on cost as one on the monthly rate, which leaves out a transition."""
    return goal.model_copy(update={"metric": "costPerMonth"}) if goal.metric == "cost" else goal


def _listed_workloads(plan: Plan, changes: Mapping[str, Changes], found: Found) -> set[str]:
    """Return the workloads that any candidate changes, and those that --only selects."""
    ran = {name for run in found.values() for name in run.footprints}
    selected = {name for name in ran if is_selected(Key.parse(name), plan.only)}
    return selected.union(*(change.workloads for change in changes.values()))


def _without_stopped(plan: Plan, changes: Mapping[str, Changes], found: Found) -> Found:
    """Return the runs, in which the recorded load of a workload that a candidate stops counts as served."""
    result = dict(found)
    recorded = [entry for entry in plan.first.spec.demand if entry.usage is not None]
    for cell, measures in found.items():
        stopped = changes[cell.candidate].stopped if cell.candidate in changes else ()
        if served := {f"unserved.{entry.name}": 0.0 for entry in recorded if str(entry.target) in stopped}:
            values = measures.values | served
            values["unserved"] = max(value for name, value in values.items() if name.startswith("unserved."))
            result[cell] = replace(measures, values=values)
    return result


def _aligned(plan: Plan, found: Found) -> Found:
    """Return the runs with the same pools and workloads. A run omits those that it lacks, or has 0 for.

    A workload's share of a mechanism, and a wait for capacity of less than a second, are kept only for a goal.
    """
    kept = {goal.metric for goal in plan.goals if split_metric(goal.metric)[1]}
    found = with_comparable_risks(found, plan.baseline, kept)
    dropped: set[str] = set()
    for measures in found.values():
        for name, value in measures.values.items():
            family, member = split_metric(name)
            if member and family in PER_WORKLOAD:
                is_minor = family in _ONLY_FOR_GOALS or (family == "capacityWait" and value < 1)
                (dropped if is_minor else kept).add(name)
    zeros = {name: 0.0 for name in kept if split_metric(name)[0] in PER_WORKLOAD}
    zeros |= {f"nodeHours.{pool}": 0.0 for pool in plan.pools}
    dropped -= kept
    return {
        cell: replace(each, values=zeros | {name: value for name, value in each.values.items() if name not in dropped})
        for cell, each in found.items()
    }


def _currency(found: Found) -> str:
    return next((measures.currency for measures in found.values() if measures.currency), "")


def _of(plan: Plan, name: str, found: Found) -> list[Measures | None]:
    """Return a candidate's measures, seed by seed."""
    return [found.get(cell) for cell in plan.cells if cell.candidate == name]


def _bands(plan: Plan, name: str, found: Found) -> dict[str, Band]:
    runs = _of(plan, name, found)
    known = {metric for measures in runs if measures is not None for metric in measures.values}
    result: dict[str, Band] = {}
    for metric in sorted(known):
        each = band([None if measures is None else measures.values.get(metric) for measures in runs])
        if each is not None:
            result[metric] = each
    return result


def _metrics(plan: Plan, bands: Mapping[str, Mapping[str, Band]], found: Found) -> tuple[MetricReport, ...]:
    """Return the metrics that a candidate has a value for, and those of goals, in the order of MEASURES."""
    names = {name for each in bands.values() for name in each} | {goal.metric for goal in plan.goals}
    order = {measure.name: index for index, measure in enumerate(MEASURES)}
    known = [measure for name in names if (measure := measure_of(name)) is not None]

    def place(measure: Measure) -> tuple[int, str]:
        family = f"{split_metric(measure.name)[0]}.*"
        return (order.get(measure.name, order.get(family, len(order))), measure.name)

    currency, titles = _currency(found) or "currency", _titles_of_replay(plan)
    return tuple(
        MetricReport(
            name=measure.name,
            title=titles.get(measure.name, measure.title),
            group=measure.group,
            unit=currency if measure.unit == CURRENCY else measure.unit,
            better=measure.better,
            definition=measure.definition,
        )
        for measure in sorted(known, key=place)
    )


def _titles_of_replay(plan: Plan) -> dict[str, str]:
    """Return titles that name the workload of recorded usage, since its demand entry has a generated name."""
    spec = plan.first.spec
    if spec.recording is None:
        return {}
    return {
        f"unserved.{entry.name}": f"CPU not served in {entry.target.namespace}/{entry.target.name}"
        for entry in spec.demand
        if entry.usage is not None and entry.target is not None
    }


def _seeds(plan: Plan, name: str, against: str, found: Found) -> list[tuple[Measures, Measures]]:
    """Return the runs of two candidates, for each seed that both have finished."""
    pairs = zip(_of(plan, name, found), _of(plan, against, found), strict=True)
    return [(mine, theirs) for mine, theirs in pairs if mine and theirs]


def _differences(
    plan: Plan,
    metrics: Sequence[MetricReport],
    found: Found,
    costings: Mapping[str, Costing],
    own: Sequence[Goal],
    outcomes: Sequence[Goal],
) -> dict[tuple[str, str, str], Difference]:
    """Return the differences between all candidates on goals, and to the baseline on all that can be better."""
    chosen = {goal.metric for goal in own or outcomes}
    rules = {goal.metric: goal for goal in (*outcomes, *own)}
    names = [candidate.name for candidate in plan.candidates]
    result: dict[tuple[str, str, str], Difference] = {}
    comparable = without_restarts(plan, costings, found)
    for name, against in sorted(permutations(names, 2), key=lambda pair: pair[1] != plan.baseline):
        if against == plan.baseline:
            seeds = [(run, costings[name].reference(today)) for run, today in _seeds(plan, name, against, found)]
        else:
            seeds = _seeds(plan, name, against, comparable)
        for metric in metrics:
            key = metric.name
            if not metric.better or (against != plan.baseline and key not in chosen):
                continue
            pairs = [(a.values[key], b.values[key]) for a, b in seeds if key in a.values and key in b.values]
            if each := _difference(name, against, metric, rules.get(key), pairs):
                result[name, against, key] = each
    return result


def _difference(
    name: str, against: str, metric: MetricReport, goal: Goal | None, pairs: Sequence[tuple[float, float]]
) -> Difference | None:
    if not pairs:
        return None
    reference = quantile([before for _, before in pairs], 0.5)
    goal = goal or Goal(metric=metric.name, tolerance=_USUAL_TOLERANCE)
    tolerance = max(goal.tolerance_of(reference), _least(metric, reference))
    return paired(name, against, metric.name, pairs, better=metric.better, tolerance=tolerance)


def _decisions(
    plan: Plan,
    changed: Mapping[str, Changes],
    found: Found,
    differences: Differences,
    outcomes: Sequence[Goal],
    metrics: Mapping[str, MetricReport],
    checked: Sequence[Ruling],
    backtest: Backtest | None,
    costings: Mapping[str, Costing],
) -> dict[str, Decision]:
    """Return the judge's decision about each candidate but the baseline."""
    goals = [goal.metric for goal in plan.goals] if plan.first.spec.goals else []
    judged = dict.fromkeys((*COSTS, *(goal.metric for goal in outcomes), *goals))
    cost_error = _error_of("cost", backtest) or 0.0
    decisions = {}
    for name, change in changed.items():
        untouched = _seeds(plan, name, plan.baseline, found)
        seeds = [(run, costings[name].reference(today, only=judged)) for run, today in untouched]
        case = case_of(
            plan.first,
            plan.loaded[name],
            change,
            seeds,
            cost_error,
            is_priced=costings[name].basis == "requests",
            explains_nodes=costings[name].evidence.price.explains_nodes,
            has_control=costings[name].against is not None,
        )
        own = [each for metric in judged if (each := differences.get((name, plan.baseline, metric)))]
        decisions[name] = judge(case, own, metrics, checked, goals)
    return decisions


def _beside_backtest(difference: Difference, backtest: Backtest | None) -> Difference:
    """Mark a difference as inconclusive if it is smaller than the backtest's error in that metric."""
    if backtest is None or difference.outcome == "no difference" or difference.share is None:
        return difference
    if difference.metric == FOOTPRINT and difference.outcome == "worse":
        # More replicas decide nothing, so their exact number need not be certain.
        return difference
    error = _error_of(difference.metric, backtest)
    if error is None or abs(difference.share) >= error:
        return difference
    return replace(difference, outcome="no difference", is_indicative=True, backtest_error=error)


def _error_of(metric: str, backtest: Backtest | None) -> float | None:
    if backtest is None:
        return None
    error = backtest.error_of(metric)
    if error is None and metric.startswith("cost"):
        # Without recorded prices, cost is as uncertain as the nodes are.
        return backtest.error_of("nodeHours")
    return error


def _least(metric: MetricReport, reference: float) -> float:
    """Return what never counts as a difference: rounding errors, and less than is shown of times and SLOs."""
    if metric.name.startswith("slo."):
        return _LEAST_SHARE
    return max(_LEAST_SECONDS if metric.unit == SECONDS else 0.0, _ROUNDING * abs(reference))


def _candidate(
    plan: Plan,
    index: int,
    bands: dict[str, Band],
    settings: Mapping[str, Settings],
    found: Found,
    stopped: Mapping[Cell, str],
    scaled: Collection[str],
) -> CandidateReport:
    candidate = plan.candidates[index]
    cells = [cell for cell in plan.cells if cell.candidate == candidate.name]
    runs = {cell: found[cell] for cell in cells if cell in found}
    placeholders = placeholders_of(plan.loaded[candidate.name])
    by_seed = {cell.seed: measures for cell, measures in runs.items()}
    findings = findings_of(by_seed)
    if candidate.name == plan.baseline and plan.first.recording is None:
        findings = (*findings, *shrinkage(by_seed))
    if candidate.name == plan.baseline and plan.first.spec.recording is not None and runs:
        findings = findings_of_today(findings, plan, by_seed)
    restarts = restarts_between(plan.first, plan.loaded[candidate.name])
    return CandidateReport(
        name=candidate.name,
        description=candidate.description,
        is_baseline=candidate.name == plan.baseline,
        changes=changes(settings[plan.baseline], settings[candidate.name]),
        runs=tuple(
            RunEntry(
                seed=cell.seed,
                folder=cell.folder,
                digest=runs[cell].digest if cell in runs else "",
                is_complete=cell in runs,
                stopped="" if cell in runs else stopped.get(cell, _NOT_RUN),
            )
            for cell in cells
        ),
        metrics=bands,
        curves=tuple(_curves([(*run.curves, *changed_curves(run, scaled)) for run in runs.values()])),
        # A placeholder is meant to be preempted and to wait; only the nodes that it holds are worth a finding.
        findings=tuple(each for each in findings if each.cost.monthly or not _is_about(each, placeholders)),
        warnings=plan.loaded[candidate.name].warnings,
        placeholders=tuple(sorted(placeholders)),
        explanations=explanations_of(by_seed),
        rolled_out=tuple(sorted(restarts.workloads)) if restarts else (),
        evictions=_mean_evictions(list(runs.values())),
        transition=median_transition(list(runs.values())),
        unused_commitment=quantile([run.unused_commitment for run in runs.values()] or [0.0], 0.5),
    )


def _mean_evictions(runs: Sequence[Measures]) -> dict[str, float]:
    totals: Counter[str] = Counter()
    for run in runs:
        totals.update({workload: footprint.evictions for workload, footprint in run.footprints.items()})
    return {workload: round(total / len(runs), 2) for workload, total in sorted(totals.items()) if total}


def _is_about(finding: Finding, workloads: Collection[str]) -> bool:
    return bool(finding.objects) and all(name in workloads for name in finding.objects)


def _curves(runs: Sequence[Sequence[RunCurve]]) -> Iterator[CurveReport]:
    """Yield each curve with its median and range over the seeds, point by point."""
    if not runs:
        return
    for first in runs[0]:
        lines = [curve.values for curves in runs for curve in curves if curve.name == first.name]
        points = [band(list(values)) for values in zip(*lines, strict=True)]
        yield CurveReport(
            name=first.name,
            title=first.title,
            unit=first.unit,
            median=tuple(point.median for point in points if point is not None),
            low=tuple(point.low for point in points if point is not None),
            high=tuple(point.high for point in points if point is not None),
        )


# ---- files -----------------------------------------------------------------------------------------------------------
