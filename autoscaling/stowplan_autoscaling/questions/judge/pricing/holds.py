"""Work out what holds each node pool at its size: the least number of nodes that each constraint forces."""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.cosim.loading.owners import selects
from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE, CPU, GPUS, MEMORY, PODS, size_of
from stowplan_autoscaling.cosim.loading.queries.placement import Placement, required_terms
from stowplan_autoscaling.inputs.keys import runs_on_every_node
from stowplan_autoscaling.questions.runs.measures.pool_use import is_autoscaled
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests

from .commitments import next_node_costs_the_mean
from .kept_nodes import kept_nodes, least_nodes

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.runs.measures.footprints import Footprint

    from .recorded import RecordedCluster

Kind = Literal["cpu", "memory", "resource", "pod-slots", "anti-affinity", "host-port", "minimum", "fixed", "kept"]

_SAMPLES: Final = 60
"""As many as `Footprint.ready` has."""
_NEAR: Final = 0.9
"""A constraint holds a pool if it forces at least this share of what the largest does."""


class Constraint(NamedTuple):
    """A reason for nodes.

    `subject` is the name of another resource than CPU and memory, the workload with the anti-affinity, the host port,
    or for kept nodes the most common cause, as the finding node-kept names it.
    """

    kind: Kind
    subject: str = ""


class PodsInPool(NamedTuple):
    """The cores and bytes that one pod of a workload requests, and how many the pool has at each sample."""

    size: Floats
    number: Floats


@dataclass(frozen=True, eq=False)
class PoolHold:
    """Pools that share their pods, and what forces their nodes. Nodes without a pool are in the pool ""."""

    pools: tuple[str, ...]
    nodes: tuple[str, ...]
    """The nodes at the start."""
    offered: Floats
    """The cores, bytes, GPUs and pods that the mean node has left beside its DaemonSets."""
    workloads: Mapping[str, PodsInPool]
    forced: Mapping[Constraint, Floats]
    """The nodes that each constraint forces in each sixtieth of the window. They are not rounded up."""
    next_node_costs_the_mean: bool = True
    """This is false where commitments make a node more or less cost other than the pool's mean node."""

    @property
    def needed(self) -> Floats:
        """Return the most nodes that any constraint forces, at each sample."""
        needed: Floats = np.max(list(self.forced.values()), axis=0)
        return needed

    def held_by(self, *kinds: Kind) -> NDArray[np.bool_]:
        """Return the samples at which a constraint of one of these kinds holds the pool."""
        own = [nodes for constraint, nodes in self.forced.items() if constraint.kind in kinds]
        largest = np.max([np.zeros(_SAMPLES), *own], axis=0)
        is_held: NDArray[np.bool_] = (largest > 0) & (largest >= _NEAR * self.needed)
        return is_held

    @property
    def holders(self) -> list[Constraint]:
        """Return the constraints that hold the pool for at least half of the window, the largest first."""
        least = _NEAR * self.needed
        found = [name for name, nodes in self.forced.items() if ((nodes > 0) & (nodes >= least)).mean() >= 0.5]
        return sorted(found, key=lambda constraint: -self.forced[constraint].mean())


def pool_holds(cluster: RecordedCluster, footprints: Mapping[str, Footprint] | None = None) -> list[PoolHold]:
    """Return what holds each pool that has nodes at the start, with those nodes' types.

    The workloads in `footprints` count as in that run, and the others as in the history, or else the snapshot.
    """
    key = frozenset((name, footprint.pods, footprint.ready) for name, footprint in (footprints or {}).items())
    if key not in cluster.holds:
        cluster.holds[key] = _pool_holds(cluster, footprints)
    return list(cluster.holds[key])


