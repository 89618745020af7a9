"""Say why the node autoscaler launched the types that it did, and find nodes that smaller ones would undercut."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from math import ceil
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.observers.pods import DONE
from stowplan_autoscaling.cosim.loading.pools.failing_pools import held_pools
from stowplan_autoscaling.cosim.loading.workloads.pool_use import problem_of
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.report import FindingCost
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.karpenter.node_pools import by_weight
from stowplan_autoscaling.supply.loops.karpenter_loop import KarpenterLoop
from stowplan_autoscaling.supply.pools import node_of
from stowplan_scheduler.objects import Pod

from .kept_nodes import HOURS_A_MONTH
from .obstacles import owner_name
from .what_if import WhatIf, empty_node, fullness

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.results.report import Finding
    from stowplan_autoscaling.supply.loops.base import Launch
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_autoscaling.supply.pools import MachineType, Offer

    from .sizes import Sizes

_MOST_EXPLAINED: Final = 5
_MOST_EXAMINED: Final = 10
"""Only this many of the most expensive nodes are tried on smaller types."""
_MOST_TYPES: Final = 3
_WORTH_SPLITTING: Final = 0.7
"""Smaller nodes are a finding if they cost at most this share of the large one."""
_WELL_FILLED: Final = 0.5
"""An emptier node is a matter for consolidation, which the finding node-kept covers."""


@dataclass(slots=True)
class _Purchases:
    """The launches of one type in one pool under one rule. `pods` counts the pods that asked, by workload."""

    nodes: int = 0
    hourly: float = 0.0
    pods: Counter[str] = field(default_factory=Counter)
    others: Counter[str] = field(default_factory=Counter)
    sample: Sequence[Pod] = ()
    """One pod of each workload of the first launch."""


class NodeChoices:
    """The launches of one run."""

    def __init__(self, assembly: Assembly, sizes: Sizes) -> None:
        self._assembly = assembly
        self._sizes = sizes
        self._held = held_pools(assembly.world.simulation)
        self._purchases: dict[tuple[str, str, str], _Purchases] = defaultdict(_Purchases)
        if assembly.supply is not None:
            assembly.supply.on_launch = self._launched

    def _launched(self, launch: Launch) -> None:
        if launch.pool in self._held:
            return
        lives = self._assembly.book.lives
        purchases = self._purchases[launch.pool, launch.instance_type, launch.rule]
        if not purchases.nodes:
            keys = {owner_name(lives[key]): key for key in launch.pods if key in lives}
            purchases.sample = [self._assembly.server.get("Pod", key) for key in keys.values()]
        purchases.nodes += launch.nodes
        purchases.hourly += launch.nodes * launch.price
        purchases.pods.update(owner_name(lives[key]) for key in launch.pods if key in lives)
        purchases.others.update(launch.passed_over)

    def explanations(self) -> Iterator[Finding]:
        """Yield an explanation for each of the choices that cost most."""
        by_price = sorted(self._purchases.items(), key=lambda item: (-item[1].hourly, item[0]))
        for (pool, instance_type, rule), purchases in by_price[:_MOST_EXPLAINED]:
            workloads = [name for name, _ in purchases.pods.most_common()]
            yield finding(
                "node-chosen",
                [f"NodePool {pool}", *workloads],
                FindingCost(),
                cause=rule,
                nodes=purchases.nodes,
                type=instance_type,
                workloads=some_of(workloads, 2),
                **(self._runner_up(pool, purchases.sample) or {"others": some_of(sorted(purchases.others))}),
            )

    def running_nodes(self) -> Iterator[Finding]:
        """Yield the nodes that manifests alone end up on, by pool and type. Others were launched and then replaced."""
        assembly = self._assembly
        if assembly.provider is None or not assembly.world.spec.has_manifests_alone:
            return
        groups: dict[tuple[str, str], set[str]] = defaultdict(set)
        for name, machine in assembly.provider.machines.items():
            if assembly.server.find("Node", name) is not None:
                groups[machine.pool.name, machine.type.name].add(name)
        for (pool, instance_type), nodes in sorted(groups.items()):
            lives = (life for life in assembly.book.lives.values() if life.node in nodes and life.state != DONE)
            workloads = [name for name, _ in Counter(map(owner_name, lives)).most_common()]
            objects = [f"NodePool {pool}", *workloads]
            yield finding(
                "nodes-running", objects, nodes=len(nodes), type=instance_type, workloads=some_of(workloads, 2)
            )

    def _runner_up(self, chosen: str, pods: Sequence[Pod]) -> dict[str, str]:
        """Return the next pool in Karpenter's order that suits the pods too, and why it comes later."""
        loop = self._assembly.supply
        if not isinstance(loop, KarpenterLoop) or not pods:
            return {}
        pools = {pool.name: pool for pool in self._assembly.world.simulation.pools}
        order, first = by_weight(loop.node_pools.values()), loop.node_pools[chosen]
        for other in order[order.index(first) + 1 :]:
            if other.replicas is None and not any(problem_of(pod, pools[other.name]) for pod in pods):
                reason = "pool-name" if other.weight == first.weight else "pool-weight"
                return {"reason": reason, "others": other.name, "said": f"{other.weight} against {first.weight}"}
        return {}

    def oversized(self, what_if: WhatIf, prices: FindingCost) -> Iterator[Finding]:
        """Yield a finding for each type of Karpenter's whose pods several smaller nodes would hold for much less."""
        provider = self._assembly.provider
        if provider is None or not isinstance(self._assembly.supply, KarpenterLoop):
            return
        machines = [machine for name, machine in provider.machines.items() if what_if.movable.get(name)]
        machines = [machine for machine in machines if fullness(what_if.info(machine.node)) >= _WELL_FILLED]
        machines.sort(key=lambda machine: (-machine.offer.price, machine.node))
        splits: dict[tuple[str, str], list[tuple[Machine, MachineType, int, float]]] = defaultdict(list)
        for machine in machines[:_MOST_EXAMINED]:
            for smaller, offer, count in self._cheaper_splits(what_if, machine)[:_MOST_TYPES]:
                if _holds(what_if, machine, smaller, offer, count):
                    saving = machine.offer.price - count * offer.price
                    splits[machine.pool.name, machine.type.name].append((machine, smaller, count, saving))
                    break
        for (pool, instance_type), found in splits.items():
            machine, smaller, count, _ = found[0]
            owners = Counter(map(what_if.owner, what_if.movable[machine.node]))
            yield finding(
                "node-oversized",
                [f"NodePool {pool}"],
                replace(prices, monthly=sum(saving for *_, saving in found) * HOURS_A_MONTH),
                nodes=len(found),
                type=instance_type,
                workloads=some_of([name for name, _ in owners.most_common()], 1),
                count=count,
                smaller=smaller.name,
            )

    def _cheaper_splits(self, what_if: WhatIf, machine: Machine) -> list[tuple[MachineType, Offer, int]]:
        """Return the types of which two or more nodes could hold the node's requests for much less, cheapest first."""
        requested, own = what_if.info(machine.node).requested, machine.offer
        movable = [pod.shape.node_requested for pod in what_if.movable[machine.node]]
        cpu, memory = sum(pod.milli_cpu for pod in movable), sum(pod.memory for pod in movable)
        largest_cpu, largest_memory = max(pod.milli_cpu for pod in movable), max(pod.memory for pod in movable)
        splits = []
        for size in self._sizes.of(machine.pool):
            # Every node pays for the DaemonSets again.
            room_cpu, room_memory = size.cpu - requested.milli_cpu + cpu, size.memory - requested.memory + memory
            if room_cpu < max(largest_cpu, 1) or room_memory < max(largest_memory, 1):
                continue
            # Room that is too small for the largest pod may stay unused.
            count = max(_nodes_for(cpu, room_cpu, largest_cpu), _nodes_for(memory, room_memory, largest_memory))
            for offer in size.type.offers:
                is_alike = (offer.zone, offer.capacity_type) == (own.zone, own.capacity_type)
                if is_alike and count > 1 and 0 < count * offer.price <= _WORTH_SPLITTING * own.price:
                    splits.append((size.type, offer, count))
        return sorted(splits, key=lambda split: (split[2] * split[1].price, split[2], split[0].name))


def _nodes_for(total: int, room: int, largest: int) -> int:
    return ceil(total / (room - room % largest)) if largest else 1


def _holds(what_if: WhatIf, machine: Machine, smaller: MachineType, offer: Offer, count: int) -> bool:
    """Return whether the scheduler's filters let the node's pods onto `count` nodes of a smaller type."""
    names: Sequence[str] = [f"{machine.node}-part-{index}" for index in range(count)]
    pods = what_if.unbound(what_if.movable[machine.node])
    with what_if.trial() as snapshot:
        snapshot.remove(machine.node)
        for name in names:
            snapshot.add(empty_node(node_of(machine.pool, smaller, offer, name, ready=True)))
        return all(any(snapshot.schedule(pod, name).is_success for name in names) for pod in pods)
