"""This module reports a run's nodes per pool: their requests and usage, their stranded resources and their cost.

A pool is a pool of spec.nodePools or a group of spec.cluster.nodeGroups; other nodes form the pool "". Sums are updated
as nodes change, so the cost of a sample depends only on what has changed since the previous one.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.controllers.node_lifecycle.conditions import ready_status
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.node_groups import GROUP_LABEL
from stowplan_autoscaling.cosim.results.records import NodeRecord, PoolSample
from stowplan_autoscaling.cosim.results.supply_tallies import Paid
from stowplan_autoscaling.supply.machines import FAILED, INITIAL, INTERRUPTED, LOST, RUNNING, Machine
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL, ON_DEMAND, POOL_LABEL, Offer
from stowplan_scheduler.cache.flags import any_true
from stowplan_scheduler.quantity import milli_value, parse_quantity, value

from .pods import DONE, PodBook

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.nodes import Node
    from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
    from stowplan_autoscaling.cosim.engine.load.usage_table import Ints
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.supply.provider import Provider

_UNFORESEEN: Final = frozenset({INTERRUPTED, LOST, FAILED})
READY_STATES: Final = frozenset({"Ready", "Cordoned"})
"""In these states a node counts as ready."""
_FREE: Final = Offer("", ON_DEMAND, 0.0)
"""A node without a price gets this offer, so that its hours still count."""
TYPICAL: Final = 0.95
"""The most frequent requests are typical until they make up this share of the pods (Weng et al., USENIX ATC 2023)."""


class Room(NamedTuple):
    """This tuple holds the requests of a node's pods and its allocatable resources, in millicores and bytes."""

    pods: int
    cpu: int
    memory: int
    has_cpu: int
    has_memory: int
    has_pods: int


def pool_name(labels: Mapping[str, str]) -> str:
    """Return the pool of a node with these labels."""
    return labels.get(POOL_LABEL) or labels.get(GROUP_LABEL, "")


def allocatable_of(node: Node) -> tuple[int, int, int]:
    """Return a node's allocatable millicores, bytes and pods."""
    amounts = node.status.allocatable or {}
    cpu, memory, pods = (parse_quantity(amounts.get(name, 0)) for name in ("cpu", "memory", "pods"))
    return milli_value(cpu), value(memory), value(pods)


def state_of(node: Node) -> Literal["Ready", "Cordoned", "NotReady"]:
    """Return a node's state as the result rows name it."""
    if ready_status(node) not in {None, "True"}:
        return "NotReady"
    return "Cordoned" if node.spec.unschedulable else "Ready"


class _Pool:
    """This class holds the sums over one pool's ready nodes, and the counts and cost of its instances."""

    __slots__ = ("coming", "cost", "leaving", "name", "number", "ready", "stranded_cpu", "stranded_memory", "sums")

    def __init__(self, name: str, number: int) -> None:
        self.name = name
        self.number = number
        self.sums = [0] * len(Room._fields)
        self.ready = self.coming = self.leaving = 0
        self.stranded_cpu = self.stranded_memory = 0
        self.cost = 0.0


