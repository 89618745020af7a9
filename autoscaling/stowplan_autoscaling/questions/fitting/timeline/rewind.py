"""This module rewinds a snapshot's replicas, nodes, Jobs and last CronJob runs to the start of the window.

Pods stay on their nodes where they can. Those that are missing are created by their controllers during spec.settle.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from stowplan_autoscaling.cluster.controllers.deployment.arithmetic import DESIRED_REPLICAS, MAX_REPLICAS
from stowplan_autoscaling.cosim.loading.dumps.taken_at import snapshot_seconds
from stowplan_autoscaling.cosim.loading.pools.supply_faults import with_autoscaler_health
from stowplan_autoscaling.cosim.loading.schedulers.running import snapshot_data, with_snapshot_data
from stowplan_autoscaling.cosim.loading.workloads.downward import READS
from stowplan_autoscaling.cosim.loading.workloads.heaps import HEAPS
from stowplan_autoscaling.inputs.config_maps import TAKEN_AT
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.output import timestamp
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    controller_key,
    created_at,
    dig,
    key_of,
    seconds_of,
)


def pinned_nodes(objects: Sequence[Object], simulated: Collection[Key], owners: Owners) -> set[str]:
    """Return the nodes that have a local volume, or a pod that no simulated controller would recreate."""
    volumes = json.dumps([dig(each, "spec", "nodeAffinity") for each in objects if each["kind"] == "PersistentVolume"])
    found = {
        key_of(each).name for each in objects if each["kind"] == "Node" and json.dumps(key_of(each).name) in volumes
    }
    for pod in objects:
        if pod["kind"] == "Pod" and dig(pod, "status", "phase") not in {"Succeeded", "Failed"}:
            owner = controller_key(pod)
            if owner is None or (owner.kind not in {"Node", "Job"} and owners.top(owner) not in simulated):
                found.add(dig(pod, "spec", "nodeName") or "")
    return found


def rewound(
    objects: Sequence[Object],
    nodes: Sequence[Object],
    replicas: Mapping[Key, int],
    owners: Owners,
    start: int,
    settle: int,
    by_hand: Collection[Key] = (),
) -> list[Object]:
    """Return the objects at `start`, with these nodes and replicas. The run begins `settle` seconds before it.

    The workloads of `by_hand` only get their pods: they keep today's spec.replicas, which a change is compared with.
    """
    names = {key_of(each).name for each in nodes}
    lost = {key_of(each).name for each in objects if each["kind"] == "Node"} - names
    later = {key_of(each) for each in objects if each["kind"] == "Job" and created_at(each) >= start}
    taken = snapshot_seconds(objects)
    kept = [
        each
        for each in with_autoscaler_health(objects, taken)
        if each["kind"] != "Node" and key_of(each) not in later and controller_key(each) not in later
        if not (each["kind"] == "Pod" and dig(each, "spec", "nodeName") in lost)
        if not (each["kind"] == "NodeClaim" and dig(each, "status", "nodeName") not in names)
    ]
    counts = dict(replicas)
    sets: dict[Key, list[Key]] = defaultdict(list)
    for each in kept:
        if (
            each["kind"] == "ReplicaSet"
            and dig(each, "spec", "replicas")
            and (owner := controller_key(each))
            and owner in replicas
        ):
            sets[owner].append(key_of(each))
    # In the middle of a rollout the Deployment's controller divides the replicas itself.
    counts |= {keys[0]: replicas[owner] for owner, keys in sets.items() if len(keys) == 1}
    surplus = _surplus(kept, counts)
    counts = {key: count for key, count in counts.items() if key not in by_hand}
    first = [
        *(_node_before(each, start) for each in nodes),
        *(_before(each, counts, start - settle) for each in kept if key_of(each) not in surplus),
    ]
    if TAKEN_AT in snapshot_data(objects) or taken is None:
        return first
    # The nodes' heartbeats no longer date the dump, and the age of a pool's fault counts from that date.
    return with_snapshot_data(first, {TAKEN_AT: timestamp(taken)})


def no_longer_rebuilt(rebuilt: Mapping[Key, Object], first: Sequence[Object], owners: Owners) -> dict[Key, Object]:
    """Return the workloads that a partial dump lacks, and that the objects at the start would not bring back.

    Loading rebuilds a DaemonSet only if it has a pod on every node, and a copied node has no pods.
    """
    controllers = {owners.top(owner) for value in first if (owner := controller_key(value))}
    return {key: value for key, value in rebuilt.items() if key.kind == "DaemonSet" or key not in controllers}


def _surplus(objects: Sequence[Object], counts: Mapping[Key, int]) -> set[Key]:
    """Return the pods beyond the replica count: the newest of a ReplicaSet, the highest ordinals of a StatefulSet."""
    pods: dict[Key, list[Object]] = defaultdict(list)
    for each in objects:
        if each["kind"] == "Pod" and (owner := controller_key(each)) and owner in counts:
            pods[owner].append(each)

    def order(owner: Key, pod: Object) -> tuple[Any, ...]:
        name = key_of(pod).name
        is_over = dig(pod, "status", "phase") in {"Succeeded", "Failed"} or bool(
            dig(pod, "metadata", "deletionTimestamp")
        )
        return is_over, len(name) if owner.traits.has_stable_names else created_at(pod), name

    return {
        key_of(pod)
        for owner, each in pods.items()
        for pod in sorted(each, key=lambda pod: order(owner, pod))[counts[owner] :]
    }


def _before(value: Object, counts: Mapping[Key, int], begin: int) -> Object:
    if (key := key_of(value)) in counts:
        return _with_replicas(value, counts[key])
    if value["kind"] == "CronJob":
        # Otherwise the CronJob would wait until after its last real run, or catch up on a missed one.
        meta = {**value["metadata"], "creationTimestamp": timestamp(min(created_at(value), begin))}
        derived = {name: found for name in (HEAPS, READS) if (found := dig(value, "status", name))}
        return {**value, "metadata": meta, "status": {"lastScheduleTime": timestamp(begin), **derived}}
    return value


def _with_replicas(value: Object, count: int) -> Object:
    """Return a workload or a ReplicaSet as it would be after scaling.

    A Deployment begins no rollout while its ReplicaSet's annotation has another count than its own.
    """
    meta = value["metadata"]
    if dig(meta, "annotations", DESIRED_REPLICAS) is not None:
        others = {name: text for name, text in meta["annotations"].items() if name != MAX_REPLICAS}
        meta = {**meta, "annotations": {**others, DESIRED_REPLICAS: str(count)}}
    return {**value, "metadata": meta, "spec": {**value["spec"], "replicas": count}}


def _node_before(node: Object, start: int) -> Object:
    """Clamp the node's timestamps to the start and put a heartbeat there. The run derives node ages from them."""

    def clamped(text: Any) -> str:
        return timestamp(min(seconds_of(text) or start, start))

    conditions = [
        {**each, "lastHeartbeatTime": timestamp(start), "lastTransitionTime": clamped(each.get("lastTransitionTime"))}
        for each in dig(node, "status", "conditions") or ()
    ]
    meta = {**node["metadata"], "creationTimestamp": clamped(node["metadata"].get("creationTimestamp"))}
    return {**node, "metadata": meta, "status": {**(node.get("status") or {}), "conditions": conditions}}
