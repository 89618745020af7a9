"""Find what --base has and the snapshot lacks, since the next sync applies that together with the change.

docs/reference/rules/review.md has the rules, under "Where the base differs from the cluster".
"""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from copy import deepcopy
from functools import cached_property
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.edits.edit import ObjectEdit, written_key
from stowplan_autoscaling.fitting.snapshot import Object, dig, key_of
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.hooks import is_idle_hook
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS
from stowplan_autoscaling.loading.changed_fields import changed_fields, is_lower
from stowplan_autoscaling.loading.manifests import FROM_BASE, RECORDED_SPEC, Files, Manifests
from stowplan_autoscaling.loading.owners import at, entries, image_names, put, template_in
from stowplan_autoscaling.loading.typed import check_manifest
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.text.terms import Term
from stowplan_operator.snapshot.redaction import redact

from .base import is_read, three_way_merged
from .quota_growth import Growth, Pods, with_growth
from .reverted_limits import has_new_template
from .server_fields import with_server_fields
from .sizes import CONTAINER_LISTS, REPLICAS, amounts_of, containers_in, in_milli, sizes_of

if TYPE_CHECKING:
    from stowplan_autoscaling.diff.manifests import Entry
    from stowplan_operator.planning.recorded_use import RecordedUse

_POLICIES: Final = frozenset({"PodDisruptionBudget", "ResourceQuota", "LimitRange"})
_CLASSES: Final = frozenset({"PriorityClass", "RuntimeClass", "StorageClass", "DeviceClass"})
_NODE_CLASSES: Final = frozenset({"EC2NodeClass", "NodeClass", "AKSNodeClass", "GCENodeClass"})
_NAMED: Final = 3
_VARIABLE: Final = re.compile(r"\$[{(A-Za-z_]|\{\{")
_FREE_TEXT: Final = frozenset({"annotations", "args", "command", "env", "query", "subPathExpr"})
"""These fields hold variables in rendered manifests too."""
_KUSTOMIZE_EDITS: Final = ("patches", "patchesJson6902", "patchesStrategicMerge", "replacements", "replicas")


