"""Keeps the engine's Observation up to date, leaving out changes that cannot affect a decision, such as heartbeats."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import count
from typing import Any

from msgspec.structs import replace

from stowplan_autoscaling.supply.cluster_autoscaler.observation import Observation
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down.eligibility import SCALE_DOWN_DISABLED_KEY
from stowplan_autoscaling.supply.own_pools.drains import is_protected
from stowplan_autoscaling.supply.own_pools.profiles import OWNERS
from stowplan_scheduler.objects import Node, Pod, key_of
from stowplan_scheduler.timestamps import parse_time

from .view import Delta, LivePod, is_unschedulable, local_volumes

Placement = tuple[str | None, bool]
"""A node's group, and whether its instance is still wanted."""


class Observer:
    """Owns one Observation."""

    def __init__(self) -> None:
        self.observation = Observation()
        self._numbers = count()
        self._budgets: dict[str, Any] = {}
        self._daemon_sets: dict[str, Any] = {}
        self._nodes: dict[str, Node] = {}

    def take(self, deltas: Iterable[Delta]) -> set[str]:
        """Takes in everything but nodes, which `place` handles. Returns the names of the nodes that lost a pod."""
        vacated: set[str] = set()
        for kind, found, is_gone in deltas:
            if kind == "Pod":
                self._take_pod(found, is_gone=is_gone)
                vacated.update([found.spec.node_name] if is_gone else ())
            elif kind != "Node":
                self._take_other(kind, found, is_gone=is_gone)
        return vacated

    def place(self, nodes: Mapping[str, Node], places: Mapping[str, Placement]) -> None:
        """These are all nodes. Those without a placement belong to no group."""
        observation = self.observation
        for name in observation.nodes.keys() - nodes.keys():
            observation.remove_node(name)
        for name, node in nodes.items():
            group, has_instance = places.get(name, (None, True))
            held = observation.nodes.get(name)
            is_placed = held is not None and (held.group, held.has_instance) == (group, has_instance)
            if is_placed and _is_same_node(self._nodes[name], node):
                continue
            shown = _annotated(node, SCALE_DOWN_DISABLED_KEY, "true") if is_protected(node.metadata) else node
            created = _time(node.metadata.creation_timestamp) or 0
            observation.set_node(shown, group=group, created=created, has_instance=has_instance)
        self._nodes = dict(nodes)

    def _take_pod(self, pod: LivePod, *, is_gone: bool) -> None:
        observation, meta = self.observation, pod.metadata
        if is_gone:
            observation.remove_pod(meta.uid)
            return
        held, unschedulable = observation.pods.get(meta.uid), is_unschedulable(pod)
        if held is not None and held.unschedulable == unschedulable and _is_same_pod(held.info.pod, pod):
            return
        observation.set_pod(
            pod,
            number=next(self._numbers) if held is None else held.number,
            created=_time(meta.creation_timestamp) or 0,
            deleted=_time(meta.deletion_timestamp),
            unschedulable=unschedulable,
            local_volumes=local_volumes(pod),
        )

    def _take_other(self, kind: str, found: Any, *, is_gone: bool) -> None:
        observation, key = self.observation, key_of(found.metadata)
        if kind in OWNERS and is_gone:
            observation.remove_owner(kind, key)
        elif kind in OWNERS:
            observation.set_owner(kind, key, None)
        if kind == "PodDisruptionBudget":
            _update(self._budgets, key, None if is_gone else found)
            observation.set_budgets(self._budgets.values())
        elif kind == "DaemonSet":
            held = self._daemon_sets.get(key)
            if is_gone or held is None or (held.spec, held.metadata.uid) != (found.spec, found.metadata.uid):
                _update(self._daemon_sets, key, None if is_gone else found)
                observation.set_daemon_sets(self._daemon_sets.values())
        else:
            # Owners are stored too, because a profile's default spread takes its selector from them.
            (observation.stores.remove if is_gone else observation.stores.put)(found)
            if kind not in OWNERS:
                observation.version += 1


def _update(objects: dict[str, Any], key: str, value: object) -> None:
    if value is None:
        objects.pop(key, None)
    else:
        objects[key] = value


def _time(text: str | None) -> int | None:
    return None if text is None else parse_time(text)


def _annotated(found: Node, key: str, value: str) -> Node:
    return replace(found, metadata=replace(found.metadata, annotations={**found.metadata.annotations, key: value}))


def _is_same_node(old: Node, new: Node) -> bool:
    if old is new:
        return True
    meta, status = replace(old.metadata, resource_version=new.metadata.resource_version), old.status
    return (meta, old.spec, replace(status, images=new.status.images)) == (new.metadata, new.spec, new.status)


def _is_same_pod(old: Pod, new: Pod) -> bool:
    meta, status = replace(old.metadata, resource_version=new.metadata.resource_version), old.status
    return (meta, old.spec, replace(status, conditions=new.status.conditions)) == (new.metadata, new.spec, new.status)
