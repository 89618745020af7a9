"""This module computes the coverage of a comparison, and decides which gaps bear on which candidate."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import percent
from stowplan_autoscaling.base.text.terms import field_advice
from stowplan_autoscaling.cosim.loading.changed_fields import is_running
from stowplan_autoscaling.cosim.loading.typed import OWN_READERS
from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestFigure
from stowplan_autoscaling.cosim.results.coverage import ChangeCoverage, Coverage, GapReport, LoadCoverage
from stowplan_autoscaling.inputs.frozen import AUTOSCALER, OF_SCHEDULERS
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gap_codes import usual_check
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import BearsOn, Gap, RecordingSpec
from stowplan_autoscaling.questions.diff.effects import Changes, changes_between
from stowplan_autoscaling.questions.diff.headroom import without_unused_headroom
from stowplan_autoscaling.questions.diff.memory_metrics import off_memory
from stowplan_autoscaling.questions.diff.unread_kinds import unread_gaps

from .differences import advise_on_differences, describe_difference
from .misfits import Runs, could_change_verdict, is_evicted_more, missed_peaks
from .wait_backtest import wait_gap

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import Finding
    from stowplan_autoscaling.questions.judge.plan import Plan

_LEAST_REPLAYED: Final = 90
"""A verdict about nodes needs this percentage of the recorded requests to be replayed."""
_WORKER_ERROR: Final = 0.2
"""The replicas of a queue worker may be off by this share: those of two real, equal workers differ by up to 7%."""
_BACKLOG_FACTOR: Final = 2
_BACKLOG_SECONDS: Final = 10
"""A mean backlog may be off by that factor, or by the messages that arrive in this time."""
_SAVING_ERROR: Final = 25
"""The backtest of the nodes may be off by this percentage if a change of workloads claims a saving."""


def changes_of(plan: Plan) -> dict[str, Changes]:
    """Return what each candidate changes of the baseline."""
    return {name: changes_between(plan.first, each) for name, each in plan.loaded.items() if name != plan.baseline}


def coverage_of(
    plan: Plan,
    changes: Mapping[str, Changes],
    backtest: Backtest | None,
    saving: Collection[str] = (),
    of_runs: Mapping[str, Iterable[Gap]] | None = None,
    footprints: Mapping[str, Runs] | None = None,
) -> Coverage:
    """Return the coverage. `saving` has the candidates whose runs cost less, or need fewer replicas.

    `of_runs` has the gaps that the runs of each candidate showed. Without their `footprints`, any changed workload
    with a poor backtest is a gap.
    """
    from stowplan_autoscaling.cosim.loading.pools.startup_taints import startup_taint_gaps
    from stowplan_autoscaling.cosim.loading.queries.limits import limit_gaps
    from stowplan_autoscaling.questions.diff.job_gaps import job_limit_gaps
    from stowplan_autoscaling.questions.diff.other_controllers import copy_gaps, pause_gaps

    from .minor_caveats import minor_gaps
    from .unplaced import fault_behind

    recording, frozen = plan.first.spec.recording or RecordingSpec(), plan.first.frozen
    common = common_gaps(plan.first)
    blocked: dict[Gap, list[str]] = {gap: [] for gap in common}
    fit: dict[str, BacktestFigure] = {}
    for name in changes:
        change = without_unused_headroom(changes[name], plan.first)
        loaded, figures = plan.loaded[name], _backtest_of(change, backtest)
        nodes = node_figures(backtest) if name in saving and not change.is_cluster_wide else []
        fit |= {each.name: each for each in (*figures, *nodes)}
        before, after = ((footprints or {}).get(side, ()) for side in (plan.baseline, name))
        own = [
            *change.gaps(),
            *pause_gaps(change, loaded),
            *loaded.gaps,
            *startup_taint_gaps(plan.first, loaded),
            *(of_runs or {}).get(name, ()),
            *_poor_backlogs(change, backtest, plan.first),
            *_frozen(change, changes[name], plan.first, loaded),
            *_evicted_from_other_schedulers(plan.first, loaded, before, after),
            *_unknown_load(loaded),
            *_unknown_usage(change, loaded, plan.peak.judged_jobs.get(name, ())),
            *_incomplete_usage(changes[name], plan.first, loaded),
            *(gap for gap in limit_gaps(plan.first, loaded) if gap not in plan.peak.milder_gaps.get(name, ())),
            *job_limit_gaps(change, plan.first, loaded),
        ]
        if not any(map(change.is_affected_by, loaded.missing_kinds.values())):
            own += unread_gaps(loaded.missing_kinds, change.records)
        decisive = [*backtest.decisive_totals, *backtest.workloads] if backtest else []
        poor = poorly_fitted([each for each in figures if each in decisive], plan.first)
        misfits = [figure for figure in poor if figure.name in change.affected]
        if misfits and not could_change_verdict(misfits, change, loaded, before, after):
            poor = [figure for figure in poor if figure not in misfits]
        own += _poor_fit(poor, recording.max_error_percent, backtest)
        own += _poor_fit(nodes, max(recording.max_error_percent, _SAVING_ERROR), backtest)
        own += missed_peaks(plan.first, loaded, before, after)
        copied: set[str] = set()
        for gap in copy_gaps(changes[name], plan.first):
            blocked.setdefault(gap, []).append(name)
            copied.update(gap.workloads)
        for gap in dict.fromkeys((*own, *common)):
            if gap.workloads and copied.issuperset(gap.workloads):
                # No history would show the usage of a workload that runs only as a copy.
                continue
            blocked.setdefault(gap, [])
            if gap.code == "kueue" and set(change.stopped).issuperset(gap.workloads):
                # A workload that no longer runs needs no quota.
                continue
            is_unused = gap.code == "memory-assumed-flat" and _keeps_replicas(gap.workloads, before, after)
            if not change.is_affected_by(gap) or is_unused or off_memory(gap, change, loaded):
                continue
            if not (before and _is_about_idle_metrics(gap, plan, name, change, (before, after))):
                blocked[gap].append(name)
    if backtest is not None and backtest.missed_waits:
        gap = wait_gap(backtest.missed_waits)
        blocked[gap] = [
            name
            for name, change in changes.items()
            if change.is_affected_by(gap) or (change.is_cluster_wide and backtest.displaces_work)
        ]
    minor = minor_gaps(plan.first, changes.values())
    of_peak = {gap for found in plan.peak.gaps.values() for gap in found if usual_check(gap.code) == "replay"}
    gaps = []
    for gap, names in blocked.items():
        report = report_of(gap, names, fault_behind(gap, plan)) if names else report_of(gap, is_minor=gap in minor)
        gaps.append(replace(report, check="peak") if gap in of_peak else report)
    replayed = recording.replayed
    return Coverage(
        change=tuple(
            ChangeCoverage(
                candidate=name,
                simulated=tuple(each.simulated),
                no_bearing=tuple(each.no_bearing),
                not_simulated=tuple(each.not_simulated),
                workloads=tuple(each.workloads),
                is_cluster_wide=each.is_cluster_wide,
            )
            for name, each in changes.items()
        ),
        load=LoadCoverage(
            cpu=None if replayed is None else replayed.cpu_percent / 100,
            requests=None if replayed is None else replayed.requests_percent / 100,
            frozen=max(frozen.cpu_share, frozen.memory_share) if frozen else 0.0,
            missing_series=recording.missing_series,
        ),
        fit=tuple(sorted(fit.values(), key=lambda each: (-_error(each), each.name))),
        gaps=tuple(sorted(gaps, key=_order)),
        warnings=(*recording.notes, *recording.warnings),
    )


def _order(gap: GapReport) -> tuple[bool, bool, int]:
    # Accepting a short history is the last step, since it closes no other gap.
    return not gap.candidates, gap.code == "history-too-short", ("change", "load", "fit").index(gap.part)


def report_of(
    gap: Gap, candidates: Iterable[str] = (), finding: Finding | None = None, *, is_minor: bool = False
) -> GapReport:
    """Return a gap as results hold it, with the candidates that it blocks."""
    return GapReport(
        part=gap.part,
        code=gap.code,
        reason=gap.reason,
        remedy=gap.remedy,
        workloads=gap.workloads,
        candidates=tuple(candidates),
        finding=finding,
        is_minor=is_minor,
    )


def common_gaps(baseline: LoadedSimulation) -> list[Gap]:
    """Return the gaps that exist whatever the change is."""
    return [*baseline.gaps, *unreplayed(baseline.spec.recording or RecordingSpec())]


def poorly_fitted(figures: Iterable[BacktestFigure], baseline: LoadedSimulation) -> list[BacktestFigure]:
    """Return the figures of a backtest that are too far off to support a verdict, the worst first."""
    poor = _off_by_more(figures, (baseline.spec.recording or RecordingSpec()).max_error_percent)
    workers = baseline.recording.backlogs if baseline.recording else {}
    return [figure for figure in poor if figure.name not in workers or _error(figure) > _WORKER_ERROR]


def poorly_fitted_backlogs(backtest: Backtest | None, baseline: LoadedSimulation) -> Iterator[BacktestFigure]:
    """Yield the mean backlogs that are too far off to support a verdict on the wait."""
    if backtest is None:
        return
    for figure in backtest.backlogs:
        entries = [entry for entry in baseline.spec.demand if entry.worker and str(entry.target) == figure.name]
        curves = [baseline.loads[entry.name].curve for entry in entries]
        rate = sum(curve.integral(0.0, backtest.duration) for curve in curves if curve) / backtest.duration
        low, high = sorted((figure.recorded, figure.predicted))
        if high > _BACKLOG_FACTOR * low and high - low > max(_BACKLOG_SECONDS * rate, 1.0):
            yield figure


def _poor_backlogs(change: Changes, backtest: Backtest | None, baseline: LoadedSimulation) -> Iterator[Gap]:
    for figure in poorly_fitted_backlogs(backtest, baseline):
        if "CPU" in change.affected.get(figure.name, ()):
            reason = f"the {figure.title} is {figure.predicted:,.0f} in the backtest, and was {figure.recorded:,.0f}"
            yield new_gap("poor-backtest", reason)


def unreplayed(recording: RecordingSpec) -> Iterator[Gap]:
    """Yield a gap if too little of the recorded load is replayed for a verdict about nodes."""
    if recording.replayed is not None and recording.replayed.requests_percent < _LEAST_REPLAYED:
        yield new_gap(
            "load-not-replayed",
            f"{100 - recording.replayed.requests_percent}% of the recorded requests were not replayed",
        )


def _frozen(change: Changes, whole: Changes, before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Gap]:
    # This imports KEDA's model, which a review that ends at the diff does not need.
    from stowplan_autoscaling.cosim.loading.workloads.keda_triggers import has_resource_hpa, stopped_workloads

    # With a broken trigger, fixed replicas are what the real cluster has, so most changes can be judged.
    stopped = stopped_workloads(before.written)
    old, new = (side.frozen.workloads if side.frozen else () for side in (before, after))
    ended = set(whole.stopped)
    frozen = {entry.workload: entry for entry in old if entry.workload not in stopped and entry.workload not in ended}
    frozen |= {entry.workload: entry for entry in new}
    edited = {name for record in whole.records if record.target.kind in OWN_READERS for name in record.workloads}
    for name in sorted(stopped.intersection(stopped_workloads(after.written), whole.workloads, frozen)):
        if frozen[name].reason == AUTOSCALER:
            entry = frozen.pop(name)
            bears_on: BearsOn = "Any" if name in edited or has_resource_hpa(name, after.written) else "Nothing"
            yield new_gap("trigger-broken", entry.cause, remedy=entry.remedy, workloads=[name], bears_on=bears_on)
    for gap in before.gaps:
        if gap.code == "new-metric-unknown" and change.is_affected_by(gap):
            # That gap blocks the change, and has the cause.
            frozen = {name: entry for name, entry in frozen.items() if name not in gap.workloads}
    # The list of checks has the pods of other schedulers.
    if found := [
        frozen[name] for name in change.workloads if name in frozen and frozen[name].reason not in OF_SCHEDULERS
    ]:
        first, names = found[0], tuple(each.workload for each in found)
        yield new_gap(
            "workload-frozen",
            f"the change affects {some_of(names, 1)}, which the run keeps frozen ({first.cause})",
            remedy=first.remedy,
            workloads=names,
        )


def _evicted_from_other_schedulers(
    today: LoadedSimulation, loaded: LoadedSimulation, before: Runs, after: Runs
) -> Iterator[Gap]:
    """Yield a gap if a change evicts more pods that a run cannot place than any seed of the baseline does."""
    # A review that ends at the diff must not load the node autoscalers.
    from stowplan_autoscaling.questions.diff.scheduling import newly_routed

    frozen = loaded.frozen.of_other_schedulers if loaded.frozen else {}
    evicted = [name for name in frozen if is_evicted_more(name, before, after)]
    routed = newly_routed(today, loaded) if evicted else set()
    if names := [name for name in evicted if name not in routed]:
        first = frozen[names[0]]
        reason = f"the change evicts pods of {some_of(names, 1)}, which the run cannot place ({first.cause})"
        yield new_gap("workload-frozen", reason, remedy=first.remedy, workloads=names, bears_on="Always")


def _unknown_load(loaded: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for the workloads whose load is multiplied although the run has none for them."""
    from stowplan_autoscaling.cosim.loading.queries.job_groups import runs_by_group

    grown = {name for name, factor in loaded.spec.load_factors.items() if factor != 1}
    if not grown:
        return
    known = {str(entry.target) for entry in loaded.spec.demand} | runs_by_group(loaded).keys()
    stopped = {workload.described for workload in loaded.objects if not is_running(workload)}
    if names := sorted(grown.intersection(loaded.spec.assumed_load) - stopped):
        yield new_gap(
            "usage-unknown",
            f"the load of {some_of(names, 2)} is assumed, so the real limit may come sooner",
            remedy="once they run, plan with their history",
            workloads=names,
        )
    if names := sorted(grown - known - stopped):
        yield new_gap(
            "usage-unknown",
            f"no load was recorded for {some_of(names, 2)}, so it cannot be multiplied",
            remedy="plan with a history that has their usage or arrivals, or leave them out",
            workloads=names,
        )