class NewerBase:
    """The base of a change, beside the cluster's objects. `warnings` name each difference that was used."""

    def __init__(self, cluster: Sequence[Object], base: Sequence[Object], changes: Sequence[Entry]) -> None:
        self._cluster = cluster
        self._live = {_real_key(value): value for value in cluster}
        self._versions: dict[Key, list[Object]] = defaultdict(list)
        for value in base:
            self._versions[_key(value)].append(value)
        self._is_rendered = not any(map(_edits_other_files, base))
        self._edits = {_key(entry.pair.old or entry.pair.latest): entry.pair for entry in changes}
        self._simulated = [entry.pair for entry in changes if entry.is_simulated]
        self._namespaces = {_key(edit.latest).namespace for edit in self._simulated}
        self.warnings: list[str] = []

    def baseline(self, edits: Sequence[ObjectEdit], recorded: RecordedUse) -> list[Object]:
        """Return the cluster's objects with the policies and classes of the base. A run applies the `edits`."""
        objects = self._with_newer_objects([self._as_in_base(value, recorded) for value in self._cluster], edits)
        for place, value in enumerate(objects):
            if value["kind"] == "ResourceQuota" and (namespace := key_of(value).namespace) in self._namespaces:
                growth = list(self._growth_of_others(namespace, recorded))
                if grown := with_growth(value, growth, objects, self.warnings):
                    is_marked = FROM_BASE in at(value, "metadata", "annotations")
                    objects[place] = grown if is_marked else _with_recorded_spec(grown, value)
        return objects

    def unsynced(self, recorded: RecordedUse) -> dict[Key, Object | None]:
        """Return the resized workloads and autoscalers of the base with the cluster's sizes, or None if it lacks one.

        With these in the base, all sizes that Git has for them become a part of the change.
        """
        found: dict[Key, Object | None] = {}
        for key in self._resized:
            older: Object | None
            if key in self._live:
                older, differences = self._with_live_sizes(key, recorded)
            elif key in self._edits:
                # It is applied whole anyway.
                continue
            else:
                older, differences = None, ["all of it"]
            if differences and self._is_deployed(key):
                found[key] = older
                lacking = f"the snapshot lacks what {Term.BASE} has for {key} ({', '.join(differences)})"
                self.warnings.append(f"{lacking}, so that is planned as a part of the change")
        return found

    def releases(self) -> Iterator[tuple[Object, Object]]:
        """Yield the cluster's and the new version of each workload that gets a new pod template, and no new size."""
        for key, edit in self._edits.items():
            is_release = has_new_template(edit) and key in self._live and key not in self._resized
            if is_release and self._is_deployed(key):
                yield self._live[key], edit.latest

    def _is_clear(self, key: Key) -> bool:
        # Sources that are not rendered may have a version for each cluster, or variables in place of numbers.
        first, *others = self._versions[key]
        is_applied = is_read(first) and not is_idle_hook(dig(first, "metadata", "annotations"))
        return is_applied and all(other == first for other in others) and _is_valid(first)

    def _is_deployed(self, key: Key) -> bool:
        """Return whether a sync gives the cluster an object exactly as the base has it."""
        if not (self._is_rendered and key.namespace and key in self._versions):
            return False
        return not _has_variables(self._versions[key][0]) and self._is_clear(key)

    def _with_newer_objects(self, cluster: list[Object], edits: Sequence[ObjectEdit]) -> list[Object]:
        newer = list(self._newer(edits))
        if not newer:
            return cluster
        # A budget that was renamed would otherwise overlap with itself, and so block every eviction on both sides.
        protected = [_pods_of(value) for value in newer if value["kind"] == "PodDisruptionBudget"]
        kept, replaced = [], []
        for value in cluster:
            is_unwritten = value["kind"] == "PodDisruptionBudget" and _key(value) not in self._versions
            if is_unwritten and _pods_of(value) in protected:
                replaced.append(str(_key(value)))
            else:
                kept.append(value)
        warning = _warning(list(map(_key, newer)), edits)
        if replaced:
            warning += f", in place of {some_of(replaced)}"
        self.warnings.append(warning)
        return [*kept, *newer]

    def _newer(self, edits: Sequence[ObjectEdit]) -> Iterator[Object]:
        present = {_key(value) if value["kind"] not in _POLICIES else key_of(value) for value in self._cluster}
        keys = present | {_key(edit.latest) for edit in edits}
        namespaces = {key.name if key.kind == "Namespace" else key.namespace for key in keys} - {""}
        # Node classes of a kind that the cluster lacks are those of another cloud.
        classes = _CLASSES | (_NODE_CLASSES & {key.kind for key in present})
        for key, (first, *_) in self._versions.items():
            applies = key.kind in classes or (key.kind in _POLICIES and key.namespace in namespaces)
            if applies and key not in present and self._is_clear(key):
                yield put(redact(deepcopy(first)), ("metadata", "annotations", FROM_BASE), "true")

    def _as_in_base(self, live: Object, recorded: RecordedUse) -> Object:
        """Return a policy as the base has edited it, if it can affect the change, and any other object as it is."""
        if live["kind"] not in _POLICIES or (key := key_of(live)) not in self._versions:
            return live
        if self._namespaces.isdisjoint({key.namespace, ""}):
            return live
        spec = at(with_server_fields(live, redact(deepcopy(self._versions[key][0]))), "spec")
        # What the change edits itself is compared with the cluster, which may have it already as a hot fix.
        if (edit := self._edits.get(key)) and at(edit.old, "spec") != at(edit.new, "spec"):
            if key.kind != "ResourceQuota":
                return live
            old, new, present = (at(version, "spec", "hard") for version in (edit.old, edit.new, live))
            hard = {name: amount for name, amount in old.items() if new.get(name) == amount}
            hard |= {name: amount for name, amount in present.items() if old.get(name) != new.get(name)}
            if any(self._growth_of_others(key.namespace, recorded)):
                # A merged raise made room for these pods, so the change may take it away again.
                hard |= {name: old[name] for name in old.keys() & hard.keys() if is_lower(hard[name], old[name])}
            spec = spec | {"hard": hard}
        edited = live | {"spec": spec}
        leaves = changed_fields(live, edited)
        if not leaves or not self._is_deployed(key):
            return live
        fields = ", ".join(_difference(leaf.shown.removeprefix("spec."), leaf.old, leaf.new) for leaf in leaves)
        lacking = f"the snapshot lacks what {Term.BASE} has for {key} ({fields})"
        self.warnings.append(f"{lacking}, so that is assumed with and without the change")
        return _with_recorded_spec(edited, live)

    @cached_property
    def _scalers(self) -> dict[Key, list[Object]]:
        """The autoscalers of each workload: those of the cluster, then of the base, then of the change."""
        found = defaultdict(list)
        written = (first for first, *_ in self._versions.values())
        for value in (*self._cluster, *written, *(edit.latest for edit in self._simulated)):
            if value["kind"] in SCALER_GROUPS:
                found[_workload_of(value)].append(value)
        return dict(found)

    @cached_property
    def _resized(self) -> list[Key]:
        """The workloads of the base whose capacity or autoscaler the change edits, and their autoscalers."""
        keys = []
        for edit in self._simulated:
            value = edit.old or edit.latest
            if value["kind"] in SCALER_GROUPS or (template_in(value) and value["kind"] not in {"Job", "Pod"}):
                workload = _workload_of(value)
                keys += [workload, *map(_key, self._scalers.get(workload, ()))]
        return [key for key in dict.fromkeys(keys) if key in self._versions and not self._is_deleted(key)]

    def _is_deleted(self, key: Key) -> bool:
        return key in self._edits and self._edits[key].new is None

    def _with_live_sizes(self, key: Key, recorded: RecordedUse) -> tuple[Object, list[str]]:
        """Return an object of the base with the cluster's sizes where the change edits none, and the differences."""
        written, live = self._versions[key][0], self._live[key]
        # Unlike a deep copy, this one does not share the parts that a YAML anchor repeats.
        older: Object = msgspec.to_builtins(written)
        present, new = amounts_of(live), amounts_of(self._edits[key].latest if key in self._edits else written)
        stored, running = sizes_of(redact(deepcopy(written))), containers_in(live).keys()
        added = containers_in(written).keys() - running
        differences = []
        for name, size in sizes_of(older).items():
            amount = size.holder[size.key]
            is_same = in_milli(amount) == in_milli(present.get(name))
            if is_same or amount != new.get(name) or name not in stored or size.container in added:
                continue
            if name == REPLICAS and (key in self._scalers or self._synced_replicas(key, recorded) != amount):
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

    def _synced_replicas(self, key: Key, recorded: RecordedUse) -> int:
        """Return a workload's replicas after a sync. They stay where an autoscaler or a downscaler may set them."""
        present = _replicas_of(self._live.get(key))
        wanted = at(self._versions[key][0], "spec").get(REPLICAS)
        if scalers := self._scalers.get(key):
            bound = "minReplicaCount" if scalers[-1]["kind"] == "ScaledObject" else "minReplicas"
            least = amounts_of(scalers[-1])[bound]
            is_certain = isinstance(least, int) and least > present and self._is_deployed(_key(scalers[-1]))
            wanted = least if is_certain else present
        if key not in self._live:
            return wanted if isinstance(wanted, int) else 1
        if not isinstance(wanted, int) or present in {0, wanted} or recorded.has_reached(key, wanted, present):
            return present
        return wanted

    def _growth_of_others(self, namespace: str, recorded: RecordedUse) -> Iterator[Growth]:
        """Yield the other workloads of a namespace to which a sync gives more pods, or pods of another size."""
        for key, (written, *_) in self._versions.items():
            is_neighbour = key.namespace == namespace and key.simulated.kind in {*REPLICATED, "DaemonSet"}
            if not is_neighbour or key in self._resized or self._is_deleted(key) or not template_in(written):
                continue
            live = self._live.get(key) or self._predecessor(written)
            present, amounts = amounts_of(live or written), amounts_of(written)
            is_resized = any(
                in_milli(amounts[name]) != in_milli(present.get(name)) for name in amounts if name != REPLICAS
            )
            before, after = _replicas_of(live), self._synced_replicas(key, recorded)
            if (is_resized or before != after) and self._is_deployed(key):
                old, new = (at(template_in(version), "spec") for version in (live or written, written))
                needs_no_surge = _may_stop_a_pod(written, after) and not _may_stop_a_pod(written, before)
                yield Growth(key, Pods(old, before), Pods(three_way_merged(old, None, new), after), needs_no_surge)

    def _predecessor(self, written: Object) -> Object | None:
        """Return the cluster's workload that the base has renamed to this one, if there is one."""
        for key, live in self._live.items():
            is_gone = (key.kind, key.namespace) == _key(written)[:2] and key not in self._versions
            if is_gone and image_names(template_in(live)) == image_names(template_in(written)):
                return live
        return None


