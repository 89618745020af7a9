"""Replay the usual peaks that bear on a change, and collect the harm and the gaps that they show."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.experiment.capacity.scaling import Scaling
from stowplan_autoscaling.experiment.confidence.coverage import changes_of
from stowplan_autoscaling.experiment.peak_findings import PeakFindings
from stowplan_autoscaling.experiment.small_run.rules import edited_workloads
from stowplan_autoscaling.experiment.wording.answer import causes_of
from stowplan_autoscaling.experiment.wording.predictions import prediction
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.loading.queries.limits import limit_gaps
from stowplan_autoscaling.results.notes import Note, note
from stowplan_autoscaling.results.usual_peak import ReplayedPeak, UsualPeak, day_and_time
from stowplan_autoscaling.spec.gaps import new_gap
from stowplan_autoscaling.spec.measures import family_of
from stowplan_autoscaling.text.terms import Term

from .choosing import Sharing, common_peak, own_peak, steepest_rise
from .lending import Lending, PeakTimes
from .levels import HOUR, STEP, Levels, read_levels
from .running import PeakRun, PeakRunner
from .unreplayed import UnreplayedPeaks, single_peak_notes

if TYPE_CHECKING:
    from stowplan_autoscaling.experiment.comparison import ComparisonReport, Ruling
    from stowplan_autoscaling.experiment.plan import Plan

_OF_MEMORY: Final = ("memory-peak-unknown", "page-cache-reclaimed")
_COUNTED_GAPS: Final = (*_OF_MEMORY, "cpu-bursts-unknown", "node-not-simulated")
"""These gaps depend on the load. The window reports all others."""
_MOST_NOTES: Final = 2


def week_of(levels: Levels) -> UsualPeak:
    """Return what the levels tell without a change."""
    monthly = None if levels.week_hourly is None else round(levels.week_hourly * HOURS_PER_MONTH, 2)
    return UsualPeak(window_start=levels.window_start, window_end=levels.window_end, week_monthly=monthly)


def absence_note(levels: Levels) -> Note:
    """Return the note of an answer that lacks the levels."""
    return note("no-levels", f"busier days were not checked, because {levels.absence}", is_decisive=True)


class PeakCheck:
    """The check of a plan's candidates."""

    def __init__(self, plan: Plan, levels: Levels) -> None:
        self._plan, self._levels = plan, levels
        self._today, self._changes = Scaling(plan.first), changes_of(plan)
        self._sides = {name: Scaling(plan.loaded[name]) for name in self._changes}
        self._edited = {
            name: sorted(edited_workloads(changes) | set(changes.workloads)) for name, changes in self._changes.items()
        }
        self._found = PeakFindings(gaps={name: [] for name in self._sides})
        self._replayed: list[ReplayedPeak] = []
        self._effective: set[str] = set()
        self._sharers: list[Collection[str]] = []
        """The groups of workloads at whose common peaks the whole cluster has to run."""
        self._undecided: list[PeakRun] = []
        """The runs of workloads alone that have to be repeated with their neighbours and pools."""

    @property
    def needs_cluster(self) -> bool:
        """Whether `check_cluster` has to follow `check_workloads`."""
        return bool(self._sharers or self._undecided)

    def check_workloads(self, runner: PeakRunner) -> None:
        """Judge each changed workload at its own peak, and find out what the change shares with others."""
        own: dict[str, PeakTimes] = {}
        rises: dict[str, PeakTimes] = {}
        for name, after in self._sides.items():
            for workload in self._edited[name]:
                unreplayed = UnreplayedPeaks(self._levels, self._today, after, workload)
                self._found.gaps[name] += unreplayed.gaps()
                self._found.rulings += unreplayed.cautions()
                self._found.notes += unreplayed.notes()
                is_stopped = workload in self._changes[name].stopped
                if not is_stopped and (times := own_peak(self._levels, self._today, after, workload)):
                    own[workload] = times
                if not is_stopped and (rise := steepest_rise(self._levels, self._today, after, workload)):
                    rises[workload] = PeakTimes(rise)
        rises = {
            name: rise for name, rise in rises.items() if name not in own or abs(rise.cpu - own[name].cpu) > HOUR / 2
        }
        for peaks in (own, rises):
            if peaks and not all(map(self._is_harmful, self._sides)):
                self._run_alone(runner, peaks)
        for name in self._sides:
            if not self._is_harmful(name):
                self._sharers += self._sharers_of(name)

    def check_cluster(self, runner: PeakRunner, whole: Plan) -> None:
        """Judge the whole cluster at each common peak. In the plan `whole`, all namespaces have a load."""
        levels = self._levels = read_levels(whole.first) or self._levels
        if levels.absence:
            self._found.notes.insert(0, absence_note(levels))
        today, peaks = Scaling(whole.first), list[int]()
        of_changed = [common_peak(levels, today, run.workloads) or run.lending.peak for run in self._undecided]
        for peak in (*of_changed, *(common_peak(levels, today, workloads) for workloads in self._sharers)):
            if peak is not None and all(abs(peak - other) >= HOUR for other in peaks):
                peaks.append(peak)
        for peak in peaks:
            if not all(map(self._is_harmful, self._sides)):
                # A workload whose own run was undecided brings its peak of memory, which may be at other hours.
                undecided = (item for alone in self._undecided for item in alone.lending.own.items())
                own = {name: PeakTimes(peak, times.memory) for name, times in undecided if times.memory}
                run = PeakRun(whole, Lending(levels, today, peak, own))
                self._keep(runner, run, runner.compared(run), own)
                self._replayed.append(ReplayedPeak(at=peak))

    def findings(self) -> PeakFindings:
        """Return all that was found."""
        levels, found = self._levels, self._found
        shown = sorted({workload for edited in self._edited.values() for workload in edited if levels.of(workload).cpu})
        if any(not peak.workload for peak in self._replayed):
            shown = []
        if self._sharers or any(changes.is_cluster_wide for changes in self._changes.values()):
            found.notes += single_peak_notes(levels, levels.workloads)
        notes = dict.fromkeys(found.notes)
        found.notes = [replace(own, is_decisive=place < _MOST_NOTES) for place, own in enumerate(notes)]
        found.summary = replace(
            week_of(levels), is_checked=not levels.absence, replayed=tuple(self._replayed), workloads=tuple(shown),
            candidates=tuple(sorted(self._effective)), cores=_hourly_cores(levels, shown or levels.workloads),
        )  # fmt: skip
        return found

    def _run_alone(self, runner: PeakRunner, own: Mapping[str, PeakTimes]) -> None:
        lending = Lending(self._levels, self._today, next(iter(own.values())).cpu, own)
        run = PeakRun.of_workloads(self._plan, lending, sorted(own))
        report = runner.compared(run)
        if not runner.had_room(run):
            # Only the real pools and neighbours can tell what a Pending pod means.
            self._undecided.append(run)
            self._keep(runner, run, replace(report, rulings=tuple(filter(_is_about_memory, report.rulings))), own)
            return
        self._keep(runner, run, report, own)
        self._replayed += [ReplayedPeak(at=times.cpu, workload=workload) for workload, times in own.items()]
        passing = [name for name in self._sides if not self._is_harmful(name)]
        adds_pods = any(self._sides[name].is_autoscaled(workload) for name in passing for workload in own)
        if any(runner.involves_neighbours(run, name, self._changes[name]) for name in passing):
            self._undecided.append(run)
        elif adds_pods and self._plan.first.pools:
            late = runner.compared(run.with_late_pods())
            if any(ruling.blocks and ruling.metric and ruling.candidate in passing for ruling in late.rulings):
                self._undecided.append(run)

    def _sharers_of(self, candidate: str) -> Iterator[Collection[str]]:
        """Yield the workloads under each quota, in each pool or on the nodes that a change bears on."""
        after, placement = self._sides[candidate], self._today.placement
        sharing = Sharing(self._levels, self._today, after, self._changes[candidate])
        for namespace in sharing.quota_namespaces():
            workloads = [name for name in placement.workloads if Key.parse(name).namespace == namespace]
            if common_peak(self._levels, self._today, workloads) is not None:
                yield workloads
        short, pools = sharing.short_of_room(), sharing.edited_pools()
        pools.update(pool.name for name in short for pool in after.placement.pools(name))
        for pool_name in sorted(pools):
            yield [
                name for name in placement.workloads if any(pool.name == pool_name for pool in placement.pools(name))
            ]
        if not pools and (short or sharing.is_shared_setting()):
            yield placement.workloads

    def _is_harmful(self, candidate: str) -> bool:
        harms = [ruling for ruling in self._found.rulings if ruling.kind == "harm"]
        return candidate in {harm.candidate for harm in harms} | {check.candidate for check in self._found.checks}

    def _keep(self, runner: PeakRunner, run: PeakRun, report: ComparisonReport, own: Mapping[str, PeakTimes]) -> None:
        """Keep the harm and the gaps of a run, each with the time of its peak."""

        def time_of(workload: str, *, is_memory: bool = False) -> int:
            times = own.get(workload, PeakTimes(run.lending.peak))
            return next(iter(times.memory.values())) if is_memory and times.memory else times.cpu

        found = self._found
        passing = [name for name in self._sides if not self._is_harmful(name)]
        harms = [harm for harm in report.rulings if harm.blocks and harm.metric and harm.candidate in passing]
        if harms:
            report = runner.with_tried_fixes(run, report)
        for harm in harms:
            self._keep_harm(report, harm, time_of(harm.workload, is_memory=_is_about_memory(harm)))
        baseline = next(candidate for candidate in report.candidates if candidate.is_baseline)
        for candidate in (candidate for candidate in report.candidates if candidate.name in passing):
            found.causes[candidate.name] = causes_of(report, candidate)
            if candidate.metrics != baseline.metrics:
                self._effective.add(candidate.name)
            gaps = found.gaps[candidate.name]
            of_window = limit_gaps(self._plan.first, self._plan.loaded[candidate.name])
            known = {(gap.code, gap.workloads) for gap in (*gaps, *of_window)}
            for gap in report.coverage.gaps_of(candidate.name) if report.coverage else ():
                if gap.code in _COUNTED_GAPS and (gap.code, gap.workloads) not in known:
                    peak = time_of(next(iter(gap.workloads), ""), is_memory=gap.code in _OF_MEMORY)
                    reason = f"on {day_and_time(peak)}, {gap.reason}"
                    gaps.append(
                        new_gap(gap.code, reason, remedy=gap.remedy, workloads=gap.workloads, bears_on="Always")
                    )
        if report.review is not None and not run.workloads:
            when = f"This is at the usual peak, as on {day_and_time(run.lending.peak)}."
            checks = (check for check in report.review.findings if check.check in {"rollout", "rebuilt"})
            found.checks += [replace(check, why=(*check.why, when)) for check in checks if check.candidate in passing]

    def _keep_harm(self, report: ComparisonReport, harm: Ruling, peak: int) -> None:
        when = f"at the usual peak, as on {day_and_time(peak)}"
        title = f"{prediction(report, harm, lasts=False)} {when}"
        self._found.rulings.append(replace(harm, check="peak", text=f"{harm.text} {when}", title=title))
        if self._levels.of(harm.workload).released_at > peak:
            remedy = f"if it needs less now, leave out the peak with {Term.NO_PEAK}"
            released = f"{harm.workload} was released since that peak"
            self._found.notes.insert(0, note("released-since-peak", released, remedy=remedy, is_decisive=True))


def _is_about_memory(ruling: Ruling) -> bool:
    return family_of(ruling.metric) == "oomKills"


def _hourly_cores(levels: Levels, workloads: Collection[str]) -> tuple[float | None, ...]:
    """Return the highest CPU of some workloads together in each hour, or None for an hour without any."""
    total = levels.recorded_cpu(workloads)
    return tuple(round(cores, 3) or None for cores in total.reshape(-1, HOUR // STEP).max(axis=1).tolist())
