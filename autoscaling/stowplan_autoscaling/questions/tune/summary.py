"""This module turns a finished or stopped search into its report: figures, reasons, shares and sentences."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import percent
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.results.findings.wording import brief_of
from stowplan_autoscaling.cosim.results.releases import RELEASES
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.questions.answer.parts import cost_range
from stowplan_autoscaling.questions.answer.restarts import bill_sentences
from stowplan_autoscaling.questions.answer.waits import wait_sentence
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import sentences
from .changes import CURRENT, TUNED, Change, batches_of
from .cluster import has_autoscaler, unknown_autoscaler
from .containers import containers_of
from .figures import GIB, Figures, Use, total
from .queues import queue_effect
from .result import ChangeReport, ContainerAdvice, Note, Point, TuningReport
from .search import Search
from .sentences import Cost, notes_of
from .trials import Run
from .validation import SAME_COST, Confirmed, described

_HOUR: Final = 3600
_MONTH: Final = HOURS_PER_MONTH * _HOUR
_NOTICEABLE: Final = 10


def result_of(search: Search, comparison: ComparisonReport | None) -> TuningReport:
    """Return the report. `comparison` has the confirmed runs or today's alone, and is None if no run is finished."""
    loaded, split, confirmed = search.trials.today, search.trials.split, search.confirmed
    length = loaded.spec.duration / 1e9
    report = replace(
        sentences.new_report(search, search.subjects),
        currency=comparison.currency if comparison else "",
        seeds=len(confirmed.todays) if confirmed else 0,
        screened=search.screened,
        trials=search.tried,
        left_alone=notes_of(search.inventory.left_alone | search.job_groups.left_alone),
        job_requests=tuple(search.job_groups.requests),
        unfinished=tuple(search.unfinished),
        backtest=comparison.backtest if comparison else None,
        by_hand=_by_hand(search),
        opportunities=notes_of(search.opportunities),
        coverage=comparison.coverage if comparison else None,
    )
    if confirmed is None or comparison is None:
        return sentences.with_headline(report, _unconfirmed(search))
    sides = [(name, runs) for name, runs in ((CURRENT, confirmed.todays), (TUNED, confirmed.runs)) if runs]
    driven = {str(entry.target) for entry in loaded.spec.demand}

    def point(name: str, parts: Sequence[Figures], span: float, seeds: int = 1) -> Point:
        use = total(each.total for each in parts)
        hours = span / _HOUR * seeds
        return Point(
            name=name,
            cost=round(sum(each.cost for each in parts) / seeds, 6),
            replica_hours=round(use.replica_hours / seeds, 6),
            cpu=round(use.core_hours / hours, 6),
            memory=round(use.gib_hours * GIB / hours),
            risk=round(total(each.of(name) for each in parts for name in sorted(driven)).risk, 6),
        )

    curve = [*((name, runs[0].searched) for name, runs in sides), *search.points]
    report = replace(
        report,
        totals=tuple(point(name, _parts(runs), length, len(runs)) for name, runs in sides),
        validation=tuple(point(name, _parts(runs)[1::2], length - split, len(runs)) for name, runs in sides),
        curve=tuple(point(name, [each], split) for name, each in curve),
        peak=tuple(
            point(name, _parts([run]), run.loaded.spec.duration / 1e9)
            for name, run in zip((CURRENT, TUNED), confirmed.peak, strict=False)
        ),
        repair_cost=_repair_cost(search, confirmed),
        caveats=tuple(_caveats(search, comparison)),
    )
    if not confirmed.runs:
        report = replace(report, status="nothing to change")
        return sentences.with_headline(report, sentences.nothing_to_change(report, search.subjects))
    changes = tuple(sorted(_changes(search, confirmed), key=lambda each: (not each.is_repair, -each.share)))
    cost = _cost(search, report, comparison)
    report = replace(
        report,
        status="tuned",
        changes=changes,
        batches=batches_of(search.changes(confirmed.advice)),
        trade_offs=tuple(_trade_offs(search)),
        unchecked=tuple(search.unchecked),
        containers=tuple(_containers(search, confirmed, changes)),
        saving=round(cost.saving, 2) if cost.saving > 0 else None,
        about_restarts=bill_sentences(Subject(comparison, comparison.candidates[-1])),
    )
    side_effects = [*_about_drills(search), *_side_effects(search, comparison), *sentences.in_batches(report)]
    return sentences.with_advice(report, search.subjects, cost, side_effects)