def _with_recorded_spec(policy: Object, live: Object) -> Object:
    """Return a policy that notes its spec in the snapshot, which the backtest runs with."""
    marks = {FROM_BASE: "true", RECORDED_SPEC: json.dumps(at(live, "spec"))}
    marked: Object = put(policy, ("metadata", "annotations"), at(policy, "metadata", "annotations") | marks)
    return marked


def _replicas_of(live: Object | None) -> int:
    if live is None:
        return 0
    if live["kind"] == "DaemonSet":
        return int(at(live, "status").get("desiredNumberScheduled") or 0)
    return int(amounts_of(live)[REPLICAS])


def _may_stop_a_pod(workload: Object, replicas: int) -> bool:
    """Return whether a rollout may stop an old pod first. A percentage of maxUnavailable is rounded down."""
    allowed = str(at(workload, "spec", "strategy", "rollingUpdate").get("maxUnavailable", "25%"))
    percentage = re.fullmatch(r"(\d+)%", allowed)
    return int(percentage[1]) * replicas >= 100 if percentage else allowed != "0"


def _real_key(value: Object) -> Key:
    """Return an object's key with its own kind. In a run, a Rollout has the key of a Deployment."""
    return key_of(value)._replace(kind=value["kind"])


def _workload_of(value: Object) -> Key:
    """Return the key of a workload, or of an autoscaler's target."""
    key, target = _real_key(value), at(value, "spec", "scaleTargetRef")
    return Key(str(target.get("kind") or "Deployment"), key.namespace, str(target.get("name"))) if target else key