def _pool_holds(cluster: RecordedCluster, footprints: Mapping[str, Footprint] | None) -> list[PoolHold]:
    placement = cluster.placement
    groups = _sharing_pods(placement)
    group_of = {node: index for index, nodes in enumerate(groups) for node in nodes}
    members: list[dict[str, PodsInPool]] = [{} for _ in groups]
    for name in placement.workloads:
        if runs_on_every_node(name):
            continue
        size, count = _pods_of(cluster, name, (footprints or {}).get(name))
        homes = Counter(group_of[node] for node in _homes(placement, name))
        for index, pods in homes.items():
            members[index][name] = PodsInPool(size, count * pods / homes.total())
    return [_hold(cluster, nodes, workloads) for nodes, workloads in zip(groups, members, strict=True)]


def _pods_of(cluster: RecordedCluster, name: str, footprint: Footprint | None) -> PodsInPool:
    recorded = cluster.requested[name]
    count = np.array(recorded.pods.curve(cluster.placement.loaded.spec.duration / 1e9, _SAMPLES))
    size = recorded.mean / recorded.mean[PODS] if recorded.mean[PODS] else recorded.pod
    if footprint is not None:
        # A run keeps the curve only of a workload with an autoscaler. The others follow the history.
        if len(footprint.ready) == _SAMPLES:
            count = np.array(footprint.ready)
        count = count * footprint.pods / count.mean() if count.any() else np.full(_SAMPLES, footprint.pods)
    return PodsInPool(size[COMPUTE], count)


def _homes(placement: Placement, name: str) -> Sequence[str]:
    """Return the node of each pod of a workload, or without pods the nodes that would suit one."""
    if hosts := placement.hosts[name]:
        return [node for node in hosts.elements() if node in placement.nodes]
    allowed, wants_gpus = placement.nodes_for(name), bool(size_of(placement.pod(name))[GPUS])
    suitable = [node for node in allowed if bool(placement.allocatable[node][GPUS]) == wants_gpus]
    return suitable if suitable or wants_gpus else allowed


class _Part(NamedTuple):
    """The nodes of a pool, or those without a pool that have the same taints."""

    pool: str
    has_gpus: bool
    taints: tuple[str, ...]


def _sharing_pods(placement: Placement) -> list[tuple[str, ...]]:
    """Return the nodes in groups. Two pools are in one if most pods of either could run in the other.

    A few pods that tolerate every taint thus join no pools. Nodes with GPUs never join those without.
    """
    part_of = {}
    for name, node in placement.nodes.items():
        pool = placement.pool_of.get(name)
        taints = () if pool else tuple(sorted(taint.key for taint in node.spec.taints))
        part_of[name] = _Part(pool.name if pool else "", bool(placement.allocatable[name][GPUS]), taints)
    pods: Counter[_Part] = Counter()
    movable: Counter[tuple[_Part, _Part]] = Counter()
    for name in placement.workloads:
        if runs_on_every_node(name):
            continue
        sources = Counter(part_of[node] for node in placement.hosts[name].elements() if node in part_of)
        pods += sources
        for target in dict.fromkeys(map(part_of.__getitem__, placement.nodes_for(name))):
            movable.update({(source, target): count for source, count in sources.items()})
    leaders = {part: part for part in part_of.values()}
    for (source, target), count in movable.items():
        # Add-ons on tainted system nodes often tolerate every pool, which would join them all.
        if 2 * count > pods[source] and source.has_gpus == target.has_gpus and not source.taints:
            old, new = leaders[source], leaders[target]
            leaders = {part: new if leader == old else leader for part, leader in leaders.items()}
    groups: dict[_Part, list[str]] = defaultdict(list)
    for name in sorted(part_of):
        groups[leaders[part_of[name]]].append(name)
    return [tuple(nodes) for nodes in groups.values()]