def _containers(search: Search, confirmed: Confirmed, changes: Sequence[ChangeReport]) -> list[ContainerAdvice]:
    shares = {change.subject: change.share for change in changes if not change.is_repair}
    rows: list[ContainerAdvice] = []
    for name, setting in sorted(confirmed.advice.settings.items()):
        before, after = (_use(runs, name).replica_hours for runs in (confirmed.todays, confirmed.runs))
        subject = search.subjects[name]
        replica_ratio = after / before if before and subject.is_searched(setting) else 1.0
        rows += containers_of(subject, setting, replica_ratio, shares.get(name, 0.0))
    return sorted(rows, key=lambda row: -row.share)


def _doubt_about_cost(search: Search, comparison: ComparisonReport) -> str:
    if gaps := comparison.coverage.gaps_of(TUNED):
        return gaps[0].reason
    if reason := comparison.candidates[-1].cost_choice.reason:
        return reason
    return search.doubt if has_autoscaler(search.trials.today) else unknown_autoscaler(search.trials.today)


def _trade_offs(search: Search) -> Iterator[Note]:
    for each in search.losses or ():
        yield Note(subject=each.drill, reason=f"its loss gets worse for {', '.join(each.workloads)}")


def _about_drills(search: Search) -> Iterator[str]:
    if losses := search.losses:
        names = sorted({Key.parse(name).path for each in losses for name in each.workloads})
        yield (
            f"This is a trade-off: the loss of {some_of([each.drill for each in losses], 2)} gets worse for "
            f"{some_of(names, 2)}. {Term.DRILL} shows why."
        )


def _by_hand(search: Search) -> tuple[Note, ...]:
    changes = search.changes(search.confirmed.advice) if search.confirmed else []
    advised, refuted = {change.subject for change in changes}, {*search.dropped, *search.opportunities}
    jobs = [job for job in search.job_groups.changes if job.subject not in advised and described(job) not in refuted]
    return *notes_of(search.job_groups.shortages), *sentences.by_hand(search, search.subjects, changes, jobs)


def _parts(runs: Sequence[Run]) -> list[Figures]:
    return [part for run in runs for part in (run.searched, run.held_out)]


def _use(runs: Sequence[Run], workload: str) -> Use:
    return total(each.of(workload) for each in _parts(runs))


def _repair_cost(search: Search, confirmed: Confirmed) -> float | None:
    if search.repairs_alone is None:
        return None
    before, after = (sum(each.cost for each in _parts([run])) for run in (confirmed.todays[0], search.repairs_alone))
    return round((after - before) * _MONTH / (search.trials.today.spec.duration / 1e9), 2)


def _changes(search: Search, confirmed: Confirmed) -> Iterator[ChangeReport]:
    """Workloads share their part by the requests they free, cluster settings by what each saved when it was added."""
    advice, changes = confirmed.advice, search.changes(confirmed.advice)
    own = changes[: len(changes) - len(advice.cluster)]
    freed = [0.0 if each.is_repair else _freed(search, each.subject, confirmed) for each in own]
    of_cluster = [saving for _, saving in advice.cluster]
    part = _part_of_workloads(search, confirmed) if any(freed) else 0.0
    weights = [
        *(part * each / (sum(freed) or 1.0) for each in freed),
        *((1 - part) * each / sum(of_cluster) for each in of_cluster),
    ]
    for change, weight in zip(changes, weights, strict=True):
        yield ChangeReport(
            subject=change.subject,
            edits=change.edits,
            reason=change.reason or _reason(search, change, confirmed),
            share=round(weight / (sum(weights) or 1.0), 4),
            manual=change.manual,
            is_repair=change.is_repair,
            is_cluster_setting=change.subject not in advice.settings,
        )


def _freed(search: Search, name: str, confirmed: Confirmed) -> float:
    return search.subjects[name].freed(_use(confirmed.todays, name), _use(confirmed.runs, name))


def _part_of_workloads(search: Search, confirmed: Confirmed) -> float:
    """Return the workloads' share of the saving, as the mean of changing them before and after the cluster."""
    advice, todays, runs, _ = confirmed
    if not advice.cluster:
        return 1.0
    both = runs[0].searched.cost
    saved = (search.repairs_alone or todays[0]).searched.cost - both
    first = saved - sum(saving for _, saving in advice.cluster)
    last = first if search.cluster_alone is None else search.cluster_alone.searched.cost - both
    return min(max((first + last) / 2 / saved, 0.0), 1.0) if saved > 0 else 0.0


def _reason(search: Search, change: Change, confirmed: Confirmed) -> str:
    name, subject = change.subject, search.subjects[change.subject]
    setting, on_queue = confirmed.advice.settings[name], ""
    before, after = _use(confirmed.todays, name), _use(confirmed.runs, name)
    if subject.is_searched(setting) and subject.workload.scales_on_queue:
        ratio = after.replica_hours / before.replica_hours
        on_queue = queue_effect(subject.workload, confirmed.todays[0], confirmed.runs[0], ratio)
    return sentences.saving_reason(subject, setting, before, after, on_queue)


