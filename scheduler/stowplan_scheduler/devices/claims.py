"""The claims of a pod, whether their devices are ready, and what a scheduler's writes make of a claim.

Follows staging/src/k8s.io/dynamic-resource-allocation/resourceclaim and bindClaim of
pkg/scheduler/framework/plugins/dynamicresources/dynamicresources.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from stowplan_scheduler.effects import ClaimWrite, ReleaseClaim
from stowplan_scheduler.objects import Pod, controller_of
from stowplan_scheduler.objects.devices import (
    CLAIM_FINALIZER,
    MAX_CLAIM_CONSUMERS,
    AllocationResult,
    ClaimConsumer,
    ResourceClaim,
    ResourceClaimStatus,
)


class ClaimError(Exception):
    """A claim cannot be used; the text is upstream's."""


def claim_names(pod: Pod) -> list[str]:
    """The names of the pod's claims, as far as they are known."""
    named = [entry.resource_claim_name for entry in pod.spec.resource_claims]
    named += [entry.resource_claim_name for entry in pod.status.resource_claim_statuses]
    return list(dict.fromkeys(name for name in named if name))


def claims_of(pod: Pod, stored: Mapping[str, ResourceClaim]) -> list[ResourceClaim]:
    """The pod's claims, each once. Raises ClaimError if one is missing, being deleted, or made for another pod."""
    found = {}
    for entry in pod.spec.resource_claims:
        name = entry.resource_claim_name
        if name is None:
            if entry.resource_claim_template_name is None:
                raise ClaimError(
                    f'pod "{pod.key}", spec.resourceClaim "{entry.name}": none of the supported fields are set'
                )
            status = next((each for each in pod.status.resource_claim_statuses if each.name == entry.name), None)
            if status is None:
                raise ClaimError(f'pod "{pod.key}": ResourceClaim not created yet')
            name = status.resource_claim_name
            if name is None:
                continue
        key = f"{pod.metadata.namespace}/{name}"
        claim = stored.get(key)
        if claim is None:
            raise ClaimError(f'could not find ResourceClaim "{key}"')
        if claim.metadata.deletion_timestamp is not None:
            raise ClaimError(f'resourceclaim "{name}" is being deleted')
        if entry.resource_claim_name is None and not is_owned_by(claim, pod):
            raise ClaimError(f"ResourceClaim {key} was not created for Pod {pod.key} (Pod is not owner)")
        found[key] = claim
    return list(found.values())


def is_owned_by(claim: ResourceClaim, pod: Pod) -> bool:
    """Whether the claim was made for the pod."""
    owner = controller_of(claim.metadata)
    return owner is not None and owner.uid == pod.metadata.uid


def is_ready(claim: ResourceClaim) -> bool:
    """Whether the binding conditions of all allocated devices are met. Raises ClaimError if a driver gave up."""
    allocation = claim.status.allocation
    for result in () if allocation is None else allocation.devices.results:
        if not result.binding_conditions:
            continue
        device = (result.driver, result.pool, result.device)
        status = next((each for each in claim.status.devices if (each.driver, each.pool, each.device) == device), None)
        true = {each.type: each for each in (status.conditions if status else ()) if each.status == "True"}
        for failed in (true[name] for name in result.binding_failure_conditions if name in true):
            why = f'reason={failed.reason}, message="{failed.message}"'
            raise ClaimError(f"device binding failed: claim={claim.metadata.name}, {why}")
        if not all(name in true for name in result.binding_conditions):
            return False
    return allocation is not None


def reserved(current: ResourceClaim | None, write: ClaimWrite, pod: Pod) -> ResourceClaim:
    """The claim as it is now, after a PreBind write; the same object if that was done already. Raises ClaimError."""
    key = write.claim.key
    if (
        current is None
        or current.metadata.deletion_timestamp
        or write.claim.metadata.uid not in {"", current.metadata.uid}
    ):
        raise ClaimError(f"claim {key} got deleted in the meantime")
    meta, status = current.metadata, current.status
    wanted = write.allocation or write.claim.status.allocation
    if status.allocation is None and write.allocation is None:
        raise ClaimError(f"claim {key} got deallocated elsewhere in the meantime")
    if status.allocation is not None and wanted is not None and _devices(status.allocation) != _devices(wanted):
        raise ClaimError(f"claim {key} got allocated elsewhere in the meantime")
    if current.is_reserved_for(pod.metadata.uid):
        return current
    if len(status.reserved_for) >= MAX_CLAIM_CONSUMERS:
        raise ClaimError(f"add reservation to claim {key}: must have at most {MAX_CLAIM_CONSUMERS} consumers")
    if status.allocation is None and CLAIM_FINALIZER not in meta.finalizers:
        meta = replace(meta, finalizers=(*meta.finalizers, CLAIM_FINALIZER))
    consumer = ClaimConsumer(resource="pods", name=pod.metadata.name, uid=pod.metadata.uid)
    status = replace(status, allocation=status.allocation or wanted, reserved_for=(*status.reserved_for, consumer))
    return replace(current, metadata=meta, status=status)


def _devices(allocation: AllocationResult) -> list[tuple[str, str, str]]:
    return [(result.driver, result.pool, result.device) for result in allocation.devices.results]


def released(current: ResourceClaim, effect: ReleaseClaim) -> ResourceClaim:
    """The claim after a release that does not delete it. A claim that another pod uses stays allocated."""
    others = tuple(consumer for consumer in current.status.reserved_for if consumer.uid != effect.pod_uid)
    if others or effect.keep_allocation:
        return replace(current, status=replace(current.status, reserved_for=others))
    return replace(current, status=ResourceClaimStatus())
