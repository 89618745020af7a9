"""Add to a recording's short lookback the usual peaks of its two weeks, which `plan` would judge the advice by."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.questions.fitting.history import Floats, History
from stowplan_autoscaling.questions.fitting.levels.records import HOUR, STEP, Levels, unpacked
from stowplan_autoscaling.questions.fitting.levels.reducing import workload_levels
from stowplan_autoscaling.questions.fitting.snapshot import Object

from .records import ContainerUse, Lookback
from .usual_level import level_for_a_raise


def with_earlier_peaks(lookback: Lookback, objects: Sequence[Object], weeks: History, start: int) -> Lookback:
    """Return a lookback that begins at the Unix time `start`, with the usual peaks from before that."""
    levels = Levels(window_start=start, window_end=weeks.end)
    levels.workloads = workload_levels(objects, weeks, levels.times + STEP)
    if not levels.has_data[levels.times < start - HOUR].any():
        return lookback
    workloads = {}
    for name, use in lookback.workloads.items():
        own = levels.of(name)
        containers = {
            container: _with_memory_peak(
                used, levels, unpacked(own.memory.get(container, b"")), max(own.releases, default=0)
            )
            for container, used in use.containers.items()
        }
        cpu = levels.peaks(unpacked(own.cpu))
        workloads[name] = replace(use, containers=containers, busier_at=cpu.usual_at if cpu.is_above_window else None)
    return replace(lookback, workloads=workloads)


def _with_memory_peak(use: ContainerUse, levels: Levels, level: Floats, released_at: int) -> ContainerUse:
    peaks, memory = levels.peaks(level), use.memory
    if not 0 < memory.level < peaks.usual:
        return use
    has_sample = ~np.isnan(level)
    proven = level_for_a_raise(levels.times[has_sample], level[has_sample], 1.0, released_at)
    if memory.current is None and (proven is None or proven < peaks.usual):
        # A peak that has ended, as with a release, holds back a cut but is no reason for a raise.
        enough = max(memory.level, proven or 0.0)
        memory = replace(memory, current=replace(memory, level=enough, peak=max(memory.peak, enough), curve=None))
    peak, ago = max(memory.peak, peaks.usual), float(levels.window_end - peaks.usual_at)
    return replace(use, memory=replace(memory, level=peaks.usual, peak=peak, reached_ago=ago))
