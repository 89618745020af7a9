"""Turn the Events of a snapshot into messages about the workloads, nodes and pools that findings name."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.taken_at import snapshot_seconds
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries
from stowplan_autoscaling.cosim.loading.schema.kinds import is_event
from stowplan_autoscaling.cosim.results.event_reasons import OF_EVICTIONS, OF_SCALE_DOWN
from stowplan_autoscaling.cosim.results.quotes import CLUSTER_AUTOSCALER, ClusterMessage, Topic
from stowplan_autoscaling.cosim.results.report import ClusterQuote
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners, controller_key, target_key
from stowplan_autoscaling.questions.fitting.usage.incidents import NO_HISTORY
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL

from .event import STATUS_SOURCE, Event, subject_key, text_in
from .keeping import keeper_of

_TOPICS: Final = {
    "PersistentVolumeClaim": Topic.PENDING,
    "HorizontalPodAutoscaler": Topic.SCALING,
    "ScaledObject": Topic.SCALING,
    "ScaledJob": Topic.SCALING,
    "PodDisruptionBudget": Topic.BUDGET,
    "Node": Topic.NODE,
    "NodeClaim": Topic.SCALE_UP,
    "NodePool": Topic.SCALE_UP,
    "ConfigMap": Topic.SCALE_UP,
}


def messages_of(objects: Sequence[Object], history: History | None = None) -> list[ClusterMessage]:
    """Return what the cluster says about its broken objects, nodes and pools, the most telling first."""
    events = keeper_of(objects).events()
    if not events:
        return []
    objects = [value for value in objects if not is_event(value)]
    relatives = _Relatives(objects, Owners(objects, history or NO_HISTORY))
    now = snapshot_seconds(objects)
    if now is not None:
        # A dump is dated by its nodes, which report only every five minutes.
        now = max(now, *(event.last_seen or 0 for event in events))
    messages = []
    for event in events:
        age = None if now is None or event.last_seen is None else now - event.last_seen
        is_status = event.source == STATUS_SOURCE
        quote = ClusterQuote(
            text=event.text,
            reason=event.reason,
            count=event.count,
            age_seconds=age,
            is_status=is_status,
            source="" if is_status else event.source,
        )
        span = event.last_seen - event.first_seen if event.last_seen and event.first_seen else 0.0
        about = tuple(dict.fromkeys(relatives.names(event.subject)))
        messages.append(ClusterMessage(about=about, topic=relatives.topic(event), quote=quote, span_seconds=span))
    return messages


class _Relatives:
    """The objects of a snapshot, and those for which each of them speaks."""

    def __init__(self, objects: Sequence[Object], owners: Owners) -> None:
        self._owners = owners
        self._objects = {subject_key(value["kind"], at(value, "metadata")): value for value in objects}
        self._pods_of_claims: dict[Key, list[Key]] = defaultdict(list)
        for key, pod in self._objects.items():
            if key.kind == "Pod" and not dig(pod, "spec", "nodeName"):
                for volume in entries(at(pod, "spec"), "volumes"):
                    name = text_in(at(volume, "persistentVolumeClaim"), "claimName")
                    if "ephemeral" in volume:
                        name = f"{key.name}-{volume.get('name')}"
                    self._pods_of_claims[Key("PersistentVolumeClaim", key.namespace, name)].append(key)

    def topic(self, event: Event) -> Topic:
        if event.reason in OF_SCALE_DOWN:
            return Topic.SCALE_DOWN
        if event.is_sum and event.subject.kind not in _TOPICS:
            return Topic.EVICTIONS if event.reason in OF_EVICTIONS else Topic.GONE_POD
        if event.subject.kind == "Pod":
            pod = self._objects[event.subject]
            if dig(pod, "metadata", "deletionTimestamp"):
                return Topic.TERMINATING
            if dig(pod, "status", "phase") == "Failed":
                return Topic.FAILED_POD
            return Topic.CONTAINERS if dig(pod, "spec", "nodeName") else Topic.PENDING
        return _TOPICS.get(event.subject.kind, Topic.WORKLOAD)

    def names(self, key: Key) -> Iterator[str]:
        """Yield the name of an object, and then the names of those for which it speaks."""
        value = self._objects[key]
        yield CLUSTER_AUTOSCALER if key.kind == "ConfigMap" else str(key.simulated)
        if key.kind == "NodeClaim":
            if node := text_in(at(value, "status"), "nodeName"):
                yield f"Node {node}"
            # Why one node stays says nothing about the others of its pool.
            elif pool := text_in(at(value, "metadata", "labels"), KARPENTER_POOL_LABEL):
                yield f"NodePool {pool}"
        elif (owner := controller_key(value)) and owner.kind != "Node":
            yield str(owner)
            yield str(self._owners.top(owner))
        if at(value, "spec", "scaleTargetRef"):
            yield str(target_key(value))
        for pod in self._pods_of_claims.get(key, ()):
            yield from self.names(pod)
