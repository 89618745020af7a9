"""What a run remembers only to explain its findings: warnings, drained nodes, and when requests failed."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.supply.refusals import Refusal

from .records import EventRecord, SupplyRecord

_DRAINED_FOR: Final = {
    "Expiration": "expiry",
    "Consolidation": "consolidation",
    "Drift": "drift",
    "ScaleDown": "scale-down",
    "Provisioning": "static-pool",
    "Interruption": "spot-interruption",
}
"""The cause of an outage, by the loop that drained the node."""


class Preemption(NamedTuple):
    """A pod was preempted for one of the workload `by`, at `seconds`, which is negative while the cluster settles."""

    seconds: float
    priority: int
    by: str
    by_priority: int


class MemoryKill(NamedTuple):
    """The kernel or the kubelet ended a pod on a `node`, for the memory of a pod of the workload `by`.

    With `is_over_limit`, a container `used` more bytes than its limit `allowed`. Otherwise the pod passed its request.
    """

    node: str
    by: str
    used: int
    allowed: int
    is_over_limit: bool = False
    sidecar: str = ""
    """The container that passed its limit, unless that is the main one."""
    container: str = ""
    """The container that passed its limit, or "" if the whole pod did."""


class Clues:
    """Those of one run. `targets`: the workload that each entry of spec.demand loads."""

    def __init__(self, targets: Mapping[str, str]) -> None:
        self._targets = targets
        self._loaded = frozenset(targets.values())
        self.warnings: dict[str, EventRecord] = {}
        """By object ("Pod shop/web-1"): its last Warning event. BackOff is left out: it only follows the real one."""
        self.drained_for: dict[str, str] = {}
        """By node: why it was drained last, as a cause of no-ready-pod."""
        self.undrained: dict[str, str] = {}
        """By workload: why its pods went with a node whatever their budget said, as a cause of drill-down."""
        self.preempted: dict[str, list[Preemption]] = {}
        """By workload: the preemptions of its pods."""
        self.memory_kills: dict[str, MemoryKill] = {}
        """By workload: why it last lost a pod or a container for lack of memory."""
        self.memory_evictions: Counter[str] = Counter()
        """By workload: how many of its pods the kubelet evicted."""
        self.unhelped: dict[str, Refusal] = {}
        """By pod key: why the node autoscaler last found no node for it."""
        self.out_of_stock: SupplyRecord | None = None
        """The last launch that the provider refused."""
        self.disruptions: list[SupplyRecord] = []
        """Karpenter's decisions to disrupt a node that has pods."""
        self.on_oom_kill: Callable[[str], None] = lambda _: None
        """Told the key of the pod, at the moment of the kill: its status says so only later, or never."""
        self._failures: dict[str, list[tuple[float, float, float]]] = defaultdict(list)
        """By workload: (begin, end, failed requests) of the sampling periods in which any failed."""

    def take_warning(self, event: EventRecord) -> None:
        """An event of type Warning."""
        if event.reason != "BackOff":
            self.warnings[event.object] = event
        if event.reason == "OOMKilling":
            self.on_oom_kill(event.object.removeprefix("Pod "))

    def take_supply(self, row: SupplyRecord) -> None:
        """A decision of the node autoscaler; one to remove a node ends with the node's name."""
        if row.reason == "OutOfStock":
            self.out_of_stock = row
        if row.nodes < 0 and row.reason in {"Underutilized", "Drifted"} and row.pods:
            self.disruptions.append(row)
        if row.nodes < 0 and row.loop in _DRAINED_FOR:
            cause = "deleted-pool" if row.reason == "NodePoolDeleted" else _DRAINED_FOR[row.loop]
            self.drained_for[row.message.rpartition(" ")[2]] = cause

    def take_failures(self, demand: str, begin: float, end: float, requests: float) -> None:
        """So many requests failed between two samples."""
        if demand in self._targets:
            self._failures[self._targets[demand]].append((begin, end, requests))

    def failed(self, workload: str, times: Sequence[tuple[float, float]]) -> float | None:
        """Requests that failed in the sampling periods that overlap `times`, which are in order and disjoint.

        None for a workload without demand.
        """
        if workload not in self._loaded:
            return None
        total = 0.0
        for begin, end, requests in self._failures.get(workload, ()):
            index = bisect_left(times, begin, key=lambda time: time[1])
            if index < len(times) and times[index][0] < end:
                total += requests
        return total

    def warning_of(self, pod: str) -> str:
        """The message of a pod's last warning; "" if it had none."""
        event = self.warnings.get(f"Pod {pod}")
        return "" if event is None else brief(event.message)

    def refusal_of(self, workload: str) -> str:
        """Why the API server last refused a pod of the workload; "" if it never did."""
        key = Key.parse(workload).path
        for name, event in reversed(self.warnings.items()):
            if event.reason == "FailedCreate" and (name == workload or name.rpartition("-")[0] == f"ReplicaSet {key}"):
                return event.message.rpartition("is forbidden: ")[2]
        return ""


def brief(message: str) -> str:
    """A message of the scheduler or a kubelet without its final period and without what preemption adds."""
    return message.partition(" preemption:")[0].partition(" no new claims")[0].rstrip(".")
