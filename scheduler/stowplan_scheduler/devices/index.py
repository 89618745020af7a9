"""What is known of devices beyond the stores: slices by node, allocated devices, and allocations not written yet.

Follows dra_manager.go and allocateddevices.go of pkg/scheduler/framework/plugins/dynamicresources of Kubernetes
v1.37.2.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from typing import Final, Protocol, TypeVar

from stowplan_scheduler.cache.node_table import ChangeLog
from stowplan_scheduler.objects import Node, controller_of
from stowplan_scheduler.objects.devices import (
    EXTENDED_RESOURCE_CLAIM,
    AllocationResult,
    DeviceClass,
    DeviceTaintRule,
    ResourceClaim,
    ResourceClaimSpec,
    ResourceSlice,
)
from stowplan_scheduler.quantity import parse_quantity

from .node_values import NodeValues
from .pools import DeviceId, Offer, Pool, PoolId, gather, is_for, pool_of

K = TypeVar("K")

DEVICE_KINDS: Final = (ResourceClaim, ResourceSlice, DeviceClass, DeviceTaintRule)

_SHARED: Final = ""
"""In place of a node name, for slices that are not local to one node."""
_MOST_QUESTIONS: Final = 64
_MOST_NODES: Final = 20_000


@dataclass(slots=True, eq=False)
class Hold:
    """An allocation that Reserve chose and the watch has not shown yet. `claim` has it in its status."""

    claim: ResourceClaim
    until: int = 0
    """The resource version by which the watch must have shown it, if it exists; 0 while that is not known."""
    gang: str = ""
    """The PodGroup whose members may share it: none of them writes it before enough of them have a node."""
    users: int = 1
    """The pods that have not released it yet."""


class NewNodes(Protocol):
    """What a node autoscaler needs to know about nodes and claims that do not exist yet."""

    def pools(self, node: Node) -> list[Pool]:
        """The local pools that a node like this one would have."""

    def template(self, key: str) -> ResourceClaimSpec | None:
        """What the claims of a ResourceClaimTemplate ask for."""


class DeviceIndex:
    """Kept up to date by `Stores`."""

    def __init__(self) -> None:
        """Nothing is known yet."""
        self.unavailable = ""
        """Why no device can be allocated, if the caller cannot watch or write these kinds."""
        self.taken: dict[DeviceId, int] = {}
        """Devices that a claim has to itself, with the number of such claims."""
        self.shares: dict[DeviceId, int] = {}
        self.consumed: dict[tuple[DeviceId, str], int] = {}
        """Nano units of each capacity of the shared devices."""
        self.holds: dict[str, Hold] = {}
        """By the key of the claim."""
        self.extended_claims: dict[str, ResourceClaim] = {}
        """Claims made for extended resources, by the UID of their pod."""
        self.timed_out: set[str] = set()
        """Keys of the claims whose binding conditions were not met in time."""
        self.new_nodes: NewNodes | None = None
        self.serial = 0
        """Counts holds."""
        self._newest = 0
        self._by_node: dict[str, dict[str, ResourceSlice]] = {}
        self._by_pool: dict[PoolId, dict[str, ResourceSlice]] = {}
        self._rules: dict[str, DeviceTaintRule] = {}
        self._offers: dict[str, list[Offer]] = {}
        self._pools: dict[str, tuple[Node, list[Pool]]] = {}
        self._changes: ChangeLog[str] = ChangeLog(8192)
        self._questions: dict[Hashable, NodeValues] = {}

    # ---- reading -------------------------------------------------------------------------------

    def pools(self, node: Node) -> list[Pool]:
        """The pools that the node can reach. Raises QuantityError."""
        name = node.metadata.name
        known = self._pools.get(name)
        if known is None or known[0] is not node:
            if len(self._pools) > _MOST_NODES:
                self._pools.clear()
            known = self._pools[name] = (
                node,
                gather(self.slices(node), lambda p: self._by_pool[p].values(), self.offers),
            )
        return known[1]

    def slices(self, node: Node) -> Iterator[ResourceSlice]:
        """The slices that the node can reach, of whatever generation."""
        yield from self._by_node.get(node.metadata.name, {}).values()
        yield from (item for item in self._by_node.get(_SHARED, {}).values() if is_for(node, item.spec))

    def offers(self, item: ResourceSlice) -> list[Offer]:
        """The devices of a stored slice. Raises QuantityError."""
        found = self._offers.get(item.metadata.name)
        if found is None:
            rules = self._rules.values()
            found = self._offers[item.metadata.name] = [Offer(each, item.spec, rules) for each in item.spec.devices]
        return found

    def is_allocated(self, device: DeviceId) -> bool:
        """Whether a claim has the device, or a share of it."""
        return device in self.taken or device in self.shares

    def answers(self, question: Hashable) -> NodeValues:
        """Where to keep each node's answer to a question about its devices. The latest questions are remembered."""
        found = self._questions.pop(question, None) or NodeValues(self._changes)
        self._questions[question] = found
        if len(self._questions) > _MOST_QUESTIONS:
            del self._questions[next(iter(self._questions))]
        return found

    # ---- allocations that are not written yet ----------------------------------------------------

    def hold(self, allocated: ResourceClaim, gang: str = "") -> Hold:
        """Count the allocation of a claim until the watch shows it allocated or deleted, or until `release`."""
        self.serial += 1
        hold = self.holds[allocated.key] = Hold(allocated, gang=gang)
        self._count(allocated.status.allocation, 1)
        return hold

    def release(self, hold: Hold, version: int = 0) -> bool:
        """One user is done. The last ends the hold, once the watch has come to `version`; True if it ended now."""
        hold.users -= 1
        hold.until = max(hold.until, version)
        return self._end(hold)

    def is_held(self, hold: Hold) -> bool:
        """Whether a hold has not ended."""
        return self.holds.get(hold.claim.key) is hold

    def _end(self, hold: Hold) -> bool:
        if not self.is_held(hold) or hold.users > 0 or hold.until > self._newest:
            return False
        del self.holds[hold.claim.key]
        self._count(hold.claim.status.allocation, -1)
        return True

    # ---- following the stores --------------------------------------------------------------------

    def changed(self, old: object, new: object) -> None:
        """An object of `DEVICE_KINDS` was added (`old` is None), replaced or deleted (`new` is None)."""
        if isinstance(old, ResourceClaim | None) and isinstance(new, ResourceClaim | None):
            self._claim_changed(old, new)
        elif isinstance(old, ResourceSlice | None) and isinstance(new, ResourceSlice | None):
            self._slice_changed(old, new)
        else:
            if isinstance(old, DeviceTaintRule):
                del self._rules[old.metadata.name]
            if isinstance(new, DeviceTaintRule):
                self._rules[new.metadata.name] = new
            if isinstance(old or new, DeviceTaintRule):
                self._offers.clear()
                self._pools.clear()
            self._changes.clear()

    def _claim_changed(self, old: ResourceClaim | None, new: ResourceClaim | None) -> None:
        last = new or old
        assert last is not None
        before, after = (None if claim is None else claim.status.allocation for claim in (old, new))
        hold = self.holds.get(last.key)
        if hold is not None and (new is None or after or hold.claim.metadata.uid not in {"", new.metadata.uid}):
            del self.holds[last.key]
            before = hold.claim.status.allocation
        if before is None or after is None or before.devices != after.devices:
            self._count(before, -1)
            self._count(after, 1)
            self.timed_out.discard(last.key)
        if last.metadata.annotations.get(EXTENDED_RESOURCE_CLAIM) == "true" and (pod := controller_of(last.metadata)):
            if new is not None:
                self.extended_claims[pod.uid] = new
            elif self.extended_claims.get(pod.uid) is old:
                del self.extended_claims[pod.uid]
        if last.metadata.resource_version.isdecimal():
            self._newest = max(self._newest, int(last.metadata.resource_version))
            for hold in [hold for hold in self.holds.values() if 0 < hold.until <= self._newest]:
                self._end(hold)

    def _count(self, allocation: AllocationResult | None, sign: int) -> None:
        for result in () if allocation is None else allocation.devices.results:
            if result.admin_access:
                continue
            device = (result.driver, result.pool, result.device)
            if result.share_id is None:
                add_to(self.taken, device, sign)
            else:
                add_to(self.shares, device, sign)
                for name, amount in result.consumed_capacity.items():
                    add_to(self.consumed, (device, name), sign * parse_quantity(amount))
            self._touch(device[:2])

    def _slice_changed(self, old: ResourceSlice | None, new: ResourceSlice | None) -> None:
        if old is not None:
            name, node, pool = old.metadata.name, old.spec.node_name or _SHARED, pool_of(old)
            self._touch(pool, is_offer=True)
            self._offers.pop(name, None)
            del self._by_node[node][name], self._by_pool[pool][name]
            if not self._by_node[node]:
                del self._by_node[node]
            if not self._by_pool[pool]:
                del self._by_pool[pool]
        if new is not None:
            self._by_node.setdefault(new.spec.node_name or _SHARED, {})[new.metadata.name] = new
            self._by_pool.setdefault(pool_of(new), {})[new.metadata.name] = new
            self._touch(pool_of(new), is_offer=True)

    def _touch(self, pool: PoolId, *, is_offer: bool = False) -> None:
        """Forget the answers of the nodes that can reach a pool; `is_offer`: its slices changed, not only their use."""
        for item in self._by_pool.get(pool, {}).values():
            node = item.spec.node_name
            if not node:
                self._changes.clear()
                if is_offer:
                    self._pools.clear()
                return
            self._changes.entries.append(node)
            if is_offer:
                self._pools.pop(node, None)
        self._changes.trim()


def add_to(amounts: dict[K, int], key: K, amount: int) -> None:
    """Change a sum; one of 0 has no entry."""
    total = amounts.get(key, 0) + amount
    if total:
        amounts[key] = total
    else:
        amounts.pop(key, None)
