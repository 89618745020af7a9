"""The pod tracker keeps one record per pod, and counts per workload and node, for the results of a run.

It sees every write to the API server immediately, and makes no decisions.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.cluster.eviction import DISRUPTION_TARGET, EVICTION_BY_EVICTION_API
from stowplan_autoscaling.cluster.kubelet.admission import RequestCache
from stowplan_autoscaling.cluster.kubelet.kubelets import EVICTED
from stowplan_autoscaling.cluster.pods import FAILED, SUCCEEDED, ClusterPod
from stowplan_autoscaling.inputs.ecosystem.clouds.other import is_guard_pod
from stowplan_autoscaling.inputs.gpus import gpus_in
from stowplan_autoscaling.inputs.keys import LONG_RUNNING
from stowplan_scheduler.objects import controller_of, key_of
from stowplan_scheduler.resources import Resource

from .waiting import Change, Grown

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.world import World

PENDING: Final = "pending"
STARTING: Final = "starting"
READY: Final = "ready"
TERMINATING: Final = "terminating"
DONE: Final = "done"

_PER_NODE: Final = frozenset({"DaemonSet", "Node"})


class Workload:
    """This class holds the pod counts of one workload. `number` is its row in columns over all workloads."""

    __slots__ = ("cpu", "grown", "memory", "name", "number", "pods", "replicas", "states")

    def __init__(self, name: str, number: int) -> None:
        self.name = name
        self.number = number
        self.replicas: int | None = None
        """This is spec.replicas, or None for a workload without a lasting replica count."""
        self.states = dict.fromkeys((PENDING, STARTING, READY, TERMINATING, DONE), 0)
        self.cpu = 0
        """`cpu` (millicores) and `memory` (bytes) are the requests of its pods that are not being deleted."""
        self.memory = 0
        self.grown: deque[Grown] = deque()
        """These scale-ups still have pods to be created."""

    @property
    def active(self) -> int:
        """Return the number of pods that have not ended and are not being deleted."""
        return self.states[PENDING] + self.states[STARTING] + self.states[READY]


class NodeCount:
    """This class sums the requests of the pods that are bound to a node and have not ended."""

    __slots__ = ("cpu", "memory", "own", "pods")

    def __init__(self) -> None:
        self.pods = 0
        self.own = 0
        """This counts the pods that a DaemonSet or the node itself owns."""
        self.cpu = 0
        self.memory = 0


class PodLife:
    """This record follows one pod from creation to end. Its times are exact nanoseconds, unlike those in the object."""

    __slots__ = (
        "attempts", "backoff", "bound", "cause", "cpu", "created", "end", "failed", "failures", "gpus", "holds",
        "is_own", "key", "memory", "node", "node_asked", "node_came", "preempted_in", "ready", "ready_since",
        "restarts", "state", "uid", "was_deleted", "workload",
    )  # fmt: skip

    def __init__(self, pod: ClusterPod, workload: Workload | None, now: int, request: Resource) -> None:
        self.key = pod.key
        self.uid = pod.metadata.uid
        self.workload = workload
        self.created = now
        self.bound: int | None = None
        self.ready: int | None = None
        """The pod first became ready at this time."""
        self.ready_since: int | None = None
        self.node = ""
        self.holds = False
        """This is true while the pod's requests count against its node."""
        self.state = ""
        self.end = ""
        """This is why the pod ends, if that is known in advance: OOMKilled, Evicted, Preempted or NodeLost."""
        self.attempts = 0
        self.preempted_in = 0
        """This is the number of its last attempt that preempted other pods, counted from 1."""
        self.restarts = 0
        self.failed: int | None = None
        """The last scheduling attempt failed at this time."""
        self.failures: list[tuple[int, int]] = []
        """Each span runs from a failed attempt to the next, or to the end of the back-off if the next found a node."""
        self.backoff: tuple[int, int] | None = None
        """This is the back-off before the successful attempt, which is the end of the last span in `failures`."""
        self.node_asked = self.node_came = 0
        """The pod's node was requested and began to take pods at these times; both are 0 if it predates the pod."""
        self.was_deleted = False
        self.cause: Change | None = None
        meta = pod.metadata
        owner = controller_of(meta)
        self.is_own = is_guard_pod(meta.namespace, meta.name, meta.labels) if owner is None else owner.kind in _PER_NODE
        self.cpu = request.milli_cpu
        self.memory = request.memory
        self.gpus = gpus_in(request.scalar) if request.scalar else 0


