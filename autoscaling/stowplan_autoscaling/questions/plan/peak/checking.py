"""Judge a plan's candidates by the two weeks before its window, or by what is missing of those."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import AbstractContextManager
from functools import cached_property
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.cosim.results.usual_peak import PeakCoverage, UsualPeak, history_length
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.fitting.levels.records import HOUR, STEP, WEEK, Levels, read_levels, unpacked
from stowplan_autoscaling.questions.judge.capacity.cuts import Cuts
from stowplan_autoscaling.questions.judge.capacity.scaling import Scaling
from stowplan_autoscaling.questions.judge.confidence.coverage import changes_of
from stowplan_autoscaling.questions.judge.peak_findings import PeakFindings

from .choosing import changed_workloads, lower_maximum, lower_memory_limits
from .doubts import Doubt, Readings, with_way_to_accept
from .earlier_runs import earlier_run_findings, ran_only_earlier
from .growth import growth_findings
from .replaying import Replays
from .unreplayed import UnreplayedPeaks, single_peak_notes

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.judge.plan import Plan

    from .running import PeakRunner

_MOST_NOTES: Final = 2
_MAXIMA: Final = ("spec.maxReplicas", "spec.maxReplicaCount")


def week_of(levels: Levels) -> UsualPeak:
    """Return what the levels tell without a change."""
    monthly = None if levels.week_hourly is None else round(levels.week_hourly * HOURS_PER_MONTH, 2)
    return UsualPeak(window_start=levels.window_start, window_end=levels.window_end, week_monthly=monthly)


def history_notes(levels: Levels) -> Iterator[Note]:
    """Yield a note if the history cannot show every day of the week."""
    # Whoever gives no history at all needs no note on that.
    if not levels.has_week and (levels.has_window or levels.cause != "left-out"):
        yield note("no-levels", _not_checked(levels), is_decisive=True)


def _not_checked(levels: Levels) -> str:
    reason = levels.absence or f"Prometheus has only {history_length(levels.hours)} of history"
    return f"busier days were not checked, because {reason}"


def _too_short(levels: Levels, cuts: Cuts) -> Gap:
    """Return the gap of a cut under a gate. Its step throws away no history that was read."""
    reason = levels.absence or f"Prometheus has only {history_length(levels.hours)} of history"
    remedy = None
    if levels.hours > round((levels.window_end - levels.window_start) / HOUR):
        # A Simulation's durations have no days. Whole ones leave room for a store's compaction.
        hours = levels.hours // 24 * 24 or levels.hours
        needed = history_length(levels.needed // HOUR)
        remedy = f"wait for {needed} of history, or accept less with {Term.MIN_HISTORY} {hours}h"
    workloads = sorted(cuts.workloads or cuts.affected)
    return new_gap("history-too-short", f"the change lowers capacity, and {reason}", remedy=remedy, workloads=workloads)


def _records_of(hours: Mapping[str, int]) -> Iterator[CheckReport]:
    """Yield that the check ran, and a caution for each cut workload whose `hours` of history are under a week."""
    yield CheckReport(name="peak")
    for workload in sorted(hours, key=hours.__getitem__):
        if hours[workload] * HOUR < WEEK:
            length = history_length(hours[workload])
            reason = f"busier days were not checked, because {workload} has only {length} of history"
            yield CheckReport(name="peak", result="not-run", subject=workload, reason=reason, is_caution=True)


class PeakCheck:
    """The check of a plan's candidates. `whole` returns the plan in which all namespaces have a load."""

    def __init__(
        self,
        plan: Plan,
        levels: Levels,
        whole: Callable[[], Plan],
        runner: Callable[[Plan], AbstractContextManager[PeakRunner]],
    ) -> None:
        self._plan, self._levels, self._whole, self._runner = plan, levels, whole, runner
        today = Scaling(plan.first)
        self._cuts = {name: Cuts(today, Scaling(plan.loaded[name]), own) for name, own in changes_of(plan).items()}
        self._sides = [cuts.after for cuts in self._cuts.values()]
        self._readings = Readings(levels, today, self._sides)

    def findings(self) -> PeakFindings:
        """Make the runs, and return all that the history shows."""
        if self._levels.absence:
            return self._without_history(self._levels, self._cuts)
        found = self._replayed(self._cuts, None)
        for doubt in Doubt:
            readings = self._whole_readings if found.is_of_cluster else self._readings
            found.add(self._in_doubt(readings, found.without_harm(self._cuts), doubt))
        if not self._levels.has_week:
            found.add(self._without_history(self._levels, found.without_harm(self._cuts)))
        levels = self._whole_readings.recorded if found.is_of_cluster else self._levels
        for name, cuts in self._cuts.items():
            found.add(self._unreplayed(levels, cuts, is_shared=found.is_of_cluster or cuts.changes.is_cluster_wide))
            # A workload without any sample has a gap already.
            sampled = (workload for workload in cuts.workloads if levels.of(workload).cpu or levels.of(workload).memory)
            hours = {workload: max(levels.hours_of(workload), 1) for workload in sorted(sampled)}
            if levels.has_week:
                found.records.setdefault(name, []).extend(_records_of(hours))
            most = _unreached_maxima(levels, cuts)
            edits = [record for record in cuts.changes.records if record.bearing == "capacity"]
            if most and all(edit.leaf.path in _MAXIMA and most.keys() >= set(edit.workloads) for edit in edits):
                found.effective.add(name)
            found.coverage[name] = replace(
                found.coverage.get(name, PeakCoverage()), most_replicas=most,
                hours=min(hours.values(), default=levels.hours),
                replayed=tuple(found.replayed.get(name, ())), has_harm=not found.without_harm([name]),
            )  # fmt: skip
        found.notes = [replace(own, is_decisive=place < _MOST_NOTES) for place, own in enumerate(found.notes)]
        found.summary = self._summary(levels, found)
        return found

    @cached_property
    def _whole_readings(self) -> Readings:
        whole = self._whole()
        if whole is self._plan:
            return self._readings
        return Readings(read_levels(whole.first) or self._levels, Scaling(whole.first), self._sides)

    def _replayed(self, candidates: Collection[str], doubt: Doubt | None) -> PeakFindings:
        """Return what the runs show at the certain peaks, or else at those with a `doubt`."""

        def replays(plan: Plan, readings: Readings, names: Collection[str]) -> Replays:
            levels, only = (readings.certain, None) if doubt is None else readings.with_doubt(doubt)
            return Replays(plan, readings.today, levels, {name: self._cuts[name] for name in names}, only)

        alone = replays(self._plan, self._readings, candidates)
        with self._runner(self._plan) as runner:
            found, undecided = alone.of_workloads(runner)
        passing = found.without_harm(candidates)
        groups = [group for name in passing for group in alone.sharers_of(name)]
        if not passing or not (groups or undecided):
            return found
        readings = self._whole_readings
        if readings.recorded.absence:
            suspects = {harm.candidate for _, harms in undecided for harm in harms}
            found.add(self._without_history(readings.recorded, passing, suspects))
            return found
        with self._runner(self._whole()) as runner:
            found.add(replays(self._whole(), readings, passing).of_cluster(runner, undecided, groups))
        found.is_of_cluster = True
        return found

    def _in_doubt(self, readings: Readings, candidates: Collection[str], doubt: Doubt) -> PeakFindings:
        """Return the gaps of the candidates that do harm at a peak which may not come again."""
        levels, workloads = readings.with_doubt(doubt)
        # The neighbours' single peaks may not have been read yet.
        if not workloads and not levels.counts_single_peaks:
            return PeakFindings()
        if doubt is Doubt.CAME_ONCE:
            candidates = [name for name in candidates if self._cuts[name]]
        found = self._replayed(candidates, doubt) if candidates else PeakFindings()
        for name, own in found.gaps.items():
            found.gaps[name] = [with_way_to_accept(doubt, gap) for gap in own]
        for name, peaks in found.replayed.items():
            found.replayed[name] = [replace(peak, is_usual=False) for peak in peaks]
        harmed: dict[str, dict[str, Gap]] = {}
        for harm in found.harms:
            harmed.setdefault(harm.candidate, {}).setdefault(harm.workload, readings.gap(doubt, harm))
        for name, gaps in harmed.items():
            found.gaps[name] = [*gaps.values(), *found.gaps[name]]
        found.rulings, found.checks, found.harms, found.causes, found.notes = [], [], [], {}, []
        return found

    def _without_history(
        self, levels: Levels, candidates: Collection[str], suspects: Collection[str] = ()
    ) -> PeakFindings:
        """Return what a missing or short history means. The `suspects` have shown harm that it cannot clear."""
        found, cause = PeakFindings(), levels.cause if levels.absence else None
        for name in candidates:
            found.coverage[name], cuts = PeakCoverage(not_run=cause), self._cuts[name]
            needs_history = bool(name in suspects or cuts)
            if cause == "left-out":
                needs_history = levels.seconds < WEEK and cuts.takes_away
            if needs_history and cause == "query-failed":
                found.gaps[name] = [new_gap("weeks-not-read", levels.absence)]
                continue
            if levels.seconds < levels.needed and cuts.takes_away:
                found.gaps[name] = [_too_short(levels, cuts)]
                continue
            reason = _not_checked(levels)
            found.records[name] = [CheckReport(name="peak", result="not-run", reason=reason, is_caution=needs_history)]
            if not needs_history:
                found.notes = list(history_notes(levels))
        return found

    def _unreplayed(self, levels: Levels, cuts: Cuts, *, is_shared: bool) -> PeakFindings:
        """Return the findings on the peaks that no run of a candidate had."""
        if levels.with_single_peaks is not levels and cuts:
            levels = levels.with_single_peaks
        found = PeakFindings()
        for workload in changed_workloads(cuts.changes):
            if ran_only_earlier(levels, cuts, workload):
                found.add(earlier_run_findings(levels, cuts, workload))
                continue
            limits = lower_memory_limits(cuts.today, cuts.after, workload)
            found.add(growth_findings(levels, cuts.after.loaded.candidate, workload, limits))
            unreplayed = UnreplayedPeaks(levels, cuts.today, cuts.after, workload)
            found.rulings += unreplayed.cautions()
            found.notes += unreplayed.notes()
        if is_shared:
            found.notes += single_peak_notes(levels, levels.workloads)
        return found

    def _summary(self, levels: Levels, found: PeakFindings) -> UsualPeak:
        replayed = tuple(dict.fromkeys(peak for peaks in found.replayed.values() for peak in peaks))
        changed = {workload for cuts in self._cuts.values() for workload in changed_workloads(cuts.changes)}
        shown = sorted(workload for workload in changed if levels.of(workload).cpu)
        if any(not peak.workload for peak in replayed):
            shown = []
        return replace(
            week_of(levels), is_checked=not any(own.not_run for own in found.coverage.values()), replayed=replayed,
            workloads=tuple(shown), candidates=tuple(sorted(found.effective)),
            cores=_hourly_cores(levels, shown or levels.workloads),
        )  # fmt: skip


def _unreached_maxima(levels: Levels, cuts: Cuts) -> dict[str, int]:
    """Return the highest replicas of each workload that has not passed its lower maximum, in a week or more."""
    found = {}
    for workload in changed_workloads(cuts.changes):
        replicas, most = (
            np.nan_to_num(unpacked(levels.of(workload).replicas)),
            lower_maximum(cuts.today, cuts.after, workload),
        )
        is_old = replicas[: (WEEK + HOUR) // STEP].any()
        if most is not None and levels.has_week and is_old and replicas.max() <= most:
            found[workload] = int(replicas.max())
    return found


def _hourly_cores(levels: Levels, workloads: Collection[str]) -> tuple[float | None, ...]:
    """Return the highest CPU of some workloads together in each hour, or None for an hour without any."""
    total = levels.recorded_cpu(workloads)
    return tuple(round(cores, 3) or None for cores in total.reshape(-1, HOUR // STEP).max(axis=1).tolist())
