"""Find what --base has and the snapshot lacks, since the next sync applies that together with the change.

docs/reference/rules/review.md has the rules, under "Where the base differs from the cluster".
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from copy import deepcopy
from itertools import product
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.changed_fields import changed_fields, is_lower
from stowplan_autoscaling.cosim.loading.manifests import FROM_BASE, RECORDED_SPEC
from stowplan_autoscaling.cosim.loading.owners import at, entries, put, template_in
from stowplan_autoscaling.cosim.results.review import ObjectChange
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig, key_of
from stowplan_operator.sources.snapshot.redaction import redact

from .base_index import CLASSES, NODE_CLASSES, BaseIndex, base_key
from .quota_growth import growth_of_others, with_growth
from .reverted_limits import has_new_template
from .server_fields import with_server_fields
from .sizes import CONTAINER_LISTS, REPLICAS, SIZE_PARTS, amounts_of, containers_in, in_milli, sizes_of

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.diff.manifests import Entry
    from stowplan_operator.planning.recorded_use import RecordedUse

_POLICIES: Final = frozenset({"PodDisruptionBudget", "ResourceQuota", "LimitRange"})
_NAMED: Final = 3


class NewerBase:
    """The base of a change, beside the cluster's objects. `warnings` name each difference that was used."""

    def __init__(self, cluster: Sequence[Object], base: Sequence[Object], changes: Sequence[Entry]) -> None:
        self._base = BaseIndex(cluster, base, changes)
        self._namespaces = {base_key(edit.latest).namespace for edit in self._base.simulated}
        self.warnings: list[str] = []
        self._reset_replicas: set[Key] = set()
        """The edited workloads that a sync sets back to Git's replicas."""
        self._raised_replicas: set[Key] = set()
        """The other workloads that use more of a quota with Git's replicas."""

    def baseline(self, edits: Sequence[ObjectEdit], recorded: RecordedUse) -> list[Object]:
        """Return the cluster's objects with the policies and classes of the base. A run applies the `edits`."""
        objects = self._with_newer_objects([self._as_in_base(value, recorded) for value in self._base.cluster], edits)
        for place, value in enumerate(objects):
            if value["kind"] == "ResourceQuota" and (namespace := key_of(value).namespace) in self._namespaces:
                growth = list(growth_of_others(self._base, namespace, recorded))
                if grown := with_growth(value, growth, objects, self.warnings):
                    for other in growth:
                        if other.may_free_room and other.after.replicas > other.before.replicas > 0:
                            self._raised_replicas.add(other.workload)
                    is_marked = FROM_BASE in at(value, "metadata", "annotations")
                    objects[place] = grown if is_marked else _with_recorded_spec(grown, value)
        return objects

    def unsynced(self, recorded: RecordedUse) -> dict[Key, Object | None]:
        """Return the resized workloads and autoscalers of the base with the cluster's sizes, or None if it lacks one.

        With these in the base, all sizes that Git has for them become a part of the change.
        """
        found: dict[Key, Object | None] = {}
        for key in self._base.resized:
            older: Object | None
            if key in self._base.live:
                older, differences = self._with_live_sizes(key, recorded)
            elif replaced := self._base.replaced_scaler(key):
                older, differences = replaced, [f"in place of {base_key(replaced)}"]
            elif key in self._base.edits:
                # It is applied whole anyway.
                continue
            else:
                older, differences = None, ["all of it"]
            if differences and self._base.is_deployed(key):
                found[key] = older
                lacking = f"the snapshot lacks what {Term.BASE} has for {key} ({', '.join(differences)})"
                self.warnings.append(f"{lacking}, so that is planned as a part of the change")
                if older and dig(older, "spec", REPLICAS) != dig(self._base.versions[key][0], "spec", REPLICAS):
                    self._reset_replicas.add(key)
        return found

    def with_unsynced_replicas(self, change: ObjectChange) -> ObjectChange:
        """Return a changed object with the workloads whose replicas in Git bear on it."""
        own = {key for key in self._reset_replicas if (key.kind, key.name) == (change.kind, change.name)}
        names = (str(key) for key in own | self._raised_replicas if key.namespace == (change.namespace or "default"))
        return msgspec.structs.replace(change, unsynced_replicas=tuple(sorted(names)))

    def releases(self) -> Iterator[tuple[Object, Object]]:
        """Yield the cluster's and the new version of each workload that gets a new pod template, and no new size."""
        for key, edit in self._base.edits.items():
            is_release = has_new_template(edit) and key in self._base.live and key not in self._base.resized
            if is_release and self._base.is_deployed(key):
                yield self._base.live[key], edit.latest

    def _with_newer_objects(self, cluster: list[Object], edits: Sequence[ObjectEdit]) -> list[Object]:
        newer = list(self._newer(edits))
        if not newer:
            return cluster
        # A budget that was renamed would otherwise overlap with itself, and so block every eviction on both sides.
        protected = [_pods_of(value) for value in newer if value["kind"] == "PodDisruptionBudget"]
        kept, replaced = [], []
        for value in cluster:
            is_unwritten = value["kind"] == "PodDisruptionBudget" and base_key(value) not in self._base.versions
            if is_unwritten and _pods_of(value) in protected:
                replaced.append(str(base_key(value)))
            else:
                kept.append(value)
        warning = _warning(list(map(base_key, newer)), edits)
        if replaced:
            warning += f", in place of {some_of(replaced)}"
        self.warnings.append(warning)
        return [*kept, *newer]

    def _newer(self, edits: Sequence[ObjectEdit]) -> Iterator[Object]:
        present = {base_key(value) if value["kind"] not in _POLICIES else key_of(value) for value in self._base.cluster}
        keys = present | {base_key(edit.latest) for edit in edits}
        namespaces = {key.name if key.kind == "Namespace" else key.namespace for key in keys} - {""}
        # Node classes of a kind that the cluster lacks are those of another cloud.
        classes = CLASSES | (NODE_CLASSES & {key.kind for key in present})
        for key, (first, *_) in self._base.versions.items():
            applies = key.kind in classes or (key.kind in _POLICIES and key.namespace in namespaces)
            if applies and key not in present and self._base.is_clear(key):
                yield put(redact(deepcopy(first)), ("metadata", "annotations", FROM_BASE), "true")

    def _as_in_base(self, live: Object, recorded: RecordedUse) -> Object:
        """Return a policy as the base has edited it, if it can affect the change, and any other object as it is."""
        if live["kind"] not in _POLICIES or (key := key_of(live)) not in self._base.versions:
            return live
        if self._namespaces.isdisjoint({key.namespace, ""}):
            return live
        spec = at(with_server_fields(live, redact(deepcopy(self._base.versions[key][0]))), "spec")
        # What the change edits itself is compared with the cluster, which may have it already as a hot fix.
        if (edit := self._base.edits.get(key)) and at(edit.old, "spec") != at(edit.new, "spec"):
            if key.kind != "ResourceQuota":
                return live
            old, new, present = (at(version, "spec", "hard") for version in (edit.old, edit.new, live))
            hard = {name: amount for name, amount in old.items() if new.get(name) == amount}
            hard |= {name: amount for name, amount in present.items() if old.get(name) != new.get(name)}
            if any(growth_of_others(self._base, key.namespace, recorded)):
                # A merged raise made room for these pods, so the change may take it away again.
                hard |= {name: old[name] for name in old.keys() & hard.keys() if is_lower(hard[name], old[name])}
            spec = spec | {"hard": hard}
        edited = live | {"spec": spec}
        leaves = changed_fields(live, edited)
        if not leaves or not self._base.is_deployed(key):
            return live
        fields = ", ".join(_difference(leaf.shown.removeprefix("spec."), leaf.old, leaf.new) for leaf in leaves)
        lacking = f"the snapshot lacks what {Term.BASE} has for {key} ({fields})"
        self.warnings.append(f"{lacking}, so that is assumed with and without the change")
        return _with_recorded_spec(edited, live)

    def _with_live_sizes(self, key: Key, recorded: RecordedUse) -> tuple[Object, list[str]]:
        """Return an object of the base with the cluster's sizes where the change edits none, and the differences."""
        written, live = self._base.versions[key][0], self._base.live[key]
        # Unlike a deep copy, this one does not share the parts that a YAML anchor repeats.
        older: Object = msgspec.to_builtins(written)
        present, new = (
            amounts_of(live),
            amounts_of(self._base.edits[key].latest if key in self._base.edits else written),
        )
        stored, running = sizes_of(redact(deepcopy(written))), containers_in(live).keys()
        added = containers_in(written).keys() - running
        differences = _restore_dropped_sizes(older, live)
        for name, size in sizes_of(older).items():
            amount = size.holder[size.key]
            is_same = in_milli(amount) == in_milli(present.get(name))
            if is_same or amount != new.get(name) or name not in stored or size.container in added:
                continue
            if name == REPLICAS and (key in self._base.scalers or self._base.synced_replicas(key, recorded) != amount):
                continue
            differences.append(_difference(name, present.get(name), amount))
            if name in present:
                size.holder[size.key] = present[name]
            else:
                del size.holder[size.key]
        # If the cluster also has a container that the base lacks, one may have been renamed.
        if added and running <= containers_in(written).keys():
            pod = at(template_in(older), "spec")
            for part in filter(pod.get, CONTAINER_LISTS):
                pod[part] = [container for container in entries(pod, part) if container.get("name") not in added]
            differences += [f"container {name}" for name in sorted(added)]
        return older, differences


