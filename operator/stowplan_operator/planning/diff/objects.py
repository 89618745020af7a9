"""Describe each changed object: its fields as old and new values, and their bearing on capacity."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any, Final, Literal, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.edits.edit import Identity, ObjectEdit
from stowplan_autoscaling.fitting.snapshot import Object, dig
from stowplan_autoscaling.inputs.config_maps import NAMES
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.hooks import is_idle_hook
from stowplan_autoscaling.inputs.leaves import Leaf, changed_leaves
from stowplan_autoscaling.inputs.managed_schedulers import provider_of
from stowplan_autoscaling.inputs.managed_schedulers.aks import AKS
from stowplan_autoscaling.inputs.scheduler_files import in_v1
from stowplan_autoscaling.loading.change_records import changed_checksums, changed_fields
from stowplan_autoscaling.loading.checks.api_fields import unknown_fields
from stowplan_autoscaling.loading.checks.api_rules import immutable_field
from stowplan_autoscaling.loading.fields import ARGUMENTS, CONTROLLERS, RULES, Use, use_of
from stowplan_autoscaling.loading.heaps import heaps_of
from stowplan_autoscaling.loading.kept_fields import SCHEDULER
from stowplan_autoscaling.loading.kinds import ObjectKind, kind_of
from stowplan_autoscaling.loading.owners import at, entries, image_names, template_in
from stowplan_autoscaling.loading.pod_security import LEVELS, violations
from stowplan_autoscaling.results.diff import (
    BY_IMPORTANCE,
    SIZE,
    bearing_of_use,
    by_importance,
    hidden_field,
    shown_field,
)
from stowplan_autoscaling.results.review import Bearing, FieldChange, ObjectChange
from stowplan_scheduler.config.schema import CONFIGURATION_KIND
from stowplan_scheduler.quantity import NANOS, QuantityError, parse_quantity

from .inference import Inference
from .ownership import Ownership
from .packaged import Packages, unfolded
from .pairs import changed_pairs
from .values import is_release_label

_OF_RELEASE: Final = re.compile(r"\.volumes\.(name|configMap|secret|projected|downwardAPI|image)\b")
_PRIVILEGES: Final = re.compile(r"\.(securityContext|hostPID|hostIPC)\b")
_HOUSEKEEPING: Final = re.compile(r"(HistoryLimit|progressDeadlineSeconds|ttlSecondsAfterFinished)$")
_REFERENCE: Final = re.compile(r"\.(serviceAccount|serviceAccountName|ports\.name|ports\.targetPort)$")
_SELECTED_BY_LABEL: Final = frozenset({"Namespace", "Node", "PersistentVolume", "Pod"})
_MOST_INERT_FIELDS: Final = 20
"""A new version of a CustomResourceDefinition changes thousands of fields, none of which matters."""


class Entry(NamedTuple):
    """A changed object with its description. `is_simulated` says that a run has to apply it."""

    pair: ObjectEdit
    change: ObjectChange
    is_simulated: bool

    @property
    def outgrows_limit(self) -> bool:
        """Return whether a heap grows to its memory limit. No run sees that, since the flag is withheld."""
        return _outgrows_limit(self.pair)

    @property
    def is_checked(self) -> bool:
        """Return whether the change needs no run, but could fail a static check if the cluster is known."""
        if self.change.kind == "ServiceAccount":
            return self.pair.new is None
        if self.is_simulated or self.change.action != "changed" or Identity.of(self.pair.latest)[:2] not in RULES:
            return False
        paths = (leaf.path for leaf in changed_fields(self.pair.old, self.pair.new))
        return any(_REFERENCE.search(path) or immutable_field(self.change.kind, path) for path in paths)


class Diff:
    """The differences between two sets of manifests, each given by file.

    With the objects of the `cluster`, a HelmRelease or an operator's object is judged by what it owns there.
    `pairs` are the changed objects, if they are matched already.
    """

    def __init__(
        self,
        base: Mapping[str, Sequence[Object]],
        files: Mapping[str, Sequence[Object]],
        cluster: Sequence[Object] = (),
        *,
        pairs: Sequence[ObjectEdit] | None = None,
    ) -> None:
        self._objects = [each for side in (base, files) for objects in side.values() for each in objects]
        if pairs is None:
            pairs = changed_pairs(base, files)
        self._packages = Packages(self._objects, pairs)
        deployed = [value for objects in base.values() for value in objects]
        self._ownership = Ownership(cluster, deployed if cluster else [])
        self._inference = Inference(self._ownership)
        found = list(map(self._entry, pairs))
        for pair, origin in self._inference.changes.values():
            entry = self._entry(pair)
            name = f"{origin['kind']} {Identity.of(origin).name}"
            found.append(entry._replace(change=replace(entry.change, inferred_from=name)))
        self.entries = [each for each in found if each.change.fields or each.change.action != "changed"]

    def _entry(self, pair: ObjectEdit) -> Entry:
        value = pair.latest
        row = kind_of(value["kind"], str(value["apiVersion"]))
        versions = [each for each in (pair.old, pair.new) if each is not None]
        remedy = "review that separately, and plan the rest without it"
        whole: Bearing
        if all(is_idle_hook(dig(each, "metadata", "annotations")) for each in versions):
            whole, fields = "none", _alike(pair, "none")
        elif value["kind"] == CONFIGURATION_KIND or provider_of(value):
            whole, fields = "capacity", _scheduler_fields(pair)
        elif any(map(_is_setting, versions)):
            whole, fields = "capacity", _alike(pair, "capacity")
        elif row is not None and row.key in RULES:
            whole, fields = _bearing_of_object(pair), list(self._simulated_fields(pair, row))
            if _outgrows_limit(pair):
                remedy = "the heap now reaches the memory limit: raise the limit, or lower the heap"
        elif self._packages.is_inert(value):
            whole, fields = "none", _alike(pair, "none")[:_MOST_INERT_FIELDS]
        else:
            whole, fields = self._packages.bearing_of_object(value), list(self._packaged_fields(pair))
            remedy = self._packages.remedy(value)
            if self._ownership.is_without_pods(pair):
                whole, fields = "none", [replace(field, bearing="none") for field in fields]
        bearings = {each.bearing for each in fields}
        if _action(pair) != "changed":
            bearings.add(whole)
        bearing = min(bearings, key=BY_IMPORTANCE.index, default=whole)
        change = ObjectChange(
            kind=value["kind"],
            namespace=str(dig(value, "metadata", "namespace") or ""),
            name=Identity.of(value).name or pair.source,
            action=_action(pair),
            bearing=bearing,
            fields=by_importance(fields),
            old_name=pair.old_name,
            remedy=remedy if bearing == "unknown" else "",
        )
        return Entry(pair, change, "capacity" in bearings)

    def _packaged_fields(self, pair: ObjectEdit) -> Iterator[FieldChange]:
        if pair.old is None or pair.new is None:
            return
        is_secret = "Secret" in pair.new["kind"]
        old, new = (each if is_secret else unfolded(each) for each in (pair.old, pair.new))
        for leaf in changed_leaves(old, new):
            if leaf.keys[0] != "status" and leaf.path != "metadata.name":
                bearing = self._packages.bearing_of_field(pair.new, leaf)
                if bearing == "unknown" and self._inference.carry_over(pair, leaf):
                    continue
                yield hidden_field(leaf, bearing) if is_secret else shown_field(leaf, bearing)

    def _simulated_fields(self, pair: ObjectEdit, row: ObjectKind) -> Iterator[FieldChange]:
        if pair.new is None:
            return
        leaves = changed_fields(pair.old, pair.new)
        if pair.old is None:
            yield from (shown_field(leaf, "capacity", row.kept) for leaf in leaves if SIZE.search(leaf.path))
            return
        if pair.old["apiVersion"] != pair.new["apiVersion"]:
            version = Leaf(("apiVersion",), "apiVersion", pair.old["apiVersion"], pair.new["apiVersion"])
            yield shown_field(version, "capacity", row.kept)
        checksums = changed_checksums(pair.old, pair.new)
        if any(map(CONTROLLERS.search, (Identity.of(pair.new).name, *image_names(template_in(pair.new))))):
            # Most reviews need not import the node autoscalers.
            from stowplan_autoscaling.loading.pools.flag_changes import split_flags

            if split := split_flags(pair.old, pair.new, [*leaves, *checksums]):
                flags, others = split
                yield from (hidden_field(flag.leaf, "release" if flag.has_no_bearing else "capacity") for flag in flags)
                leaves, checksums = ([leaf for leaf in part if leaf in others] for part in (leaves, checksums))
        for leaf in leaves:
            bearing = self._bearing_of_field(pair, leaf, use_of(RULES[row.key], leaf.path))
            yield shown_field(leaf, bearing, row.kept)
        for leaf in checksums:
            yield hidden_field(leaf, self._bearing_of_field(pair, leaf, use_of(RULES[row.key], leaf.path)))

    def _bearing_of_field(self, pair: ObjectEdit, leaf: Leaf, use: Use) -> Bearing:
        value = pair.latest
        if ARGUMENTS.search(leaf.path) and any(map(CONTROLLERS.search, image_names(template_in(value)))):
            # The loader reads the flags of node autoscalers, and names those that it does not know.
            return "capacity"
        if leaf.new is None and not use.is_simulated and _is_invented(pair, leaf):
            return "none"
        if leaf.keys[-1] == "helm.sh/hook":
            return "capacity"
        if _PRIVILEGES.search(leaf.path) and _needs_more_privileges(pair):
            return "capacity"
        if ARGUMENTS.search(leaf.path) and _outgrows_limit(pair):
            return "unknown"
        if not use.is_simulated:
            return bearing_of_use(use, leaf)
        if value["kind"] == "CronJob" and dig(value, "spec", "suspend") is True and leaf.path != "spec.suspend":
            return "none"
        return self._bearing_of_rollout(value, leaf) if use is Use.ROLLOUT else "capacity"

    def _bearing_of_rollout(self, value: Object, leaf: Leaf) -> Bearing:
        """Return the bearing of a field that changes no pod's size."""
        if leaf.keys[-3:-1] == ("metadata", "labels"):
            if "volumeClaimTemplates" in leaf.keys:
                return "capacity"
            if "template" not in leaf.keys and value["kind"] not in _SELECTED_BY_LABEL:
                return "none"
            key = leaf.keys[-1]
            return "release" if is_release_label(key) and key not in self._selected_labels else "capacity"
        if _OF_RELEASE.search(leaf.path) or (leaf.keys[-1] == "image" and leaf.old and leaf.new):
            return "release"
        return "none" if _HOUSEKEEPING.search(leaf.path) else "capacity"

    @cached_property
    def _selected_labels(self) -> set[str]:
        """Return the label keys in the selectors of workloads, Services, budgets and scheduling rules."""
        simulated = [each for each in self._objects if kind_of(each["kind"], str(each["apiVersion"]))]
        of_services = (at(each, "spec", "selector") for each in simulated if each["kind"] == "Service")
        return set(_selected_in(simulated)).union(*of_services)


