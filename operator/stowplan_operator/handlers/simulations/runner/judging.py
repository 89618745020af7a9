"""This module turns a comparison into the outcome of a run: the verdict, and for a gate the prediction."""

from __future__ import annotations

from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.cosim.loading.schedulers.assigning import users_of
from stowplan_autoscaling.cosim.results.notes import place_of
from stowplan_autoscaling.cosim.results.records import TABLES, AttemptRecord, PodRecord
from stowplan_autoscaling.cosim.results.releases import AfterReleases
from stowplan_autoscaling.cosim.results.review import FILTER, Review
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.questions.answer.change_answer import headline_of
from stowplan_autoscaling.questions.answer.parts import coverage_lines, warnings
from stowplan_autoscaling.questions.fitting.directory import PROPOSED
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.judge.verdicts.ranking import meets_limits
from stowplan_autoscaling.questions.runs.executors.cell import folder_of
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_operator.planning.gate import NO_BACKTEST, NOT_EVALUATED, statuses_of, tripped
from stowplan_operator.planning.question import Answer

from .messages import COMPLETED, FAILED, INVALID, NO_LIMITS, PASSED, Outcome, RunError, Trial, price_key
from .summary import summary_of

_FAIL_ON: Final = {
    "NoWorse": ("worse", "trade-off", NOT_EVALUATED),
    "WithinLimits": ("pods-missing", "misses-a-limit", NOT_EVALUATED),
}


class GateRuns(NamedTuple):
    """What a gate needs of its runs besides their comparison. `prices` are the hourly ones, by `price_key`."""

    has_scheduled: bool
    prices: dict[str, float]


def outcome_of(answer: Answer, *, has_change: bool, is_live: bool = False) -> Outcome:
    """Return the outcome of a Simulation, without its drills and the HTML report."""
    outcome = _completed(answer.report, answer.report.baseline)
    return msgspec.structs.replace(outcome, summary=summary_of(answer, has_change=has_change, is_live=is_live))


def gate_outcome(report: ComparisonReport, trial: Trial, runs: GateRuns, *, is_live: bool) -> Outcome:
    """Return the outcome of a gate. `is_live` says that the scenario is the real cluster. Raises RunError."""
    effect = next(side.after_releases for side in report.candidates if side.name == PROPOSED)
    broken_rule = _broken_rule(report, trial, effect)
    if not broken_rule and not runs.has_scheduled and (effect is None or effect.obstacle):
        # Any profile would pass, whatever other schedulers do.
        advice = "lengthen spec.duration, or add spec.faults that move its pods"
        raise RunError(INVALID, f"no pod was scheduled by the profile, so the run cannot judge it: {advice}")
    # A written scenario has no review, but its question is still about one change.
    outcome = _completed(msgspec.structs.replace(report, review=report.review or Review()), PROPOSED)
    objection = broken_rule or _objection(report, trial, outcome.backtest_error_percent, is_live=is_live)
    return msgspec.structs.replace(
        outcome,
        verdict=FAILED if objection else PASSED,
        message=" ".join(filter(None, [outcome.message, _dropped_filter(report), objection])),
        duration=report.duration,
        prices=runs.prices,
    )


def _dropped_filter(report: ComparisonReport) -> str:
    """Return the sentence on a dropped filter that the headline lacks: a caution with goals, and else the harm."""
    rulings = report.rulings_of(PROPOSED, "price" if report.has_own_goals else "harm")
    return next((sentence(f"the change {ruling.text}") for ruling in rulings if ruling.check == FILTER), "")


def _broken_rule(report: ComparisonReport, trial: Trial, effect: AfterReleases | None) -> str:
    """Return why pods on the wrong nodes fail the gate, or "" if they do not."""
    if trial.require == "NoWorse" and any(harm.check == FILTER for harm in report.rulings_of(PROPOSED, "harm")):
        return "The gate requires NoWorse."
    if effect is not None and effect.rejection:
        return sentence(f"the rehearsal ended early at a rollout of {effect.stalled}: {effect.rejection}")
    return ""


def _completed(report: ComparisonReport, predicted: str) -> Outcome:
    errors = [abs(each.error) for each in (report.backtest.totals if report.backtest else ()) if each.error is not None]
    return Outcome(
        reason=COMPLETED,
        message=" ".join(headline_of(report)),
        verdict={None: NO_LIMITS, True: PASSED, False: FAILED}[report.verdict.passes],
        recommended=report.verdict.recommended,
        backtest_error_percent=round(100 * max(errors)) if errors else None,
        warnings=_warnings(report),
        predicted=_predicted(report, predicted),
    )


