"""Judge a CronJob that did not run in the window by its runs in the two weeks."""

from __future__ import annotations

from math import ceil
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.loading.queries.amounts import MEMORY, size_of
from stowplan_autoscaling.cosim.loading.queries.limits import job_memory_gaps, limits_of
from stowplan_autoscaling.cosim.results.usual_peak import day_and_time
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.levels.records import Levels, unpacked
from stowplan_autoscaling.questions.judge.peak_findings import PeakFindings
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling

from .choosing import lower_memory_limits
from .unreplayed import unreplayed_gap

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.judge.capacity.cuts import Cuts


def ran_only_earlier(levels: Levels, cuts: Cuts, workload: str) -> bool:
    """Return whether a CronJob is cut, and the memory of all its containers is known only from before the window."""
    if Key.parse(workload).kind != "CronJob" or workload not in cuts.workloads:
        return False
    if any(str(task.target) == workload and task.memory for task in cuts.today.loaded.spec.workloads.tasks):
        return False
    containers = limits_of(cuts.after.placement.workloads[workload], "memory")
    return containers.keys() <= levels.of(workload).memory.keys()


def earlier_run_findings(levels: Levels, cuts: Cuts, workload: str) -> PeakFindings:
    """Return what the highest memory of such a CronJob means for a cut. Only a replay can judge less CPU."""
    name, memory = cuts.after.loaded.candidate, levels.of(workload).memory
    found = PeakFindings(gaps={name: []}, judged_jobs={name: [workload]}, effective={name})
    old_limits = limits_of(cuts.today.placement.workloads[workload], "memory", cuts.today.loaded.of("LimitRange"))
    containers = limits_of(cuts.after.placement.workloads[workload], "memory")
    peaks = {container: levels.peaks(unpacked(memory[container])) for container in containers}
    for container, limit in lower_memory_limits(cuts.today, cuts.after, workload).items():
        peak = peaks[container]
        gaps = list(job_memory_gaps(workload, container, peak.highest, old_limits[container], limit))
        if limit >= peak.highest:
            found.gaps[name] += gaps
            continue
        title = f"{workload} would be OOM-killed in a run like that of {day_and_time(peak.highest_at)}"
        why = f"Container {container} used {_mebibytes(peak.highest)}, and its new limit is {_mebibytes(limit)}."
        found.rulings.append(
            Ruling(
                candidate=name, kind="harm", blocks=True, text=f"does harm: {title}", workload=workload,
                check="peak", title=title, why=(why, *(sentence(gap.remedy) for gap in gaps)),
            )
        )  # fmt: skip
    used = sum(peak.highest for peak in peaks.values())
    old_request, request = (size_of(side.placement.pod(workload))[MEMORY] for side in (cuts.today, cuts.after))
    if request < min(old_request, used) and not found.has_harm:
        title = f"{workload} used {_mebibytes(used)} in an earlier run, and would request {_mebibytes(request)}"
        found.rulings.append(
            Ruling(
                candidate=name, kind="price", text=f"sets a request below a recorded peak: {title}", workload=workload,
                check="peak", title=title, why=("A node that runs out of memory evicts such pods first.",),
            )
        )  # fmt: skip
    if any(workload in lowered.get("cpu", ()) for lowered in (cuts.changes.tightened, cuts.changes.reduced)):
        main = max(peaks, key=lambda container: peaks[container].highest)
        clause = f"{workload} had a run, but the window has none that could be given less CPU"
        is_running = unpacked(memory[main]) > 0
        found.gaps[name].append(unreplayed_gap(levels, is_running, peaks[main].highest_at, clause, [workload]))
    return found


def _mebibytes(size: float) -> str:
    return f"{ceil(size / 2**20)}Mi"
