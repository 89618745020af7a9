"""Give a workload the pods that Git has for it, so that its next rollout is rehearsed at that size."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.cluster.admission.amounts import add, parse_amounts, texts
from stowplan_autoscaling.cluster.objects.quota import UNSYNCED, Unsynced, UnsyncedWorkload
from stowplan_autoscaling.cosim.loading.owners import Owners, changed, entries, template_path
from stowplan_autoscaling.cosim.loading.typed import typed_object

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest


def unsynced_workloads(loaded: LoadedSimulation) -> dict[str, UnsyncedWorkload]:
    """Return the workloads for which a quota notes other pods than the snapshot has."""
    quotas = map(typed_object, loaded.of("ResourceQuota"))
    return {name: workload for quota in quotas for name, workload in quota.unsynced.workloads.items()}


def with_synced(loaded: LoadedSimulation, name: str, in_git: UnsyncedWorkload) -> LoadedSimulation:
    """Return a simulation in which a workload is recreated with Git's containers and strategy."""
    owners, objects = Owners(loaded.objects), []
    for manifest in loaded.objects:
        if manifest.described == name:
            objects.append(_resized(manifest, in_git))
        elif manifest.kind == "ResourceQuota":
            objects.append(_without_share(manifest, name))
        elif manifest.kind not in {"Pod", "ReplicaSet", "ControllerRevision"} or owners.top(manifest) != name:
            objects.append(manifest)
    return replace(loaded, objects=tuple(objects))


def _resized(workload: Manifest, in_git: UnsyncedWorkload) -> Manifest:
    for part, sizes in in_git.containers.items():
        present = {container.get("name"): container for container in entries(workload.pod_spec, part)}
        containers = [present.get(size.get("name"), {}) | size for size in sizes]
        workload = changed(workload, (*template_path(workload.value), "spec", part), containers)
    if in_git.strategy:
        workload = changed(workload, ("spec", "strategy"), in_git.strategy)
    return workload


def _without_share(quota: Manifest, name: str) -> Manifest:
    """Return a quota that no longer notes a workload's growth, since its pods now count themselves."""
    unsynced = typed_object(quota).unsynced
    if name not in unsynced.workloads:
        return quota
    used = parse_amounts(unsynced.used)
    add(used, parse_amounts(unsynced.workloads[name].added), -1)
    noted = msgspec.json.encode(Unsynced(used=texts(used))).decode()
    return changed(quota, ("metadata", "annotations", UNSYNCED), noted)