def _hold(cluster: RecordedCluster, nodes: tuple[str, ...], workloads: Mapping[str, PodsInPool]) -> PoolHold:
    placement = cluster.placement
    total = np.sum([placement.allocatable[node] for node in nodes], axis=0)
    for name in filter(runs_on_every_node, placement.workloads):
        total -= cluster.requested[name].pod * len(set(nodes).intersection(placement.nodes_for(name)))
    offered = (total / len(nodes)).clip(min=1e-9)
    forced: dict[Constraint, Floats] = defaultdict(lambda: np.zeros(_SAMPLES))
    forced |= {Constraint("cpu"): np.zeros(_SAMPLES), Constraint("memory"): np.zeros(_SAMPLES)}
    others = _other_resources(placement, nodes)
    for name, (size, count) in workloads.items():
        forced[Constraint("cpu")] += count * size[CPU] / offered[CPU]
        forced[Constraint("memory")] += count * size[MEMORY] / offered[MEMORY]
        forced[Constraint("pod-slots")] += count / offered[PODS]
        pod = placement.pod(name)
        for resource, amount in pod_requests(pod, use_status=False, pod_level=True).items():
            if amount and others.get(resource):
                forced[Constraint("resource", resource)] += count * amount / NANOS / others[resource]
        for port in sorted({port.host_port or 0 for box in pod.spec.containers for port in box.ports} - {0}):
            forced[Constraint("host-port", str(port))] += count
    for leader, name in _kept_apart(placement, list(workloads)):
        forced[Constraint("anti-affinity", leader)] += workloads[name].number
    forced |= _floors(cluster, nodes)
    pools = {placement.pool_of[node].name if node in placement.pool_of else "" for node in nodes}
    fewest = float(np.max(list(forced.values()), axis=0).min())
    costs_the_mean = next_node_costs_the_mean(placement.loaded, nodes, fewest)
    return PoolHold(tuple(sorted(pools)), nodes, offered, workloads, dict(forced), costs_the_mean)


def _other_resources(placement: Placement, nodes: Sequence[str]) -> dict[str, float]:
    """Return what the mean node has of each resource but CPU and memory."""
    amounts: dict[str, float] = defaultdict(float)
    for node in nodes:
        for resource, amount in placement.nodes[node].status.allocatable.items():
            if resource not in {"cpu", "memory"}:
                amounts[resource] += parse_quantity(str(amount)) / NANOS / len(nodes)
    return amounts


def _kept_apart(placement: Placement, workloads: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the workloads that have at most one pod on a node, each after the first one that has the same rule."""
    leaders: dict[tuple[str, str], str] = {}
    for name in workloads:
        workload = placement.workloads[name]
        own = [
            (workload.namespace, json.dumps(term.get("labelSelector"), sort_keys=True))
            for term in required_terms(workload, "podAntiAffinity")
            if term.get("topologyKey") == HOSTNAME_LABEL and selects(term.get("labelSelector"), workload.pod_labels)
        ]
        for leader in dict.fromkeys(leaders.setdefault(rule, name) for rule in own):
            yield leader, name


def _floors(cluster: RecordedCluster, nodes: Sequence[str]) -> Iterator[tuple[Constraint, Floats]]:
    """Yield the nodes that stay whatever the pods request. Each figure includes the fixed nodes."""
    placement, loaded = cluster.placement, cluster.placement.loaded
    scaled = [node for node in nodes if node in placement.pool_of and is_autoscaled(placement.pool_of[node], loaded)]
    fixed = np.full(_SAMPLES, float(len(nodes) - len(scaled)))
    if fixed.any():
        yield Constraint("fixed"), fixed
    if least := least_nodes(placement, scaled):
        yield Constraint("minimum"), fixed + least
    if causes := Counter(kept_nodes(cluster, scaled).values()):
        # Where the history shows fewer nodes than at the start, they were not all kept.
        counts = np.array(cluster.node_counts.curve(loaded.spec.duration / 1e9, _SAMPLES))
        left = np.minimum(counts / max(counts[0], 1.0), 1.0)
        yield Constraint("kept", causes.most_common(1)[0][0]), fixed + causes.total() * left
