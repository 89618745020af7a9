"""Put the pods of ReplicaSets on the nodes where they were at the start of the window.

A scheduler that places them anew packs the nodes differently, and a node autoscaler's savings depend on the packing.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import reduce
from itertools import cycle
from operator import or_
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    amount_of,
    controller_key,
    dig,
    key_of,
    owner_key,
)
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.objects import Taint
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.resources import PODS, pod_requests
from stowplan_scheduler.selectors import required_node_affinity_matches
from stowplan_scheduler.tolerations import find_untolerated_taint

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def placed_as_recorded(
    objects: Sequence[Object], names: Mapping[str, str], history: History, loaded: LoadedSimulation, owners: Owners
) -> list[Object]:
    """Return rewound objects with the recorded pods of each workload that still runs, in the place of today's.

    `names` has the node of the run for each recorded one, and `loaded` is the snapshot. A pod that does not fit its
    node, or may not run there, is left to its controller.
    """
    todays: dict[Key | None, list[Manifest]] = defaultdict(list)
    simulated = {each.ref for each in loaded.of("Pod", "ReplicaSet")}
    for pod in loaded.written:
        if pod.kind == "Pod" and {pod.ref, controller_key(pod.value)} <= simulated:
            todays[controller_key(pod.value)].append(pod)
    replicas = {key_of(each): dig(each, "spec", "replicas") or 0 for each in objects if each["kind"] == "ReplicaSet"}
    recorded = first_pods(history, loaded, owners)
    moved = {key for key in recorded if key in replicas and todays[key] and all(map(_is_movable, todays[key]))}
    if not moved:
        return list(objects)
    result = [each for each in objects if each["kind"] != "Pod" or controller_key(each) not in moved]
    room = _Room(result, loaded)
    for key in sorted(moved):
        result += _pods(recorded[key][: replicas[key]], todays[key], names, room)
    return result


def first_pods(history: History, loaded: LoadedSimulation, owners: Owners) -> dict[Key, list[Series]]:
    """Return the window's first pods by ReplicaSet. Those of an earlier release count for today's ReplicaSet."""
    running = [replica_set.ref for replica_set in loaded.of("ReplicaSet") if dig(replica_set.value, "spec", "replicas")]
    successors = {owners.top(key): key for key in running} | {key: key for key in running}
    found: dict[Key, list[Series]] = defaultdict(list)
    # A store without staleness markers also shows pods that were just deleted. They come last.
    for series in sorted(history.of(Signal.FIRST_PODS), key=lambda pod: -pod.values[0]):
        owner = owner_key(series)
        if series.times[0] == history.start:
            found[successors.get(owner) or successors.get(owners.top(owner), owner)].append(series)
    return found


def _is_movable(pod: Manifest) -> bool:
    """Return whether a pod is healthy, and tied to its node by no volume, device or port."""
    spec, conditions = pod.value["spec"], dig(pod.value, "status", "conditions") or ()
    is_ready = any((each.get("type"), each.get("status")) == ("Ready", "True") for each in conditions)
    has_volume = any("persistentVolumeClaim" in each or "ephemeral" in each for each in spec.get("volumes") or ())
    has_port = any(port.get("hostPort") for each in spec["containers"] for port in each.get("ports") or ())
    is_leaving = dig(pod.value, "metadata", "deletionTimestamp")
    return is_ready and not (has_volume or has_port or is_leaving or spec.get("resourceClaims"))


def _pods(
    recorded: Sequence[Series], todays: Sequence[Manifest], names: Mapping[str, str], room: _Room
) -> Iterator[Object]:
    survivors = {each.name: each for each in todays}
    for series, sibling in zip(recorded, cycle(todays), strict=False):
        name, node = series.label("pod"), names.get(series.label("node"), "")
        model = survivors.get(name, sibling)
        is_stand_in = series.label("node") not in room.todays_nodes
        # A removed node's zone is a guess, and a wrong one must not break a pod's affinity.
        if (is_stand_in and _has_affinity_beyond_node(model.value["spec"])) or not room.take(model, node):
            continue
        meta = model.value["metadata"]
        if name not in survivors:
            meta = {**meta, "name": name, "uid": f"recorded-{model.namespace}-{name}"}
        yield {**model.value, "metadata": meta, "spec": {**model.value["spec"], "nodeName": node}}


def _has_affinity_beyond_node(spec: Object) -> bool:
    return any(
        term.get("topologyKey") != HOSTNAME_LABEL
        for kind in ("podAffinity", "podAntiAffinity")
        for term in dig(spec, "affinity", kind, "requiredDuringSchedulingIgnoredDuringExecution") or ()
    )


def _requests(pod: Manifest) -> dict[str, int]:
    return {**pod_requests(typed_object(pod), use_status=False, pod_level=True), PODS: NANOS}


class _Room:
    """What is still free on each node of the run, in billionths."""

    def __init__(self, objects: Sequence[Object], loaded: LoadedSimulation) -> None:
        self.todays_nodes = {each.name for each in loaded.of("Node")}
        self._nodes = {key_of(each).name: each for each in objects if each["kind"] == "Node"}
        self._used: dict[str, Counter[str]] = defaultdict(Counter)
        staying = {key_of(each) for each in objects if each["kind"] == "Pod"}
        daemons: dict[str, Counter[str]] = defaultdict(Counter)
        for pod in loaded.of("Pod"):
            node, owner = dig(pod.value, "spec", "nodeName"), controller_key(pod.value)
            if pod.ref in staying:
                self._used[node].update(_requests(pod))
            if owner is not None and owner.kind == "DaemonSet":
                daemons[node].update(_requests(pod))
        # A copied node gets its DaemonSet pods only in the run, and they must still fit.
        most: Counter[str] = reduce(or_, daemons.values(), Counter())
        for name in self._nodes.keys() - self.todays_nodes:
            self._used[name].update(most)

    def take(self, pod: Manifest, name: str) -> bool:
        """Reserve room for a pod on a node, or return False if it cannot run there."""
        node = self._nodes.get(name)
        if node is None:
            return False
        spec, requests = typed_object(pod).spec, _requests(pod)
        affinity = spec.affinity.node_affinity if spec.affinity else None
        if not required_node_affinity_matches(
            spec.node_selector, affinity, dig(node, "metadata", "labels") or {}, name
        ):
            return False
        if find_untolerated_taint(msgspec.convert(dig(node, "spec", "taints") or (), list[Taint]), spec.tolerations):
            return False
        for resource, amount in requests.items():
            if self._used[name][resource] + amount > round(
                NANOS * amount_of(dig(node, "status", "allocatable", resource))
            ):
                return False
        self._used[name].update(requests)
        return True
