"""Vary a real cluster's packing from seed to seed, as any irrelevant change would."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.owners import at, entries

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

    from .world import World

_CHANCE: Final = 0.1


def restarted_pods(world: World) -> set[str]:
    """Return the recorded pods that this seed leaves out, so that their ReplicaSets replace them during spec.settle.

    Seed 0, drills, rehearsed releases and clusters without node pools keep all. A ReplicaSet loses at most one pod,
    and neither it nor a node loses its last one.
    """
    spec, simulation = world.spec, world.simulation
    if simulation.released:
        return set()
    if not spec.seed or not spec.settle or not simulation.pools or spec.recording is None or spec.drill is not None:
        return set()
    by_owner: dict[tuple[str, str], list[Manifest]] = defaultdict(list)
    running = {(each.namespace, each.name) for each in simulation.of("ReplicaSet")}
    for pod in simulation.of("Pod"):
        for owner in entries(at(pod.value, "metadata"), "ownerReferences"):
            key = pod.namespace, owner.get("name", "")
            if owner.get("kind") == "ReplicaSet" and key in running and _is_ready(pod):
                by_owner[key].append(pod)
    on_node = Counter(_node(pod) for pods in by_owner.values() for pod in pods)
    found = set()
    for pods in by_owner.values():
        draw, name, node = min((world.streams.uniform("restart", pod.key), pod.described, _node(pod)) for pod in pods)
        if draw < _CHANCE and len(pods) > 1 and on_node[node] > 1:
            on_node[node] -= 1
            found.add(name)
    return found


def _node(pod: Manifest) -> str:
    return str(at(pod.value, "spec").get("nodeName"))


def _is_ready(pod: Manifest) -> bool:
    conditions = entries(at(pod.value, "status"), "conditions")
    return any(each.get("type") == "Ready" and each.get("status") == "True" for each in conditions)
