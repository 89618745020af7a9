"""Decide what a change of a simulated object means for capacity: nothing, a release, capacity, or not known."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.cosim.loading.admission.pod_security import LEVELS, violations
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.schema.fields import Use
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.cosim.loading.schema.marks import MutatingWebhooks, is_release_label
from stowplan_autoscaling.cosim.loading.validation.api_fields import unknown_fields
from stowplan_autoscaling.cosim.loading.workloads.heaps import heaps_of
from stowplan_autoscaling.cosim.results.review import Bearing
from stowplan_autoscaling.inputs.leaves import Leaf, Object
from stowplan_scheduler.quantity import NANOS, QuantityError, parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_OF_RELEASE: Final = re.compile(r"\.volumes\.(name|configMap|secret|projected|downwardAPI|image)\b")
_PRIVILEGES: Final = re.compile(r"\.(securityContext|hostPID|hostIPC)\b")
_HOUSEKEEPING: Final = re.compile(r"(HistoryLimit|progressDeadlineSeconds|ttlSecondsAfterFinished)$")
_SELECTED_BY_LABEL: Final = frozenset({"Namespace", "Node", "PersistentVolume", "Pod"})


@dataclass(frozen=True)
class Surroundings:
    """What is known besides the changed object. `objects` returns the objects of both sides."""

    objects: Callable[[], Iterable[Manifest]]
    is_cluster: bool
    """Whether the old side is the cluster, which may keep the items of a list in another order than a manifest."""
    loaded: tuple[LoadedSimulation, LoadedSimulation] | None = None
    """The simulations without and with the change, once they are loaded."""
    cluster: Sequence[Object] = ()
    """The objects of the cluster, if they are known."""

    @cached_property
    def webhooks(self) -> MutatingWebhooks:
        """Return the webhooks for new pods, of the cluster and of both sides."""
        return MutatingWebhooks([*self.cluster, *(manifest.value for manifest in self.objects())])

    @cached_property
    def namespaces(self) -> dict[str, Object]:
        """Return the cluster's Namespaces by name. Manifests alone do not show all their labels."""
        objects = [manifest.value for manifest in self.objects()] if self.is_cluster else self.cluster
        return {str(at(value, "metadata").get("name")): value for value in objects if value.get("kind") == "Namespace"}

    @cached_property
    def selected_labels(self) -> set[str]:
        """Return the label keys in the selectors of workloads, Services, budgets and scheduling rules."""
        keys: set[str] = set()
        for manifest in self.objects():
            if kind_of(manifest.kind, manifest.api_version):
                keys.update(_selected_in(manifest.value))
            if manifest.kind == "Service":
                keys.update(manifest.selector)
        return keys


def bearing_of_object(kind: str, *, is_renamed: bool) -> Bearing:
    """Return the bearing of adding, deleting or renaming an object of a simulated kind."""
    if is_renamed and kind == "CronJob":
        # Nothing refers to it by name.
        return "release"
    return "none" if kind == "Service" else "capacity"


def bearing_of_use(use: Use, leaf: Leaf) -> Bearing:
    """Return the bearing of a field of which nothing is known but how a run uses it."""
    if use in {Use.NO_BEARING, Use.ROLLOUT}:
        return "release" if "template" in leaf.keys else "none"
    return "capacity" if use.is_simulated else "unknown"


def bearing_of_edit(was: Manifest, now: Manifest, leaf: Leaf, use: Use, around: Surroundings) -> Bearing:
    """Return the bearing of a changed field of an existing object."""
    if leaf.new is None and not use.is_simulated and not was.dumped and _is_invented(was, leaf):
        return "none"
    if leaf.keys[-1] == "helm.sh/hook":
        return "capacity"
    if _PRIVILEGES.search(leaf.path) and _needs_more_privileges(was, now):
        return "capacity"
    if not use.is_simulated:
        return bearing_of_use(use, leaf)
    if now.kind == "CronJob" and at(now.value, "spec").get("suspend") is True and leaf.path != "spec.suspend":
        return "none"
    return _bearing_of_rollout(now, leaf, around) if use is Use.ROLLOUT else "capacity"


def _bearing_of_rollout(now: Manifest, leaf: Leaf, around: Surroundings) -> Bearing:
    """Return the bearing of a field that changes no pod's size."""
    if leaf.keys[-3:-1] == ("metadata", "labels"):
        if "volumeClaimTemplates" in leaf.keys:
            return "capacity"
        if "template" not in leaf.keys and now.kind not in _SELECTED_BY_LABEL:
            return "none"
        key = leaf.keys[-1]
        return "release" if is_release_label(key) and key not in around.selected_labels else "capacity"
    if _OF_RELEASE.search(leaf.path) or (leaf.keys[-1] == "image" and leaf.old and leaf.new):
        return "release"
    return "none" if _HOUSEKEEPING.search(leaf.path) else "capacity"


def _selected_in(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        yield from at(value, "matchLabels")
        if "operator" in value:
            yield str(value.get("key"))
        value = list(value.values())
    for each in value if isinstance(value, list) else ():
        yield from _selected_in(each)


def _is_invented(was: Manifest, leaf: Leaf) -> bool:
    """Return whether the old manifest has a field that the API does not, and that the cluster therefore never had."""
    paths = (re.sub(r"\[\d+\]", "", error.field) for error in unknown_fields(was.kind, was.value))
    return any(f"{leaf.path}.".startswith(f"{path}.") for path in paths)


def _needs_more_privileges(was: Manifest, now: Manifest) -> bool:
    """Return whether the pods no longer meet a Pod Security level. Only the cluster knows whether it is enforced."""
    old, new = (version.pod_spec for version in (was, now))
    return any(violations(new, level) and not violations(old, level) for level in LEVELS)


def outgrows_limit(was: Manifest | None, now: Manifest | None) -> bool:
    """Return whether a container's heap grows, or its memory limit falls, so that the heap reaches the limit."""
    if was is None or now is None:
        return False
    old, new, old_limits = _heap_sizes(was), _heap_sizes(now), _memory_limits(was)
    return any(
        new[name] > old.get(name, 0) or limit < old_limits.get(name, math.inf)
        for name, limit in _memory_limits(now).items()
        if new.get(name, 0) >= limit > 0
    )


def _memory_limits(manifest: Manifest) -> dict[str, float]:
    """Return the bytes to which each container is limited."""
    limits = {}
    for container in entries(manifest.pod_spec, "containers"):
        if limit := at(container, "resources", "limits").get("memory"):
            with suppress(QuantityError, TypeError):
                limits[str(container.get("name"))] = parse_quantity(limit) / NANOS
    return limits


def _heap_sizes(manifest: Manifest) -> dict[str, int]:
    """Return the heap of each container. A candidate's patch may have set a flag beside the stored sizes."""
    stated = heaps_of({**manifest.value, "status": None})
    return {heap.name: heap.size for heap in (*heaps_of(manifest.value), *stated) if heap.size}
