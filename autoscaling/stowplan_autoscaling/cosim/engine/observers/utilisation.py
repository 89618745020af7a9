"""This module integrates allocatable, requested and used resources over a run, per pool and for the cluster.

The result rows cannot supply these integrals. They lie on a grid, and so do CronJobs: ten seconds of work at the start
of each minute appear in no row.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.results.levels import Integrals
from stowplan_autoscaling.inputs.ecosystem.clouds import is_serverless

from .node_pools import READY_STATES, allocatable_of, pool_name, state_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.nodes import Node
    from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
    from stowplan_autoscaling.cosim.engine.world import World

    from .pods import PodBook


class _Integral:
    """This class integrates step changes of millicores and bytes, in integers. Times are nanoseconds from the start."""

    __slots__ = ("_cpu", "_cpu_before", "_memory", "_memory_before")

    def __init__(self) -> None:
        self._cpu = self._memory = 0
        self._cpu_before = self._memory_before = 0
        """These sum each step times its time, which `until` subtracts as the part before the step."""

    def add(self, time: int, cpu: int, memory: int) -> None:
        self._cpu += cpu
        self._memory += memory
        self._cpu_before += cpu * time
        self._memory_before += memory * time

    def until(self, time: int) -> tuple[float, float]:
        """Return the core-seconds and byte-seconds up to `time`."""
        cpu, memory = self._cpu * time - self._cpu_before, self._memory * time - self._memory_before
        return cpu / (1000 * SECOND), memory / SECOND


class _Nodes:
    """This class holds the integrals of a set of nodes."""

    __slots__ = ("allocatable", "number", "requested")

    def __init__(self, number: int) -> None:
        self.number = number
        self.allocatable, self.requested = _Integral(), _Integral()

    def until(self, time: int, cpu_used: float = 0.0, memory_used: float = 0.0) -> Integrals:
        return Integrals(*self.allocatable.until(time), *self.requested.until(time), cpu_used, memory_used)


class Utilisation:
    """This class integrates a run's utilisation. As in the rows, the cluster counts all nodes and a pool ready ones."""

    def __init__(self, world: World, book: PodBook, loads: LoadEngine) -> None:
        self._world = world
        self._book = book
        self._loads = loads
        self._pools: dict[str, _Nodes] = {}
        self._unready = _Nodes(-1)
        self._counted: dict[str, tuple[_Nodes, int, int]] = {}
        """This maps each existing node to the set that it counts in now, and its millicores and bytes."""
        self._pool_of: dict[str, _Nodes] = {}
        """This maps every node that ever existed to its pool."""
        self._serverless: set[str] = set()
        """These nodes are no machines, so neither they nor their pods count."""
        self._numbers = np.zeros(0, np.int64)
        """This holds the pool numbers by node row of the load engine."""
        world.server.observe(self._node_changed, "Node")
        book.on_requested = self._requested

    @property
    def _time(self) -> int:
        return max(self._world.kernel.now - self._world.start, 0)

    def _requested(self, node: str, cpu: int, memory: int) -> None:
        counted = self._counted.get(node)
        if counted is not None:
            counted[0].requested.add(self._time, cpu, memory)

    def _node_changed(self, kind: str, old: Node | None, new: Node | None) -> None:
        if old is not None and old.metadata.name in self._counted:
            self._count(old.metadata.name, -1)
            del self._counted[old.metadata.name]
        if new is None:
            return
        name = new.metadata.name
        if name not in self._pool_of:
            self._pool_of[name] = self._pools.setdefault(pool_name(new.metadata.labels), _Nodes(len(self._pools)))
        if is_serverless(new.metadata.labels):
            self._serverless.add(name)
            return
        cpu, memory, _ = allocatable_of(new)
        self._counted[name] = self._pool_of[name] if state_of(new) in READY_STATES else self._unready, cpu, memory
        self._count(name, 1)

    def _count(self, name: str, sign: int) -> None:
        among, cpu, memory = self._counted[name]
        among.allocatable.add(self._time, sign * cpu, sign * memory)
        pods = self._book.nodes.get(name)
        if pods is not None:
            self._requested(name, sign * pods.cpu, sign * pods.memory)

    def tell(self) -> None:
        """Pass the integrals to the recorder. The last load update must have been at the current time."""
        if not self._pools:
            return
        used, time = self._loads.used.by_node, self._time
        new = [self._pool_of[name].number for name in self._loads.nodes.names[len(self._numbers) : used.shape[1]]]
        if new:
            self._numbers = np.append(self._numbers, new)
        if self._serverless:
            used = np.where([name in self._serverless for name in self._loads.nodes.names[: used.shape[1]]], 0.0, used)
        cpu, memory = (np.bincount(self._numbers, each, len(self._pools)).tolist() for each in used)
        pools = {name: pool.until(time, cpu[pool.number], memory[pool.number]) for name, pool in self._pools.items()}
        cluster = Integrals(*map(sum, zip(self._unready.until(time), *pools.values(), strict=True)))
        self._world.recorder.utilised(cluster, pools)
