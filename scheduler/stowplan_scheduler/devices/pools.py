"""Pools: the devices that a node can reach, in the order in which the allocator tries them.

Follows structured/internal/incubating/pools_incubating.go and resourceslice/tracker of
staging/src/k8s.io/dynamic-resource-allocation of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from msgspec.structs import replace

from stowplan_scheduler.objects import Node
from stowplan_scheduler.objects.devices import (
    Device,
    DeviceTaint,
    DeviceTaintRule,
    DeviceToleration,
    ResourceSlice,
    ResourceSliceSpec,
)
from stowplan_scheduler.quantity import parse_quantity
from stowplan_scheduler.selectors import node_selector_matches

from . import cel

PoolId = tuple[str, str]
"""Driver and pool."""
DeviceId = tuple[str, str, str]
"""Driver, pool and device."""
Counters = dict[tuple[str, str], int]
"""Nano units by counter set and counter."""

_REMEMBERED: Final = 64
"""How many selectors a device remembers its answer to."""


class Offer:
    """One device of one version of a slice, with the taints that keep requests away from it."""

    __slots__ = ("_answers", "counters", "device", "id", "spec", "taints")

    def __init__(self, device: Device, spec: ResourceSliceSpec, rules: Iterable[DeviceTaintRule]) -> None:
        """Raises QuantityError."""
        self.device = device = device if device.basic is None else replace(device.basic, name=device.name)
        self.spec = spec
        self.id: DeviceId = (spec.driver, spec.pool.name, device.name)
        taints = [*device.taints, *(rule.spec.taint for rule in rules if _selects(rule, self.id))]
        self.taints = [taint for taint in taints if taint.effect in {"NoSchedule", "NoExecute"}]
        self.counters: Counters = {
            (use.counter_set, name): parse_quantity(counter.value)
            for use in device.consumes_counters
            for name, counter in use.counters.items()
        }
        self._answers: dict[str, bool | str] = {}
        """By selector; a text is an error."""

    def __str__(self) -> str:
        return "/".join(self.id)

    def satisfies(self, expression: str) -> bool:
        """Whether it matches a selector. Raises what `cel.matches` raises."""
        found = self._answers.get(expression)
        if found is None:
            if len(self._answers) >= _REMEMBERED:
                self._answers.clear()
            try:
                found = cel.matches(expression, self.spec.driver, self.device)
            except cel.EvaluationError as failure:
                found = str(failure)
            self._answers[expression] = found
        if isinstance(found, str):
            raise cel.EvaluationError(found)
        return found

    def is_tolerated(self, tolerations: Sequence[DeviceToleration]) -> bool:
        """Whether a request with these tolerations may have it."""
        return all(any(_tolerates(toleration, taint) for toleration in tolerations) for taint in self.taints)

    def is_reachable(self, node: Node) -> bool:
        """Whether a node that can reach the slice can reach this device."""
        return not self.spec.per_device_node_selection or _reaches(node, self.device)


@dataclass(slots=True)
class Pool:
    """A pool as one node sees it. `flaw`: why nothing is allocated from it, "being updated" or "invalid"."""

    id: PoolId
    flaw: str = ""
    offers: list[Offer] = field(default_factory=list)
    elsewhere: list[Offer] = field(default_factory=list)
    """The devices of slices for other nodes, which draw on the same counters."""
    counters: Counters = field(default_factory=dict)


def pool_of(item: ResourceSlice) -> PoolId:
    """The pool that a slice belongs to."""
    return item.spec.driver, item.spec.pool.name


def is_for(node: Node, spec: ResourceSliceSpec) -> bool:
    """Whether the node can reach a slice, or one of its devices."""
    if spec.per_device_node_selection:
        return any(_reaches(node, device.basic or device) for device in spec.devices)
    return _reaches(node, spec)


def gather(
    slices: Iterable[ResourceSlice],
    whole_pool: Callable[[PoolId], Iterable[ResourceSlice]],
    offers_of: Callable[[ResourceSlice], list[Offer]],
) -> list[Pool]:
    """The pools of the slices that a node can reach. Those with binding conditions come last."""
    by_pool: dict[PoolId, list[ResourceSlice]] = {}
    for item in sorted(slices, key=lambda item: item.metadata.name):
        by_pool.setdefault(pool_of(item), []).append(item)
    pools = []
    for pool_id, found in sorted(by_pool.items()):
        generation = max(item.spec.pool.generation for item in found)
        own = [item for item in found if item.spec.pool.generation == generation]
        count, others = own[0].spec.pool.resource_slice_count, []
        if len(own) != count:
            names = {item.metadata.name for item in own}
            rest = [item for item in whole_pool(pool_id) if item.metadata.name not in names]
            if any(item.spec.pool.generation > generation for item in rest):
                continue
            others = [item for item in rest if item.spec.pool.generation == generation]
        is_complete = len(own) + len(others) == count
        pools.append(_built(pool_id, own, others, offers_of) if is_complete else Pool(pool_id, "being updated"))
    return sorted(pools, key=lambda pool: any(offer.device.binding_conditions for offer in pool.offers))


def _built(
    pool_id: PoolId,
    own: list[ResourceSlice],
    others: list[ResourceSlice],
    offers_of: Callable[[ResourceSlice], list[Offer]],
) -> Pool:
    offers, elsewhere = (
        [offer for item in slices if not item.spec.shared_counters for offer in offers_of(item)]
        for slices in (own, others)
    )
    sets = [each for item in (*own, *others) for each in item.spec.shared_counters]
    counters = {(each.name, name): parse_quantity(c.value) for each in sets for name, c in each.counters.items()}
    is_valid = (
        len({offer.id for offer in offers}) == len(offers)
        and len({each.name for each in sets}) == len(sets)
        and all(key in counters for offer in (*offers, *elsewhere) for key in offer.counters)
    )
    return Pool(pool_id, "", offers, elsewhere, counters) if is_valid else Pool(pool_id, "invalid")


def _reaches(node: Node, target: Device | ResourceSliceSpec) -> bool:
    meta, selector = node.metadata, target.node_selector
    if target.node_name:
        return target.node_name == meta.name
    return target.all_nodes or (selector is not None and node_selector_matches(selector, meta.labels, meta.name))


def _selects(rule: DeviceTaintRule, device: DeviceId) -> bool:
    selector = rule.spec.device_selector
    return selector is not None and all(
        wanted in {None, part}
        for wanted, part in zip((selector.driver, selector.pool, selector.device), device, strict=True)
    )


def _tolerates(toleration: DeviceToleration, taint: DeviceTaint) -> bool:
    if toleration.effect not in {"", taint.effect} or toleration.key not in {"", taint.key}:
        return False
    return toleration.operator == "Exists" or (toleration.operator in {"", "Equal"} and toleration.value == taint.value)
