"""Look up an object in the cluster, in --base and in the change, and tell whether a sync applies it as written."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from copy import deepcopy
from functools import cached_property
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.edits.edit import written_key
from stowplan_autoscaling.cosim.loading.manifests import Files, Manifests
from stowplan_autoscaling.cosim.loading.owners import at, controller_in, template_in
from stowplan_autoscaling.cosim.loading.typed import check_manifest
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.hooks import is_idle_hook
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig, key_of

from .base import is_read
from .ignored_replicas import applications_in, ignores_replicas
from .listed_files import edits_other_files
from .sizes import REPLICAS, amounts_of

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.diff.manifests import Entry
    from stowplan_operator.planning.recorded_use import RecordedUse

CLASSES: Final = frozenset({"PriorityClass", "RuntimeClass", "StorageClass", "DeviceClass"})
NODE_CLASSES: Final = frozenset({"EC2NodeClass", "NodeClass", "AKSNodeClass", "GCENodeClass"})
_VARIABLE: Final = re.compile(r"\$[{(A-Za-z_]|\{\{")
_FREE_TEXT: Final = frozenset({"annotations", "args", "command", "env", "query", "subPathExpr"})
"""These fields hold variables in rendered manifests too."""


class BaseIndex:
    """The cluster's objects, the versions that the base has of each object, and the change's edits, by key."""

    def __init__(self, cluster: Sequence[Object], base: Sequence[Object], changes: Sequence[Entry]) -> None:
        self.cluster = cluster
        self.live = {_real_key(value): value for value in cluster}
        self.versions: dict[Key, list[Object]] = defaultdict(list)
        for value in base:
            self.versions[base_key(value)].append(value)
        self._is_rendered = not any(map(edits_other_files, base))
        self.edits = {base_key(entry.pair.old or entry.pair.latest): entry.pair for entry in changes}
        self.simulated = [entry.pair for entry in changes if entry.is_simulated]

    def is_clear(self, key: Key) -> bool:
        """Return whether the base has one valid version of an object."""
        # Sources that are not rendered may have a version for each cluster, or variables in place of numbers.
        first, *others = self.versions[key]
        is_applied = is_read(first) and not is_idle_hook(dig(first, "metadata", "annotations"))
        return is_applied and all(other == first for other in others) and _is_valid(first)

    def is_deployed(self, key: Key) -> bool:
        """Return whether a sync gives the cluster an object exactly as the base has it."""
        if not (self._is_rendered and key.namespace and key in self.versions):
            return False
        return not _has_variables(self.versions[key][0]) and self.is_clear(key)

    @cached_property
    def scalers(self) -> dict[Key, list[Object]]:
        """The autoscalers of each workload: those of the cluster, then of the base, then of the change."""
        found = defaultdict(list)
        written = (first for first, *_ in self.versions.values())
        for value in (*self.cluster, *written, *(edit.latest for edit in self.simulated)):
            if value["kind"] in SCALER_GROUPS:
                found[_workload_of(value)].append(value)
        return dict(found)

    @cached_property
    def resized(self) -> list[Key]:
        """The workloads of the base whose capacity or autoscaler the change edits, and their autoscalers."""
        keys = []
        for edit in self.simulated:
            value = edit.old or edit.latest
            if value["kind"] in SCALER_GROUPS or (template_in(value) and value["kind"] not in {"Job", "Pod"}):
                workload = _workload_of(value)
                keys += [workload, *map(base_key, self.scalers.get(workload, ()))]
        return [key for key in dict.fromkeys(keys) if key in self.versions and not self.is_deleted(key)]

    @cached_property
    def _applications(self) -> list[Object]:
        unchanged = (first for key, (first, *_) in self.versions.items() if key not in self.edits)
        return applications_in([*unchanged, *(edit.new for edit in self.edits.values() if edit.new)])

    def replaced_scaler(self, key: Key) -> Object | None:
        """Return a manifest of the cluster's autoscaler whose workload the base gives to this new one, if any."""
        if key.kind not in SCALER_GROUPS:
            return None
        for scaler in self.scalers[_workload_of(self.versions[key][0])]:
            other = _real_key(scaler)
            is_unwritten = other in self.live and other not in self.versions and other not in self.edits
            if is_unwritten and not controller_in(scaler):
                manifest = {field: scaler.get(field) for field in ("apiVersion", "kind", "spec")}
                return manifest | {"metadata": {"name": other.name, "namespace": other.namespace}}
        return None

    def is_deleted(self, key: Key) -> bool:
        """Return whether the change deletes an object."""
        return key in self.edits and self.edits[key].new is None

    def synced_replicas(self, key: Key, recorded: RecordedUse) -> int:
        """Return a workload's replicas after a sync. They stay where an autoscaler or a downscaler may set them."""
        present = live_replicas(self.live.get(key))
        wanted = at(self.versions[key][0], "spec").get(REPLICAS)
        if scalers := self.scalers.get(key):
            bound = "minReplicaCount" if scalers[-1]["kind"] == "ScaledObject" else "minReplicas"
            least = amounts_of(scalers[-1])[bound]
            is_certain = isinstance(least, int) and least > present and self.is_deployed(base_key(scalers[-1]))
            wanted = least if is_certain else present
        elif key in self.live and wanted != present and ignores_replicas(self._applications, self.live[key]):
            return present
        if key not in self.live:
            return wanted if isinstance(wanted, int) else 1
        if not isinstance(wanted, int) or present in {0, wanted} or recorded.has_reached(key, wanted, present):
            return present
        return wanted


def live_replicas(live: Object | None) -> int:
    """Return the number of pods that a workload of the cluster should have."""
    if live is None:
        return 0
    if live["kind"] == "DaemonSet":
        return int(at(live, "status").get("desiredNumberScheduled") or 0)
    return int(amounts_of(live)[REPLICAS])


def _real_key(value: Object) -> Key:
    """Return an object's key with its own kind. In a run, a Rollout has the key of a Deployment."""
    return key_of(value)._replace(kind=value["kind"])


def _workload_of(value: Object) -> Key:
    """Return the key of a workload, or of an autoscaler's target."""
    key, target = _real_key(value), at(value, "spec", "scaleTargetRef")
    return Key(str(target.get("kind") or "Deployment"), key.namespace, str(target.get("name"))) if target else key


def _has_variables(value: Object) -> bool:
    leaves = changed_leaves(None, value)
    return any(_FREE_TEXT.isdisjoint(leaf.keys) and _VARIABLE.search(str(leaf.new)) for leaf in leaves)


def base_key(value: Object) -> Key:
    """Return an object's key. Kustomize may give a namespace to a class, which has none."""
    key = written_key(value)
    if key.kind in CLASSES or key.kind in NODE_CLASSES:
        return key._replace(namespace="")
    return key


def _is_valid(value: Object) -> bool:
    manifests = Manifests(Files(""), "")
    try:
        manifests.add_inline([deepcopy(value)], "")
        for manifest in manifests.objects:
            check_manifest(manifest)
    except (FieldError, InputError):
        return False
    return True