def _difference(name: str, old: object, new: object) -> str:
    before, after = ("unset" if amount is None else amount for amount in (old, new))
    return f"{name} {before} -> {after}"


def _has_variables(value: Object) -> bool:
    leaves = changed_leaves(None, value)
    return any(_FREE_TEXT.isdisjoint(leaf.keys) and _VARIABLE.search(str(leaf.new)) for leaf in leaves)


def _edits_other_files(value: Object) -> bool:
    return str(value.get("apiVersion")).startswith("kustomize.config.") and any(map(value.get, _KUSTOMIZE_EDITS))


def _warning(newer: Sequence[Key], edits: Sequence[ObjectEdit]) -> str:
    """Return one line that names at least the objects in the namespaces of the change, and the classes it names."""
    namespaces = {_key(edit.latest).namespace for edit in edits} - {""}
    texts = {str(leaf.new) for edit in edits for leaf in changed_leaves(None, edit.latest)}
    near = [key for key in newer if key.namespace in namespaces or (not key.namespace and key.name in texts)]
    names = some_of([str(key) for key in dict.fromkeys([*near, *newer])], max(len(near), _NAMED))
    them = "it is" if len(newer) == 1 else "they are"
    return f"{Term.BASE} has {names}, which the snapshot lacks, so {them} assumed to exist with and without the change"


def _key(value: Object) -> Key:
    """Return an object's key. Kustomize may give a namespace to a class, which has none."""
    key = written_key(value)
    if key.kind in _CLASSES or key.kind in _NODE_CLASSES:
        return key._replace(namespace="")
    return key


def _pods_of(budget: Object) -> tuple[str, object]:
    return _key(budget).namespace, dig(budget, "spec", "selector")


def _is_valid(value: Object) -> bool:
    manifests = Manifests(Files(""), "")
    try:
        manifests.add_inline([deepcopy(value)], "")
        for manifest in manifests.objects:
            check_manifest(manifest)
    except (FieldError, InputError):
        return False
    return True
