"""Turns a finished or stopped search into its report: figures, reasons, shares and sentences."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.experiment.comparison import ComparisonReport
from stowplan_autoscaling.experiment.wording import amount, money, percent, seconds, share_of
from stowplan_scheduler.quantity import format_bytes

from .changes import CURRENT, TUNED, Change
from .cluster import has_autoscaler
from .figures import GIB, Figures, Use, total
from .result import SCHEMA, ChangeReport, Note, Point, TuningReport
from .search import SAME_COST, Confirmed, Search
from .trials import Run

_HOUR: Final = 3600
_WEEK: Final = 7 * 24 * _HOUR
_MIB: Final = 2**20


def result_of(search: Search, comparison: ComparisonReport | None) -> TuningReport:
    """`comparison`: of the confirmed runs, or of today's alone; None if not even that one is finished."""
    loaded, split = search.trials.today, search.trials.split
    length = loaded.spec.duration / 1e9
    confirmed = search.confirmed
    report = TuningReport(
        schema=SCHEMA,
        name=loaded.name,
        status="unconfirmed",
        summary=_unconfirmed(search),
        currency=comparison.currency if comparison else "",
        searched=split,
        held_out=length - split,
        seeds=len(confirmed.todays) if confirmed else 0,
        screened=search.screened,
        trials=search.tried,
        dropped=tuple(Note(subject=name, reason=text) for name, text in search.dropped.items()),
        left_alone=tuple(Note(subject=name, reason=text) for name, text in search.inventory.left_alone.items()),
        unfinished=tuple(search.unfinished),
        backtest=comparison.backtest if comparison else None,
    )
    if confirmed is None or comparison is None:
        return report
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
        caveats=tuple(_caveats(search, report, comparison)),
    )
    if not confirmed.runs:
        return replace(report, status="nothing to change", summary=_nothing(search))
    changes = tuple(sorted(_changes(search, confirmed), key=lambda each: -each.share))
    return replace(report, status="tuned", changes=changes, summary=_saving(search, report, comparison))


def _parts(runs: Sequence[Run]) -> list[Figures]:
    return [part for run in runs for part in (run.searched, run.held_out)]


def _use(runs: Sequence[Run], workload: str) -> Use:
    return total(each.of(workload) for each in _parts(runs))


def _monthly_saving(comparison: ComparisonReport) -> tuple[float, float] | None:
    """The amount and its share, if the comparison calls it a difference."""
    found = next((each for each in comparison.differences if each.metric == "costPerMonth"), None)
    return (-found.median, -(found.share or 0.0)) if found is not None and found.outcome == "better" else None


def _changes(search: Search, confirmed: Confirmed) -> Iterator[ChangeReport]:
    """Workloads share their part by the requests they free, cluster settings by what each saved when it was added."""
    advice, todays, runs = confirmed
    freed = [max(_use(todays, name).price - _use(runs, name).price, 0.0) for name in sorted(advice.settings)]
    of_cluster = [saving for _, saving in advice.cluster]
    part = _part_of_workloads(search, confirmed)
    weights = [
        *(part * each / (sum(freed) or 1.0) for each in freed),
        *((1 - part) * each / sum(of_cluster) for each in of_cluster),
    ]
    for change, weight in zip(search.changes(advice), weights, strict=True):
        yield ChangeReport(
            subject=change.subject,
            edits=change.edits,
            reason=change.reason or _reason(search, change, confirmed),
            share=round(weight / (sum(weights) or 1.0), 4),
            manual=change.manual,
        )


def _part_of_workloads(search: Search, confirmed: Confirmed) -> float:
    """Smaller pods may save only with consolidation, and the other way round: the mean over both orders is fair."""
    advice, todays, runs = confirmed
    if not (advice.settings and advice.cluster):
        return float(not advice.cluster)
    both = runs[0].searched.cost
    saved = todays[0].searched.cost - both
    first = saved - sum(saving for _, saving in advice.cluster)
    last = first if search.cluster_alone is None else search.cluster_alone.searched.cost - both
    return min(max((first + last) / 2 / saved, 0.0), 1.0) if saved > 0 else 0.0


def _reason(search: Search, change: Change, confirmed: Confirmed) -> str:
    name, fields = change.subject, {each.field for each in change.edits}
    before, after = _use(confirmed.todays, name), _use(confirmed.runs, name)
    sentences = []
    if fields - {"memory"}:
        sentences.append(
            f"It uses {amount(before.wanted / before.core_hours, 'share')} of the CPU that it requests. Effect: CPU "
            f"requests {percent(after.core_hours / before.core_hours - 1)}, replica-hours "
            f"{percent(after.replica_hours / before.replica_hours - 1)}, CPU use above requests "
            f"{amount(after.risk, 'share')} (today {amount(before.risk, 'share')})."
        )
    if "memory" in fields:
        peak = format_bytes(-(-int(search.peaks[name]) // _MIB) * _MIB)
        sentences.append(
            f"Its memory peaked at {peak}; the request keeps at least {search.rules.margin:.0%} above that."
        )
    return " ".join(sentences)


def _saving(search: Search, report: TuningReport, comparison: ComparisonReport) -> str:
    before, after = report.totals
    effects = ", ".join(
        f"{title} {percent(getattr(after, name) / getattr(before, name) - 1)}"
        for title, name in (("replica-hours", "replica_hours"), ("CPU requests", "cpu"), ("memory requests", "memory"))
        if getattr(before, name)
    )
    if saving := _monthly_saving(comparison):
        estimated = "an estimated " * comparison.is_estimate
        return f"Saves {estimated}{money(saving[0], report.currency)}/month ({share_of(saving[1])}): {effects}."
    if not has_autoscaler(search.trials.today):
        return f"Frees room: {effects}. The cost stays, because no node autoscaler removes the spare nodes."
    if after.cost < (1 - SAME_COST) * before.cost:
        return f"Frees room: {effects}. The change in cost, {percent(after.cost / before.cost - 1)}, is inconclusive."
    return f"Frees room: {effects}. The cost stays, because no node goes away."


def _nothing(search: Search) -> str:
    if search.unfinished:
        return "Nothing worth changing was found so far, but the search is not finished."
    if search.dropped:
        return "Nothing worth changing: every change that looked promising was dropped in the exact runs."
    if not search.screened:
        return "Nothing worth changing: no workload can be tuned."
    return "Nothing worth changing: no setting saves enough within the tolerance."


def _unconfirmed(search: Search) -> str:
    cause = "it was interrupted" if search.budget.is_interrupted() else "the budget ran out"
    step = f" while {search.unfinished[-1]}" if search.unfinished else ""
    return f"No advice yet: {cause}{step}, before any change was confirmed."


def _caveats(search: Search, report: TuningReport, comparison: ComparisonReport) -> Iterator[str]:
    today = next(each for each in comparison.candidates if each.is_baseline)
    if worst := next((each for each in today.findings if each.cost.unserved), None):
        yield f"tune lowers cost and does not repair what fails today, such as: {worst.message}. Fix: {worst.fix}."
    length = report.searched + report.held_out
    if length < _WEEK:
        yield f"The advice rests on {seconds(length)} of load; a peak outside it is not accounted for."
    if any(entry.usage for entry in search.trials.today.spec.demand):
        yield "Recorded usage has no latency: busier pods may answer more slowly."
    if comparison.is_estimate:
        yield "Prices are estimates; name your own with --prices or spec.prices.file."
    if search.rules.trials is not None and search.tried >= search.rules.trials:
        yield "All trials were used; more of them may find more."
