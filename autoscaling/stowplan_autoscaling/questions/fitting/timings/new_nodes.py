"""Collect what the snapshot and the history say about the first minutes of each node."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History, Signal, largest
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import PodRun
from stowplan_autoscaling.questions.fitting.snapshot import Object, controller_key, dig, key_of, owner_key, seconds_of
from stowplan_autoscaling.questions.fitting.usage.startups import condition_times, pod_key, ready_time

_QUEUE_MARKS: Final = ("kueue.x-k8s.io/", "scheduling.k8s.io/group-name", "yunikorn.apache.org/")
"""A job queue puts a label or an annotation with such a prefix on the pods that it holds back."""


class PodStart(NamedTuple):
    """The Unix times of one pod's start. Those that are not known are infinite."""

    owner: Key
    node: str
    created: float
    bound: float = math.inf
    ready: float = math.inf


@dataclass(slots=True)
class NewNode:
    """The Unix times at which a node registered and last became Ready, and the pods that needed it to be Ready."""

    joined: float
    ready: float = math.inf
    pods: list[PodStart] = field(default_factory=list)
    waiting: list[PodStart] = field(default_factory=list)
    """The pods that are older than the node, without those that a queue or a gate may have held back."""

    @property
    def wanted(self) -> float:
        """Return when the oldest of the waiting pods was created."""
        return min(pod.created for pod in self.waiting)

    @property
    def first_used(self) -> float:
        """Return when the node took its first pod. One that came with the node has not waited for it."""
        return min((pod.bound for pod in self.pods if pod.bound > self.joined), default=math.inf)


def read_pod_starts(objects: Sequence[Object], history: History | None, runs: Sequence[PodRun]) -> list[PodStart]:
    """Return the start of each ordinary pod. Those of DaemonSets are bound before their node is Ready."""
    found = dict(_read_recorded_starts(history)) if history else {}
    for run in runs:
        if run.began is not None and run.node:
            found.setdefault((*run.pod[1:], run.began), PodStart(run.owner, run.node, run.created, run.began))
    for pod in objects:
        if pod["kind"] != "Pod" or not (node := dig(pod, "spec", "nodeName")):
            continue
        key = key_of(pod)
        bound = condition_times(pod).get("PodScheduled", math.inf)
        tolerations = dig(pod, "spec", "tolerations") or ()
        if any(not each.get("key") and each.get("effect") != "NoExecute" for each in tolerations):
            found.pop((*key[1:], bound), None)
            continue
        created = seconds_of(dig(pod, "metadata", "creationTimestamp")) or math.inf
        # The history has the first time that it was ready, and the snapshot only the last.
        recorded = found.get((*key[1:], bound))
        ready = min(ready_time(pod) or math.inf, recorded.ready if recorded else math.inf)
        found[*key[1:], bound] = PodStart(controller_key(pod) or key, node, created, bound, ready)
    return [pod for pod in found.values() if pod.owner.kind not in {"DaemonSet", "Node"}]


def _read_recorded_starts(history: History) -> Iterator[tuple[tuple[str, str, float], PodStart]]:
    """Yield the pods of controllers by namespace, name and time of binding. Only a node's first pods have a node."""
    firsts = {pod_key(series): series for series in history.of(Signal.NODE_FIRST_PODS)}
    readies = {pod_key(series): float(series.values.min()) for series in history.of(Signal.POD_READY)}
    for series in history.of(Signal.POD_SCHEDULED):
        bound = float(series.values.min())
        first = firsts.get(pod_key(series))
        node = first.label("node") if first else ""
        created = float(first.values.min()) if first else math.inf
        start = PodStart(owner_key(series), node, created, bound, readies.get(pod_key(series), math.inf))
        yield (series.label("namespace"), series.label("pod"), bound), start


def read_new_nodes(objects: Sequence[Object], history: History | None, pods: Sequence[PodStart]) -> dict[str, NewNode]:
    """Return the nodes whose creation time is known, by name."""
    recorded = largest(history.of(Signal.NODE_CREATED) if history else (), "node")
    nodes = {name: NewNode(joined) for (name,), joined in recorded.items()}
    for node in objects:
        if node["kind"] == "Node" and (joined := seconds_of(dig(node, "metadata", "creationTimestamp"))):
            nodes[key_of(node).name] = NewNode(joined, condition_times(node).get("Ready", math.inf))
    by_node: dict[str, list[PodStart]] = defaultdict(list)
    for pod in pods:
        by_node[pod.node].append(pod)
    oldest = history.of(Signal.NODE_OLDEST_POD) if history else ()
    for series in oldest:
        # This pod may be gone, and nothing else is known about it.
        name = series.label("node")
        by_node[name].append(PodStart(Key("Pod", "", ""), name, float(series.values.min())))
    queued = {key_of(pod).namespace for pod in objects if pod["kind"] == "Pod" and _may_be_held(pod)}
    for name, new in nodes.items():
        new.pods = by_node[name]
        waiting = [pod for pod in new.pods if pod.created < new.joined]
        new.waiting = waiting if queued.isdisjoint(pod.owner.namespace for pod in waiting) else []
    return nodes


def _may_be_held(pod: Object) -> bool:
    """Return whether a pod shows that its namespace has a job queue or scheduling gates."""
    keys = [*(dig(pod, "metadata", "labels") or ()), *(dig(pod, "metadata", "annotations") or ())]
    return bool(dig(pod, "spec", "schedulingGates")) or any(key.startswith(_QUEUE_MARKS) for key in keys)