def _cost(search: Search, report: TuningReport, comparison: ComparisonReport) -> Cost:
    before, after = report.totals
    cost = next((found for found in comparison.differences if found.metric == "costPerMonth"), None)
    control, against = comparison.candidates[-1].control, comparison.candidates[-1].cost_choice.against
    share = after.cost / before.cost - 1 if before.cost else None
    source = ""
    if cost is not None and control is not None and control.moves_cost:
        if against == "neither":
            return Cost(doubt="the advice is cheaper than its restarts alone, but the total cost does not fall")
        share = cost.share
        source = "a comparison with today" if against == "baseline" else "a run with the same restarts"
    shown = "" if share is None else f"runs show {percent(share)}"
    if doubt := _doubt_about_cost(search, comparison):
        return Cost(doubt=f"{doubt}. The {shown}" if shown else doubt)
    if cost is not None and cost.outcome in {"better", "worse"}:
        return Cost(-cost.median, cost.share or 0.0, comparison.is_estimate)
    if not has_autoscaler(search.trials.today):
        return Cost(has_autoscaler=False)
    if share is not None and abs(share) > SAME_COST:
        return Cost(doubt=f"the {shown}, which may be chance")
    return Cost(source=source)


def _side_effects(search: Search, comparison: ComparisonReport) -> list[str]:
    """Say what gets worse for the advice."""
    assert search.confirmed is not None
    lines = []
    accepted = search.judge.accepted_downtime(*search.confirmed[:3])
    if down := [
        Key.parse(name).path for name in sorted(accepted, key=lambda name: -accepted[name]) if accepted[name] > 0
    ]:
        lines.append(
            f"Removing nodes evicts workloads that have no spare replica. So {some_of(down, 2)} "
            f"{'is' if len(down) == 1 else 'are'} down up to {seconds(max(accepted.values()))} longer in all. "
            f"Add a replica and a PDB, or refuse that with {Term.ALLOW} downtime=0s."
        )
    waits = search.judge.accepted_waits(search.confirmed.todays, search.confirmed.runs)
    if late := [Key.parse(name).path for name, added in waits.items() if added >= _NOTICEABLE]:
        lines.append(f"Jobs of {some_of(late, 2)} wait up to {seconds(max(waits.values()))} longer for a node.")
    tuned = comparison.candidates[-1]
    if tuned.wait is not None and tuned.wait.is_clear and tuned.wait.is_longer:
        lines.append(wait_sentence(tuned))
    for ruling in comparison.rulings_of(TUNED, "price"):
        if family_of(ruling.metric) == "workRepeated":
            lines.append(f"Evicted jobs begin again, which {ruling.text}.")
            break
    of_profile = (ruling for ruling in comparison.rulings_of(TUNED, "price") if ruling.check == RELEASES)
    lines += [f"The profile {ruling.text}." for ruling in of_profile]
    if comparison.review is not None:
        lines += sentences.slower_rollouts(comparison.review.slowed)
    return lines


def _unconfirmed(search: Search) -> str:
    cause = "it was interrupted" if search.budget.is_interrupted() else "the budget ran out"
    step = f" while {search.unfinished[-1]}" if search.unfinished else ""
    return f"No advice yet: {cause}{step}, before any change was confirmed."


def _replica_ratios(search: Search) -> dict[str, float]:
    """Return each changed workload's replica-hours over today's."""
    assert search.confirmed is not None
    advice, todays, runs, _ = search.confirmed
    before = {name: _use(todays, name).replica_hours for name in advice.settings}
    return {name: _use(runs, name).replica_hours / hours for name, hours in before.items() if hours}


def _caveats(search: Search, comparison: ComparisonReport) -> Iterator[str]:
    last = comparison.candidates[-1]
    if worst := next((each for each in last.findings if each.cost.unserved), None):
        yield f"No request or limit repairs this: {brief_of(worst)}"
    if not _doubt_about_cost(search, comparison) and (spread := cost_range(comparison, TUNED)):
        yield spread
    for premise in comparison.notes:
        if premise.is_decisive and premise.code != "prices":
            yield f"Assumed: {premise.text}"
    ratios = _replica_ratios(search)
    yield from sentences.usage_caveats(search.trials.today, search.subjects, ratios, search.lookback, search.rules)
    if comparison.is_estimate:
        yield sentences.estimated_prices(search.trials.today, search.lookback)
    if search.rules.trials is not None and search.tried >= search.rules.trials:
        yield "All trials were used. More of them may find more."
