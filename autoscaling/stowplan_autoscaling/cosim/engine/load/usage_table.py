"""The pod usage table has one row per pod that uses resources; contention on nodes is computed from it.

The columns are numpy arrays, and freed rows are reused. A pod whose usage is unknown uses nothing and has no row. Row 0
belongs to no pod, so values without a pod may be written there.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.demand.contention.cpu import cpu_quota, pod_weight
from stowplan_autoscaling.demand.contention.memory import over_limit
from stowplan_autoscaling.demand.contention.qos import UNLIMITED, PodResources, pod_resources
from stowplan_autoscaling.demand.load.ledger import Ledger
from stowplan_scheduler.cache.flags import any_true, true_at
from stowplan_scheduler.quantity import parse_quantity, value
from stowplan_scheduler.resources import CPU, MEMORY

from .cpu_allocation import Division

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.nodes import Node
    from stowplan_autoscaling.cluster.pods import ClusterPod

    from .container_use import Split

Ints = NDArray[np.int64]
Floats = NDArray[np.float64]
Booleans = NDArray[np.bool_]

_FIRST_ROWS: Final = 64
_NANO: Final = 1e9
_INT_COLUMNS: Final = (
    "node", "request", "limit", "weight", "qos", "memory_request", "memory_limit", "oom_score", "priority", "workload",
)  # fmt: skip
_FLOAT_COLUMNS: Final = ("demand", "memory", "quota", "_released", "_fresh")


class _Known(NamedTuple):
    """This tuple caches the resources that the pods of one template share."""

    containers: object
    """This reference keeps other containers from getting the same `id()`."""
    resources: PodResources
    weight: int
    quota: float


@lru_cache(maxsize=4096)
def _weight_and_quota(request: int, limit: int, qos: int) -> tuple[int, float]:
    return int(pod_weight(np.array(request), np.array(qos))), float(cpu_quota(np.array(limit)))


class NodeColumns:
    """These columns hold each node's cores, memory bytes and working state. A node keeps its row after deletion."""

    def __init__(self) -> None:
        self.rows: dict[str, int] = {}
        self.names: list[str] = []
        self.cpu: Floats = np.zeros(0)
        self.memory: Ints = np.zeros(0, np.int64)
        self.allocatable: Ints = np.zeros(0, np.int64)
        self.memory_used: Floats = np.zeros(0)
        """This is the memory that each node's pods use, in whole bytes. The pod usage table maintains it."""
        self.works: Booleans = np.zeros(0, np.bool_)
        self.version = 0
        """This counts the changes to the cores or the working state of nodes."""

    def put(self, node: Node) -> None:
        """Add a node or update its capacity."""
        name = node.metadata.name
        row = self.rows.get(name)
        if row is None:
            row = self.rows[name] = len(self.names)
            self.names.append(name)
            self.cpu = np.append(self.cpu, 0.0)
            self.memory = np.append(self.memory, 0)
            self.allocatable = np.append(self.allocatable, 0)
            self.memory_used = np.append(self.memory_used, 0.0)
            self.works = np.append(self.works, True)
            self.version += 1
        status = node.status
        allocatable = status.allocatable or {}
        capacity = status.capacity or allocatable
        cores = parse_quantity(capacity.get(CPU, allocatable.get(CPU, 0))) / _NANO
        if self.cpu[row] != cores:
            self.cpu[row] = cores
            self.version += 1
        self.allocatable[row] = value(parse_quantity(allocatable.get(MEMORY, 0)))
        self.memory[row] = value(parse_quantity(capacity.get(MEMORY, allocatable.get(MEMORY, 0))))

    def set_working(self, name: str, *, works: bool) -> None:
        """Record that a node has stopped responding or has recovered."""
        row = self.rows.get(name)
        if row is not None:
            self.works[row] = works
            self.version += 1


