"""Carry changed resources and replicas over to the owned workloads that have their old values."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from copy import deepcopy
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Identity, ObjectEdit, written_key
from stowplan_autoscaling.cosim.loading.dumps.stand_ins import Group, is_stand_in
from stowplan_autoscaling.cosim.loading.owners import (
    all_containers,
    at,
    controller_in,
    dig,
    pod_spec_in,
    put,
    target_in,
)
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import kinds_that
from stowplan_autoscaling.inputs.key_words import words_of
from stowplan_autoscaling.inputs.leaves import Leaf, Object, changed_leaves
from stowplan_autoscaling.inputs.needs import MIN_READY
from stowplan_autoscaling.questions.patches.helm_releases import container_records
from stowplan_autoscaling.questions.patches.helm_values import Amounts, ValuesMatcher, amounts_in, blocks_in

from .members import NOT_MATCHED, UNKNOWN_NEEDS, UnclearError, added_like, members_of, replicas_in, scales_itself
from .operated import Operated, Sized
from .ownership import Ownership
from .packaged import is_package, unfolded
from .resource_parts import Part, count_in, parts_of

_COUNTS: Final = {
    "replicas": "replicas",
    "replicaCount": "replicas",
    **{name: name for name in ("minReplicas", "maxReplicas", "minReplicaCount", "maxReplicaCount")},
}
"""The field of a workload's or an autoscaler's spec that a key sets."""
_REPLICATED: Final = kinds_that(lambda kind: kind.has_replicas)
_PLACEMENT: Final = re.compile(r"(?<!session )affinity|node ?selector|toleration|topology ?spread|priority ?class")
"""This matches the words of a key that decides where pods may run."""


class Inferred(NamedTuple):
    """The change of a cluster's object that follows from that of `origin`.

    `group` is set if the object stands for pods. An added one stands for more pods like those of `models`.
    """

    pair: ObjectEdit
    origin: Object
    group: Group | None = None
    models: Sequence[Object] = ()


class Inference:
    """Collects the inferred changes, one for each object of the cluster."""

    def __init__(self, ownership: Ownership, *, is_for_drills: bool) -> None:
        self._ownership, self._is_for_drills = ownership, is_for_drills
        self.workloads: dict[Identity, list[Object]] = {}
        """The workloads of each changed resource of an operator."""
        self.changes: dict[Identity, Inferred] = {}
        self.obstacles: dict[Identity, str] = {}
        """For an operator's resource, the clause that says why a size or a count was not carried over."""

    def carry_over(self, pair: ObjectEdit, old: Object, leaf: Leaf) -> bool:
        """Apply a changed field to what its object owns, and return whether the match was unambiguous.

        `old` is the unfolded old version, in which the field was found.
        """
        if pair.old is None or leaf.parent is None or _is_switched_off(leaf.parent):
            return False
        is_amount = leaf.keys[-2:-1] in {("requests",), ("limits",)}
        resources = leaf.parent.parent if is_amount else None
        is_bound = _COUNTS.get(leaf.keys[-1], "replicas") != "replicas"
        if not is_package(pair.old) and not is_bound:
            identity = Identity.of(pair.old)
            if identity not in self.workloads:
                self.workloads[identity] = self._ownership.workloads_of(pair.old)
            return self._carry_operated(pair, Operated(old, self.workloads[identity]), leaf, resources or leaf.parent)
        if resources is not None:
            return self._carry_value(pair, pair.old, leaf, resources)
        return leaf.keys[-1] in _COUNTS and self._carry_count(pair, pair.old, leaf, at(leaf.parent.old))

    def _carry_operated(self, pair: ObjectEdit, operated: Operated, leaf: Leaf, holder: Leaf) -> bool:
        """Carry over a field of an operator's resource. `holder` is the block of resources or the mapping around it."""
        part = operated.part(holder.old)
        if part is None:
            return False
        is_block = holder is not leaf.parent
        is_count = leaf.keys[-1] in part.counts and count_in(leaf.new) is not None
        if not is_block and not is_count:
            return False
        try:
            _check_placement(pair)
            if is_block:
                self._carry_lower_counts(pair, operated, holder)
                self._carry_block(pair, operated, part, leaf, holder)
            else:
                self._carry_members(pair, operated, part, leaf.keys[-1], holder.new)
        except UnclearError as error:
            if operated.workloads:
                self.obstacles.setdefault(Identity.of(pair.latest), str(error))
            return False
        return True

    def _carry_lower_counts(self, pair: ObjectEdit, operated: Operated, resources: Leaf) -> None:
        """Carry over the lowered counts around a block, since larger pods may need that room. Raises UnclearError."""
        around = resources.parent
        while around is not None:
            if part := operated.part(around.old):
                for key, old in part.counts.items():
                    new = count_in(at(around.new).get(key))
                    if new is not None and new < old:
                        self._carry_members(pair, operated, part, key, around.new)
            around = around.parent

    def _carry_block(self, pair: ObjectEdit, operated: Operated, block: Part, leaf: Leaf, resources: Leaf) -> None:
        """Give a changed request or limit of an operator's resource to its containers. Raises UnclearError."""
        new = amounts_in(resources.new)
        matches = operated.sized_by(block) if block.amounts and new else []
        if not matches:
            raise UnclearError(NOT_MATCHED)
        followers = [found for match in matches for found in self._ownership.followers_of(match.workload)]
        if any(map(_has_replicas, followers)):
            raise UnclearError("a restart of these pods also replaces the pods that they own")
        if any(is_stand_in(match.workload) for match in matches):
            if _is_cut(block.amounts, new):
                raise UnclearError(UNKNOWN_NEEDS)
            if any(amount > new.get(("limits", name), amount) for (_, name), amount in new.items()):
                raise UnclearError("a request would be above its limit")
            self._check_stand_in()
        for match in matches:
            self._set_amount(pair, match, leaf, resources)

    def _carry_members(self, pair: ObjectEdit, operated: Operated, counter: Part, key: str, edited: Object) -> None:
        """Carry a count of an operator's resource over to replicas, or to added pods. Raises UnclearError."""
        old, new = counter.counts[key], int(edited[key])
        tied = list(filter(_has_replicas, operated.counted_by(counter)))
        new_parts = parts_of(pair.latest)
        if not tied:
            raise UnclearError(NOT_MATCHED)
        namespace = Identity.of(tied[0]).namespace
        resource = put(pair.latest, ("metadata", "namespace"), namespace)
        if any(map(self._is_autoscaled, (resource, *tied))) or scales_itself(new_parts):
            raise UnclearError("an autoscaler sets the number of these pods")
        members = members_of(key, counter, edited, tied)
        followers = [found for workload in tied for found in self._ownership.followers_of(workload)]
        has_one_each = len(followers) == old and all(map(_has_replicas, followers))
        if followers and (members.copied or new < old or not has_one_each):
            raise UnclearError("each of these pods owns further pods")
        models = members.copied or followers
        if models or any(map(is_stand_in, members.scaled)):
            if _blocks(operated.parts) != _blocks(new_parts):
                # The added pods could take the room that the restarted ones need.
                raise UnclearError("it both adds and resizes pods, in an order that only the operator knows")
            self._check_stand_in()
        if models:
            claims = self._ownership.claims_in(namespace)
            added = added_like(models, sum(map(replicas_in, models)) * (new - old) // old, claims)
            self.changes[Identity.of(added)] = Inferred(
                ObjectEdit(pair.source, None, added), pair.latest, models=models
            )
        for workload in members.scaled:
            self._edited(workload, pair)["spec"]["replicas"] = new

    def _check_stand_in(self) -> None:
        """Raise UnclearError unless a StatefulSet may stand for an operator's pods."""
        if self._is_for_drills:
            raise UnclearError("a drill cannot tell what the operator would do with the new pods")

    def _carry_value(self, pair: ObjectEdit, owner: Object, leaf: Leaf, resources: Leaf) -> bool:
        """Give a changed request or limit among a package's values to the one container that it sizes."""
        if any(name not in at(resources.new, section) for section, name in amounts_in(resources.old)):
            # The chart's default takes over, and only the chart knows it.
            return False
        match = self._container_with(resources.keys, resources.old, owner)
        if match is None or not amounts_in(resources.new):
            return False
        self._set_amount(pair, match, leaf, resources)
        return True

    def _set_amount(self, pair: ObjectEdit, match: Sized, leaf: Leaf, resources: Leaf) -> None:
        part, resource = leaf.keys[-2:]
        may_set_request = is_stand_in(match.workload) and resource not in at(resources.new, "requests")
        for container in all_containers(pod_spec_in(self._edited(match.workload, pair))):
            if container.get("name") not in match.names:
                continue
            requests, limits = (at(container, "resources", section) for section in ("requests", "limits"))
            # The API server has taken the limit of a pod for its missing request.
            is_both = may_set_request and requests.get(resource) == limits.get(resource)
            for section in ("requests", "limits") if is_both else (part,):
                amounts = at(container, "resources", section) | {resource: leaf.new}
                kept = {name: amount for name, amount in amounts.items() if amount is not None}
                container["resources"] = put(container.get("resources"), (section,), kept)

    def _container_with(self, keys: tuple[str, ...], resources: Any, owner: Object) -> Sized | None:
        """Return the only owned container that the block of resources at these keys sizes."""
        workloads = {written_key(workload): workload for workload in self._ownership.owned_by(owner)}
        containers = {key: container_records(workload) for key, workload in workloads.items()}
        for match in ValuesMatcher(list(blocks_in(unfolded(owner))), containers).matches.values():
            if match.block.keys == keys and match.block.amounts == amounts_in(resources):
                return Sized(workloads[match.workload], [match.container, *match.followers])
        return None

    def _carry_count(self, pair: ObjectEdit, owner: Object, leaf: Leaf, siblings: Object) -> bool:
        field, old, new = _COUNTS[leaf.keys[-1]], count_in(leaf.old), count_in(leaf.new)
        if old is None or new is None:
            return False
        keys = *leaf.keys[:-1], "resources"
        if field == "replicas" and (container := self._container_with(keys, siblings.get("resources"), owner)):
            options = [container.workload]
        else:
            options = self._ownership.owned_by(owner)
            settings = (setting for mapping in _mappings(unfolded(owner)) for setting in mapping.items())
            if sum(_COUNTS.get(key) == field and count_in(value) == old for key, value in settings) != 1:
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
            is_operated = dig(live, "metadata", "ownerReferences") or not is_package(origin.latest)
            if is_operated and dig(live, "spec", "updateStrategy", "type") == "OnDelete":
                # The operator replaces the pods itself. Stating the default makes a run do so, and shows in no diff.
                old = put(old, ("spec", "updateStrategy"), {})
                new["spec"]["updateStrategy"] = {"type": "RollingUpdate"}
            if (need := dig(origin.latest, "metadata", "annotations", MIN_READY)) is not None:
                new["metadata"]["annotations"] = {MIN_READY: need}
            group = self._ownership.groups[identity] if is_stand_in(live) else None
            self.changes[identity] = Inferred(ObjectEdit(origin.source, old, new), origin.latest, group)
        return self.changes[identity].pair.latest


def _is_switched_off(mapping: Leaf) -> bool:
    """Return whether values belong to a component that did not run, so that any match is another one."""
    if at(mapping.old).get("enabled") in (False, "false"):
        return True
    return mapping.parent is not None and _is_switched_off(mapping.parent)


def _is_of_keda(value: Object) -> bool:
    """Return whether this is the HPA that KEDA derives from a ScaledObject."""
    return controller_in(value).get("kind") == "ScaledObject"


def _check_placement(pair: ObjectEdit) -> None:
    """Raise UnclearError if a resource moves its pods, since a run would keep them on the nodes that they leave."""
    keys = (key for leaf in changed_leaves(pair.old, pair.new) for key in leaf.keys)
    if any(_PLACEMENT.search(words_of(key)) for key in keys):
        raise UnclearError("it also changes on which nodes the pods may run")


def _has_replicas(value: Object) -> bool:
    return value["kind"] in _REPLICATED


def _blocks(parts: Sequence[Part]) -> list[Amounts]:
    return [part.amounts for part in parts if part.amounts]


def _is_cut(old: Amounts, new: Amounts) -> bool:
    """Return whether a block gets a lower request or limit. A missing request is the limit, or zero."""
    for name in {name for _, name in old | new}:
        old_limit, new_limit = (amounts.get(("limits", name)) for amounts in (old, new))
        if new_limit is not None and (old_limit is None or new_limit < old_limit):
            return True
        if new.get(("requests", name), new_limit or 0) < old.get(("requests", name), old_limit or 0):
            return True
    return False


def _mappings(value: Any) -> Iterator[Object]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    for inner in value if isinstance(value, list) else ():
        yield from _mappings(inner)
