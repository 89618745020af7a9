"""Find the recorded outages and waits of services that a replay lacks."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.cosim.results.folder import read_summary
from stowplan_autoscaling.cosim.results.survey import PastIncident, read_incidents
from stowplan_autoscaling.questions.runs.measures.pods import read_pods_by_workload

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def missed_incidents(baseline: LoadedSimulation, folders: Sequence[str], duration: float) -> Iterator[PastIncident]:
    """Yield the recorded outages and waits of services of which no run has even half. Raises DamagedTableError."""
    incidents = [incident for incident in read_incidents(baseline.source) if incident.kind != "job-wait"]
    if not incidents:
        return
    simulated: dict[tuple[str, str], list[float]] = defaultdict(list)
    for folder in folders:
        for workload in read_summary(folder).workloads:
            simulated["outage", workload.workload].append(workload.outage_seconds)
        for name, pods in read_pods_by_workload(Path(folder)).items():
            simulated["wait", name].append(float(pods.until_placed(duration).seconds.max(initial=0.0)))
    for incident in incidents:
        if max(simulated[incident.kind, incident.workload], default=0.0) < incident.seconds / 2:
            lacked_node = incident.kind == "wait" and incident.lacked_node
            yield replace(incident, may_be_launch=lacked_node and _can_get_new_node(baseline, incident.workload))


def _can_get_new_node(loaded: LoadedSimulation, workload: str) -> bool:
    """Return whether a pool that can grow takes the pods of a workload."""
    growing = [pool for pool in loaded.pools if pool.spec.min != pool.spec.max and pool.replicas is None]
    templates = (manifest.template for manifest in loaded.objects if workload_of(manifest) == workload)
    pods = (pod_of({}, at(template, "spec")) for template in templates if template)
    return any(not problem_of(pod, pool) for pod in pods for pool in growing)
