"""This module creates the objects that a run begins with, in the types of the virtual cluster."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import whole_seconds
from stowplan_autoscaling.cluster.admission.amounts import ZERO, masked, parse_amounts, texts
from stowplan_autoscaling.cluster.admission.pod_usage import PodUsages, tracked_for_pods
from stowplan_autoscaling.cluster.controllers.resource_quota import NamespaceUsage
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cluster.objects.conditions import condition_of
from stowplan_autoscaling.cluster.objects.quota import ResourceQuotaStatus
from stowplan_autoscaling.cluster.pods import RUNNING, ClusterPod
from stowplan_autoscaling.cosim.loading.dumps.resuming import ages_of
from stowplan_autoscaling.cosim.loading.typed import OWN_READERS, typed_object
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of, scaled_object_of
from stowplan_autoscaling.inputs.storage.objects import STORAGE_KINDS
from stowplan_scheduler.objects import Namespace, ObjectMeta, controller_of
from stowplan_scheduler.resources import CPU
from stowplan_scheduler.timestamps import format_time, parse_time

from .autoscalers.pod_autoscalers import KIND as HPA
from .autoscalers.pod_autoscalers import stored_hpa
from .grown_load import scale_for_grown_load
from .installing import scale_into_bounds
from .restarts import restarted_pods

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.demand.keda.objects import ScaledObject
    from stowplan_autoscaling.supply.provider import Provider

    from .world import World

_FIRST: Final = ("Namespace", "PriorityClass", "Node", "DeviceClass", "ResourceSlice", "LimitRange", "ResourceQuota")
"""These kinds come first because others refer to them. The rest follow in input order, and bare pods come last."""
_TIMES: Final = ("created", "scheduled", "started", "ready_since")


def create_objects(world: World, *, after_settling: bool = False) -> None:
    """Create the objects and their namespaces, except KEDA's objects. Some are only created `after_settling`.

    An object that the API server rejects causes an event, as it would cause a message from `kubectl apply`.
    """
    for namespace in _namespaces(world.simulation.objects):
        if world.server.find("Namespace", namespace) is None:
            world.server.create("Namespace", Namespace(metadata=ObjectMeta(name=namespace)))
    restarted = set() if after_settling else restarted_pods(world)
    chosen = [
        manifest
        for manifest in sorted(world.simulation.objects, key=_order)
        if manifest.kind not in {*STORAGE_KINDS, "ScaledObject", "ScaledJob"}
        and _waits_for_window(manifest, world) == after_settling
        if not world.simulation.is_machine(manifest) and manifest.described not in restarted
    ]
    objects = _in_the_past([_object(manifest) for manifest in chosen], world.kernel.now)
    for manifest, obj in zip(chosen, objects, strict=True):
        try:
            world.server.create(manifest.kind, obj)
        except ApiError as failure:
            world.event("FailedCreate", manifest.described, str(failure), kind="Warning")
    if world.spec.has_manifests_alone and not after_settling:
        scale_into_bounds(world)
    if world.spec.recording is not None and not after_settling:
        scale_for_grown_load(world)


def _waits_for_window(manifest: Manifest, world: World) -> bool:
    """Return whether an object is created once the cluster has settled. A new Job could otherwise end unseen."""
    is_new_job = manifest.kind == "Job" and not manifest.dumped and world.spec.recording is not None
    return bool(world.spec.settle) and (manifest.kind == HPA or is_new_job)


def enforce_quotas(world: World, usages: PodUsages) -> None:
    """Give the dumped quotas their status. Without one, they would admit every pod until their controller has run."""
    quotas = [
        world.server.find("ResourceQuota", found.key)
        for found in world.simulation.of("ResourceQuota")
        if found.dumped or found.is_from_base
    ]
    namespaces = {quota.metadata.namespace: NamespaceUsage() for quota in quotas if quota is not None}
    for key, pod in world.server.all("Pod").items():
        if pod.metadata.namespace in namespaces:
            namespaces[pod.metadata.namespace].set(key, pod, usages)
    for quota in filter(None, quotas):
        tracked = tracked_for_pods(quota.spec.hard or {})
        used = dict.fromkeys(tracked, ZERO) | namespaces[quota.metadata.namespace].pods(quota, world.kernel.now)
        hard = masked(parse_amounts(quota.spec.hard), tracked)
        status = ResourceQuotaStatus(hard=texts(hard), used=texts(masked(used, tracked)))
        world.server.update_status("ResourceQuota", replace(quota, status=status))


def add_initial_nodes(simulation: LoadedSimulation, provider: Provider) -> None:
    """Add each pool's initial nodes: the given ones, then the rest of the cheapest type, spread over the zones."""
    nodes = {manifest.name: manifest for manifest in simulation.of("Node")}
    ages = ages_of(nodes.values())
    for pool in simulation.pools:
        for name, (machine, offer) in pool.given.items():
            provider.add_initial(pool, machine, offer, typed_object(nodes[name]), age=ages.get(name, 0))
        machine, cheapest = pool.cheapest()
        offers = [offer for offer in machine.offers if offer.capacity_type == cheapest.capacity_type]
        for number in range(len(pool.given), pool.spec.first_count):
            provider.add_initial(pool, machine, offers[number % len(offers)])


