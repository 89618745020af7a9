"""Facts about the pods that run once: those of Jobs, CI runners, Spark applications and notebooks."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.keys import BATCH
from stowplan_autoscaling.inputs.spec.timeline import RunPod

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

RUNS_ONCE: Final = ("Never", "OnFailure")
"""The restart policies of a pod that is meant to end."""
_FEW_SCRAPES: Final = 120
_IDLE_CORES: Final = 0.002
_IDLE_BYTES: Final = 16 * 2**20


def has_job_pods(loaded: LoadedSimulation) -> bool:
    """Return whether a simulation has pods that run once."""
    # An answer from the diff alone imports the judge, and must not pay for the engine.
    from stowplan_autoscaling.cosim.loading.preparing.freezing import is_kept

    if loaded.timeline.pods or loaded.of(*BATCH) or any(entry.jobs is not None for entry in loaded.spec.demand):
        return True
    return any(is_kept(pod) and at(pod.value, "spec").get("restartPolicy") in RUNS_ONCE for pod in loaded.of("Pod"))


def runs_by_group(loaded: LoadedSimulation) -> dict[str, list[RunPod]]:
    """Return the recorded arrivals of each group of one-off pods, by the group's name in results."""
    runs: dict[str, list[RunPod]] = defaultdict(list)
    for change in (*loaded.timeline.changes, *loaded.timeline.rush):
        if isinstance(change, RunPod):
            group, _ = loaded.timeline.pods[change.template]
            runs[group].append(change)
    return dict(runs)


def with_recorded_memory(loaded: LoadedSimulation) -> set[str]:
    """Return the groups of one-off pods, and the other workloads, whose memory usage is known."""
    names = {group for group, runs in runs_by_group(loaded).items() if any(run.memory for run in runs)}
    names |= {str(task.target) for task in loaded.spec.workloads.tasks if task.memory is not None}
    return names | {str(entry.target) for entry in loaded.spec.demand if entry.costs and entry.costs.memory}


def are_measured(runs: Sequence[RunPod]) -> bool:
    """Return whether at least half of the runs have a recorded usage, and lasted for several scrapes."""
    measured = sum(run.memory > 0 and run.elapsed + run.seconds >= _FEW_SCRAPES for run in runs)
    return 2 * measured >= len(runs)


def placeholder_groups(loaded: LoadedSimulation) -> set[str]:
    """Return the groups of recorded pods that only hold room: their priority gives way, and they use nothing."""
    low = {manifest.name for manifest in loaded.of("PriorityClass") if _gives_way(manifest)}
    if not low:
        return set()
    runs = runs_by_group(loaded)
    working = {group for group, own in runs.items() if any(map(_is_working, own))}
    for group, pod in loaded.timeline.pods.values():
        if at(pod.value, "spec").get("priorityClassName") not in low:
            working.add(group)
    # A pod that never started, or was never scraped, has no usage either.
    return {group for group, own in runs.items() if any(run.memory for run in own)} - working


def _is_working(run: RunPod) -> bool:
    return run.cpu > _IDLE_CORES or run.memory > _IDLE_BYTES


def _gives_way(priority_class: Manifest) -> bool:
    return (priority_class.value.get("value") or 0) < 0 or priority_class.value.get("preemptionPolicy") == "Never"
