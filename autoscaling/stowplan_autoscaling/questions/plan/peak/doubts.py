"""Tell apart the peaks that prove harm from those that may not come again, whose harm leaves a change not evaluated."""

from __future__ import annotations

from collections.abc import Collection
from enum import Enum, auto
from math import ceil, inf
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.results.usual_peak import day_and_time, history_length
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.fitting.levels.records import CLEARLY_MORE, Levels, packed, unpacked

from .choosing import lower_memory_limits

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.judge.capacity.scaling import Scaling
    from stowplan_autoscaling.questions.judge.peak_findings import PeakHarm

_SETTLING: Final = 6
"""For so many steps after a scale-out, the old pods may still have the memory that they had before it."""


class Doubt(Enum):
    """Why a peak may not come again."""

    BEFORE_SCALE_OUT = auto()
    CAME_ONCE = auto()


def with_way_to_accept(doubt: Doubt, gap: Gap) -> Gap:
    """Return a gap of a doubtful peak, whose remedy also names the doubt."""
    why = "came once, and may be weekly" if doubt is Doubt.CAME_ONCE else "came before a scale-out"
    accept = f"That peak {why}. If it will not come again, accept the change with {Term.NO_PEAK}"
    return gap.model_copy(update={"remedy": ". ".join(filter(None, (gap.remedy, accept)))})


class Readings:
    """The recorded history, and the `certain` one, in which more pods share the memory from before a scale-out."""

    def __init__(self, recorded: Levels, today: Scaling, sides: Collection[Scaling]) -> None:
        self.recorded, self.today, self._sides = recorded, today, sides
        self._scale_outs: dict[str, str] = {}
        """A clause on the memory before and after, for each workload whose certain memory is not the recorded one."""
        workloads = dict(recorded.workloads)
        for name, own in recorded.workloads.items():
            if own.replicas and name in today.placement.workloads and name not in today.bounds:
                workloads[name] = replace(own, memory={part: self._shared_memory(name, part) for part in own.memory})
        self.certain = replace(recorded, workloads=workloads) if self._scale_outs else recorded

    def with_doubt(self, doubt: Doubt) -> tuple[Levels, set[str]]:
        """Return the history in which one kind of doubtful peak counts, and the workloads that have such a peak."""
        if doubt is Doubt.BEFORE_SCALE_OUT:
            return self.recorded, set(self._scale_outs)
        usual, single = self.recorded, self.recorded.with_single_peaks
        found = set()
        for name, own in usual.workloads.items() if single is not usual else ():
            series = map(unpacked, filter(None, (own.cpu, own.replicas, *own.memory.values())))
            if any(single.peaks(level).usual > usual.peaks(level).usual for level in series):
                found.add(name)
        return single, found

    def gap(self, doubt: Doubt, harm: PeakHarm) -> Gap:
        """Return the gap for harm that only a doubtful peak shows."""
        workloads = [harm.workload] if harm.workload else []
        if doubt is Doubt.BEFORE_SCALE_OUT:
            reason = f"{harm.clause} with the memory usage of {day_and_time(harm.at)}, before a scale-out"
            return new_gap("peak-before-scale-out", self._scale_outs.get(harm.workload, reason), workloads=workloads)
        reason = f"{harm.clause} at a peak that may be weekly, as on {day_and_time(harm.at)}"
        remedy = (
            f"if that peak will not come again, accept the change with {Term.NO_PEAK}. "
            f"It takes 14 days of history to tell, and Prometheus has {history_length(self.recorded.hours)}"
        )
        return new_gap("peak-may-be-weekly", reason, remedy=remedy, workloads=workloads)

    def _shared_memory(self, name: str, container: str) -> bytes:
        """Return a container's memory as if today's replicas had shared it, unless its peak stands even so."""
        levels, own = self.recorded, self.recorded.of(name)
        placements = (side.placement.workloads for side in (self.today, *self._sides))
        now = min(workloads[name].replicas for workloads in placements if name in workloads)
        memory, replicas = unpacked(own.memory[container]), unpacked(own.replicas)
        replicas = np.fmin(replicas, np.append(replicas[:_SETTLING], replicas[:-_SETTLING]))
        had_fewer = (replicas > 0) & (replicas < now)
        if not had_fewer.any():
            return own.memory[container]
        shared = np.where(had_fewer, memory * replicas / now, memory)
        peaks, since = levels.peaks(memory), np.nan_to_num(memory[~had_fewer]).max(initial=0)
        limit = max(lower_memory_limits(self.today, side, name).get(container, inf) for side in self._sides)
        if peaks.usual <= CLEARLY_MORE * since or max(levels.peaks(shared).usual, since) > limit:
            return own.memory[container]
        self._scale_outs[name] = (
            f"{name} ({container}) used {ceil(peaks.usual / 2**20)}Mi a pod on {day_and_time(peaks.usual_at)}, "
            f"and at most {ceil(since / 2**20)}Mi since its scale-out to {now} replicas"
        )
        return packed(shared)