def scaled_objects(world: World) -> list[ScaledObject]:
    """Return the KEDA ScaledObjects of the simulation."""
    return [scaled_object_of(manifest) for manifest in world.simulation.of("ScaledObject")]


def needs_resource_metrics(simulation: LoadedSimulation) -> bool:
    """Return whether an autoscaler may ask metrics-server. Cron triggers never do."""
    triggers = [
        trigger for scaler in simulation.of("ScaledObject") for trigger in scaled_object_of(scaler).spec.triggers
    ]
    return bool(simulation.of(HPA)) or any(trigger.type != "cron" for trigger in triggers)


def scaled_resources(world: World) -> list[str]:
    """Return cpu and every other resource that a Resource metric of the simulation's HPAs uses."""
    metrics = [metric for manifest in world.simulation.of(HPA) for metric in autoscaler_of(manifest).spec.metrics]
    return list(dict.fromkeys([CPU, *(metric.resource.name for metric in metrics if metric.resource is not None)]))


def _order(manifest: Manifest) -> tuple[int, int]:
    """Sort dumped objects, which were admitted long ago, before the LimitRanges and quotas that might reject them."""
    rank, limits = _rank(manifest.kind), _FIRST.index("LimitRange")
    if rank < limits and not manifest.is_from_base:
        return 0, rank
    return 1 if manifest.dumped and manifest.kind not in {"LimitRange", "ResourceQuota", HPA} else 2, rank


def _rank(kind: str) -> int:
    if kind in _FIRST:
        return _FIRST.index(kind)
    return len(_FIRST) + (kind == "Pod") + 2 * (kind in OWN_READERS)


def _namespaces(objects: tuple[Manifest, ...]) -> list[str]:
    """Return the namespaces that objects use but no manifest defines."""
    given = {manifest.name for manifest in objects if manifest.kind == "Namespace"}
    used = dict.fromkeys(["default", *(manifest.namespace for manifest in objects if manifest.namespace)])
    return [name for name in used if name not in given]


def _object(manifest: Manifest) -> Any:
    if manifest.kind == HPA:
        return stored_hpa(autoscaler_of(manifest))
    obj = typed_object(manifest)
    return adopted(obj, manifest.value) if isinstance(obj, ClusterPod) else obj


def adopted(pod: ClusterPod, manifest: dict[str, Any]) -> ClusterPod:
    """Return the pod with the owner, timestamps and readiness from its manifest's metadata and status."""
    owner = controller_of(pod.metadata)
    pod = replace(pod, owner_uid="" if owner is None else owner.uid)
    if not pod.spec.node_name:
        return pod
    ready = condition_of(pod.status.conditions, "Ready")
    raw: dict[str, Any] = next(
        (each for each in (manifest.get("status") or {}).get("conditions") or () if each.get("type") == "Ready"), {}
    )
    created = _time(manifest["metadata"].get("creationTimestamp"))
    started = _time(pod.status.start_time)
    if started is None and pod.status.phase == RUNNING:
        # A dump may be trimmed, and an HPA ignores the CPU of a pod that has not started.
        started = created
    return replace(
        pod,
        created=created or 0,
        scheduled=created if started is None else started,
        started=started,
        ready="" if ready is None or pod.status.phase != RUNNING else ready.status,
        ready_since=_time(raw.get("lastTransitionTime")) or 0,
    )


def _in_the_past(objects: list[Any], now: int) -> list[Any]:
    """Shift back the pods of a dump that is ahead of the virtual clock: no HPA counts a pod ready in the future."""
    pods = [each for each in objects if isinstance(each, ClusterPod)]
    ahead = max((getattr(pod, name) or 0 for pod in pods for name in _TIMES), default=0) - whole_seconds(now)
    return [_earlier(each, ahead) if ahead > 0 and isinstance(each, ClusterPod) else each for each in objects]


def _earlier(pod: ClusterPod, by: int) -> ClusterPod:
    pod = replace(pod, **{name: time - by for name in _TIMES if (time := getattr(pod, name))})
    if pod.started is None:
        return pod
    return replace(pod, status=replace(pod.status, start_time=format_time(pod.started)))


def _time(text: Any) -> int | None:
    return parse_time(text) if isinstance(text, str) and text else None
