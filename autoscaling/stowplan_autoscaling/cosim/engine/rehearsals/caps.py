"""Hold nodes against the limits and maximums of their pools, and those of the Cluster Autoscaler."""

from __future__ import annotations

import dataclasses
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from fractions import Fraction
from math import ceil, floor
from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import CPU, MEMORY, pod_requests

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.supply.pools import Pool

_NODES: Final = "nodes"
_MOST_NODES: Final = 100_000
_TOTALS: Final = frozenset({"cores-total", "memory-total"})


class _Cap(NamedTuple):
    """The most that some nodes may have together, in nano units by resource."""

    nodes: Collection[str]
    most: Mapping[str, int]
    pool: str = ""
    """The pool that it bounds, or "" for all."""


def beyond_caps(
    simulation: LoadedSimulation, nodes: Mapping[str, Manifest], replaced: Collection[str]
) -> Iterator[str]:
    """Yield the emptiest of the `replaced` nodes until the other `nodes` are within every cap."""
    sizes = {name: _size(node) for name, node in nodes.items()}
    pools = {name: pool for pool in simulation.pools for name in pool.given}
    counts = Counter(pools[name].name for name in nodes if name in pools)
    for cap in _caps(simulation, nodes):
        total = _sum(sizes[name] for name in cap.nodes if name in sizes)
        if all(total[resource] <= most for resource, most in cap.most.items()):
            continue
        for name in _emptiest_first(simulation, {name: sizes[name] for name in replaced if name in sizes}):
            pool = pools[name]
            is_beyond = any(sizes[name][resource] and total[resource] > most for resource, most in cap.most.items())
            # The cloud keeps a group at its minimum, whatever the limits of the autoscaler are.
            if is_beyond and name in cap.nodes and counts[pool.name] > pool.spec.min:
                total.subtract(sizes.pop(name))
                counts[pool.name] -= 1
                yield name


def can_add(simulation: LoadedSimulation, requests: Mapping[str, int]) -> bool:
    """Return whether the caps let some working pool launch nodes for these requests, and one node more."""
    sizes = {node.name: _size(node) for node in simulation.of("Node")}
    for pool in simulation.pools:
        if pool.name in simulation.failing_pools:
            continue
        machine, _ = next(iter(pool.given.values()), None) or pool.cheapest()
        size = Counter({_NODES: NANOS} | {name: parse_quantity(amount) for name, amount in machine.capacity.items()})
        count = 1 + max((ceil(amount / size[name]) for name, amount in requests.items() if size[name]), default=0)
        if all(
            sum(sizes[node][resource] for node in cap.nodes) + count * size[resource] <= most
            for cap in _caps(simulation, sizes)
            if cap.pool in {"", pool.name}
            for resource, most in cap.most.items()
        ):
            return True
    return False


def without_caps(simulation: LoadedSimulation) -> LoadedSimulation:
    """Return a simulation in which each pool that may launch nodes may launch any number of them."""
    pools = tuple(
        _with_caps(pool, _MOST_NODES, {name: limit for name, limit in pool.spec.limits.items() if _is_zero(limit)})
        for pool in simulation.pools
    )
    spec = simulation.spec
    if (autoscaler := spec.supply.cluster_autoscaler) is not None:
        flags = {flag: value for flag, value in autoscaler.flags.items() if flag not in _TOTALS}
        autoscaler = autoscaler.model_copy(update={"max_nodes_total": 0, "flags": flags})
        spec = spec.model_copy(update={"supply": spec.supply.model_copy(update={"cluster_autoscaler": autoscaler})})
    document = simulation.simulation.model_copy(update={"spec": spec})
    return dataclasses.replace(simulation, simulation=document, pools=pools)


def with_wider_caps(simulation: LoadedSimulation, factor: Fraction) -> LoadedSimulation:
    """Return a simulation whose pools have that multiple of their caps, and whose autoscaler has none of its own."""
    pools = []
    for pool in simulation.pools:
        most = None if pool.spec.max is None else floor(pool.spec.max * factor)
        limits = {name: str(parse_quantity(limit) * factor // NANOS) for name, limit in pool.spec.limits.items()}
        pools.append(_with_caps(pool, most, limits))
    return dataclasses.replace(without_caps(simulation), pools=tuple(pools))


def _is_zero(limit: str) -> bool:
    return not parse_quantity(limit)


def _with_caps(pool: Pool, most: int | None, limits: Mapping[str, str]) -> Pool:
    """Return a pool with another maximum and other limits, unless its size is fixed."""
    if pool.replicas is not None or pool.spec.max == pool.spec.min:
        return pool
    return dataclasses.replace(pool, spec=pool.spec.model_copy(update={"max": most, "limits": limits}))


def _caps(simulation: LoadedSimulation, nodes: Collection[str]) -> Iterator[_Cap]:
    """Yield the limits and the maximum of each pool, and then the Cluster Autoscaler's for all nodes."""
    for pool in simulation.pools:
        limits = {resource: parse_quantity(limit) for resource, limit in pool.spec.limits.items()}
        yield _Cap(pool.given, limits, pool.name)
        if pool.spec.max is not None:
            yield _Cap(pool.given, {_NODES: pool.spec.max * NANOS}, pool.name)
    if (autoscaler := simulation.spec.supply.cluster_autoscaler) is not None:
        options = AutoscalingOptions.from_flags(autoscaler.flags)
        yield _Cap(nodes, {CPU: options.max_cores_total * NANOS, MEMORY: options.max_memory_total * NANOS})
        if autoscaler.max_nodes_total:
            yield _Cap(nodes, {_NODES: autoscaler.max_nodes_total * NANOS})


def _size(node: Manifest) -> Counter[str]:
    capacity = at(node.value, "status", "capacity") or at(node.value, "status", "allocatable")
    return Counter({_NODES: NANOS} | {resource: parse_quantity(amount) for resource, amount in capacity.items()})


def _sum(amounts: Iterable[Mapping[str, int]]) -> Counter[str]:
    total = Counter[str]()
    for amount in amounts:
        total.update(amount)
    return total


def _emptiest_first(simulation: LoadedSimulation, sizes: Mapping[str, Counter[str]]) -> list[str]:
    """Return nodes by the largest share of a resource that their pods request, without those of DaemonSets."""
    requested: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for pod in simulation.of("Pod"):
        node = at(pod.value, "spec").get("nodeName", "")
        if node in sizes and pod.controller.get("kind") != "DaemonSet":
            requested[node].update(pod_requests(typed_object(pod), use_status=False, pod_level=True))

    def fullness(name: str) -> float:
        size = sizes[name]
        return max(
            (amount / size[resource] for resource, amount in requested[name].items() if size[resource]), default=0
        )

    return sorted(sorted(sizes), key=fullness)
