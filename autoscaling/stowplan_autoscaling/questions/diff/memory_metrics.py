"""Tell where a verdict no longer depends on whether memory per pod falls with more replicas."""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.owners import at, entries, simulated_target_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.recording import Gap

    from .effects import Changes


def off_memory(gap: Gap, change: Changes, loaded: LoadedSimulation) -> list[str]:
    """Return the changed workloads of the gap memory-assumed-flat, if none of them still scales on memory."""
    if gap.code != "memory-assumed-flat":
        return []
    changed = [name for name in gap.workloads if change.is_affected_by(gap.model_copy(update={"workloads": (name,)}))]
    for scaler in loaded.written:
        if scaler.kind in {"HorizontalPodAutoscaler", "ScaledObject"} and simulated_target_of(scaler) in changed:
            spec = at(scaler.value, "spec")
            read = [trigger.get("type") for trigger in entries(spec, "triggers")]
            for metric in entries(spec, "metrics"):
                read += [at(metric, source).get("name") for source in ("resource", "containerResource")]
            if "memory" in read and scaler.controller.get("kind") != "ScaledObject":
                return []
    return changed
