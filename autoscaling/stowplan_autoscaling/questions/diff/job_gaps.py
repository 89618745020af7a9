"""Find what a run cannot tell about smaller one-off pods: it knows only each pod's mean CPU use and peak memory."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from math import inf
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.queries.job_groups import are_measured, runs_by_group
from stowplan_autoscaling.cosim.loading.queries.limits import limits_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.timeline import RunPod

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

    from .effects import Changes

_MEMORY_MARGIN: Final = 1.3
_REMEDY: Final = "try the limit on a few of these pods first"


def job_limit_gaps(change: Changes, baseline: LoadedSimulation, candidate: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for each group of recorded pods whose tighter limit the history does not clear."""
    for group, runs in runs_by_group(candidate).items():
        if group in change.tightened.get("cpu", ()):
            reason = f"only the mean CPU use of each pod of {group} is known, so throttling cannot be predicted"
            yield new_gap("cpu-bursts-unknown", reason, remedy=_REMEDY, workloads=[group])
        if group in change.tightened.get("memory", ()) and not _clears_memory(runs, baseline, candidate):
            reason = f"pods of {group} may peak above the new memory limit between two scrapes"
            yield new_gap("memory-peak-unknown", reason, remedy=_REMEDY, workloads=[group])


def _clears_memory(runs: Sequence[RunPod], baseline: LoadedSimulation, candidate: LoadedSimulation) -> bool:
    """Return whether each lowered limit would hold the whole pod's peak with a margin."""
    peaks: dict[str, float] = defaultdict(float)
    for run in runs:
        peaks[run.template] = max(peaks[run.template], run.memory)
    for template, peak in peaks.items():
        old, new = (limits_of(side.timeline.pods[template][1], "memory") for side in (baseline, candidate))
        if any(limit < min(old.get(container, inf), _MEMORY_MARGIN * peak) for container, limit in new.items()):
            return False
    return are_measured(runs)
