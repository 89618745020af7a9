"""Find the Deployments whose replicas a controller sets that is not simulated, as Knative does."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.owners import simulated_target_of
from stowplan_autoscaling.cosim.loading.typed import OWN_READERS
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def scaled_elsewhere(loaded: LoadedSimulation) -> dict[str, str]:
    """Return the controller of each Deployment that has one, and no known autoscaler."""
    scaled = {simulated_target_of(scaler) for scaler in loaded.written if scaler.kind in OWN_READERS}
    deployments = (found for found in loaded.written if found.kind == "Deployment" and found.described not in scaled)
    return {deployment.described: owner for deployment in deployments if (owner := deployment.owner)}


def scaled_elsewhere_gaps(loaded: LoadedSimulation, short: Iterable[str]) -> list[Gap]:
    """Return a gap for each such Deployment among the workloads that are short under more load."""
    names = sorted(short)
    owners = scaled_elsewhere(loaded) if names else {}
    return [
        new_gap(
            "scaled-elsewhere",
            f"{name} needs more replicas for that load, and {owners[name]} sets its replicas",
            workloads=[name],
        )
        for name in names
        if name in owners
    ]
