"""Turn spec.run.tune into the options of `stowplan tune`, and its answer into the outcome of a run."""

from __future__ import annotations

import math
import time
from collections.abc import Sequence
from hashlib import sha256
from typing import Any, Final

import msgspec

from stowplan_autoscaling.base.text.amounts import money
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.loading.load import parse_simulation
from stowplan_autoscaling.cosim.results.allocation import BYTES_PER_CORE, NO_LABEL, UNALLOCATED, BillSplit, Share
from stowplan_autoscaling.cosim.results.findings import is_broken
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.questions.answer.cluster_answer import stated_cost
from stowplan_autoscaling.questions.answer.cost_tables import guess_sentence
from stowplan_autoscaling.questions.answer.finding_order import cluster_findings
from stowplan_autoscaling.questions.answer.parts import MONTHLY
from stowplan_autoscaling.questions.answer.transitions import present_cost
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_autoscaling.questions.tune.equal_limits import held_cut_lines
from stowplan_autoscaling.questions.tune.result import ChangeReport, JobSaving, Point, TuningReport
from stowplan_autoscaling.questions.tune.rules import Budget, Rules
from stowplan_autoscaling.questions.tune.sentences import Cost, best_job_saving, with_summary
from stowplan_operator.planning.question import DEFAULT_LOOKBACK, Answer, TuningAnswer, TuningOptions
from stowplan_operator.planning.simulation_sources import document_of
from stowplan_operator.resources.run_status import LONGEST_TEXT, MAX_ITEMS

from .judging import outcome_of
from .messages import LIMIT_EXCEEDED, NO_LIMITS, Outcome, Request, RunError
from .review_series import series_of

_SEARCH_SECONDS: Final = 600


