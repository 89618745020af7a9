"""Replay the peaks that bear on a change: first each changed workload alone, then the cluster where that is needed."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.usual_peak import ReplayedPeak
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.levels.records import HOUR, Levels
from stowplan_autoscaling.questions.judge.capacity.scaling import Scaling
from stowplan_autoscaling.questions.judge.peak_findings import PeakFindings

from .choosing import Sharing, changed_workloads, common_peak, own_peak, steepest_rise
from .harms import RunReader, harms_in, is_about_memory
from .lending import Lending, PeakTimes
from .running import PeakRun, PeakRunner
from .shared_bounds import shared_bound_gaps
from .unreplayed import UnreplayedPeaks

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.judge.capacity.cuts import Cuts
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Ruling

_MOST_OWN_PEAKS: Final = 3
"""An undecided run is also repeated at the own peaks of so many workloads that it cuts and shows no harm for."""


class Undecided(NamedTuple):
    """A run of workloads alone that only their neighbours and pools can decide, with the harm that it showed."""

    run: PeakRun
    harms: Sequence[Ruling]


@dataclass(frozen=True)
class Replays:
    """The runs of the candidates in `cuts` under one reading of the history."""

    plan: Plan
    today: Scaling
    levels: Levels
    cuts: Mapping[str, Cuts]
    only: set[str] | None = None
    """If this is set, other runs have judged all but the peaks of these workloads, and no fix is tried."""

    def of_workloads(self, runner: PeakRunner) -> tuple[PeakFindings, list[Undecided]]:
        """Judge each changed workload at its own peak."""
        found, undecided = PeakFindings(), []
        own: dict[str, PeakTimes] = {}
        rises: dict[str, PeakTimes] = {}
        for name, cuts in self.cuts.items():
            found.gaps[name] = []
            for workload in changed_workloads(cuts.changes):
                if not self._is_open([workload]):
                    continue
                found.gaps[name] += UnreplayedPeaks(self.levels, self.today, cuts.after, workload).gaps()
                if workload in cuts.changes.stopped:
                    continue
                if times := own_peak(self.levels, self.today, cuts.after, workload):
                    own[workload] = times
                if rise := steepest_rise(self.levels, self.today, cuts.after, workload):
                    rises[workload] = PeakTimes(rise)
        rises = {
            name: rise for name, rise in rises.items() if name not in own or abs(rise.cpu - own[name].cpu) > HOUR / 2
        }
        for lending in (*self._by_clock(own), *self._by_clock(rises)):
            if passing := found.without_harm(self.cuts):
                of_run, left_open = self._run_alone(runner, lending, passing)
                found.add(of_run)
                undecided += left_open
        return found, undecided

    def of_cluster(
        self, runner: PeakRunner, undecided: Sequence[Undecided], groups: Iterable[Collection[str]]
    ) -> PeakFindings:
        """Judge the whole cluster at the peaks of the undecided runs, and at the common peak of each group."""
        wanted = [peak for repeat in undecided for peak in self._peaks_to_repeat(repeat)]
        wanted += [(common_peak(self.levels, self.today, group), group) for group in groups if self._is_open(group)]
        # A workload whose own run was undecided brings its peak of memory, which may be at other hours.
        memory = {name: own.memory for run, _ in undecided for name, own in run.lending.own.items() if own.memory}
        found, done = PeakFindings(), list[int]()
        for peak, sharers in wanted:
            passing = found.without_harm(self.cuts)
            if peak is None or not passing or any(abs(peak - other) <= HOUR / 2 for other in done):
                continue
            done.append(peak)
            own = {name: PeakTimes(peak, times) for name, times in memory.items()}
            run = PeakRun(self.plan, Lending(self.levels, self.today, peak, own), sharers=sharers)
            found.add(self._read(runner, run, runner.compared(run), passing))
            found.add(PeakFindings(replayed={name: [ReplayedPeak(at=peak)] for name in passing}))
        for name in found.without_harm(self.cuts):
            found.add(PeakFindings(gaps={name: list(shared_bound_gaps(self.levels, self.cuts[name]))}))
        return found

    def sharers_of(self, candidate: str) -> Iterator[Collection[str]]:
        """Yield the workloads under each quota, in each pool or on the nodes that a change bears on."""
        cuts, placement = self.cuts[candidate], self.today.placement
        sharing = Sharing(self.levels, self.today, cuts.after, cuts.changes)
        for namespace in sharing.quota_namespaces():
            workloads = [name for name in placement.workloads if Key.parse(name).namespace == namespace]
            if cuts.quotas or common_peak(self.levels, self.today, workloads) is not None:
                yield workloads
        short, pools = sharing.short_of_room(), sharing.edited_pools()
        pools.update(pool.name for name in short for pool in cuts.after.placement.pools(name))
        yield from map(self.today.workloads_in, sorted(pools))
        if not pools and (short or sharing.is_shared_setting()):
            yield placement.workloads

    def _is_open(self, workloads: Collection[str]) -> bool:
        return self.only is None or not self.only.isdisjoint(workloads)

    def _by_clock(self, own: Mapping[str, PeakTimes]) -> list[Lending]:
        """Return the load of each run. A workload with a schedule needs the clock of its own peak."""
        sides = self.today, *(cuts.after for cuts in self.cuts.values())
        scheduled = [name for name in own if any(side.has_schedule(name) for side in sides)]
        first = next(iter(scheduled or own), "")
        by_clock: dict[int, dict[str, PeakTimes]] = defaultdict(dict)
        for name, times in own.items():
            by_clock[own[name if name in scheduled else first].cpu][name] = times
        return [Lending(self.levels, self.today, clock, peaks) for clock, peaks in by_clock.items()]

    def _run_alone(
        self, runner: PeakRunner, lending: Lending, candidates: Sequence[str]
    ) -> tuple[PeakFindings, list[Undecided]]:
        run = PeakRun.of_workloads(self.plan, lending, sorted(lending.own))
        report = runner.compared(run)
        if not runner.had_room(run):
            # Only the real pools and neighbours can tell what a Pending pod means.
            kills = replace(report, rulings=tuple(filter(is_about_memory, report.rulings)))
            return self._read(runner, run, kills, candidates), [Undecided(run, harms_in(report, candidates))]
        found = self._read(runner, run, report, candidates)
        for name in candidates:
            found.replayed[name] = [
                ReplayedPeak(at=own.cpu, workload=workload) for workload, own in lending.own.items()
            ]
        passing = found.without_harm(candidates)
        adds_pods = any(self.cuts[name].after.is_autoscaled(workload) for name in passing for workload in run.workloads)
        late = harms_in(runner.compared(run.with_late_pods()), passing) if adds_pods and self.plan.first.pools else []
        if late or any(runner.involves_neighbours(run, name, self.cuts[name].changes) for name in passing):
            return found, [Undecided(run, late)]
        return found, []

    def _peaks_to_repeat(self, undecided: Undecided) -> Iterator[tuple[int | None, Collection[str]]]:
        """Yield each time at which an undecided run is repeated, with the workloads whose peak that is."""
        run, own = undecided.run, undecided.run.lending.own
        harmed = {harm.workload for harm in undecided.harms if harm.candidate in self.cuts}
        # A total does not say whose peak caused it.
        for name in sorted(harmed if harmed <= own.keys() else own):
            yield own[name].cpu, [name]
        yield common_peak(self.levels, self.today, run.workloads) or run.lending.peak, run.workloads
        cut = [
            name for name in own if name not in harmed and any(name in cuts.workloads for cuts in self.cuts.values())
        ]
        cut.sort(key=lambda name: -self.levels.total_cpu([name]).max())
        for name in cut[:_MOST_OWN_PEAKS]:
            yield own[name].cpu, [name]

    def _read(
        self, runner: PeakRunner, run: PeakRun, report: ComparisonReport, candidates: Sequence[str]
    ) -> PeakFindings:
        if self.only is None and harms_in(report, candidates):
            report = runner.with_tried_fixes(run, report)
        found = PeakFindings()
        for name in candidates:
            found.add(RunReader(run, report, name, self.cuts[name]).findings())
        return found
