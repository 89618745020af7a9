"""The claims of a pod from Reserve until it is bound: what to write, what to wait for, and what to undo.

Follows Reserve, Unreserve and PreBind of pkg/scheduler/framework/plugins/dynamicresources of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from stowplan_scheduler.devices.allocator import Pick
from stowplan_scheduler.devices.claims import ClaimError, is_ready
from stowplan_scheduler.devices.extended import named
from stowplan_scheduler.devices.index import Hold
from stowplan_scheduler.devices.results import allocation_of
from stowplan_scheduler.effects import ClaimWrite, Outcome, PreBind, ReleaseClaim
from stowplan_scheduler.framework.cycle_state import Release
from stowplan_scheduler.framework.interface import Preparation
from stowplan_scheduler.framework.status import SUCCESS, Code, Status, error
from stowplan_scheduler.objects import Node
from stowplan_scheduler.objects.devices import ResourceClaim, ResourceClaimStatus

from .demand import Demand


class Reservation(Preparation):
    """Making one takes the chosen devices: other pods see them allocated from then on."""

    activity = ""
    check_seconds = 5
    checks_at_once = True

    def __init__(self, demand: Demand, node: Node, picks: Sequence[Sequence[Pick]], timeout_seconds: int) -> None:
        """`picks`: what `demand.allocate` found on the node."""
        self.timeout_seconds = timeout_seconds
        self._stores, self._uid = demand.cluster.stores, demand.pod.metadata.uid
        index = self._stores.devices
        writes = [ClaimWrite(claim) for claim in demand.open]
        if extended := demand.extended_on(node):
            writes.append(ClaimWrite(named(extended[0], demand.pod, index.serial), mappings=extended[1]))
        self._holds: dict[str, Hold] = dict(demand.joined)
        self._writes = [ClaimWrite(claim) for claim in demand.allocated]
        for claim in demand.claims:
            if hold := demand.joined.get(claim.key):
                hold.users += 1
                self._writes.append(ClaimWrite(claim, hold.claim.status.allocation))
        for write, chosen in zip(writes, picks, strict=True):
            allocation = allocation_of(write.claim, chosen, node.metadata.name)
            self._writes.append(replace(write, allocation=allocation))
            allocated = replace(write.claim, status=ResourceClaimStatus(allocation=allocation))
            self._holds[write.claim.key] = index.hold(allocated, demand.gang)
        self._is_sent = self._is_written = False
        if self._awaited():
            note = f"waiting for binding conditions for device on node {node.metadata.name}"
            self.event = "BindingConditionsPending", note

    def effect(self, bare: PreBind) -> PreBind:
        self._is_sent = True
        return replace(bare, resource_claims=tuple(map(self._current, self._writes)))

    def _current(self, write: ClaimWrite) -> ClaimWrite:
        """Once another member has written a shared allocation, it must not be written again: it may have been freed."""
        hold = self._holds.get(write.claim.key)
        if hold is None or not hold.gang or write.mappings or self._stores.devices.is_held(hold):
            return write
        return ClaimWrite(hold.claim)

    def written(self, outcome: Outcome) -> None:
        self._is_written = True
        if outcome.version:
            for hold in self._holds.values():
                self._stores.devices.release(hold, outcome.version)

    def check(self, node: Node) -> Status:
        for key in self._awaited():
            claim = self._stores.of(ResourceClaim).get(key)
            if claim is None and key not in self._stores.devices.holds:
                return error(f'could not find ResourceClaim "{key}"')
            try:
                if claim is None or not is_ready(claim):
                    return Status(Code.WAIT, (f"device binding timeout: claim={key.partition('/')[2]}",))
            except ClaimError as failure:
                return error(str(failure))
        return SUCCESS

    def timed_out(self) -> None:
        self._stores.devices.timed_out.update(key for key in self._awaited() if key in self._stores.of(ResourceClaim))

    def _awaited(self) -> list[str]:
        """The claims whose devices have binding conditions."""
        return [
            write.claim.key
            for write in self._writes
            if (allocation := write.allocation or write.claim.status.allocation)
            and any(result.binding_conditions for result in allocation.devices.results)
        ]

    def undo(self) -> list[Release]:
        """What is left to do when the pod is not bound after all. As upstream, a written allocation stays."""
        if not self._is_sent:
            return [Release(None, hold) for hold in self._holds.values()]
        releases = []
        for write in self._writes:
            meta, is_new = write.claim.metadata, bool(write.mappings)
            effect = ReleaseClaim(
                id=0,
                namespace=meta.namespace,
                name=meta.name,
                pod_uid=self._uid,
                keep_allocation=not is_new,
                delete=is_new,
            )
            # A write that failed may have been carried out: its devices are not free until that is known.
            releases.append(Release(effect, None if self._is_written else self._holds.get(write.claim.key)))
        return releases