class PodBook:
    """The pod tracker holds all pods that exist, and all workloads that ever had one.

    After the counts are updated, `listeners` receive (life, old, new) for each write of a pod, except writes that
    change only conditions and times but not the phase or readiness. `on_ended` is called for each pod that is gone.
    `cause(workload name)` explains a scale-up, or returns None if no autoscaler caused it.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self._requests = RequestCache()
        self.lives: dict[str, PodLife] = {}
        self.workloads: dict[str, Workload] = {}
        self.replicas: NDArray[np.int64] = np.zeros(0, np.int64)
        """This holds the replicas by workload number, with 0 for a workload that has none."""
        self.nodes: dict[str, NodeCount] = {}
        self.changed_nodes: dict[str, None] = {}
        """These nodes, in order, must be checked again before the next sample."""
        self.pending = 0
        self.active = 0
        self.in_use = 0
        self.created = 0
        self.shapes: Counter[tuple[int, int]] = Counter()
        """This counts the active pods by requested millicores and bytes, except DaemonSet and static pods."""
        self.times_of: Callable[[str], tuple[int, int] | None] = _no_times
        """This returns when a node was requested and began to take pods, or None if it always existed."""
        self.job_groups: dict[str, str] = {}
        """This maps a Job's key to the workload that it counts for, if that is not the Job itself."""
        self.pod_groups: dict[str, str] = {}
        """This maps a pod's key to its workload in the same way."""
        self.listeners: list[Callable[[PodLife, ClusterPod | None, ClusterPod | None], None]] = []
        self.on_ended: Callable[[PodLife, ClusterPod], None] = _nobody
        self.on_requested: Callable[[str, int, int], None] = _nobody
        """This is called with a node and the change of its requests, in millicores and bytes."""
        self.cause: Callable[[str], Change | None] = _no_cause
        world.server.observe(self._pod_changed, "Pod")
        world.server.observe(self._observe, "Node", "Job", *LONG_RUNNING)

    # ---- names -------------------------------------------------------------------------------

    def workload(self, name: str) -> Workload:
        """Return the workload with this name, as results show it ("Deployment shop/web"), creating it if needed."""
        found = self.workloads.get(name)
        if found is None:
            found = self.workloads[name] = Workload(name, len(self.workloads))
            self.replicas = np.append(self.replicas, 0)
        return found

    def name_of(self, pod: ClusterPod) -> str:
        """Return the name of a pod's workload, which is its outermost controller, or "" for a bare pod."""
        owner = controller_of(pod.metadata)
        if owner is None:
            return self.pod_groups.get(pod.key, "")
        kind, key = owner.kind, f"{pod.metadata.namespace}/{owner.name}"
        if kind == "Job" and key in self.job_groups:
            return self.job_groups[key]
        if kind in {"ReplicaSet", "Job"}:
            found = self._world.server.find(kind, key)
            above = None if found is None else controller_of(found.metadata)
            if above is not None:
                kind, key = above.kind, f"{pod.metadata.namespace}/{above.name}"
        return f"{kind} {key}"

    # ---- writes ------------------------------------------------------------------------------

    def _observe(self, kind: str, old: Any, new: Any) -> None:
        if kind in LONG_RUNNING:
            self._workload_changed(kind, old, new)
        elif kind == "Node":
            self.changed_nodes[(new or old).metadata.name] = None
        elif kind == "Job" and new is None:
            self.job_groups.pop(key_of(old.metadata), None)

    def _workload_changed(self, kind: str, old: Any, new: Any) -> None:
        obj = new if new is not None else old
        if controller_of(obj.metadata) is not None:
            return
        workload = self.workload(f"{kind} {key_of(obj.metadata)}")
        before = 0 if old is None else _replicas(kind, old)
        after = workload.replicas = 0 if new is None else _replicas(kind, new)
        self.replicas[workload.number] = after
        if kind == "DaemonSet":
            # Its pods follow the nodes, and the number is written after they were created.
            return
        if after < before:
            workload.grown.clear()
        elif after > before:
            now = self._world.kernel.now
            cause = None if old is None else self.cause(workload.name)
            workload.grown.append(Grown(cause or Change(now, now, now), after - before))

    def _pod_changed(self, kind: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if new is None:
            if old is None:
                return
            life = self.lives.pop(old.key)
            self._end(life, old)
        else:
            if old is None:
                life = self._born(new)
            elif _says_nothing_new(old, new):
                return
            else:
                life = self.lives[new.key]
            self._update(life, new)
        for listener in self.listeners:
            listener(life, old, new)

    def _end(self, life: PodLife, pod: ClusterPod) -> None:
        self._count(life, DONE)
        if not life.end and not life.was_deleted and _was_evicted(pod):
            self._evicted(life)
        self._leave(life)
        self.on_ended(life, pod)

    def _born(self, pod: ClusterPod) -> PodLife:
        name = self.name_of(pod)
        workload = self.workload(name) if name else None
        life = self.lives[pod.key] = PodLife(pod, workload, self._world.kernel.now, self._requests.request(pod))
        self.created += 1
        if workload is not None and workload.grown:
            first = workload.grown[0]
            life.cause = first.change
            if first.left <= 1:
                workload.grown.popleft()
            else:
                workload.grown[0] = Grown(first.change, first.left - 1)
        return life

    def _update(self, life: PodLife, pod: ClusterPod) -> None:
        now = self._world.kernel.now
        node, is_ready = pod.spec.node_name, pod.is_ready
        life.restarts = pod.restarts
        if pod.deleted is not None and not life.end and not life.was_deleted:
            life.was_deleted = True
            if _was_evicted(pod):
                self._evicted(life)
        if node and not life.node:
            life.node = node
            life.bound = now
            times = self.times_of(node)
            if times is not None and times[1] > life.created:
                life.node_asked, life.node_came = times
            self._join(life)
        if not is_ready:
            life.ready_since = None
        elif life.ready_since is None:
            life.ready_since = now
            if life.ready is None:
                life.ready = now
        state = _state(pod)
        if state == DONE and life.state != DONE:
            self._leave(life)
        self._count(life, state)

    def _evicted(self, life: PodLife) -> None:
        """Note an API-initiated eviction. DaemonSet and static pods leave with their node and are not counted."""
        life.end = EVICTED
        self._world.recorder.lacked_room()
        if self._world.has_begun and not life.is_own:
            self._world.recorder.count("evictions", "" if life.workload is None else life.workload.name)

    # ---- counts ------------------------------------------------------------------------------

    def _count(self, life: PodLife, state: str) -> None:
        before = life.state
        if state == before:
            return
        life.state = state
        was, is_ = before in _ACTIVE, state in _ACTIVE
        self.pending += (state == PENDING) - (before == PENDING)
        self.active += is_ - was
        if is_ != was and not life.is_own:
            self.shapes[life.cpu, life.memory] += is_ - was
        workload = life.workload
        if workload is not None:
            if is_ != was:
                sign = is_ - was
                workload.cpu += sign * life.cpu
                workload.memory += sign * life.memory
            if before:
                workload.states[before] -= 1
            workload.states[state] += 1

    def _join(self, life: PodLife) -> None:
        count = self.nodes.get(life.node)
        if count is None:
            count = self.nodes[life.node] = NodeCount()
        life.holds = True
        self._add(count, life, 1)

    def _leave(self, life: PodLife) -> None:
        """Release the pod's requests from its node, at most once."""
        if life.holds:
            life.holds = False
            self._add(self.nodes[life.node], life, -1)

    def _add(self, count: NodeCount, life: PodLife, sign: int) -> None:
        was = count.pods > count.own
        count.pods += sign
        count.own += sign * life.is_own
        count.cpu += sign * life.cpu
        count.memory += sign * life.memory
        self.in_use += (count.pods > count.own) - was
        self.changed_nodes[life.node] = None
        self.on_requested(life.node, sign * life.cpu, sign * life.memory)


_ACTIVE: Final = frozenset({PENDING, STARTING, READY})


def _says_nothing_new(old: ClusterPod, new: ClusterPod) -> bool:
    """Return whether a write changes nothing that the tracker or its listeners read, such as a scheduling message."""
    return (
        new.spec is old.spec
        and new.metadata is old.metadata
        and new.status.phase == old.status.phase
        and new.ready == old.ready
        and new.deleted == old.deleted
        and new.restarts == old.restarts
    )


def _state(pod: ClusterPod) -> str:
    if pod.status.phase in {SUCCEEDED, FAILED}:
        return DONE
    if pod.deleted is not None:
        return TERMINATING
    if not pod.spec.node_name:
        return PENDING
    return READY if pod.is_ready else STARTING


def _was_evicted(pod: ClusterPod) -> bool:
    return any(
        each.type == DISRUPTION_TARGET and each.reason == EVICTION_BY_EVICTION_API for each in pod.status.conditions
    )


def _replicas(kind: str, obj: Any) -> int:
    if kind == "DaemonSet":
        return int(obj.status.desired_number_scheduled)
    found = obj.spec.replicas
    return 1 if found is None else int(found)


def _nobody(*told: object) -> None:
    """Do nothing; this is the default listener."""


def _no_times(node: str) -> tuple[int, int] | None:
    """Return None; by default every node has always existed."""
    return None


def _no_cause(workload: str) -> Change | None:
    """Return None; by default a scale-up has no known cause."""
    return None