def awaits_seeds(report: ComparisonReport, trial: Trial) -> bool:
    """Return whether a gate fails on a loss that another seed could clear."""
    met = tripped(statuses_of(report, PROPOSED), _FAIL_ON[trial.require])
    return report.needs_more_seeds and bool(met) and NOT_EVALUATED not in met


def gate_runs(plan: Plan, results: Path, trial: Trial, *, is_live: bool) -> GateRuns:
    """Return what a gate needs of its finished runs."""
    return GateRuns(_has_scheduled(plan, results, trial, is_live=is_live), _prices(plan.loaded[PROPOSED]))


def _has_scheduled(plan: Plan, results: Path, trial: Trial, *, is_live: bool) -> bool:
    profile, loaded = trial.proposed["schedulerName"], plan.loaded[PROPOSED]
    # An inline scenario's pods are placed during spec.settle, where attempts are counted but not listed.
    own = (
        set() if is_live else {name for name, user in users_of(loaded.objects, loaded.spec).items() if user == profile}
    )
    for folder in (folder_of(cell, str(results)) for cell in plan.cells if cell.candidate == PROPOSED):
        if (profile,) in read_rows(folder, TABLES[AttemptRecord], "profile"):
            return True
        pods = read_rows(folder, TABLES[PodRecord], "pod", "workload", "attempts")
        if any(int(attempts) and (workload or f"Pod {pod}") in own for pod, workload, attempts in pods):
            return True
    return False


def _objection(report: ComparisonReport, trial: Trial, backtest_error: int | None, *, is_live: bool) -> str:
    """Return why the proposed profile does not pass, or "" if it does."""
    if backtest_error is not None and backtest_error > trial.max_backtest_error_percent:
        return (
            f"The backtest is off by {backtest_error}%, more than maxBacktestErrorPercent "
            f"({trial.max_backtest_error_percent}): the simulation does not reproduce this cluster well enough."
        )
    statuses = statuses_of(report, PROPOSED)
    if met := tripped(statuses, _FAIL_ON[trial.require]):
        gaps = report.coverage.gaps_of(PROPOSED)
        if met == [NOT_EVALUATED] and gaps:
            return gaps[0].text
        if "inconclusive" in statuses:
            return "A gate counts an inconclusive loss as a loss."
        return " ".join([f"The gate requires {trial.require}.", *report.verdict.lines])
    if not meets_limits(PROPOSED, report.goals):
        # The status of a candidate with a failed check does not say this.
        return f"The gate requires {trial.require}, and a goal with a limit has no result."
    if is_live and not trial.allow_without_backtest and tripped(statuses, [NO_BACKTEST]):
        return (
            "There is no backtest, so nothing shows that the simulation reproduces this cluster: give the operator a "
            "Prometheus (--simulation-prometheus), or set rollout.gate.allowWithoutBacktest."
        )
    return ""


def _warnings(report: ComparisonReport) -> list[str]:
    """Return the coverage lines and then the other warnings, because status keeps only the first entries."""
    stated = [note.sentences for note in report.notes if place_of(note, "status") == "answer"]
    return [*coverage_lines(report.coverage), *stated, *warnings(report)]


def _predicted(report: ComparisonReport, candidate: str) -> dict[str, float]:
    metrics = next(each.metrics for each in report.candidates if each.name == candidate)
    wanted = (("nodes", "nodes.mean", 1.0), ("pendingSeconds", "pending.p95", 1.0))
    wanted_cost = ("costPerHour", "costPerMonth", 1 / HOURS_PER_MONTH)
    return {name: metrics[metric].median * scale for name, metric, scale in (*wanted, wanted_cost) if metric in metrics}


def _prices(loaded: LoadedSimulation) -> dict[str, float]:
    """Return the run's hourly prices, so that the observed cost is counted at the prices of the prediction."""
    prices = {
        (machine.name, offer.zone, offer.capacity_type): offer.price
        for pool in loaded.pools
        for machine in pool.all_types
        for offer in machine.offers
    }
    for node in loaded.of("Node"):
        offering, offer = offering_of(labels_of_node(node)), loaded.node_offers.get(node.name)
        if offer is not None and offering.instance_type:
            prices[offering] = offer.price
    # The cluster may have zones that the scenario does not name.
    anywhere = {price_key(name, "", terms): price for (name, _, terms), price in prices.items()}
    return anywhere | {price_key(*offering): price for offering, price in prices.items()}