class NodePools:
    """This class tracks the node pools of a run. `provider` is None if there are no pools."""

    def __init__(self, world: World, book: PodBook, loads: LoadEngine, provider: Provider | None) -> None:
        self._world = world
        self._book = book
        self._loads = loads
        self._provider = provider
        self._pools: dict[str, _Pool] = {}
        self._pool_of: dict[str, _Pool] = {}
        """This maps each node to its pool."""
        self._rows = np.zeros(0, np.int64)
        """This holds the pool numbers by node row of the load engine."""
        self._rooms: dict[str, Room] = {}
        self._stranded: dict[str, tuple[int, int]] = {}
        self._shapes: list[tuple[int, int]] = []
        self._typical = np.zeros((0, 2), np.int64)
        self._fixed_cost: dict[str, float] = {}
        self._machines_changed = True
        for group in world.spec.cluster.node_groups:
            self._pool(group.name)
        for pool in world.simulation.pools:
            self._pool(pool.name)
        if provider is not None:
            provider.listeners.append(self)

    def _pool(self, name: str) -> _Pool:
        found = self._pools.get(name)
        if found is None:
            found = self._pools[name] = _Pool(name, len(self._pools))
        return found

    # ---- nodes -------------------------------------------------------------------------------

    def start(self) -> None:
        """Start billing at the beginning of the run, for nodes outside the pools and for the pools' instances."""
        simulation = self._world.simulation
        for manifest in simulation.of("Node"):
            if simulation.is_machine(manifest):
                continue
            labels = labels_of_node(manifest)
            offer = simulation.node_offers.get(manifest.name, _FREE)
            paid = Paid(
                pool=pool_name(labels),
                instance_type=labels.get(INSTANCE_TYPE_LABEL, ""),
                zone=offer.zone,
                capacity_type=offer.capacity_type,
                price=offer.price,
                launched=0.0,
            )
            self._world.recorder.paid(manifest.name, paid)
            self._fixed_cost[paid.pool] = self._fixed_cost.get(paid.pool, 0.0) + offer.price
        for machine in () if self._provider is None else self._provider.machines.values():
            self._pay(machine)

    def node_changed(self, name: str, node: Node | None, state: str, room: Room) -> None:
        """Update the sums for a node that has changed since the last sample. `node` is None if it is gone."""
        pool = self._pool_of.get(name)
        if pool is None:
            if node is None:
                return
            pool = self._pool_of[name] = self._pool(pool_name(node.metadata.labels))
        before = self._rooms.pop(name, None)
        if (before is None) == (node is not None and state in READY_STATES):
            self._machines_changed = True
        if before is not None:
            self._add(pool, before, -1)
            self._strand(pool, name, (0, 0))
        if node is None:
            del self._pool_of[name]
        elif state in READY_STATES:
            self._rooms[name] = room
            self._add(pool, room, 1)
            self._strand(pool, name, self._stranded_of(room))

    def _add(self, pool: _Pool, room: Room, sign: int) -> None:
        pool.ready += sign
        for index, amount in enumerate(room):
            pool.sums[index] += sign * amount

    def _strand(self, pool: _Pool, name: str, now: tuple[int, int]) -> None:
        before = self._stranded.pop(name, (0, 0))
        if any(now):
            self._stranded[name] = now
        pool.stranded_cpu += now[0] - before[0]
        pool.stranded_memory += now[1] - before[1]

    def _stranded_of(self, room: Room) -> tuple[int, int]:
        """Return the millicores and bytes that no typical pod can use because another resource is short."""
        cpu, memory = room.has_cpu - room.cpu, room.has_memory - room.memory
        has_cpu, has_memory = self._typical[:, 0] <= cpu, self._typical[:, 1] <= memory
        if room.pods < room.has_pods and any_true(has_cpu & has_memory):
            return 0, 0
        return cpu * any_true(has_cpu), memory * any_true(has_memory)

    # ---- samples -----------------------------------------------------------------------------

    def rows(self, seconds: float) -> list[PoolSample]:
        """Return one row per pool."""
        self._learn_shapes()
        if self._machines_changed:
            self._count_machines()
        cpu, memory = self._used()
        rows = []
        for pool in self._pools.values():
            pods, cpu_requested, memory_requested, has_cpu, has_memory, _ = pool.sums
            rows.append(
                PoolSample(
                    seconds,
                    pool.name,
                    pool.ready - pool.leaving,
                    pool.coming,
                    pool.leaving,
                    pool.cost,
                    pods,
                    cpu[pool.number],
                    cpu_requested / 1000,
                    has_cpu / 1000,
                    pool.stranded_cpu / 1000,
                    round(memory[pool.number]),
                    memory_requested,
                    has_memory,
                    pool.stranded_memory,
                )
            )
        return rows

    def _learn_shapes(self) -> None:
        """Recompute the typical requests from the current pods, and the stranded resources if those changed."""
        shapes, left = [], TYPICAL * self._book.shapes.total()
        for shape, count in self._book.shapes.most_common():
            if left <= 0:
                break
            shapes.append(shape)
            left -= count
        if sorted(shapes) == self._shapes:
            return
        self._shapes = sorted(shapes)
        self._typical = np.array(shapes, np.int64).reshape(-1, 2)
        for name, room in self._rooms.items():
            self._strand(self._pool_of[name], name, self._stranded_of(room))

    def _count_machines(self) -> None:
        self._machines_changed = False
        for pool in self._pools.values():
            pool.coming = pool.leaving = 0
            pool.cost = self._fixed_cost.get(pool.name, 0.0)
        if self._provider is None:
            return
        for name in self._provider.left_behind & self._rooms.keys():
            self._pool_of[name].leaving += 1
        for machine in self._provider.machines.values():
            pool = self._pool(machine.pool.name)
            pool.coming += machine.is_coming and machine.node not in self._rooms
            pool.leaving += machine.is_leaving and machine.node in self._rooms
            pool.cost += machine.offer.price if machine.launched is not None else 0.0

    def numbers_of(self, rows: Ints) -> Ints:
        """Return the pool of each of these pods, as its place among the rows of the last sample."""
        return self._rows[self._loads.roster.node[rows]]

    def _used(self) -> tuple[list[float], list[float]]:
        """Return the cores and bytes in use, by pool number."""
        roster, names = self._loads.roster, self._loads.nodes.names
        if len(names) > len(self._rows):
            more = [self._pool_of[name].number if name in self._pool_of else 0 for name in names[len(self._rows) :]]
            self._rows = np.concatenate([self._rows, np.array(more, np.int64)])
        rows, count = roster.rows, len(self._pools)
        numbers = self.numbers_of(rows)
        cpu = np.bincount(numbers, weights=roster.division.granted[rows], minlength=count)
        memory = np.bincount(numbers, weights=roster.memory[rows], minlength=count)
        return cpu.tolist(), memory.tolist()

    # ---- instances ---------------------------------------------------------------------------

    def machine_changed(self, machine: Machine) -> None:
        """Note that an instance was launched, has registered, has become ready or is being terminated."""
        self._machines_changed = True
        if machine.launched == self._world.kernel.now and machine.registered is None and self._world.has_begun:
            self._pay(machine)

    def machine_noticed(self, machine: Machine) -> None:
        """Note that an instance has received an interruption notice."""
        self._machines_changed = True

    def machine_failed(self, machine: Machine) -> None:
        """Record an instance that could not be provisioned."""
        self._machines_changed = True
        self._record(machine, machine.end)

    def machine_ended(self, machine: Machine) -> None:
        """Record a terminated instance and stop billing it."""
        self._machines_changed = True
        self._end_pods(machine)
        if self._world.has_begun:
            self._world.recorder.no_longer_paid(machine.node, self._world.seconds)
        self._record(machine, machine.end)

    def _end_pods(self, machine: Machine) -> None:
        """Mark the pods of a terminated instance as ended, which the garbage collector only notices later.

        Until then such a pod gets requests for as long as it counts as ready, and does not answer them.
        """
        end = "NodeLost" if machine.end in _UNFORESEEN else "Deleted"
        keys = () if self._provider is None else self._provider.pods_on(machine.node)
        lives = [life for life in map(self._book.lives.get, keys) if life is not None and life.state != DONE]
        for life in lives:
            life.end = life.end or end
        if not all(life.is_own for life in lives):
            self._loads.look()
            self._loads.node_works(machine.node, works=False)

    def machine_disrupted(self) -> None:
        """Note that the disruption of an instance has begun or has been cancelled."""
        self._machines_changed = True

    def rest(self) -> None:
        """Record the rows of the instances that exist at the end."""
        for machine in () if self._provider is None else self._provider.machines.values():
            self._record(machine, RUNNING)

    def _pay(self, machine: Machine) -> None:
        if machine.launched is None:
            return
        launched = self._world.since_start(machine.launched)
        minimum = 0.0 if machine.began == INITIAL else self._world.spec.provider.minimum_bill / SECOND
        paid = Paid(
            pool=machine.pool.name,
            instance_type=machine.type.name,
            zone=machine.offer.zone,
            capacity_type=machine.offer.capacity_type,
            price=machine.offer.price,
            launched=max(launched, 0.0),
            minimum=minimum + min(launched, 0.0),
        )
        self._world.recorder.paid(machine.node, paid)

    def _record(self, machine: Machine, end: str) -> None:
        if not self._world.has_begun:
            return

        def seconds(time: int | None) -> float | None:
            return None if time is None else self._world.since_start(time)

        self._world.recorder.row(
            NodeRecord(
                machine.node,
                machine.pool.name,
                machine.type.name,
                machine.offer.zone,
                machine.offer.capacity_type,
                machine.offer.price,
                self._world.since_start(machine.requested),
                seconds(machine.launched),
                seconds(machine.registered),
                seconds(machine.ready),
                seconds(machine.disrupted),
                seconds(machine.ended),
                machine.began,
                end,
            )
        )
