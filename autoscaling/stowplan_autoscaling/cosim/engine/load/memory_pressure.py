"""This module simulates memory pressure: containers over their limit, OOM kills and kubelet evictions.

Like the kubelet's eviction manager, it checks every 10 s. The check runs only if, at the last load update, a pod used
more than `NEAR` of its limit or a node's pods more than `NEAR` of its allocatable memory; otherwise it costs nothing.
The kernel does not wait for the check: it kills at any load update that finds too much memory in use.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND, Rest
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cosim.results.clues import MemoryKill
from stowplan_autoscaling.demand.contention.containers import container_limit
from stowplan_autoscaling.demand.contention.memory import (
    CLEANUP_TIMEOUT,
    EVICTED,
    HARD_THRESHOLD,
    MONITORING_INTERVAL,
    PRESSURE_TRANSITION,
    available_memory,
    eviction_message,
    eviction_victims,
    kernel_victims,
    over_limit,
    under_pressure,
)
from stowplan_autoscaling.demand.contention.qos import UNLIMITED
from stowplan_scheduler.cache.flags import any_true, true_at
from stowplan_scheduler.objects import NodeCondition

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
    from stowplan_autoscaling.cluster.objects.nodes import Node
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook
    from stowplan_autoscaling.cosim.engine.world import World

    from .engine import LoadEngine
    from .usage_table import Booleans, Ints

NEAR: Final = 0.8
_PRESSURE: Final = "MemoryPressure"
_INTERVAL: Final = round(MONITORING_INTERVAL * SECOND)


class MemoryWatch:
    """This class performs the OOM kills and memory evictions of a run."""

    def __init__(self, world: World, book: PodBook, loads: LoadEngine, kubelets: Kubelets) -> None:
        self._world = world
        self._book = book
        self._loads = loads
        self._kubelets = kubelets
        self._checks = 0
        self._rest = Rest(world.kernel)
        self._is_near = False
        """Whether a pod is near its memory limit throughout the present outlook."""
        self._has_limits = False
        self._limits_as_of = -1
        """`_has_limits` was computed for this version of the pod usage table."""
        self._short_at: dict[int, int] = {}
        """This maps each node under memory pressure to the last time it was short of memory."""
        self._evicting: dict[int, tuple[str, int]] = {}
        """This maps a node to the pod that it is evicting and the time until which it waits for that pod."""

    def start(self) -> None:
        """Start checking memory every 10 s and after each load update."""
        self._plan()
        self._loads.after_look.append(self._looked)

    def _looked(self) -> None:
        if self._loads.roster.has_passed_limit:
            self._loads.roster.has_passed_limit = False
            self._world.kernel.soon(self._kill)

    def _plan(self) -> None:
        self._checks += 1
        kernel = self._world.kernel
        kernel.later(self._world.start + self._checks * _INTERVAL, self._check, periodic=True)

    def _check(self) -> None:
        self._plan()
        if self._rest.skips():
            return
        outlook = self._loads.outlook
        if outlook is not None and not self._short_at and (not self._is_near or outlook.passes()):
            return
        if self._short_at:
            self._world.kernel.disturb()
        if self._short_at or self._may_be_short():
            self._loads.look_unless_steady()
            self._kill()
            self._evict()
        elif self._loads.steady.rest.holds:
            self._rest.begin(self._loads.steady.rest.until)

    def look_ahead(self, until: int) -> range:
        """Prepare for an outlook that begins now, and return the times at which checks will ask for a load update."""
        self._is_near = self._may_be_short()
        return range(self._world.start + self._checks * _INTERVAL, until, _INTERVAL) if self._is_near else range(0)

    def _may_be_short(self) -> bool:
        """Return whether any pod or node was near its memory bound at the last load update."""
        roster = self._loads.roster
        rows = roster.rows
        if not rows.size:
            return False
        if self._limits_as_of != roster.version:
            self._limits_as_of = roster.version
            self._has_limits = any_true(roster.memory_limit[rows] != UNLIMITED)
        if self._has_limits:
            limit = roster.memory_limit[rows]
            if any_true((limit != UNLIMITED) & (roster.memory[rows] > NEAR * limit)):
                return True
        nodes = self._loads.nodes
        return any_true(nodes.memory_used > NEAR * nodes.allocatable)

    # ---- kills -------------------------------------------------------------------------------

    def _kill(self) -> None:
        self._kill_over_limit()
        self._kill_on_full_nodes()

    def _kill_over_limit(self) -> None:
        rows, used, _ = self._living()
        for row in rows[over_limit(used, self._loads.roster.memory_limit[rows])].tolist():
            self._oom(row, "Memory cgroup out of memory: its limit", by_limit=True)

    def _kill_on_full_nodes(self) -> None:
        roster, nodes = self._loads.roster, self._loads.nodes
        rows, used, node = self._living()
        victims = kernel_victims(
            node=node,
            used=used,
            oom_score=roster.oom_score[rows],
            capacity=nodes.memory,
            allocatable=nodes.allocatable,
        )
        for each in victims.values():
            for position in each:
                self._oom(int(rows[position]), "Out of memory on the node")

    def _living(self) -> tuple[Ints, Ints, Ints]:
        """Return the row, memory usage and node of each running pod. A pod that was just killed uses none."""
        roster = self._loads.roster
        rows = roster.rows
        return rows, roster.memory[rows].astype(np.int64), roster.node[rows]

    def _oom(self, row: int, why: str, *, by_limit: bool = False) -> None:
        roster = self._loads.roster
        key = roster.keys[row]
        life = self._book.lives.get(key)
        pod: ClusterPod | None = self._world.server.find("Pod", key)
        if life is None or pod is None:
            return
        split = self._loads.split_of(pod)
        name = "" if life.workload is None else life.workload.name
        if by_limit:
            used, threshold = int(roster.memory[row]), int(roster.memory_limit[row])
            if threshold == split.memory_limit:
                needed = round(split.killed_need.share * used + split.killed_need.offset)
                limit = round(container_limit(pod, split.killed, "memory"))
                sidecar = "" if split.killed == split.main else split.killed
            else:
                # The limit of the whole pod was passed first.
                needed, limit, sidecar = used - split.page_cache, threshold - split.page_cache, ""
            container = split.killed if threshold == split.memory_limit else ""
            kill = MemoryKill(life.node, name, needed, limit, is_over_limit=True, sidecar=sidecar, container=container)
        else:
            kill = self._overuse(int(roster.node[row]))
        self._world.kernel.disturb()
        if not self._kubelets.kill(key, container=split.killed if by_limit else split.main):
            return
        self._world.recorder.count("oom_kills", name)
        self._world.recorder.clues.memory_kills[name] = kill
        self._world.event("OOMKilling", f"Pod {key}", why, source="kernel", kind="Warning")
        if roster.alive[row]:
            if (fresh := self._loads.memory.after_restart(name, self._world.spec.duration / SECOND)) is not None:
                roster.release(row, fresh)
            roster.hold(np.array([row]), np.zeros(1))

    def _overuse(self, node: int) -> MemoryKill:
        """Return the workload whose pods on a node use most beyond their requests, with its largest pod there."""
        roster = self._loads.roster
        rows, used, nodes = self._living()
        excess: Counter[str] = Counter()
        largest: dict[str, tuple[int, int]] = {}
        for row, amount in zip(rows[nodes == node].tolist(), used[nodes == node].tolist(), strict=True):
            life, request = self._book.lives.get(roster.keys[row]), int(roster.memory_request[row])
            name = life.workload.name if life is not None and life.workload is not None else f"Pod {roster.keys[row]}"
            excess[name] += max(amount - request, 0)
            largest[name] = max(largest.get(name, (0, 0)), (amount, request))
        name = max(excess, key=excess.__getitem__, default="")
        return MemoryKill(self._loads.nodes.names[node], name, *largest.get(name, (0, 0)))

    # ---- evictions ---------------------------------------------------------------------------

    def _evict(self) -> None:
        roster, nodes = self._loads.roster, self._loads.nodes
        rows, used, node = self._living()
        available = available_memory(node=node, used=used, capacity=nodes.memory, allocatable=nodes.allocatable)
        short = under_pressure(available) & nodes.works
        self._report(short)
        short &= ~self._waits(len(nodes.names))
        if not any_true(short):
            return
        victims = eviction_victims(
            node=node,
            nodes=short,
            used=used,
            request=roster.memory_request[rows],
            priority=roster.priority[rows],
            critical=roster.critical[rows],
        )
        for number, position in victims.items():
            self._evict_pod(number, roster.keys[int(rows[position])], int(used[position]), int(available[number]))

    def _report(self, short: Booleans) -> None:
        """Post the MemoryPressure condition as the kubelet does: True while memory is short, and for 5 min after."""
        now = self._world.kernel.now
        for node in true_at(short).tolist():
            if node not in self._short_at:
                self._set_pressure(node, "True")
            self._short_at[node] = now
        for node, since in list(self._short_at.items()):
            if now - since >= PRESSURE_TRANSITION * SECOND:
                del self._short_at[node]
                self._set_pressure(node, "False")

    def _set_pressure(self, number: int, status: str) -> None:
        node: Node | None = self._world.server.find("Node", self._loads.nodes.names[number])
        if node is not None:
            others = tuple(each for each in node.status.conditions if each.type != _PRESSURE)
            conditions = (*others, NodeCondition(type=_PRESSURE, status=status))
            self._world.server.update_status("Node", replace(node, status=replace(node.status, conditions=conditions)))

    def _waits(self, count: int) -> Booleans:
        """Return a mask of the nodes that still wait for an evicted pod to stop, which they do for 30 s at most."""
        found = np.zeros(count, np.bool_)
        for node, (key, until) in list(self._evicting.items()):
            if key in self._book.lives and self._world.kernel.now < until and self._kubelets.running(key):
                found[node] = True
            else:
                del self._evicting[node]
        return found

    def _evict_pod(self, node: int, key: str, used: int, available: int) -> None:
        life = self._book.lives.get(key)
        if life is None:
            return
        try:
            pod: ClusterPod = self._world.server.get("Pod", key)
        except ApiError:
            return
        message = eviction_message(
            max(available, 0), [(self._loads.split_of(pod).main, used, life.memory)], threshold=HARD_THRESHOLD
        )
        overuse = self._overuse(node)
        if not self._kubelets.evict(key, EVICTED, message=message):
            return
        life.end = EVICTED
        self._evicting[node] = key, self._world.kernel.now + round(CLEANUP_TIMEOUT * SECOND)
        name = "" if life.workload is None else life.workload.name
        self._world.recorder.count("evictions", name)
        self._world.recorder.clues.memory_kills[name] = overuse
        if self._world.has_begun:
            self._world.recorder.clues.memory_evictions[name] += 1