def tuning_options(request: Request) -> TuningOptions:
    """Return the options of a review. A duration that it sets means what --history does. Raises FieldError."""
    spec = parse_simulation(document_of(request.name, request.spec)).spec
    tune = spec.run.tune if spec.run else None
    assert tune is not None
    trials, has_duration = tune.trials, "duration" in request.spec
    if trials is None and tune.budget is None and not tune.whole_cluster:
        trials = 0
    rules = Rules(
        tolerance=_share(tune.tolerance),
        allowed=tune.allow,
        margin=None if tune.margin is None else _share(tune.margin),
        min_replicas=tune.min_replicas,
        only=tune.only,
        skip=tune.skip,
        keep=tune.keep,
        trials=trials,
        repairs=tune.repairs,
        max_target=None if tune.max_target is None else _share(tune.max_target),
        include=tune.include,
        lower_limits=tune.lower_limits,
    )
    budget = _SEARCH_SECONDS if tune.budget is None else tune.budget / 1e9
    deadline = time.monotonic() + budget if trials is None else math.inf
    return TuningOptions(
        rules=rules,
        budget=Budget(left=lambda: deadline - time.monotonic(), bounds_only_search=tune.budget is None),
        lookback=tune.lookback_seconds or (spec.duration // 10**9 if has_duration else DEFAULT_LOOKBACK),
        picks_days=not has_duration,
        is_window_chosen=tune.lookback is not None,
        describes_cluster=True,
        by=tune.by or "",
    )


def _share(percent: str) -> float:
    return float(percent.removesuffix("%")) / 100


def review_outcome(answer: TuningAnswer) -> Outcome:
    """Return the outcome of a review, without its report and patches. Raises RunError."""
    assert answer.cluster is not None
    tuning = RealNames(answer.tuning.rollouts).view(answer.tuning)
    if tuning.status == "unconfirmed":
        advice = "raise spec.run.tune.budget (the chart's simulations.review.run.tune.budget), or remove it"
        raise RunError(LIMIT_EXCEEDED, f"no advice was confirmed in time: {advice}")
    outcome = outcome_of(Answer(report=answer.cluster, results=answer.results), has_change=False)
    allocation = answer.cluster.candidates[0].allocation
    series = series_of(allocation, tuning.containers, tuning.requests)
    cuts = [
        f"the metrics leave out {count:,} of the {table}; the report and the patches have more"
        for table, count in series.omitted.items()
        if count
    ]
    if series.label and all(row.name == NO_LABEL for row in series.label_values):
        cuts.append(f"spec.run.tune.by: no pod, workload or namespace has the label {series.label}")
    line = _short_line(answer.cluster, tuning, outcome.summary["findingCount"])
    summary = {**outcome.summary, "advice": {"summary": line, **_advice(tuning)}}
    if allocation is not None and allocation.bill is not None:
        summary["costPerMonth"] = cost_split(allocation.bill)
    if tuning.saving is not None:
        summary["saving"] = money(tuning.saving, tuning.currency)
    elif tuning.job_savings and (monthly := tuning.job_savings[0].monthly):
        summary["saving"] = money(monthly, tuning.currency)
    return msgspec.structs.replace(
        outcome,
        message=_message(outcome.message, answer.cluster, tuning),
        # The comparison has only the unchanged cluster, so its choice says nothing about the advice.
        recommended="",
        verdict="" if outcome.verdict == NO_LIMITS else outcome.verdict,
        warnings=list(
            filter(
                None,
                [
                    *cuts,
                    guess_sentence(answer.cluster),
                    tuning.notice,
                    *held_cut_lines(tuning),
                    *outcome.warnings,
                    *tuning.caveats,
                ],
            )
        ),
        summary=summary,
        series=msgspec.json.encode(series),
    )


def _message(headline: str, cluster: ComparisonReport, tuning: TuningReport) -> str:
    """Return the cluster's headline and the advice, so that they agree on repairs and on what a share is of."""
    cost_sentence, monthly = stated_cost(cluster)
    has_repairs = any(change.is_repair for change in tuning.changes)
    if has_repairs and not any(map(is_broken, cluster_findings(cluster))):
        headline = cost_sentence
    if tuning.saving and monthly:
        cost = Cost(tuning.saving, tuning.saving / monthly, is_estimate=tuning.is_quick or cluster.is_estimate)
        tuning = with_summary(tuning, cost)
    return f"{headline} {tuning.summary}"


def cost_split(bill: BillSplit) -> dict[str, str]:
    """Return status.lastResult.costPerMonth, whose parts add up to the bill."""
    if bill.used is None or bill.idle is None:
        parts = {"requested": bill.requested, "notRequested": bill.not_requested}
    else:
        parts = {"used": bill.used, "idle": bill.idle, "notRequested": bill.not_requested}
    return {part: f"{amount:.2f}" for part, amount in parts.items()}


def freed_cost(workloads: Sequence[Share], totals: Sequence[Point]) -> float:
    """Return what the requests that advice frees cost a month, at the mean price of the cluster's requests.

    `totals` has the requests without and with the advice. Workloads with GPUs pay for those, so they set no price.
    """
    priced = [share for share in workloads if share.name != UNALLOCATED and not share.gpus_requested]
    requested = sum(share.cpu_requested * BYTES_PER_CORE + share.memory_requested for share in priced)
    if not totals or not requested:
        return 0.0
    before, after = totals[0], totals[-1]
    freed = (before.cpu - after.cpu) * BYTES_PER_CORE + before.memory - after.memory
    return sum(share.monthly for share in priced) * min(freed / requested, 1.0)


def _short_line(cluster: ComparisonReport, tuning: TuningReport, findings: int) -> str:
    """Return the cost, the saving, the repairs and the findings, in a line that fits a column."""
    current = cluster.candidates[0]
    parts = ["Cost not known"]
    if MONTHLY in current.metrics:
        cost = present_cost(cluster, current) or money(current.metrics[MONTHLY].median, cluster.currency)
        parts = [f"Costs about {cost} a month" if cluster.is_estimate else f"Costs {cost} a month"]
    if tuning.saving is not None and tuning.saving > 0:
        parts.append(f"can save {money(tuning.saving, tuning.currency)}")
    elif current.allocation and (freed := freed_cost(current.allocation.by_workload, tuning.totals)) >= 1:
        parts.append(f"can free requests that cost {money(freed, cluster.currency)}")
    repairs = sum(change.is_repair for change in tuning.changes)
    counts = {"repair": repairs, "other change": len(tuning.changes) - repairs, "finding": findings}
    numbers = ", ".join(f"{count:,} {noun if count == 1 else noun + 's'}" for noun, count in counts.items())
    line = " ".join(filter(None, [f"{', '.join(parts)}.", sentence(best_job_saving(tuning)), f"{numbers}."]))
    if tuning.doubt:
        line = f"A run of the advice showed harm, so its savings are left out. {line}"
    return f"Only {seconds(tuning.history)} of history. {line}" if tuning.has_short_history else line


def _hash(changes: Sequence[ChangeReport], savings: Sequence[JobSaving]) -> str:
    """Return a hash of the settings to change. It leaves out the advised amounts, which move a little every night."""
    settings = [
        (change.subject, change.is_repair, edit.field, edit.before) for change in changes for edit in change.edits
    ]
    settings += [("", False, setting, "") for saving in savings for setting in saving.settings]
    return sha256(msgspec.json.encode(sorted(settings))).hexdigest()[:16]


def _advice(tuning: TuningReport) -> dict[str, Any]:
    repairs = [change for change in tuning.changes if change.is_repair]
    others = sorted((change for change in tuning.changes if not change.is_repair), key=lambda change: -change.share)
    advice: dict[str, Any] = {
        "repairCount": len(repairs),
        "repairs": [_entry(change) for change in repairs[:MAX_ITEMS]],
        "changeCount": len(others),
        "changes": [_entry(change) for change in others[:MAX_ITEMS]],
    }
    if tuning.doubt:
        advice["doubt"] = tuning.doubt[:LONGEST_TEXT]
    if tuning.job_savings:
        advice["forJobs"] = [_job_entry(saving) for saving in tuning.job_savings]
    if tuning.changes or tuning.job_savings:
        advice["hash"] = _hash(tuning.changes, tuning.job_savings)
    if tuning.saving is not None:
        advice["savingPerMonth"] = f"{tuning.saving:.2f}"
    return advice


def _entry(change: ChangeReport) -> dict[str, str]:
    entry = {"object": change.subject, "change": change.text, "reason": change.reason}
    return {field: text[:LONGEST_TEXT] for field, text in entry.items()}


def _job_entry(saving: JobSaving) -> dict[str, Any]:
    texts = {"object": saving.subject, "change": saving.change, "reason": saving.verdict}
    entry: dict[str, Any] = {field: text[:LONGEST_TEXT] for field, text in texts.items()}
    entry["set"] = [setting[:LONGEST_TEXT] for setting in saving.settings[:MAX_ITEMS]]
    if saving.monthly is not None:
        entry["savingPerMonth"] = f"{saving.monthly:.2f}"
    return entry