def _is_about_idle_metrics(gap: Gap, plan: Plan, candidate: str, change: Changes, runs: tuple[Runs, Runs]) -> bool:
    """Return whether a gap is only about metrics that cannot act, in each of its workloads that a change affects."""
    # This imports KEDA's model, which a review that ends at the diff does not need.
    from .idle_metrics import IdleMetrics

    idle = IdleMetrics(plan, candidate, change, *runs)
    changed = [name for name in gap.workloads if change.is_affected_by(gap.model_copy(update={"workloads": (name,)}))]
    return bool(changed) and all(idle.excuses(gap.code, name) for name in changed)


def _keeps_replicas(names: Collection[str], before: Runs, after: Runs) -> bool:
    """Return whether these workloads have the same ready pods, all the time and in every seed, on both sides."""
    for old_run, new_run in zip(before, after, strict=False):
        for name in names:
            old, new = (run[name].ready if name in run else () for run in (old_run, new_run))
            if not old or len(old) != len(new) or not np.allclose(old, new, atol=0.5):
                return False
    return bool(names and before and after)


def _unknown_usage(change: Changes, loaded: LoadedSimulation, judged_jobs: Collection[str]) -> Iterator[Gap]:
    """Yield a gap for each resource whose usage the change needs, for workloads of a real cluster that lack it."""
    from stowplan_autoscaling.cosim.loading.queries.job_groups import runs_by_group, with_recorded_memory

    costs = [(str(entry.target), entry) for entry in loaded.spec.demand if entry.costs is not None]
    tasks = [(str(each.target), each) for each in loaded.spec.workloads.tasks]
    known = {
        "cpu": {name for name, _ in costs} | {name for name, task in tasks if task.cpu is not None},
        "memory": with_recorded_memory(loaded) | {name for name, entry in costs if entry.usage is None},
    }
    # A history should have the usage of every workload that ran in it.
    columns = loaded.recording.columns if loaded.recording else {}
    ran = {name for name, replicas in columns.items() if replicas.any()} | (known["cpu"] if columns else set())
    for group, runs in runs_by_group(loaded).items():
        if any(run.cpu for run in runs):
            known["cpu"].add(group)
    for resource, word, bears_on, harm, series in (
        ("memory", "memory", "Memory", "OOM kills", "container_memory_working_set_bytes"),
        ("cpu", "CPU", "CPU", "overload", "container_cpu_usage_seconds_total"),
    ):
        needed = {name for name, each in change.affected.items() if bears_on in each and name in ran}
        needed |= change.tightened.get(resource, set())
        # A hand-written Simulation has all the load that it is meant to have.
        needed |= change.reduced.get(resource, set()) if loaded.spec.recording is not None else set()
        if names := sorted(needed - known[resource] - {*change.stopped, *judged_jobs}):
            yield new_gap(
                "usage-unknown",
                f"no {word} usage was recorded for {some_of(names, 2)}, so {harm} cannot be predicted",
                remedy=f"plan with a Prometheus that has {series}" + field_advice(", or add the usage to spec.demand"),
                workloads=names,
            )


