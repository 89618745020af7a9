"""Cut a loaded Simulation down to some workloads, on the snapshot's nodes as fixed ones.

With the pools and no nodes, the pods would crowd onto few nodes, and lose a redundancy that the real cluster has.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.owners import Owners
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.node_starts import providers_of
from stowplan_autoscaling.inputs.spec.supply import SupplySpec
from stowplan_autoscaling.inputs.spec.timeline import Change, Rollout, RunPod, Scale

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.demand.timeline import Timeline
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec

_REACTION: Final = 15 * SECOND
"""A node autoscaler takes about this long to ask for a node."""
_SLOW_BOOT: Final = 1.3
"""Nine nodes in ten boot within this many standard deviations above the median."""


def cut_down(loaded: LoadedSimulation, reach: Collection[str]) -> LoadedSimulation:
    """Return the simulation of the workloads in `reach`, without node pools and without any other pod."""
    spec = _spec_of(loaded.spec, reach)
    objects, written = (_objects_of(manifests, reach) for manifests in (loaded.objects, loaded.written))
    recording = loaded.recording
    if recording is not None:
        recording = replace(
            recording,
            columns={name: values for name, values in recording.columns.items() if name in reach},
            backlogs={name: values for name, values in recording.backlogs.items() if name in reach},
        )
    offers = {name: offer for pool in loaded.pools for name, (_, offer) in pool.given.items()}
    small = replace(
        loaded,
        simulation=loaded.simulation.model_copy(update={"spec": spec}),
        objects=objects,
        written=written,
        loads={entry.name: loaded.loads[entry.name] for entry in spec.demand},
        pools=(),
        node_offers={**loaded.node_offers, **offers},
        recording=recording,
        timeline=_timeline_of(loaded.timeline, reach),
        needs={name: need for name, need in loaded.needs.items() if name in reach},
        webhooks=(),
        file_digests=(*loaded.file_digests, *sorted(reach)),
    )
    return small.with_seed(spec.seed)


def node_start(spec: SimulationSpec) -> int:
    """Return the nanoseconds for which a pod waits if it needs a new node, and that node is slow to come."""
    autoscaler = spec.supply.cluster_autoscaler
    provider = max(providers_of(spec).values(), key=lambda each: each.boot.median + each.initialization)
    boot = int(provider.boot.median * (1 + _SLOW_BOOT * provider.boot.sigma))
    delay = autoscaler.scan_interval + autoscaler.new_pod_scale_up_delay if autoscaler else 0
    return _REACTION + delay + provider.request + max(boot, provider.boot.minimum) + provider.initialization


def with_late_pods(small: LoadedSimulation, delay: int) -> LoadedSimulation:
    """Return the simulation in which every new pod starts `delay` nanoseconds later, as if it waited for a node."""
    kubelet = small.spec.kubelet
    later = {"sandbox_min": kubelet.sandbox_min + delay, "sandbox_max": kubelet.sandbox_max + delay}
    spec = small.spec.model_copy(update={"kubelet": kubelet.model_copy(update=later)})
    return replace(small, simulation=small.simulation.model_copy(update={"spec": spec})).with_seed(spec.seed)


def _objects_of(manifests: tuple[Manifest, ...], reach: Collection[str]) -> tuple[Manifest, ...]:
    owners, namespaces = Owners(manifests), {Key.parse(name).namespace for name in reach}

    def is_kept(manifest: Manifest) -> bool:
        if manifest.namespace and manifest.namespace not in namespaces:
            return False
        if manifest.template:
            return workload_of(owners.objects[owners.top(manifest)]) in reach
        return not workload_of(manifest) or workload_of(manifest) in reach

    return tuple(filter(is_kept, manifests))


def _spec_of(spec: SimulationSpec, reach: Collection[str]) -> SimulationSpec:
    demand = tuple(entry for entry in spec.demand if str(entry.target) in reach)
    names = {entry.name for entry in demand}
    sources = tuple(source for source in spec.metrics.sources if source.demand in names)
    startups = tuple(startup for startup in spec.kubelet.startups if str(startup.target) in reach)
    tasks = tuple(task for task in spec.workloads.tasks if str(task.target) in reach)
    recording = spec.recording
    if recording is not None:
        incidents = tuple(incident for incident in recording.incidents if incident.workload in reach)
        recording = recording.model_copy(update={"incidents": incidents})
    parts = {
        "demand": demand,
        "metrics": spec.metrics.model_copy(update={"sources": sources}),
        "kubelet": spec.kubelet.model_copy(update={"startups": startups}),
        "workloads": spec.workloads.model_copy(update={"tasks": tasks}),
        "recording": recording,
        "instance_types": (),
        "node_pools": (),
        "supply": SupplySpec.model_validate({"none": {}}),
    }
    return spec.model_copy(update=parts)


def _timeline_of(timeline: Timeline, reach: Collection[str]) -> Timeline:
    pods = {template: pod for template, pod in timeline.pods.items() if pod[0] in reach}

    def is_kept(change: Change) -> bool:
        if isinstance(change, RunPod):
            return change.template in pods
        return isinstance(change, Scale | Rollout) and change.workload in reach

    return replace(
        timeline,
        changes=tuple(filter(is_kept, timeline.changes)),
        pods=pods,
        edits=tuple(edit for edit in timeline.edits if workload_of(edit[1]) in reach),
    )
