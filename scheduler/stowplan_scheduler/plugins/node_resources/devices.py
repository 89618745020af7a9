"""Extended resources that devices serve, as the two resource scorers count them.

On a node without such a resource, its capacity is the number of devices of the class that the node can reach. Follows
calculateDRAResourceTotals of pkg/scheduler/framework/plugins/noderesources of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import Final

from stowplan_scheduler.cache.node_table import Int64s
from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.devices import cel
from stowplan_scheduler.devices.index import DeviceIndex
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.names import is_dra_extended_resource
from stowplan_scheduler.objects import DeviceClass, Node
from stowplan_scheduler.quantity import QuantityError
from stowplan_scheduler.resources import Resource

_BITS: Final = 32


def for_scoring(stores: Stores | None, resources: Iterable[tuple[str, int]]) -> Stores | None:
    """The stores, unless devices can serve none of the scored resources: the usual profile then pays nothing."""
    return stores if any(is_dra_extended_resource(name) for name, _ in resources) else None


def scores_devices(stores: Stores | None, resources: Iterable[tuple[str, int]], request: Resource) -> bool:
    """Whether the pod asks for a scored resource that a device class serves."""
    if stores is None or not (request.scalar and stores.served):
        return False
    return any(request.scalar.get(name) and name in stores.served for name, _ in resources)


def with_devices(view: NodeView, names: tuple[str, ...], stores: Stores) -> NodeView:
    """A view that answers for `names` with devices counted in."""
    if not any(name in stores.served for name in names):
        return view
    return _WithDevices(view, names, stores)


class _WithDevices(NodeView):
    __slots__ = ("_allocatable", "_non_zero", "_requested")

    def __init__(self, view: NodeView, names: tuple[str, ...], stores: Stores) -> None:
        super().__init__(view.table, view.rows, view.infos)
        self._allocatable = view.allocatable(names).copy()
        self._requested = view.requested(names).copy()
        self._non_zero = view.non_zero_requested(names).copy()
        for line, name in enumerate(names):
            if name in stores.served and not view.all_have((name,)):
                count = partial(_count, stores.devices, stores.served.class_of(name))
                both = stores.devices.answers(name).at(view, count)
                counted = (self._allocatable[line] == 0) & (both > 0)
                self._allocatable[line, counted] = both[counted] >> _BITS
                self._requested[line, counted] = self._non_zero[line, counted] = both[counted] % (1 << _BITS)

    def all_have(self, resources: Sequence[str]) -> bool:
        return bool(self._allocatable.all())

    def allocatable(self, resources: tuple[str, ...]) -> Int64s:
        return self._allocatable

    def requested(self, resources: tuple[str, ...]) -> Int64s:
        return self._requested

    def non_zero_requested(self, resources: tuple[str, ...]) -> Int64s:
        return self._non_zero


def _count(index: DeviceIndex, device_class: DeviceClass, node: Node) -> int:
    """The devices in the high bits, the allocated ones in the low bits. As upstream, none if a selector fails."""
    expressions = [each.cel.expression for each in device_class.spec.selectors if each.cel is not None]
    try:
        found = [
            offer.id
            for item in index.slices(node)
            for offer in index.offers(item)
            if offer.is_reachable(node) and all(map(offer.satisfies, expressions))
        ]
    except (cel.CompileError, cel.EvaluationError, cel.MissingLibraryError, QuantityError):
        return 0
    return len(found) << _BITS | sum(map(index.is_allocated, found))
