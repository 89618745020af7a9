"""Hold a change's new limits against the peaks that no run replays: those of queues and Jobs, and single ones."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from math import ceil
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.cosim.results.usual_peak import day_and_time, history_length
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.fitting.levels.records import (
    CLEARLY_MORE,
    DAY,
    HOUR,
    STEP,
    WEEK,
    Levels,
    Steps,
    unpacked,
)
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling
from stowplan_scheduler.timestamps import format_time

from .choosing import lower_maximum, lower_memory_limits

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.judge.capacity.scaling import Scaling

_LEAST_CORES: Final = 0.1
"""A single peak is named only if it is also this much above the usual one."""


class _Limit(NamedTuple):
    """A lower maximum of replicas, or a lower memory limit, with the history of what it limits."""

    value: float
    level: Floats
    is_memory: bool
    is_replayed: bool

    def exceeded_by(self, level: float) -> str:
        """Return a phrase such as "had 12 replicas, above its new maximum of 5"."""
        if self.is_memory:
            return f"used {ceil(level / 2**20)}Mi, above its new memory limit of {ceil(self.value / 2**20)}Mi"
        return f"had {level:.0f} replicas, above its new maximum of {self.value:.0f}"


class UnreplayedPeaks:
    """The peaks of one workload that a candidate changes."""

    def __init__(self, levels: Levels, today: Scaling, after: Scaling, workload: str) -> None:
        self._levels, self._workload, self._candidate = levels, workload, after.loaded.candidate
        own, self._lends_cpu = levels.of(workload), today.lends_cpu(workload)
        is_lent = today.lends_load(workload) and bool(own.cpu)
        self._limits = [
            _Limit(limit, unpacked(own.memory[container]), is_memory=True, is_replayed=is_lent)
            for container, limit in lower_memory_limits(today, after, workload).items()
            if container in own.memory
        ]
        if (most := lower_maximum(today, after, workload)) is not None:
            is_replayed = is_lent and today.follows_cpu(workload)
            self._limits.append(_Limit(most, unpacked(own.replicas), is_memory=False, is_replayed=is_replayed))

    def gaps(self) -> Iterator[Gap]:
        """Yield a gap for each new limit below a usual peak that the window lacks, and that lends no load."""
        for limit in self._limits:
            peaks = self._levels.peaks(limit.level)
            is_unseen = peaks.is_above_window or peaks.window <= limit.value
            if not limit.is_replayed and peaks.usual > limit.value and is_unseen:
                clause = f"{self._workload} {limit.exceeded_by(peaks.usual)}"
                yield unreplayed_gap(self._levels, limit.level > limit.value, peaks.usual_at, clause, [self._workload])

    def cautions(self) -> Iterator[Ruling]:
        """Yield a side effect for each new limit that only a single peak has passed."""
        own = self._levels.of(self._workload)
        # A workload that scales to zero may have had no pod at first, but in two weeks it had one on a weekday.
        is_new = np.isnan(unpacked(own.cpu)[: 3 * DAY // STEP]).all()
        is_unknown = np.isnan(unpacked(own.cpu if is_new else own.replicas))
        lacks_other_week = self._levels.times[np.roll(is_unknown, WEEK // STEP)]
        for limit in self._limits:
            peaks = self._levels.peaks(limit.level)
            may_be_weekly = peaks.highest_at in lacks_other_week
            if not peaks.recurring <= limit.value < peaks.highest or not (limit.is_memory or may_be_weekly):
                continue
            title = f"on {day_and_time(peaks.highest_at)}, {self._workload} {limit.exceeded_by(peaks.highest)}"
            why = "That peak came once, but its history is under two weeks, so it may come every week."
            if limit.is_memory:
                why = "That peak is not usual, but the new limit would have killed the pod."
            yield Ruling(
                candidate=self._candidate, kind="price", text=f"sets a limit below a recorded peak: {title}",
                workload=self._workload, check="peak", title=title, why=(why,),
            )  # fmt: skip

    def notes(self) -> Iterator[Note]:
        """Yield a note about each higher peak of CPU that no run has."""
        yield from single_peak_notes(self._levels, [self._workload], self._workload)
        peaks = self._levels.peaks(unpacked(self._levels.of(self._workload).cpu))
        if not self._lends_cpu and _is_clearly_more(peaks.usual, peaks.window) and not any(self.gaps()):
            busier = f"{self._workload} is usually busier than in the window, as on {day_and_time(peaks.usual_at)}"
            yield note(
                "peak-not-lent", busier, f"only a replay of that day ({Term.END}) has that load", is_decisive=True
            )


def unreplayed_gap(levels: Levels, is_high: Steps, at: int, clause: str, workloads: Iterable[str] = ()) -> Gap:
    """Return the gap for a peak at the Unix time `at`, with the option that replays its day."""
    end = min((at + DAY // 2) // HOUR * HOUR, levels.window_end)
    remedy = f"replay that day from Prometheus, with {Term.END} {format_time(end * SECOND)} --no-peak"
    return new_gap("peak-not-replayed", f"{levels.when(is_high, at)}, {clause}", remedy=remedy, workloads=workloads)


def single_peak_notes(levels: Levels, workloads: Iterable[str], subject: str = "the workloads") -> Iterator[Note]:
    """Yield a note if some workloads together had a higher peak of CPU that came once, or has ended."""
    peaks = levels.peaks(levels.recorded_cpu(workloads))
    if _is_clearly_more(peaks.highest, peaks.recurring):
        used = f"on {day_and_time(peaks.highest_at)}, {subject} used {peaks.highest:,.1f} cores"
        usual = f"the usual peak is {peaks.recurring:,.1f}, so that load was not replayed"
        if not levels.has_data[(np.searchsorted(levels.times, peaks.highest_at) + WEEK // STEP) % len(levels.times)]:
            usual = f"that was not replayed, and {history_length(levels.hours)} of history cannot show if it is weekly"
        yield note("single-peak", used, usual, is_decisive=True)


def _is_clearly_more(cores: float, other: float) -> bool:
    return cores > max(CLEARLY_MORE * other, other + _LEAST_CORES)