def _selected_in(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        yield from at(value, "matchLabels")
        if "operator" in value:
            yield str(value.get("key"))
        value = list(value.values())
    for each in value if isinstance(value, list) else ():
        yield from _selected_in(each)


def _is_invented(pair: ObjectEdit, leaf: Leaf) -> bool:
    """Return whether the old manifest has a field that the API does not, and that the cluster therefore never had."""
    old = pair.old or pair.latest
    paths = (re.sub(r"\[\d+\]", "", error.field) for error in unknown_fields(old["kind"], old))
    return any(f"{leaf.path}.".startswith(f"{path}.") for path in paths)


def _needs_more_privileges(pair: ObjectEdit) -> bool:
    """Return whether the pods no longer meet a Pod Security level. Only the cluster knows whether it is enforced."""
    old, new = (at(template_in(each), "spec") for each in (pair.old or pair.latest, pair.latest))
    return any(violations(new, level) and not violations(old, level) for level in LEVELS)


def _outgrows_limit(pair: ObjectEdit) -> bool:
    """Return whether a container's heap grows to its memory limit or beyond."""
    if pair.old is None or pair.new is None:
        return False
    old, new = ({heap.name: heap.size for heap in heaps_of(each)} for each in (pair.old, pair.new))
    for container in entries(at(template_in(pair.new), "spec"), "containers"):
        name, limit = str(container.get("name")), at(container, "resources", "limits").get("memory")
        with suppress(QuantityError, TypeError):
            if limit and new.get(name, 0) > old.get(name, 0) and new[name] * NANOS >= parse_quantity(limit):
                return True
    return False


def _is_setting(value: Object) -> bool:
    """Return whether the object is a ConfigMap that configures the scheduler or a node autoscaler."""
    if value["kind"] != "ConfigMap":
        return False
    return Identity.of(value).name in NAMES or CONFIGURATION_KIND in str(value.get("data"))


def _scheduler_fields(pair: ObjectEdit) -> list[FieldChange]:
    """Return the changed fields of a KubeSchedulerConfiguration or of a provider's setting."""
    if pair.old is None or pair.new is None:
        return []
    old, new = pair.old, pair.new
    if provider_of(new) is AKS:
        try:
            old, new = in_v1(old, pair.source)[0], in_v1(new, pair.source)[0]
        except InputError:
            return _alike(pair, "capacity")
    leaves = [leaf for leaf in changed_leaves(old, new) if leaf.keys[0] not in {"metadata", "status"}]
    return [shown_field(leaf, "capacity", SCHEDULER) for leaf in leaves]


def _bearing_of_object(pair: ObjectEdit) -> Bearing:
    """Return the bearing of adding, deleting or renaming an object of a simulated kind."""
    kind = pair.latest["kind"]
    if pair.old_name and kind in {"CronJob", "Job"}:
        # Nothing refers to these by name.
        return "release"
    return "none" if kind == "Service" else "capacity"


def _action(pair: ObjectEdit) -> Literal["added", "changed", "renamed", "deleted"]:
    if pair.old is None:
        return "added"
    if pair.new is None:
        return "deleted"
    return "renamed" if pair.old_name else "changed"


def _alike(pair: ObjectEdit, bearing: Bearing) -> list[FieldChange]:
    """Return the changed fields of an object whose fields all have one bearing, without their values."""
    if pair.old is None or pair.new is None:
        return []
    return [hidden_field(leaf, bearing) for leaf in changed_leaves(pair.old, pair.new) if leaf.path != "metadata.name"]
