"""Make the node map of a snapshot, and say on which nodes a pod would fit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.observers.node_pools import allocatable_of, pool_name, state_of
from stowplan_autoscaling.cosim.engine.observers.pods import DONE, PENDING, NodeCount
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.cosim.results.node_map import MapNode, MapPod, NodeMap
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of, is_serverless
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.gpus import is_gpu
from stowplan_autoscaling.supply.cluster_autoscaler.pending import without_node
from stowplan_scheduler.quantity import parse_quantity, value

from .what_if import WhatIf

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.nodes import Node
    from stowplan_autoscaling.cosim.engine.assembly import Assembly

_MOST_EXPLAINED: Final = 30
"""The Pending pods of this many workloads are checked against each node."""


def snapshot_map(assembly: Assembly, asked: Collection[str]) -> NodeMap:
    """Return the map of a cluster that has not run yet. `asked` are pods, as namespace/name, that get their `why`."""
    given = {manifest.name for manifest in assembly.world.simulation.of("Node")}
    nodes = [_node(assembly, node) for name, node in assembly.server.all("Node").items() if name in given]
    pods = [
        MapPod(
            name=life.key,
            workload="" if life.workload is None else life.workload.name,
            node=life.node,
            cpu=life.cpu / 1000,
            memory=life.memory,
            gpus=life.gpus,
        )
        for life in assembly.book.lives.values()
        if life.state != DONE and (life.node in given or life.state == PENDING)
    ]
    return NodeMap(nodes=tuple(nodes), pods=tuple(_explained(assembly, pods, asked)))


def _node(assembly: Assembly, node: Node) -> MapNode:
    name, labels = node.metadata.name, node.metadata.labels
    machine = assembly.provider.machines.get(name) if assembly.provider else None
    offer = machine.offer if machine else assembly.world.simulation.node_offers.get(name)
    cpu, memory, slots = allocatable_of(node)
    if is_serverless(labels):
        # Whatever it reports, it is as large as its pods.
        requested = assembly.book.nodes.get(name) or NodeCount()
        cpu, memory, slots = requested.cpu, requested.memory, requested.pods
    amounts, offering = node.status.allocatable or {}, offering_of(labels)
    return MapNode(
        name=name,
        pool=pool_name(labels) or group_of(labels),
        zone=offering.zone,
        instance_type=offering.instance_type,
        capacity_type=offering.capacity_type,
        cpu=cpu / 1000,
        memory=memory,
        pods=slots,
        gpus=sum(value(parse_quantity(amount)) for resource, amount in amounts.items() if is_gpu(resource)),
        monthly=round(offer.price * HOURS_PER_MONTH, 2) if offer else None,
        state=state_of(node),
    )


def _explained(assembly: Assembly, pods: list[MapPod], asked: Collection[str]) -> list[MapPod]:
    """Give the asked pods their `why`, and one Pending pod of each workload."""
    pending = {pod.owner: pod.name for pod in reversed(pods) if not pod.node}
    chosen = {*asked, *sorted(pending.values())[:_MOST_EXPLAINED]}
    if not chosen:
        return pods
    what_if = WhatIf(assembly.world, assembly.book, assembly.stores)
    return [replace(pod, why=_where_it_fits(assembly, what_if, pod)) if pod.name in chosen else pod for pod in pods]


def _where_it_fits(assembly: Assembly, what_if: WhatIf, pod: MapPod) -> str:
    """Return how many of the other nodes would take the pod, and the scheduler's reasons for the rest."""
    stored = assembly.server.all("Pod")[pod.name]
    if stored.spec.scheduling_gates:
        return f"It waits for its scheduling gates: {', '.join(gate.name for gate in stored.spec.scheduling_gates)}."
    if assembly.book.lives[pod.name].is_own:
        return "It belongs to its node, and no other can take it."
    others = [name for name in what_if.nodes if name != pod.node]
    reasons: Counter[str] = Counter()
    with what_if.trial() as snapshot:
        for placed in what_if.movable.get(pod.node, ()):
            if placed.key == pod.name:
                snapshot.remove_pod(placed, pod.node)
        unbound = without_node(what_if.interner, what_if.interner.info(stored))
        for name in others:
            status = snapshot.check(unbound, name)
            if not status.is_success:
                reasons[", ".join(status.reasons) or f"ruled out by {status.plugin}"] += 1
    fitting = len(others) - reasons.total()
    counts = f"{fitting:,} of the {len(others):,} {'other ready nodes' if pod.node else 'ready nodes'}"
    if reasons:
        objections = "; ".join(f"{count:,} {reason}" for reason, count in reasons.most_common())
        counts += f" ({objections})"
    if fitting and not pod.node:
        return (
            f"The simulated filters accept {counts}, so they do not explain the wait. "
            "`kubectl describe pod` shows its events."
        )
    return f"It fits on {counts}."
