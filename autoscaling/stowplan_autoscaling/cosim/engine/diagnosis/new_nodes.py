"""Count the pods that came back after a fault only because a new node came."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.observers.pods import READY, STARTING, PodLife
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .obstacles import owner_name
from .placement import Placement

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly


def needing_new_nodes(assembly: Assembly, old_nodes: Collection[str]) -> dict[str, int]:
    """Return by workload how many pods on new nodes have no room on what is left of the `old_nodes`.

    A replacement may come before its pods do, so a pod that never was Pending can need it too.
    """
    nodes = assembly.server.all("Node")
    remaining = [name for name in nodes if name in old_nodes and assembly.faults.is_alive(name)]
    running = [life for life in assembly.book.lives.values() if life.state in {STARTING, READY}]
    moved = [life for life in running if life.node not in old_nodes and not life.is_own]
    if not moved:
        return {}
    cpu, memory = Counter[str](), Counter[str]()
    for name in remaining:
        allocatable = nodes[name].status.allocatable
        cpu[name] = parse_quantity(allocatable.get("cpu", "0")) * 1000 // NANOS
        memory[name] = parse_quantity(allocatable.get("memory", "0")) // NANOS
    for life in running:
        cpu[life.node] -= life.cpu
        memory[life.node] -= life.memory
    placement = Placement(assembly, leaving=nodes.keys() - set(remaining))
    samples = {owner_name(life): life for life in moved}
    kept_off = {name for name, life in samples.items() if _is_kept_off(placement, life)}
    needing = Counter[str]()
    for life in sorted(moved, key=lambda life: (-life.cpu, life.key)):
        room = next((name for name in remaining if life.cpu <= cpu[name] and life.memory <= memory[name]), None)
        if room is None or life.failures or owner_name(life) in kept_off:
            needing[owner_name(life)] += 1
        else:
            cpu[room] -= life.cpu
            memory[room] -= life.memory
    return dict(sorted(needing.items()))


def _is_kept_off(placement: Placement, life: PodLife) -> bool:
    """Return whether the scheduler would refuse a pod on each of the present nodes."""
    pod = placement.assembly.server.get("Pod", life.key)
    return placement.on_present_nodes(replace(pod, spec=replace(pod.spec, node_name=""))) is not None
