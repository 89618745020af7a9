"""Read the harm and the gaps of one run at a peak. Each gets its own time, value and frequency."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from math import ceil
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.queries.limits import limit_gaps_by_container
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.cosim.results.usual_peak import day_and_time
from stowplan_autoscaling.inputs.keys import BATCH, Key
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.questions.answer.change_answer import causes_of
from stowplan_autoscaling.questions.answer.predictions import in_words, prediction
from stowplan_autoscaling.questions.fitting.levels.records import CLEARLY_MORE, HOUR, STEP, WEEK, steps_by_day, unpacked
from stowplan_autoscaling.questions.judge.checks.failures import check_prediction
from stowplan_autoscaling.questions.judge.peak_findings import PeakFindings, PeakHarm

from .choosing import lower_memory_limits

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.fitting.levels.records import Steps
    from stowplan_autoscaling.questions.judge.capacity.cuts import Cuts
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Ruling

    from .running import PeakRun

_OF_MEMORY: Final = ("memory-peak-unknown", "page-cache-reclaimed")
_OF_LIMITS: Final = (*_OF_MEMORY, "cpu-bursts-unknown")
_OF_NODES: Final = ("node-not-simulated", "pool-maximum-unknown", "rollout-not-rehearsed")
"""These gaps depend on the load. The window reports all others."""
_WITHOUT_LENGTH: Final = {
    "capacityWait": "would have too few replicas",
    "notRunning": "would lack pods",
    "downtime": "would be down",
    "oomKills": "would be OOM-killed",
}
"""A peak may outlast its run, so the run cannot tell how long these last."""
_AS_HIGH: Final = 0.85
"""A load is about as high as a peak if it has this share of the rise from the lowest load to that peak."""


def harms_in(report: ComparisonReport, candidates: Collection[str]) -> list[Ruling]:
    """Return the measured harm of some candidates, with any that the seeds cannot rule out."""
    return [ruling for ruling in report.rulings if ruling.blocks and ruling.metric and ruling.candidate in candidates]


def is_about_memory(ruling: Ruling) -> bool:
    """Return whether a ruling is on OOM kills."""
    return family_of(ruling.metric) == "oomKills"


class RunReader:
    """What one finished run shows about one candidate."""

    def __init__(self, run: PeakRun, report: ComparisonReport, candidate: str, cuts: Cuts) -> None:
        self._run, self._report, self._name, self._cuts = run, report, candidate, cuts
        self._lending, self._levels = run.lending, run.lending.levels

    def findings(self) -> PeakFindings:
        """Return the harm with its causes, the failed checks and the gaps."""
        report, name = self._report, self._name
        candidates = {candidate.name: candidate for candidate in report.candidates}
        found = self._gaps()
        found.causes[name] = causes_of(report, candidates[name])
        if candidates[name].metrics != candidates[report.baseline].metrics:
            found.effective.add(name)
        harms = harms_in(report, [name])
        killed = {harm.workload for harm in harms if is_about_memory(harm) and harm.kind == "harm"}
        for harm in harms:
            # How long a killed pod is missing depends on whether a restart frees its memory, which is not known.
            if is_about_memory(harm) or harm.workload not in killed:
                found.add(self._harm(harm))
        if report.review is not None and not self._run.workloads:
            found.records[name] = [own for own in report.review.checks.get(name, ()) if own.name == "pool-size"]
        peak = self._lending.peak
        for check in report.review.findings if report.review and not self._run.workloads else ():
            if check.candidate == name and check.check in {"rollout", "rebuilt", "filter"}:
                when = f"This is at the usual peak, as on {day_and_time(peak)}."
                often = self._load_sentences(self._high_steps(self._cores(check.workload), peak))
                found.checks.append(replace(check, why=(*check.why, when, *often)))
                found.harms.append(PeakHarm(name, check.workload, check_prediction(check), peak))
        return found

    def _gaps(self) -> PeakFindings:
        """Return the gaps that the window lacks, and those that take the place of a milder one of the window."""
        window, lent, name = self._run.window, self._run.plan, self._name
        of_window = {
            (gap.workloads, container, gap.code in _OF_MEMORY): gap
            for container, gap in limit_gaps_by_container(window.first, window.loaded[name])
            if gap.code in _OF_LIMITS
        }
        stated = self._report.coverage.gaps_of(name)
        blocking = {(gap.code, gap.workloads) for gap in stated}
        found = PeakFindings(gaps={name: []}, milder_gaps={name: []})
        for container, gap in limit_gaps_by_container(lent.first, lent.loaded[name]):
            if gap.code not in _OF_LIMITS or (gap.code, gap.workloads) not in blocking:
                continue
            is_memory = gap.code in _OF_MEMORY
            level, at = self._usage(gap.workloads[0], container if is_memory else None)
            if known := of_window.get((gap.workloads, container, is_memory)):
                if known == gap or not self._high_steps(level, at).any():
                    continue
                found.milder_gaps[name].append(known)
            found.gaps[name].append(_dated(gap, self._levels.when(self._high_steps(level, at), at)))
        for missing in (gap for gap in stated if gap.code in _OF_NODES):
            gap = new_gap(missing.code, missing.reason, remedy=missing.remedy, workloads=missing.workloads)
            at = self._lending.times_of(next(iter(gap.workloads), "")).cpu
            found.gaps[name].append(_dated(gap, f"on {day_and_time(at)}"))
        return found

    def _harm(self, harm: Ruling) -> PeakFindings:
        workload, family = harm.workload, family_of(harm.metric)
        clause = prediction(self._report, harm, lasts=False)
        is_wait_of_job = family == "capacityWait" and Key.parse(workload).kind in BATCH
        if workload and harm.kind == "harm" and family in _WITHOUT_LENGTH and not is_wait_of_job:
            clause = f"{workload} {_WITHOUT_LENGTH[family]}{' more often' if harm.before else ''}"
        limits = lower_memory_limits(self._cuts.today, self._cuts.after, workload) if is_about_memory(harm) else {}
        ratios = {name: self._top(*self._usage(workload, name)) / limit for name, limit in limits.items()}
        if max(ratios.values(), default=0) > 1:
            container = max(ratios, key=ratios.__getitem__)
            level, at = self._usage(workload, container)
            is_high = level > limits[container]
            why = self._memory_sentences(container, self._top(level, at), is_high)
        else:
            level, at = self._cores(workload), self._lending.times_of(workload).cpu
            is_high = self._high_steps(level, at)
            why = self._load_sentences(is_high)
        when = f"at the usual peak, as on {day_and_time(at)}"
        text = f"does harm {when}: {clause}" if harm.kind == "harm" else f"{harm.text} {when}"
        return PeakFindings(
            rulings=[replace(harm, check="peak", text=text, title=f"{clause} {when}", why=why)],
            harms=[PeakHarm(self._name, workload, clause, at)],
            notes=list(self._release_notes(workload, level, is_high)),
        )

    def _usage(self, workload: str, container: str | None) -> tuple[Floats, int]:
        """Return a container's memory, or else the workload's CPU, with the time that the run replays of it."""
        own, times = self._levels.of(workload), self._lending.times_of(workload)
        if container is None:
            return self._levels.recurring(own.cpu), times.cpu
        return self._levels.recurring(own.memory.get(container, b"")), times.memory.get(container, times.cpu)

    def _cores(self, workload: str) -> Floats:
        """Return the load whose peak the run replays for a workload: its own, or that of those that share."""
        cores = self._levels.total_cpu(self._run.sharers or [workload])
        return np.where(self._levels.has_data, cores, np.nan)

    def _top(self, level: Floats, at: int) -> float:
        return float(np.nan_to_num(level[np.abs(self._levels.times - at) <= HOUR]).max())

    def _high_steps(self, level: Floats, at: int) -> Steps:
        """Return when a level was about as high as in the run, or no step if the window is as high."""
        top = self._top(level, at)
        if top <= self._levels.peaks(level).window:
            return np.zeros(len(level), dtype=bool)
        lowest = float(np.nanmin(level))
        return level >= lowest + _AS_HIGH * (top - lowest)

    def _load_sentences(self, is_high: Steps) -> tuple[str, ...]:
        return (f"The load was about that high {self._levels.how_often(is_high)}.",) if is_high.any() else ()

    def _memory_sentences(self, container: str, used: float, is_high: Steps) -> tuple[str, ...]:
        longest = in_words(STEP * max(steps_by_day(is_high)))
        return (
            f"Its container {container} used {ceil(used / 2**20)}Mi then.",
            f"It was above the new limit {self._levels.how_often(is_high)}, for up to {longest} a day.",
            "The kills would go on for that long, unless a restart frees the memory.",
        )

    def _release_notes(self, workload: str, level: Floats, is_high: Steps) -> Iterator[Note]:
        """Yield a note if the weekday and hours of the peak have passed since a release, and the peak stayed away."""
        levels = self._levels
        last = levels.times[level > CLEARLY_MORE * levels.peaks(level).window].max(initial=0)
        last = levels.times[is_high].max(initial=last)
        released = min((time for time in levels.of(workload).releases if time > last), default=np.inf)
        was_due = np.roll(is_high, WEEK // STEP) & (levels.times > released)
        stayed_away = (was_due & ~np.isnan(unpacked(levels.of(workload).cpu))).sum()
        # The first minutes of a peak may merely be late.
        if stayed_away and stayed_away >= np.median(steps_by_day(is_high)):
            since = f"{workload} has not had that peak since its release on {day_and_time(int(released))}"
            remedy = f"if it needs less now, leave out the peak with {Term.NO_PEAK}"
            yield note("released-since-peak", since, remedy=remedy, is_decisive=True)


def _dated(gap: Gap, when: str) -> Gap:
    return gap.model_copy(update={"reason": f"{when}, {gap.reason}", "bears_on": "Always"})
