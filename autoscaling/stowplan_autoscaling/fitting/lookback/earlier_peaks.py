"""Add to a recording's short lookback the usual peaks of its two weeks, which `plan` would judge the advice by."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from stowplan_autoscaling.experiment.peak.levels import HOUR, STEP, Levels, unpacked
from stowplan_autoscaling.fitting.history import History
from stowplan_autoscaling.fitting.levels import workload_levels
from stowplan_autoscaling.fitting.snapshot import Object
from stowplan_autoscaling.tuning.usage import ContainerUse, Lookback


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
            container: _with_memory_peak(used, levels, own.memory.get(container, b""))
            for container, used in use.containers.items()
        }
        cpu = levels.peaks(unpacked(own.cpu))
        workloads[name] = replace(use, containers=containers, busier_at=cpu.usual_at if cpu.is_above_window else None)
    return replace(lookback, workloads=workloads)


def _with_memory_peak(use: ContainerUse, levels: Levels, level: bytes) -> ContainerUse:
    peaks, memory = levels.peaks(unpacked(level)), use.memory
    if not 0 < memory.level < peaks.usual:
        return use
    peak, ago = max(memory.peak, peaks.usual), float(levels.window_end - peaks.usual_at)
    return replace(use, memory=replace(memory, level=peaks.usual, peak=peak, reached_ago=ago))