def _incomplete_usage(change: Changes, before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for the workloads that lose capacity, although much of their usage is missing."""
    from stowplan_autoscaling.questions.judge.capacity.cuts import cuts_of

    for gap in before.gaps:
        if gap.code not in {"usage-incomplete", "node-cpu-full"}:
            continue
        cuts = cuts_of(before, after, change)
        if gap.code == "node-cpu-full":
            names = sorted(cuts.workloads_losing("cpu").intersection(gap.workloads))
            reason = f"pods of {some_of(names, 2)} ran on a node with no CPU left, so their load may be higher"
        else:
            names = sorted(cuts.workloads.intersection(gap.workloads))
            reason = f"over a fifth of the usage of {some_of(names, 2)} was not recorded, so the load may be higher"
        if names:
            yield new_gap("usage-unknown", reason, remedy=gap.remedy, workloads=names, bears_on="Always")


def _backtest_of(change: Changes, backtest: Backtest | None) -> list[BacktestFigure]:
    """Return the figures of the changed workloads, and those of the nodes for a change of the whole cluster."""
    if backtest is None:
        return []
    totals = node_figures(backtest) if change.is_cluster_wide else []
    return [*totals, *(each for each in backtest.workloads if each.name in change.affected)]


def node_figures(backtest: Backtest | None) -> list[BacktestFigure]:
    """Return the figures of a backtest that are about nodes."""
    return [each for each in backtest.totals if each.name != "replicaHours"] if backtest else []


def _error(figure: BacktestFigure) -> float:
    return float(figure.predicted > 0) if figure.error is None else abs(figure.error)


def _off_by_more(figures: Iterable[BacktestFigure], largest: float) -> list[BacktestFigure]:
    return sorted((each for each in figures if _error(each) > largest / 100), key=_error, reverse=True)


def _poor_fit(figures: list[BacktestFigure], largest: float, backtest: Backtest | None) -> Iterator[Gap]:
    poor = _off_by_more(figures, largest)
    if backtest is not None and (differences := backtest.differences_of(poor)):
        reason = describe_difference(differences[0], backtest)
        yield new_gap("poor-backtest", reason, remedy=advise_on_differences(differences, backtest))
    elif poor:
        names = [f"{each.title} ({'none recorded' if each.error is None else percent(each.error)})" for each in poor]
        yield new_gap("poor-backtest", f"the backtest is more than {largest / 100:.0%} off for {some_of(names, 2)}")
