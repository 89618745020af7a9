"""The objects and messages of a snapshot, indexed for the detectors."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from itertools import product

from stowplan_autoscaling.cosim.loading.dumps.fields import (
    Object,
    condition_of,
    controller_key,
    key_of,
    seconds_of,
    target_key,
)
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries
from stowplan_autoscaling.cosim.results.quotes import ClusterMessage
from stowplan_autoscaling.cosim.results.supply_findings import STUCK
from stowplan_autoscaling.inputs.keys import Key


class Dump:
    """A snapshot that was taken at the Unix time `now`, which is None if it does not say.

    `top_owner` returns the Deployment of a ReplicaSet, the CronJob of a Job, and otherwise the object itself.
    """

    def __init__(
        self,
        objects: Sequence[Object],
        messages: Sequence[ClusterMessage],
        now: float | None,
        top_owner: Callable[[Key], Key],
    ) -> None:
        self.now, self.top_owner = now, top_owner
        self.objects = [
            value for value in objects if not dig(value, "metadata", "deletionTimestamp") or _is_lost(value)
        ]
        self.deleted = [value for value in objects if dig(value, "metadata", "deletionTimestamp")]
        """The objects that are being deleted. They are not among `objects`, except for nodes that are not ready."""
        self._by_kind: dict[str, list[Object]] = defaultdict(list)
        for value in self.objects:
            self._by_kind[value["kind"]].append(value)
        self.pods: dict[Key, list[Object]] = defaultdict(list)
        """The pods of each workload. A pod without a controller is its own workload."""
        for pod in self.of("Pod"):
            owner = controller_key(pod)
            self.pods[top_owner(owner) if owner and owner.kind != "Node" else key_of(pod)].append(pod)
        self.terminating: dict[Key, list[Object]] = defaultdict(list)
        for pod in self.deleted:
            if pod["kind"] == "Pod" and (owner := controller_key(pod)):
                self.terminating[top_owner(owner)].append(pod)
        self._messages: dict[str, list[ClusterMessage]] = defaultdict(list)
        for message in messages:
            self._messages[message.about[0]].append(message)

    def of(self, *kinds: str) -> list[Object]:
        """Return the objects of these kinds."""
        return [value for kind in kinds for value in self._by_kind.get(kind, ())]

    def live_pods(self, workload: Key) -> list[Object]:
        """Return the pods of a workload that have not ended."""
        return [pod for pod in self.pods.get(workload, ()) if dig(pod, "status", "phase") in ("Pending", "Running")]

    def missing_request(self, hpa: Object) -> str:
        """Name a container that lacks a request which an HPA needs. Only pods show injected sidecars."""
        metrics = (at(metric, "resource") for metric in entries(at(hpa, "spec"), "metrics"))
        resources = [str(metric.get("name")) for metric in metrics if dig(metric, "target", "type") == "Utilization"]
        for resource, pod in product(resources, self.pods.get(target_key(hpa), ())):
            for container in entries(at(pod, "spec"), "containers"):
                if not any(resource in at(part, "resources", "requests") for part in (pod["spec"], container)):
                    return f"the container {container.get('name')} has no {resource} request"
        return ""

    def messages_of(self, value: Object) -> Sequence[ClusterMessage]:
        """Return the messages about an object itself."""
        return self._messages.get(str(key_of(value).simulated), ())

    def reasons_of(self, value: Object) -> set[str]:
        """Return the reasons of those messages."""
        return {message.quote.reason for message in self.messages_of(value)}

    def has_lasted(self, since: object, seconds: float = STUCK) -> bool:
        """Return whether a state began that long before the snapshot. A state of unknown age counts as lasting."""
        begin = seconds_of(since)
        return self.now is None or begin is None or self.now - begin >= seconds

    def lasted(self, timestamps: Iterable[object], choose: Callable[[list[float]], float] = max) -> dict[str, float]:
        """Return the evidence of how long before the snapshot a state began. It is empty if that is not known."""
        begins = [begin for begin in map(seconds_of, timestamps) if begin is not None]
        if self.now is None or not begins:
            return {}
        lasted = choose([self.now - begin for begin in begins])
        return {"lasted": lasted} if lasted > 0 else {}


def _is_lost(value: Object) -> bool:
    return value["kind"] == "Node" and str(condition_of(value, "Ready").get("status", "True")) != "True"
