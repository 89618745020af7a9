"""A virtual cluster with a scheduler, and nodes and pods for it."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from autoscaling.cluster.small_world import START, World, make_node, make_pod
from conformance.drivers.scheduler.scenario import First
from stowplan_autoscaling.base.kernel import MILLISECOND
from stowplan_autoscaling.cluster.objects.nodes import Node
from stowplan_autoscaling.cluster.pods import RUNNING, ClusterPod
from stowplan_autoscaling.cluster.scheduling import SchedulerProcess
from stowplan_scheduler.config import load_configuration
from stowplan_scheduler.defaulting import default_pod
from stowplan_scheduler.effects import Effect
from stowplan_scheduler.objects import Namespace, NodeStatus, ObjectMeta, PodStatus
from stowplan_scheduler.scheduler import Scheduler


class Scheduled:
    """A world with a scheduler whose cycles take 2 ms; `bound` has (milliseconds, pod, node)."""

    def __init__(self, *objects: Node | ClusterPod, cycle: int = 2 * MILLISECOND, latency: int = 0) -> None:
        self.world = World()
        self.effects: list[Effect] = []
        self.decisions: list[tuple[str, str | None]] = []
        self.bound: list[tuple[float, str, str]] = []
        self.world.server.observers.append(self._note)
        self.add(Namespace(metadata=ObjectMeta(name="default")), *objects)
        self.process = SchedulerProcess(
            self.world.kernel,
            self.world.server,
            Scheduler(load_configuration(None), First(), start=START, metrics=False),
            cycle=cycle,
            on_effect=self.effects.append,
            on_decision=lambda pod, decision: self.decisions.append(
                (pod.info.pod.metadata.name, None if decision is None else decision.node_name)
            ),
        )
        self.process.start(self.world.feed, latency)

    def _note(self, kind: str, old: Any, new: Any) -> None:
        if kind == "Pod" and old is not None and new is not None and new.spec.node_name and not old.spec.node_name:
            milliseconds = round(self.world.kernel.elapsed * 1000, 2)
            self.bound.append((milliseconds, new.metadata.name, new.spec.node_name))

    def add(self, *objects: Any) -> None:
        for obj in objects:
            kind = "Pod" if isinstance(obj, ClusterPod) else type(obj).__name__
            self.world.server.create(kind, obj)


def node(name: str, cpu: str = "4", **labels: str) -> Node:
    amounts: dict[str, str | int | float] = {"cpu": cpu, "memory": "8Gi", "pods": "110"}
    return replace(make_node(name, labels=labels), status=NodeStatus(capacity=amounts, allocatable=amounts))


def pod(name: str, cpu: str = "1", *, priority: int = 0, at: str = "") -> ClusterPod:
    made = make_pod(name, requests={"cpu": cpu}, node=at)
    made = replace(made, spec=replace(made.spec, priority=priority))
    found = default_pod(made)
    assert isinstance(found, ClusterPod)
    return replace(found, status=PodStatus(phase=RUNNING)) if at else found