class Roster:
    """This class is the pod usage table. Its columns are arrays of equal length, and `alive` marks the rows in use."""

    node: Ints
    request: Ints
    limit: Ints
    weight: Ints
    """This is the pod's cpu.weight among the pods of the same QoS class on its node."""
    qos: Ints
    memory_request: Ints
    memory_limit: Ints
    oom_score: Ints
    priority: Ints
    workload: Ints
    demand: Floats
    memory: Floats
    """This is the memory usage in bytes, which `hold` sets."""
    quota: Floats
    """This is the CPU that the limit allows, in nanocores. It is 0 in empty rows."""
    _released: Floats
    _fresh: Floats
    """A restarted pod holds `_released` bytes less than its load model says, but at least `_fresh` bytes."""

    def __init__(self, nodes: NodeColumns) -> None:
        self.nodes = nodes
        self.ledger = Ledger(_FIRST_ROWS)
        """The ledger holds each pod's cumulative usage; its places are the rows of this table."""
        self._kept = 0
        """This many rows have no running pod but must not be reused yet."""
        self.alive: Booleans = np.zeros(_FIRST_ROWS, np.bool_)
        self.critical: Booleans = np.zeros(_FIRST_ROWS, np.bool_)
        for name in _INT_COLUMNS:
            setattr(self, name, np.zeros(_FIRST_ROWS, np.int64))
        for name in _FLOAT_COLUMNS:
            setattr(self, name, np.zeros(_FIRST_ROWS))
        self.keys: list[str] = [""] * _FIRST_ROWS
        self._free = list(range(_FIRST_ROWS - 1, 0, -1))
        self._freed: list[int] = []
        """These rows were freed since the last load update."""
        self._has_restarts = False
        self.has_passed_limit = False
        """This is set when a pod's memory passes its limit or its node's allocatable memory, until it is reset."""
        self._rows: Ints | None = None
        self.version = 0
        """This counts how often rows were added or removed."""
        self._resources: dict[tuple[int, int], _Known] = {}
        self.division = Division(self)
        """The CPU allocation says how much each pod gets under contention."""

    def __len__(self) -> int:
        return len(self.keys) - len(self._free) - len(self._freed) - self._kept - 1

    @property
    def rows(self) -> Ints:
        """Return the rows in use, in ascending order."""
        if self._rows is None:
            self._rows = true_at(self.alive)
        return self._rows

    def add(self, pod: ClusterPod, workload: int, split: Split | None = None) -> int:
        """Add a pod and return its row. The container limits in `split` apply if they bind before the pod's."""
        if not self._free:
            self._grow()
        row = self._free.pop()
        node = self.nodes.rows[pod.spec.node_name]
        known = self._resources_of(pod, int(self.nodes.memory[node]))
        resources = known.resources
        self.keys[row] = pod.key
        self.node[row], self.workload[row] = node, workload
        self.request[row], self.limit[row], self.qos[row] = resources.cpu_request, resources.cpu_limit, resources.qos
        self.memory_request[row], self.memory_limit[row] = resources.memory_request, resources.memory_limit
        self.oom_score[row], self.priority[row] = resources.oom_score, resources.priority
        self.critical[row] = resources.critical
        self.weight[row], self.quota[row] = known.weight, known.quota
        if split is not None:
            if split.cpu_quota < known.quota:
                self.limit[row], self.quota[row] = split.cpu_limit, split.cpu_quota
            limits = {split.memory_limit} - {UNLIMITED}
            if resources.memory_limit != UNLIMITED:
                limits.add(resources.memory_limit + split.page_cache)
            self.memory_limit[row] = min(limits, default=UNLIMITED)
        self.demand[row] = self.memory[row] = self._released[row] = 0.0
        self.ledger.clear(row)
        self.alive[row] = True
        self.division.renew(row, is_new=True)
        self._rows = None
        self.version += 1
        return row

    def hold(self, rows: Ints, memory: Floats) -> None:
        """Set the memory usage of pods, in bytes. `rows` may include row 0, with a usage of zero."""
        if not self.nodes.names:
            return
        if self._has_restarts:
            released = np.minimum(self._released[rows], np.maximum(memory - self._fresh[rows], 0.0))
            self._released[rows] = np.where(memory > 0, released, self._released[rows])
            memory = memory - released
        whole, node = np.rint(memory), self.node[rows]
        np.add.at(self.nodes.memory_used, node, whole - self.memory[rows])
        self.memory[rows] = whole
        is_full = self.nodes.memory_used[node] > self.nodes.allocatable[node]
        self.has_passed_limit |= any_true(is_full | over_limit(whole.astype(np.int64), self.memory_limit[rows]))

    def release(self, row: int, fresh: float) -> None:
        """Let a killed pod start again with `fresh` bytes, and grow from there as its recorded memory does."""
        self._has_restarts = True
        self._released[row] += max(self.memory[row] - fresh, 0.0)
        self._fresh[row] = fresh

    @property
    def has_released(self) -> bool:
        """Return whether a restarted pod holds less than its load model says."""
        return self._has_restarts and any_true(self._released[self.rows] > 0)

    def recycle(self) -> None:
        """Make freed rows reusable. Models read their CPU until a load update has settled the removed pods' work."""
        self._free += self._freed
        self._freed.clear()

    def remove(self, row: int) -> None:
        """Remove a pod and free its row."""
        self._end(row)
        self._give_back(row)

    def keep(self, row: int) -> None:
        """Remove a pod, but keep its cumulative usage readable until `free` is called for the row."""
        self._end(row)
        self._kept += 1

    def free(self, row: int) -> None:
        """Free a row that `keep` has reserved."""
        self._kept -= 1
        self._give_back(row)

    def _give_back(self, row: int) -> None:
        self.ledger.clear(row)
        self.memory[row] = 0.0
        self._freed.append(row)

    def _end(self, row: int) -> None:
        self.division.renew(row, is_new=False)
        self.alive[row] = False
        self.nodes.memory_used[self.node[row]] -= self.memory[row]
        self.demand[row] = self.quota[row] = 0.0
        self.keys[row] = ""
        self._rows = None
        self.version += 1

    def _resources_of(self, pod: ClusterPod, memory: int) -> _Known:
        """Return a pod's resources, cached by the containers that the pods of one template share."""
        spec = pod.spec
        key = (id(spec.containers), memory)
        found = self._resources.get(key)
        if found is None or found.resources.priority != pod.priority:
            resources = pod_resources(pod, memory_capacity=max(memory, 1))
            weight, quota = _weight_and_quota(resources.cpu_request, resources.cpu_limit, resources.qos)
            found = self._resources[key] = _Known(spec.containers, resources, weight, quota)
        return found

    def _grow(self) -> None:
        size = len(self.keys)
        for name in ("alive", "critical", *_INT_COLUMNS, *_FLOAT_COLUMNS):
            column = getattr(self, name)
            setattr(self, name, np.concatenate([column, np.zeros_like(column)]))
        self.ledger.grow(2 * size)
        self.keys.extend([""] * size)
        self._free.extend(range(2 * size - 1, size - 1, -1))
        self._rows = None
