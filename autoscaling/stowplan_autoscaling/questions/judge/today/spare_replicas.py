"""Find the workloads that are down while one of their pods moves."""

from __future__ import annotations

from collections.abc import Container
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.inputs.keys import SERVICES

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import Finding


def without_spare_replica(loaded: LoadedSimulation) -> list[str]:
    """Return the running Deployments and StatefulSets that need every one of their replicas."""
    placeholders, names = placeholders_of(loaded), []
    for workload in loaded.of(*SERVICES):
        name = workload.described
        if (need := loaded.needs.get(name)) and name not in placeholders:
            replicas = need.replicas if need.peers else workload.replicas
            if 0 < replicas <= need.at(replicas):
                names.append(name)
    return sorted(names)


def spare_replica_findings(loaded: LoadedSimulation, broken: Container[str] = ()) -> list[Finding]:
    """Return the one finding about these workloads, if there are any. A further replica helps no `broken` one."""
    single = [name for name in without_spare_replica(loaded) if name not in broken]
    return [finding("no-spare-replica", single, workloads=len(single))] if single else []
