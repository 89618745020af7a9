"""Carry changed resources and replicas over to the one owned workload that has their old values."""

from __future__ import annotations

from collections.abc import Iterator
from copy import deepcopy
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.edits.edit import Identity, ObjectEdit, written_key
from stowplan_autoscaling.edits.helm_releases import container_records
from stowplan_autoscaling.edits.helm_values import ValuesMatcher, amounts_in, blocks_in
from stowplan_autoscaling.inputs.leaves import Leaf, Object
from stowplan_autoscaling.inputs.needs import MIN_READY
from stowplan_autoscaling.loading.admission.applying import CONTAINERS
from stowplan_autoscaling.loading.owners import at, controller_in, dig, entries, put, target_in, template_in

from .ownership import Ownership
from .packaged import is_package, unfolded

_COUNTS: Final = {
    "replicas": "replicas",
    "replicaCount": "replicas",
    **{name: name for name in ("minReplicas", "maxReplicas", "minReplicaCount", "maxReplicaCount")},
}
"""The field of a workload's or an autoscaler's spec that a key sets."""


class Inferred(NamedTuple):
    """The change of a cluster's object that follows from that of `origin`."""

    pair: ObjectEdit
    origin: Object


class _Container(NamedTuple):
    """A container, and the init containers that were given its resources."""

    workload: Object
    names: list[str]


class Inference:
    """Collects the inferred changes, one for each object of the cluster."""

    def __init__(self, ownership: Ownership) -> None:
        self._ownership = ownership
        self.changes: dict[Identity, Inferred] = {}

    def carry_over(self, pair: ObjectEdit, leaf: Leaf) -> bool:
        """Apply a changed field to what its object owns, and return whether the match was unambiguous."""
        if pair.old is None or leaf.parent is None or _is_switched_off(leaf.parent):
            return False
        if leaf.keys[-1] in _COUNTS:
            return self._carry_count(pair, pair.old, leaf, at(leaf.parent.old))
        if leaf.keys[-2:-1] in {("requests",), ("limits",)} and leaf.parent.parent is not None:
            return self._carry_amount(pair, pair.old, leaf, leaf.parent.parent)
        return False

    def _carry_amount(self, pair: ObjectEdit, owner: Object, leaf: Leaf, resources: Leaf) -> bool:
        part, resource = leaf.keys[-2:]
        drops_amount = any(name not in at(resources.new, section) for section, name in amounts_in(resources.old))
        if drops_amount and is_package(owner):
            # The chart's default takes over, and only the chart knows it.
            return False
        match = self._container_with(resources.keys, resources.old, owner)
        if match is None or not amounts_in(resources.new):
            return False
        for container in _containers(self._edited(match.workload, pair)):
            if container.get("name") in match.names:
                amounts = at(container, "resources", part) | {resource: leaf.new}
                kept = {name: amount for name, amount in amounts.items() if amount is not None}
                container["resources"] = put(container.get("resources"), (part,), kept)
        return True

    def _container_with(self, keys: tuple[str, ...], resources: Any, owner: Object) -> _Container | None:
        """Return the only owned container that the block of resources at these keys sizes."""
        workloads = {written_key(workload): workload for workload in self._ownership.owned_by(owner)}
        containers = {key: container_records(workload) for key, workload in workloads.items()}
        for match in ValuesMatcher(list(blocks_in(unfolded(owner))), containers).matches.values():
            if match.block.keys == keys and match.block.amounts == amounts_in(resources):
                return _Container(workloads[match.workload], [match.container, *match.followers])
        return None

    def _carry_count(self, pair: ObjectEdit, owner: Object, leaf: Leaf, siblings: Object) -> bool:
        field, old, new = _COUNTS[leaf.keys[-1]], _count(leaf.old), _count(leaf.new)
        if old is None or new is None:
            return False
        keys = *leaf.keys[:-1], "resources"
        if field == "replicas" and (container := self._container_with(keys, siblings.get("resources"), owner)):
            options = [container.workload]
        else:
            options = self._ownership.owned_by(owner)
            settings = (setting for mapping in _mappings(unfolded(owner)) for setting in mapping.items())
            if sum(_COUNTS.get(key) == field and _count(value) == old for key, value in settings) != 1:
                return False
        # The value may be meant for an autoscaled workload, whose present replicas do not show it.
        if field == "replicas" and any(map(self._is_autoscaled, options)):
            return False
        matches = [value for value in options if dig(value, "spec", field) == old and not _is_of_keda(value)]
        if len(matches) != 1:
            return False
        self._edited(matches[0], pair)["spec"][field] = new
        return True

    def _is_autoscaled(self, workload: Object) -> bool:
        _, kind, namespace, name = Identity.of(workload)
        return any(
            Identity.of(scaler).namespace == namespace and target_in(scaler) == (kind, name)
            for scaler in self._ownership.autoscalers
        )

    def _edited(self, live: Object, origin: ObjectEdit) -> Object:
        """Return the new version of a cluster's object, which the caller changes in place."""
        identity = Identity.of(live)
        if identity not in self.changes:
            metadata = {"name": identity.name, "namespace": identity.namespace}
            old = {"apiVersion": live["apiVersion"], "kind": live["kind"], "metadata": metadata, "spec": live["spec"]}
            new = deepcopy(old)
            if dig(live, "metadata", "ownerReferences") and dig(live, "spec", "updateStrategy", "type") == "OnDelete":
                # The operator replaces the pods itself. Stating the default makes a run do so, and shows in no diff.
                old = put(old, ("spec", "updateStrategy"), {})
                new["spec"]["updateStrategy"] = {"type": "RollingUpdate"}
            if (need := dig(origin.latest, "metadata", "annotations", MIN_READY)) is not None:
                new["metadata"]["annotations"] = {MIN_READY: need}
            self.changes[identity] = Inferred(ObjectEdit(origin.source, old, new), origin.latest)
        return self.changes[identity].pair.latest


def _is_switched_off(mapping: Leaf) -> bool:
    """Return whether values belong to a component that did not run, so that any match is another one."""
    if at(mapping.old).get("enabled") in (False, "false"):
        return True
    return mapping.parent is not None and _is_switched_off(mapping.parent)


def _is_of_keda(value: Object) -> bool:
    """Return whether this is the HPA that KEDA derives from a ScaledObject."""
    return controller_in(value).get("kind") == "ScaledObject"


def _containers(workload: Object) -> list[Object]:
    return [container for part in CONTAINERS for container in entries(at(template_in(workload), "spec"), part)]


def _count(value: Any) -> int | None:
    """Return a number of replicas, which is a text among Helm parameters."""
    text = str(value)
    return int(text) if text.isdecimal() and len(text) < 10 else None


def _mappings(value: Any) -> Iterator[Object]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    for inner in value if isinstance(value, list) else ():
        yield from _mappings(inner)
