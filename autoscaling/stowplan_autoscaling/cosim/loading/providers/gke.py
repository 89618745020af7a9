"""This module models GKE's optimize-utilization scheduler, ComputeClasses and Autopilot."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries, put, with_template
from stowplan_autoscaling.cosim.loading.schedulers.assigning import scheduler_name
from stowplan_autoscaling.inputs.ecosystem.clouds import service_of
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import GKE
from stowplan_autoscaling.inputs.ecosystem.clouds.records import Label
from stowplan_autoscaling.inputs.managed_schedulers.provider import packs
from stowplan_autoscaling.inputs.prices import generic
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.node_pools import NodePool
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.pools import ON_DEMAND, SPOT
from stowplan_scheduler.config import KubeSchedulerConfiguration, load_configuration
from stowplan_scheduler.config.plugin_args import NodeResourcesFitArgs
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.names import ZONE_LABEL

PACKING_SCHEDULER: Final = "gke.io/optimize-utilization-scheduler"
PACKING_WARNING: Final = (
    f"{PACKING_SCHEDULER} is simulated as the default scheduler with MostAllocated scoring. GKE also scales down "
    "sooner with that profile, by unpublished settings"
)
PACKING_ADVICE: Final = (
    ": set scaleDownUtilizationThreshold and scaleDownUnneededTime "
    "in spec.supply.clusterAutoscaler to match what you see"
)
PACKING: Final = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [
        {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}]}
    ],
}
_CLASS: Final = "cloud.google.com/compute-class"
_SIZES: Final = (2, 4, 8, 16, 32, 64)


def uses_packing(objects: Sequence[Manifest]) -> bool:
    """Return whether any pod has the scheduler name that GKE gives to all pods under optimize-utilization."""
    return any(scheduler_name(each.template) == PACKING_SCHEDULER for each in objects)


def with_default_scheduler(objects: Sequence[Manifest]) -> list[Manifest]:
    """Return the objects with GKE's scheduler name taken out, so that running pods and new ones share a profile."""
    return [
        with_template(each, put(each.template, ("spec", "schedulerName"), DEFAULT_SCHEDULER_NAME))
        if scheduler_name(each.template) == PACKING_SCHEDULER
        else each
        for each in objects
    ]


def with_packing(config: KubeSchedulerConfiguration) -> KubeSchedulerConfiguration:
    """Return the configuration with a default profile that packs. One that the user has configured stays."""
    stock, packing = (load_configuration(each).profiles[0] for each in (None, PACKING))
    return config.model_copy(update={"profiles": tuple(packing if each == stock else each for each in config.profiles)})


def switches_profile(today: Sequence[Manifest], config: KubeSchedulerConfiguration) -> bool:
    """Return whether GKE needs its other autoscaling profile to schedule like this. That one has other timers."""
    if all(service_of(labels_of_node(node)).name != GKE.name for node in today if node.kind == "Node"):
        return False
    names = DEFAULT_SCHEDULER_NAME, PACKING_SCHEDULER
    settings = (entry.args for each in config.profiles if each.scheduler_name in names for entry in each.plugin_config)
    strategies = (args.scoring_strategy for args in settings if isinstance(args, NodeResourcesFitArgs))
    return any(map(packs, filter(None, strategies))) != uses_packing(today)


def _class_of(manifest: Manifest) -> str:
    return str(at(manifest.pod_spec, "nodeSelector").get(_CLASS, ""))


def tolerating_its_class(manifest: Manifest) -> Manifest:
    """Return the workload with the toleration that GKE adds to pods which select a ComputeClass."""
    name = _class_of(manifest)
    return _tolerating(manifest, _CLASS, name) if name else manifest


def tolerating_what_it_selects(manifest: Manifest, label: Label) -> Manifest:
    """Return the workload with the toleration that GKE adds to pods which select a label, such as that of Arm."""
    (key, value), spec = label, manifest.pod_spec
    required = at(spec, "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution")
    selected = [at(spec, "nodeSelector").get(key)]
    for term in entries(required, "nodeSelectorTerms"):
        for rule in entries(term, "matchExpressions"):
            if rule.get("key") == key and rule.get("operator") == "In":
                selected += rule.get("values") or ()
    return _tolerating(manifest, key, value) if value in selected else manifest


def _tolerating(manifest: Manifest, key: str, value: str) -> Manifest:
    template = manifest.template
    tolerations = entries(at(template, "spec"), "tolerations")
    if any(each.get("key") == key for each in tolerations):
        return manifest
    added = {"key": key, "operator": "Equal", "value": value, "effect": "NoSchedule"}
    return with_template(manifest, put(template, ("spec", "tolerations"), [*tolerations, added]))


def with_class_pools(
    spec: SimulationSpec, objects: Sequence[Manifest], classes: Sequence[Manifest]
) -> tuple[SimulationSpec, list[Gap]]:
    """Return the spec with the node pools that GKE would create for the ComputeClasses in use, and the gaps."""
    users: dict[str, list[str]] = {}
    for each in objects:
        if _class_of(each) and not each.owner:
            users.setdefault(_class_of(each), []).append(each.described)
    zones = sorted({labels_of_node(each).get(ZONE_LABEL, "") for each in objects} - {""})[:16] if users else []
    specs = {each.name: at(each.value, "spec") for each in classes if spec.supply.cluster_autoscaler is not None}
    pools, gaps = list(spec.node_pools), []
    for name, workloads in sorted(users.items()):
        made = list(_pools(name, specs.get(name, {}), zones))
        pools += made
        how = "only its first priority is used" if made else "no node pool is created for it"
        gap = new_gap(
            "compute-class",
            f"ComputeClass {name} of {some_of(workloads)} is not fully simulated: {how}",
            workloads=workloads,
        )
        gaps.append(gap)
    return spec.model_copy(update={"node_pools": tuple(pools)}), gaps


def _pools(name: str, spec: Mapping[str, Any], zones: Sequence[str]) -> Iterator[NodePool]:
    """Yield one pool for each machine type of the first priority, as far as the name of the type gives its shape."""
    rule = next(iter(entries(spec, "priorities")), {})
    if at(spec, "nodePoolAutoCreation").get("enabled") is not True or "gpu" in rule:
        return
    family = [f"{rule.get('machineFamily')}-standard-{cpus}" for cpus in _SIZES]
    cores, memory = (each if isinstance(each, int) else 0 for each in map(rule.get, ("minCores", "minMemoryGb")))
    for shape in filter(None, map(generic.inferred, [str(rule["machineType"])] if "machineType" in rule else family)):
        if shape.cpus >= cores and shape.memory >= memory * 1024:
            yield NodePool.model_validate(
                {
                    "name": f"{name[:30].strip('-.')}-{shape.name}".lower().replace("_", "-"),
                    "instanceTypes": [shape.name],
                    "capacityTypes": [SPOT if rule.get("spot") is True else ON_DEMAND],
                    "zones": list(zones),
                    "labels": {_CLASS: name},
                    "taints": [{"key": _CLASS, "value": name, "effect": "NoSchedule"}],
                }
            )


def autopilot_gap(objects: Sequence[Manifest]) -> Iterator[Gap]:
    """Yield a gap for an Autopilot cluster, whose nodes are all named gk3-."""
    if any(each.kind == "Node" and each.dumped and each.name.startswith("gk3-") for each in objects):
        yield new_gap(
            "autopilot",
            "GKE Autopilot bills for the requests of pods and creates node pools itself, but this run prices "
            "the nodes and scales only the pools that exist",
        )