def _restore_dropped_sizes(older: Object, live: Object) -> list[str]:
    """Give a workload of the base the cluster's requests and limits that Git must have dropped, and name those.

    A size that only the cluster has survives a sync, but no pod can have a request above its limit.
    """
    differences = []
    for name, container in containers_in(older).items():
        written, present = at(container, "resources"), at(containers_in(live).get(name), "resources")
        requests, limits = (at(present, part) | at(written, part) for part in ("requests", "limits"))
        conflicts = [resource for resource in requests if is_lower(limits.get(resource), requests[resource])]
        for resource, (part, word) in product(conflicts, SIZE_PARTS):
            if resource not in at(written, part) and (amount := at(present, part).get(resource)):
                written[part] = at(written, part) | {resource: amount}
                differences.append(_difference(f"{resource} {word} of {name}", amount, None))
    return differences


def _with_recorded_spec(policy: Object, live: Object) -> Object:
    """Return a policy that notes its spec in the snapshot, which the backtest runs with."""
    marks = {FROM_BASE: "true", RECORDED_SPEC: json.dumps(at(live, "spec"))}
    marked: Object = put(policy, ("metadata", "annotations"), at(policy, "metadata", "annotations") | marks)
    return marked


def _difference(name: str, old: object, new: object) -> str:
    before, after = ("unset" if amount is None else amount for amount in (old, new))
    return f"{name} {before} -> {after}"


def _warning(newer: Sequence[Key], edits: Sequence[ObjectEdit]) -> str:
    """Return one line that names at least the objects in the namespaces of the change, and the classes it names."""
    namespaces = {base_key(edit.latest).namespace for edit in edits} - {""}
    texts = {str(leaf.new) for edit in edits for leaf in changed_leaves(None, edit.latest)}
    near = [key for key in newer if key.namespace in namespaces or (not key.namespace and key.name in texts)]
    names = some_of([str(key) for key in dict.fromkeys([*near, *newer])], max(len(near), _NAMED))
    them = "it is" if len(newer) == 1 else "they are"
    return f"{Term.BASE} has {names}, which the snapshot lacks, so {them} assumed to exist with and without the change"


def _pods_of(budget: Object) -> tuple[str, object]:
    return base_key(budget).namespace, dig(budget, "spec", "selector")
