"""The allocation result of a claim, as it is written to its status.

Follows Allocate and createNodeSelector of structured/internal/incubating/allocator_incubating.go of
staging/src/k8s.io/dynamic-resource-allocation of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import blake2b

from msgspec.structs import replace

from stowplan_scheduler.objects import NodeSelector, NodeSelectorRequirement, NodeSelectorTerm
from stowplan_scheduler.objects.devices import (
    AllocatedDevice,
    AllocatedDevices,
    AllocationResult,
    DeviceConfiguration,
    ResourceClaim,
)
from stowplan_scheduler.quantity import quantity_text
from stowplan_scheduler.selectors import IN, METADATA_NAME

from .allocator import Pick


def allocation_of(claim: ResourceClaim, picks: Sequence[Pick], node_name: str) -> AllocationResult:
    """The chosen devices with the configuration of their classes and of the claim, and where they can be used."""
    results = tuple(_result(claim, pick) for pick in picks)
    devices = AllocatedDevices(results=results, config=_config(claim, picks))
    return AllocationResult(devices=devices, node_selector=_node_selector(picks, node_name))


def _result(claim: ResourceClaim, pick: Pick) -> AllocatedDevice:
    request, device = pick.option.request, pick.offer.device
    driver, pool, name = pick.offer.id
    return AllocatedDevice(
        request=pick.option.name,
        driver=driver,
        pool=pool,
        device=name,
        admin_access=request.admin_access,
        tolerations=request.tolerations,
        binding_conditions=device.binding_conditions,
        binding_failure_conditions=device.binding_failure_conditions,
        share_id=None if pick.share is None else _share_id(claim, pick),
        consumed_capacity={name: quantity_text(amount) for name, amount in (pick.share or {}).items()},
    )


def _share_id(claim: ResourceClaim, pick: Pick) -> str:
    """A UUID that follows from the claim and its request: the core has no randomness of its own."""
    text = f"{claim.key} {claim.metadata.uid} {pick.option.name} {pick.offer}"
    digits = blake2b(text.encode(), digest_size=16).hexdigest()
    return f"{digits[:8]}-{digits[8:12]}-4{digits[13:16]}-8{digits[17:20]}-{digits[20:]}"


def _config(claim: ResourceClaim, picks: Sequence[Pick]) -> tuple[DeviceConfiguration, ...]:
    """That of the classes, then the claim's own. One that applies to every request names none."""
    chosen = {pick.option.name: pick.option.device_class for pick in picks}
    found = []
    for device_class in {each.metadata.name: each for each in chosen.values()}.values():
        names = tuple(name for name, each in chosen.items() if each is device_class)
        found += [replace(config, source="FromClass", requests=names) for config in device_class.spec.config]
    found += [replace(config, source="FromClaim") for config in claim.spec.devices.config]
    result = []
    for config in found:
        applies = [name in config.requests or name.partition("/")[0] in config.requests for name in chosen]
        if not config.requests or any(applies):
            result.append(replace(config, requests=()) if all(applies) else config)
    return tuple(result)


def _node_selector(picks: Sequence[Pick], node_name: str) -> NodeSelector | None:
    fields: list[NodeSelectorRequirement] = []
    labels: list[NodeSelectorRequirement] = []
    for offer in (pick.offer for pick in picks):
        source = offer.device if offer.spec.per_device_node_selection else offer.spec
        terms = () if source.node_selector is None else source.node_selector.node_selector_terms
        # An API server allows one term only.
        if source.node_name or offer.device.binds_to_node or len(terms) > 1:
            fields, labels = [NodeSelectorRequirement(key=METADATA_NAME, operator=IN, values=(node_name,))], []
            break
        for term in terms:
            fields += [each for each in term.match_fields if each not in fields]
            labels += [each for each in term.match_expressions if each not in labels]
    term = NodeSelectorTerm(match_expressions=tuple(labels), match_fields=tuple(fields))
    return NodeSelector(node_selector_terms=(term,)) if fields or labels else None
