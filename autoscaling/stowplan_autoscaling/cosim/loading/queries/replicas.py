"""Look up how many replicas the workloads of a simulation have, and may have."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.keys import SERVICES, Key
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS, Bounds, bounds_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def replica_bounds(loaded: LoadedSimulation) -> dict[str, Bounds]:
    """Return the autoscalers' limits by workload, also of those that a run leaves out for lack of a metric."""
    present = {(manifest.kind, manifest.key): manifest for manifest in loaded.written}
    found = {}
    for scaler in loaded.written:
        if scaler.kind in SCALER_GROUPS and scaler.controller.get("kind") != "ScaledObject":
            with suppress(FieldError):
                bounds = bounds_of(scaler.kind, scaler.value)
                if target := present.get(bounds.target):
                    found[str(Key.of(target.kind, target.namespace, target.name))] = bounds
    return found


def usual_replicas(loaded: LoadedSimulation) -> dict[str, int]:
    """Return the replicas of each service, within the limits of its autoscaler."""
    bounds = replica_bounds(loaded)
    usual = {}
    for workload in loaded.of(*SERVICES):
        name, replicas = workload.described, workload.replicas
        usual[name] = bounds[name].of(replicas) if name in bounds else replicas
    return usual
