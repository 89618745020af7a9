"""What a simulation says about its devices before it runs."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from stowplan_autoscaling.cosim.loading.demand.loads import job_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.devices import DEVICE_KINDS, MODEL, DeviceModels, GivenDevices
from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.pools import Pool
from stowplan_scheduler.objects import DEFAULT_NAMESPACE, Pod, PodResourceClaim


def given_devices(objects: Iterable[Manifest]) -> GivenDevices:
    """The device objects among the manifests. Raises InputError."""
    return GivenDevices(typed_object(each) for each in objects if each.kind in DEVICE_KINDS)


def claims_in(template: Mapping[str, Any]) -> list[PodResourceClaim]:
    """spec.resourceClaims of a pod or a pod template."""
    entries = at(template, "spec").get("resourceClaims")
    return list(pod_of({}, {"resourceClaims": entries}).spec.resource_claims) if entries else []


def device_warnings(objects: Sequence[Manifest], spec: SimulationSpec, pools: Sequence[Pool]) -> Iterator[str]:
    """Pods that can get no devices, and what the run and its node autoscaler leave out. Nothing without such pods."""
    given = given_devices(objects)
    problems = dict(_users(given, objects, spec))
    for problem in dict.fromkeys(filter(None, problems.values())):
        names = [name for name in problems if problems[name] == problem]
        yield f"new pods of {_some(names)} get no devices: {problem}"
    users = [name for name, problem in problems.items() if not problem]
    if not users:
        return
    yield from given.simplifications()
    quotas = (at(each.value, "spec", "hard") for each in objects if each.kind == "ResourceQuota")
    if any("resource.k8s.io" in name for hard in quotas for name in hard):
        yield "ResourceQuotas on devices and resource claims are not enforced"
    if not pools:
        return
    models = DeviceModels(given, (typed_object(each) for each in objects if each.kind == "Node"))
    known = sorted({kind.name for pool in pools for kind in pool.types} & models.by_type.keys())
    yield (
        f"{f'only new nodes of the instance types {_some(known)} have' if known else 'no new node has'} devices: "
        f"for another type, add a ResourceSlice with the annotation {MODEL}"
    )
    if spec.supply.karpenter is not None:
        yield (
            f"Karpenter ignores devices, as it does by default: it launches no node for the pods of {_some(users)}, "
            "and consolidates no node that runs one"
        )
    elif any(not each.spec.node_name and MODEL not in each.metadata.annotations for each in given.slices):
        yield (
            "the Cluster Autoscaler counts devices that several nodes can reach as if each node had them to itself: "
            "it may add nodes for pods that get no device, or move such pods"
        )


def _users(given: GivenDevices, objects: Sequence[Manifest], spec: SimulationSpec) -> Iterator[tuple[str, str]]:
    """The workloads whose pods need devices, each with why they can get none, or ""."""
    templates = [
        (each, each.template) for each in objects if at(each.value, "spec").get("replicas", 1) or not each.dumped
    ]
    found = [(each, pod) for each, pod in templates if pod and (given.served or at(pod, "spec").get("resourceClaims"))]
    owners = Owners(objects if found else ())
    named = [(owners.top(each), each.namespace, pod) for each, pod in found]
    for demand in spec.demand:
        if demand.jobs is not None:
            job = job_of(demand)
            namespace = at(job, "metadata").get("namespace") or DEFAULT_NAMESPACE
            named.append((f"the Jobs of {shown(demand.name)}", namespace, at(job, "spec", "template")))
    for name, namespace, template in named:
        served = _served(given, pod_of({}, at(template, "spec"))) if given.served else []
        if (entries := claims_in(template)) or served:
            problems = (given.problem_of(namespace, entries), *map(given.problem_of_class, served))
            yield name, next(filter(None, problems), "")


def _served(given: GivenDevices, pod: Pod) -> list[str]:
    """The classes that serve extended resources of the pod."""
    containers = (*pod.spec.init_containers, *pod.spec.containers)
    asked = (amounts or {} for each in containers for amounts in (each.resources.requests, each.resources.limits))
    return [given.served[name].metadata.name for amounts in asked for name in amounts if name in given.served]


def _some(names: Sequence[str]) -> str:
    return ", ".join(names[:3]) + (f" and {len(names) - 3:,} more" if len(names) > 3 else "")
