"""The claim that stands for the extended resources of a pod, on a node where devices serve them.

Follows pkg/scheduler/framework/plugins/dynamicresources/extendeddynamicresources.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from hashlib import blake2b
from typing import Final

from msgspec.structs import replace

from stowplan_scheduler.effects import RequestMapping
from stowplan_scheduler.extended_resources import ServedResources
from stowplan_scheduler.objects import Container, Node, ObjectMeta, OwnerReference, Pod
from stowplan_scheduler.objects.devices import (
    EXTENDED_RESOURCE_CLAIM,
    DeviceClaim,
    DeviceRequest,
    ExactDeviceRequest,
    ResourceClaim,
    ResourceClaimSpec,
)
from stowplan_scheduler.quantity import parse_quantity, value

UNNAMED: Final = "<extended-resources>"
"""The name of such a claim until a node is chosen."""


def lacking_on(node: Node, resources: Iterable[str], served: ServedResources) -> dict[str, str]:
    """Of some served resources those that no device plugin of the node provides, each with its device class."""
    has = node.status.allocatable
    return {name: served.class_of(name).metadata.name for name in resources if not parse_quantity(has.get(name, 0))}


def claim_for(pod: Pod, classes: Mapping[str, str]) -> tuple[ResourceClaim, tuple[RequestMapping, ...]]:
    """The claim for the resources in `classes` (resource: device class), and which container uses which request."""
    requests: list[DeviceRequest] = []
    mappings: list[RequestMapping] = []
    for resource, device_class in sorted(classes.items()):
        counts, used = _requests(pod, resource)
        requests += [
            DeviceRequest(name=name, exactly=ExactDeviceRequest(device_class_name=device_class, count=count))
            for name, count in counts.items()
        ]
        mappings += [RequestMapping(container, resource, name) for container, name in used]
    meta = pod.metadata
    owner = OwnerReference(api_version="v1", kind="Pod", name=meta.name, uid=meta.uid, controller=True)
    metadata = ObjectMeta(
        name=UNNAMED, namespace=meta.namespace, owner_references=(owner,), annotations={EXTENDED_RESOURCE_CLAIM: "true"}
    )
    devices = DeviceClaim(requests=tuple(sorted(requests, key=lambda request: request.name)))
    return ResourceClaim(metadata=metadata, spec=ResourceClaimSpec(devices=devices)), tuple(mappings)


def named(claim: ResourceClaim, pod: Pod, serial: int) -> ResourceClaim:
    """The claim under a name of its own. Unlike one that the API server generates, it makes a retry harmless."""
    suffix = blake2b(f"{pod.key} {pod.metadata.uid} {serial}".encode(), digest_size=4).hexdigest()
    name = f"{pod.metadata.name[:35].rstrip('.-')}-extended-resources-{suffix}"
    return replace(claim, metadata=replace(claim.metadata, name=name))


def _requests(pod: Pod, resource: str) -> tuple[dict[str, int], list[tuple[str, str]]]:
    """Device counts by request name, and (container, request name) pairs.

    Init containers that end reuse the devices of the containers that start later, and share one request for the rest.
    """
    lasting: list[tuple[int, Container, str, int]] = []
    ending: list[tuple[int, Container, str, int]] = []
    for number, container in enumerate((*pod.spec.init_containers, *pod.spec.containers)):
        asked = container.resources.requests or {}
        if count := value(parse_quantity(asked.get(resource, 0))):
            ends = number < len(pod.spec.init_containers) and container.restart_policy != "Always"
            name = f"container-{number}-request-{sorted(asked).index(resource)}"
            (ending if ends else lasting).append((number, container, name, count))
    counts = {name: count for _, _, name, count in lasting}
    used = [(container.name, name) for _, container, name, _ in lasting]
    lacking: dict[str, tuple[str, int]] = {}
    for number, container, name, count in ending:
        left = count
        for later, _, reused, amount in lasting:
            if later > number and left > 0:
                used.append((container.name, reused))
                left -= amount
        if left > 0:
            lacking[container.name] = name, left
    if lacking:
        name, counts[name] = max(lacking.values(), key=lambda request: request[1])
        used += [(container, name) for container in lacking]
    return counts, used
