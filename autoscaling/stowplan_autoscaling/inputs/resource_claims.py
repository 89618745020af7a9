"""The life of resource claims in a simulation: made from templates, allocated by the scheduler, freed with their pods.

Follows pkg/controller/resourceclaim of Kubernetes v1.37.2. Claims that belong to a pod are deleted with it, where
upstream leaves that to the garbage collector.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from hashlib import blake2b
from typing import Final

from msgspec.structs import replace

from stowplan_scheduler.devices import cel
from stowplan_scheduler.devices.allocator import AllocationError, Allocator, InvalidPoolsError, OutOfStepsError
from stowplan_scheduler.devices.claims import ClaimError, claim_names, claims_of, is_owned_by, released, reserved
from stowplan_scheduler.devices.extended import claim_for, lacking_on, named
from stowplan_scheduler.devices.results import allocation_of
from stowplan_scheduler.effects import DONE, ClaimWrite, Outcome, PreBind, ReleaseClaim, Result
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.objects import Node, ObjectMeta, OwnerReference, Pod, PodResourceClaimStatus
from stowplan_scheduler.objects.devices import AllocatedDeviceStatus, DeviceCondition, ResourceClaim, ResourceClaimSpec
from stowplan_scheduler.plugins.dynamic_resources.plugin import served_requests
from stowplan_scheduler.resources import fit_request

STEPS: Final = 100_000
"""The allocator's budget for one pod on one node."""


class ResourceClaims:
    """`stores` has the device objects as they are now. `on_change(old, new)` is told of every change of a claim."""

    def __init__(
        self,
        stores: Stores,
        template: Callable[[str], ResourceClaimSpec | None],
        on_change: Callable[[ResourceClaim | None, ResourceClaim | None], None],
    ) -> None:
        self._stores = stores
        self._template = template
        self._on_change = on_change
        self._claims: Mapping[str, ResourceClaim] = stores.of(ResourceClaim)

    def generate(self, pod: Pod) -> tuple[PodResourceClaimStatus, ...]:
        """Create the claims that the pod lacks of its templates; returns its status.resourceClaimStatuses."""
        meta = pod.metadata
        known = {each.name: each for each in pod.status.resource_claim_statuses}
        statuses = []
        for entry in pod.spec.resource_claims:
            status = known.get(entry.name)
            held = None if status is None else self._claims.get(f"{meta.namespace}/{status.resource_claim_name}")
            spec = self._template(f"{meta.namespace}/{entry.resource_claim_template_name}")
            if spec is not None and entry.resource_claim_name is None and not (held and is_owned_by(held, pod)):
                name = f"{meta.name}-{entry.name}-{blake2b(meta.uid.encode(), digest_size=3).hexdigest()}"
                owner = OwnerReference(api_version="v1", kind="Pod", name=meta.name, uid=meta.uid, controller=True)
                metadata = ObjectMeta(name=name, namespace=meta.namespace, owner_references=(owner,))
                self._put(ResourceClaim(metadata=metadata, spec=spec))
                status = PodResourceClaimStatus(name=entry.name, resource_claim_name=name)
            if status is not None:
                statuses.append(status)
        return tuple(statuses)

    def allocate_in_place(self, pod: Pod, node: Node) -> bool:
        """Give a pod that has its node the devices that the input does not name for it. False if there are none."""
        stores = self._stores
        served = served_requests(fit_request(pod), stores.served) if stores.served else ()
        lacking = lacking_on(node, served, stores.served)
        try:
            claims = claims_of(pod, self._claims)
            wanted = [ClaimWrite(claim) for claim in claims if claim.status.allocation is None]
            if lacking and pod.metadata.uid not in stores.devices.extended_claims:
                extended, mappings = claim_for(pod, lacking)
                wanted += [ClaimWrite(named(extended, pod, 0), mappings=mappings)] if mappings else []
            asked = [write.claim for write in wanted]
            picks = Allocator(stores.devices, stores.device_classes, node, asked, STEPS).run() if asked else []
        except (ClaimError, AllocationError, InvalidPoolsError, OutOfStepsError, cel.MissingLibraryError):
            return False
        if picks is None:
            return False
        writes = [ClaimWrite(claim) for claim in claims if claim.status.allocation is not None]
        for write, chosen in zip(wanted, picks, strict=True):
            writes.append(replace(write, allocation=allocation_of(write.claim, chosen, node.key)))
        return self.write(PreBind(id=0, pod=pod, node_name=node.key, plugin="", resource_claims=tuple(writes))).is_done

    def write(self, effect: PreBind) -> Outcome:
        """Allocate and reserve. Drivers report binding conditions as met at once."""
        for write in effect.resource_claims:
            try:
                claim = reserved(
                    self._claims.get(write.claim.key, write.claim if write.mappings else None), write, effect.pod
                )
            except ClaimError as refusal:
                return Outcome(Result.FAILED, str(refusal))
            ready = tuple(
                AllocatedDeviceStatus(
                    driver=each.driver,
                    pool=each.pool,
                    device=each.device,
                    conditions=tuple(DeviceCondition(type=name, status="True") for name in each.binding_conditions),
                )
                for each in (claim.status.allocation.devices.results if claim.status.allocation else ())
                if each.binding_conditions
            )
            self._put(replace(claim, status=replace(claim.status, devices=ready)))
        return DONE

    def release(self, effect: ReleaseClaim) -> Outcome:
        """What the scheduler gives up."""
        claim = self._claims.get(f"{effect.namespace}/{effect.name}")
        if claim is not None and effect.delete:
            self._on_change(claim, None)
        elif claim is not None:
            self._put(released(claim, effect))
        return DONE

    def leave(self, pod: Pod) -> None:
        """The pod has ended or is gone: its own claims go, shared ones are deallocated with their last user."""
        meta = pod.metadata
        extended = self._stores.devices.extended_claims.get(meta.uid)
        for name in (*claim_names(pod), *([extended.metadata.name] if extended else ())):
            claim = self._claims.get(f"{meta.namespace}/{name}")
            if claim is not None and ((is_own := is_owned_by(claim, pod)) or claim.is_reserved_for(meta.uid)):
                self.release(ReleaseClaim(id=0, namespace=meta.namespace, name=name, pod_uid=meta.uid, delete=is_own))

    def _put(self, claim: ResourceClaim) -> None:
        old = self._claims.get(claim.key)
        if old != claim:
            self._on_change(old, claim)
