"""This module tracks the serving pods of each workload, and records each period below its need, with its cause.

A pod serves while it is Ready, is not being deleted, its node is alive and its application answers. The last matters
without a readiness probe: such a pod is Ready before it can serve.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from math import inf
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.cosim.engine.observers.pods import (
    DONE,
    PENDING,
    READY,
    STARTING,
    TERMINATING,
    PodLife,
    Workload,
)
from stowplan_autoscaling.cosim.results.outages import Outage
from stowplan_autoscaling.cosim.results.supply_findings import STUCK
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import key_of

from .obstacles import owner_name
from .redundancy import Redundancy

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
    from stowplan_autoscaling.cluster.node_faults import NodeFaults
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.supply.provider import Provider

_BY_WARNING: Final = {"OOMKilling": "oom", "Unhealthy": "probe"}
_PER_NODE_OR_TASK: Final = ("DaemonSet ", "Job ", "CronJob ")


class Availability:
    """This class records the outages and cold starts of a run."""

    def __init__(
        self, world: World, book: PodBook, kubelets: Kubelets, faults: NodeFaults, provider: Provider | None
    ) -> None:
        self._world = world
        self._book = book
        self._kubelets = kubelets
        self._faults = faults
        self._provider = provider
        self._needs = world.simulation.needs
        owners = (each.owner for each in world.simulation.of("Pod"))
        self._operated = Counter(name for name in owners if self._needs.get(name, ONE_POD).is_understood)
        """These count the pods by controller, which gives the replicas of an operator's custom resource."""
        self._clues = world.recorder.clues
        self._serving: dict[str, dict[PodLife, None]] = defaultdict(dict)
        """These are the serving pods, by node."""
        self.minority_at: dict[str, float] = {}
        """The last time at which the loss of a pod left each workload without a majority."""
        self._counts: dict[Workload, int] = defaultdict(int)
        self._open: dict[Workload, Outage] = {}
        self._redundancy = Redundancy()
        self._has_started = False
        self.outages: dict[str, list[Outage]] = defaultdict(list)
        """These are the outages that began with the loss of a serving pod, by workload."""
        self.cold_starts: dict[str, list[Outage]] = defaultdict(list)
        self.ready_too_early: dict[str, list[tuple[float, float]]] = defaultdict(list)
        """By workload, these are the sorted, disjoint times in which a pod was Ready but did not answer yet."""
        self.at_zero: dict[str, list[tuple[float, float]]] = defaultdict(list)
        """By workload, the times in which it was scaled to zero. One that still lasts ends at infinity."""
        self._clues.on_oom_kill = self._killed
        book.listeners.append(self._pod_changed)
        faults.listen(self._node_heard)
        world.server.observe(self._observe, "Node", *REPLICATED)

    def start(self) -> None:
        """Begin tracking. A workload without a serving pod at the start of the run is in its cold start."""
        self._has_started = True
        for workload in self._book.workloads.values():
            if not workload.name.startswith(_PER_NODE_OR_TASK):
                self._check(workload, None)

    def finish(self) -> None:
        """Record each workload's risk, and give each outage that lasts to the end the cause that keeps it going."""
        for name, risk in self._redundancy.finish(self._world.seconds):
            self._world.recorder.loss_risk(name, risk)
        waiting = {
            life.workload: life
            for life in self._book.lives.values()
            if life.state in {PENDING, STARTING} and self._faults.is_alive(life.node)
        }
        for workload, outage in self._open.items():
            if outage.is_cold_start or outage.seconds(self._world.seconds) >= STUCK:
                life = waiting.get(workload)
                if life is not None:
                    self._blame(outage, life, was_pending=life.state == PENDING)
                elif self.stranded_pod(workload.name) is not None:
                    outage.cause, outage.detail = "node-lost", ""
                elif not workload.active:
                    outage.cause, outage.detail = "not-created", self._clues.refusal_of(workload.name)

    def stranded_pod(self, name: str) -> PodLife | None:
        """Return a pod of the workload that is on a lost node, and that its controller does not replace."""
        for life in self._book.lives.values():
            is_its_pod = life.workload is not None and life.workload.name == name
            if not is_its_pod or life.state == DONE or self._faults.is_alive(life.node):
                continue
            if life.state != TERMINATING or Key.parse(name).traits.has_stable_names:
                return life
        return None

    # ---- serving pods ------------------------------------------------------------------------

    def wanted(self, workload: Workload) -> int | None:
        """Return the replicas that a workload is meant to have, or None if it has no lasting count."""
        return self._operated.get(workload.name) if workload.replicas is None else workload.replicas

    def is_down(self, workload: Workload) -> bool:
        """Return whether fewer replicas serve than the workload needs."""
        return sum(self._counts[peer] for peer in self._group(workload)) < self._needed(workload)

    def _needed(self, workload: Workload) -> int:
        replicas = sum(self.wanted(peer) or 0 for peer in self._group(workload))
        return self._needs.get(workload.name, ONE_POD).at(replicas)

    def _group(self, workload: Workload) -> list[Workload]:
        peers = self._needs.get(workload.name, ONE_POD).peers
        return [self._book.workloads[name] for name in peers if name in self._book.workloads] or [workload]

    def is_serving(self, life: PodLife) -> bool:
        """Return whether a pod serves. Pods of workloads without a replica count do while they are Ready."""
        if life.workload is None or self.wanted(life.workload) is None:
            return life.state == READY and self._faults.is_alive(life.node)
        return life in self._serving.get(life.node, ())

    def _pod_changed(self, life: PodLife, old: object = None, new: object = None) -> None:
        workload = life.workload
        if workload is None or self.wanted(workload) is None or life.is_own or not life.node:
            return
        serving = self._serving[life.node]
        if life.state != READY:
            if life in serving:
                del serving[life]
                self._count(workload, life, -1)
        elif life not in serving and self._faults.is_alive(life.node):
            kubelets = self._kubelets
            answers = max(
                (kubelets.answers_from(life.key, name) or 0 for name in kubelets.running(life.key)), default=0
            )
            if answers > self._world.kernel.now:
                self._world.kernel.later(answers, lambda: self._pod_changed(life))
                self._note_early(workload, self._world.since_start(answers))
            else:
                serving[life] = None
                self._count(workload, life, 1)

    def _note_early(self, workload: Workload, until: float) -> None:
        times, begin = self.ready_too_early[workload.name], self._world.seconds
        if times and times[-1][1] >= begin:
            begin, before = times.pop()
            until = max(until, before)
        times.append((begin, until))

    def _killed(self, key: str) -> None:
        """Stop counting an OOM-killed pod as serving until its status shows the restart."""
        life = self._book.lives.get(key)
        if life is not None and life.workload is not None and life in self._serving[life.node]:
            del self._serving[life.node][life]
            self._count(life.workload, life, -1)

    def _node_heard(self, node: str, is_alive: bool) -> None:
        """Stop counting the pods of a failed node. After it recovers, they count again once they have restarted."""
        if not is_alive:
            self._node_lost(node)

    def _node_lost(self, node: str) -> None:
        for life in self._serving.pop(node, {}):
            assert life.workload is not None
            self._count(life.workload, life, -1)

    def _observe(self, kind: str, old: Any, new: Any) -> None:
        if kind == "Node":
            if new is None:
                self._node_lost(old.metadata.name)
            elif old is None:
                self._redundancy.zones[new.metadata.name] = new.metadata.labels.get(ZONE_LABEL, "")
        elif old is None or new is None or old.spec is not new.spec:
            workload = self._book.workloads.get(f"{kind} {key_of((new or old).metadata)}")
            if workload is not None:
                self._check(workload, None)

    def _count(self, workload: Workload, life: PodLife, sign: int) -> None:
        self._counts[workload] += sign
        self._redundancy.count(workload.name, life.node, sign)
        if sign < 0 and self._counts[workload] <= (workload.replicas or 0) // 2:
            self.minority_at[workload.name] = self._world.seconds
        for each in self._group(workload):
            self._check(each, life)

    def _check(self, workload: Workload, life: PodLife | None) -> None:
        """Begin or end an outage. `life` is the pod that has just stopped or begun to serve."""
        seconds, outage = self._world.seconds, self._open.get(workload)
        if self._has_started:
            peers = self._needs.get(workload.name, ONE_POD).peers
            self._redundancy.check(workload.name, peers, self._needed(workload), seconds)
            self._track_zero(workload)
        elif outage is None and not (life and life.end and self._world.counts_end(life.end)):
            return
        is_down = self.is_down(workload)
        if is_down and outage is None:
            outage = Outage(begin=seconds, replicas=self.wanted(workload) or 0, is_cold_start=life is None)
            outage.cause, outage.detail = ("not-started", "") if life is None else self._why_lost(life)
            self._open[workload] = outage
            (self.cold_starts if life is None else self.outages)[workload.name].append(outage)
            self._world.recorder.outage(workload.name, outage)
        elif outage is not None and not is_down:
            del self._open[workload]
            outage.end = seconds
            if life is not None and life.bound is not None and seconds - outage.begin >= STUCK:
                self._blame(outage, life, was_pending=self._world.since_start(life.bound) - outage.begin >= STUCK / 2)

    def _track_zero(self, workload: Workload) -> None:
        times = self.at_zero[workload.name]
        was_at_zero = bool(times) and times[-1][1] == inf
        if workload.replicas == 0 and not was_at_zero:
            times.append((self._world.seconds, inf))
        elif workload.replicas != 0 and was_at_zero:
            times[-1] = times[-1][0], self._world.seconds

    # ---- causes ------------------------------------------------------------------------------

    def _why_lost(self, life: PodLife) -> tuple[str, str]:
        """Return the cause and its detail for a pod that has just stopped serving."""
        provider, node, is_gone = self._provider, life.node, life.key not in self._book.lives
        if provider is not None and node in provider.left_behind:
            return "spot-interruption", ""
        if not self._faults.is_alive(node) or life.end == "NodeLost":
            return "node-lost", ""
        if life.end == "Preempted":
            preemptions = self._clues.preempted.get(owner_name(life))
            return "preemption", preemptions[-1].by if preemptions else ""
        if self._world.server.find("Node", node) is None or (life.end and (life.was_deleted or is_gone)):
            return self._clues.drained_for.get(node, "node-lost"), ""
        if life.end:
            return "node-pressure", ""
        if life.state == TERMINATING or is_gone:
            return "rollout", ""
        return self._why_not_ready(life)

    def _why_not_ready(self, life: PodLife) -> tuple[str, str]:
        event = self._clues.warnings.get(f"Pod {life.key}")
        if event is None or event.reason == "FailedScheduling":
            return "not-started", ""
        return _BY_WARNING.get(event.reason, "not-started"), self._clues.warning_of(life.key)

    def _blame(self, outage: Outage, life: PodLife, *, was_pending: bool) -> None:
        """Blame a long outage on whatever kept the next pod from serving, rather than on the loss of the last pod."""
        if was_pending:
            outage.cause, outage.detail = "unschedulable", self._clues.warning_of(life.key)
            return
        cause, detail = self._why_not_ready(life)
        if detail or outage.is_cold_start:
            outage.cause, outage.detail = cause, detail
