"""Find what limits a cluster's nodes: pod slots, DaemonSets, and the maximum of a node group."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.observers.node_pools import pool_name
from stowplan_autoscaling.cosim.engine.observers.pods import PENDING
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.inputs.ecosystem.clouds import is_serverless
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.pools import node_of

from .obstacles import owner_name
from .what_if import WhatIf, empty_node, fullness

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.results.report import Finding
    from stowplan_scheduler.cache.node_info import NodeInfo

_MOST_SLOTS: Final = 0.9
_ROOM_LEFT: Final = 0.6
"""A node is limited by its pod slots if it uses `_MOST_SLOTS` of them with less than this share requested."""
_DAEMON_SHARE: Final = 0.25
_LEAST_NODES: Final = 3
"""A smaller pool cannot do with fewer, larger nodes."""


def node_overheads(what_if: WhatIf) -> Iterator[Finding]:
    """Yield a finding for each pool whose nodes are filled by their pod limit, or by DaemonSets."""
    pools: dict[str, list[NodeInfo]] = defaultdict(list)
    for name, node in what_if.nodes.items():
        if not is_serverless(node.metadata.labels):
            pools[pool_name(node.metadata.labels)].append(what_if.info(name))
    for pool, nodes in sorted(pools.items()):
        objects = [f"NodePool {pool}"] if pool else []
        yield from _pod_limit(objects, nodes)
        if len(nodes) >= _LEAST_NODES:
            yield from _daemon_share(what_if, objects, nodes)


def _pod_limit(objects: Sequence[str], nodes: Sequence[NodeInfo]) -> Iterator[Finding]:
    limits = {node.name: node.allocatable.get("pods") for node in nodes}
    full = [node for node in nodes if len(node.pods) >= _MOST_SLOTS * limits[node.name] > 0]
    full = [node for node in full if fullness(node) < _ROOM_LEFT]
    if full:
        limit = min(limits[node.name] for node in full)
        yield finding("pod-limit", objects, nodes=len(full), limit=limit, share=max(map(fullness, full)))


def _daemon_share(what_if: WhatIf, objects: Sequence[str], nodes: Sequence[NodeInfo]) -> Iterator[Finding]:
    cpu, memory = Counter[str](), Counter[str]()
    for pod in (pod for node in nodes for pod in node.pods):
        if (owner := what_if.owner(pod)).startswith("DaemonSet "):
            cpu[owner] += pod.shape.node_requested.milli_cpu
            memory[owner] += pod.shape.node_requested.memory
    share, resource, requests = max(
        (cpu.total() / max(sum(node.allocatable.milli_cpu for node in nodes), 1), "CPU", cpu),
        (memory.total() / max(sum(node.allocatable.memory for node in nodes), 1), "memory", memory),
    )
    if share >= _DAEMON_SHARE:
        largest = some_of([name for name, _ in requests.most_common()], 2)
        yield finding("daemon-share", objects, share=share, resource=resource, nodes=len(nodes), largest=largest)


def groups_at_maximum(assembly: Assembly, what_if: WhatIf) -> Iterator[Finding]:
    """Yield a finding for each full node group whose next node would take a pod that the autoscaler left Pending."""
    world = assembly.world
    if world.spec.supply.cluster_autoscaler is None or assembly.provider is None:
        return
    waiting = {
        owner_name(life): what_if.interner.info(world.server.get("Pod", key))
        for key, life in assembly.book.lives.items()
        if life.state == PENDING and key in world.recorder.clues.unhelped
    }
    sizes = Counter(machine.pool.name for machine in assembly.provider.machines.values())
    for pool in world.simulation.pools:
        if not waiting or not pool.spec.max or sizes[pool.name] < pool.spec.max:
            continue
        name = f"{pool.name}-next"
        with what_if.trial() as snapshot:
            snapshot.add(empty_node(node_of(pool, *pool.cheapest(), name, ready=True)))
            fitting = sorted(owner for owner, pod in waiting.items() if snapshot.check(pod, name).is_success)
        if fitting:
            found = finding(
                "group-at-maximum",
                [f"NodePool {pool.name}"],
                nodes=pool.spec.max,
                waiting=some_of(fitting),
                pool=pool.name,
                bound="group's maximum",
            )
            yield replace(found, involved=tuple(fitting))
