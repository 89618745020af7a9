"""Objects that configure a cluster and are not simulated: a few ConfigMaps, node groups and native PodGroups."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.inputs import config_maps
from stowplan_autoscaling.inputs.managed_schedulers import provider_of
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_autoscaling.inputs.spec.recording import BearsOn, Gap
from stowplan_scheduler.objects import DEFAULT_NAMESPACE
from stowplan_scheduler.objects.pod_group import NativePodGroup

from .kinds import Role, is_event, kind_of

_DECISIVE: Final = frozenset(
    {
        "daemonsets",
        "deployments",
        "horizontalpodautoscalers",
        "limitranges",
        "nodepools",
        "nodes",
        "persistentvolumeclaims",
        "persistentvolumes",
        "poddisruptionbudgets",
        "pods",
        "priorityclasses",
        "resourcequotas",
        "rollouts",
        "scaledobjects",
        "statefulsets",
        "verticalpodautoscalers",
    }
)
"""Resources whose absence can hide harm."""


class ClusterSettings:
    """Collects them while objects are read. `machine_groups`: kind and metadata of each."""

    def __init__(self) -> None:
        self._data: dict[str, dict[str, str]] = {}
        self.machine_groups: list[tuple[str, dict[str, Any]]] = []
        self.basic_groups: set[str] = set()
        """The "namespace/name" of each PodGroup of scheduling.k8s.io that is no gang."""

    def take(self, value: dict[str, Any], kind: str, version: str) -> bool:
        """Keeps the object if it is one of them."""
        if is_event({"kind": kind, "apiVersion": version}):
            return True
        meta = value.get("metadata")
        if not isinstance(meta, dict) or not isinstance(meta.get("name"), str):
            return False
        if kind == "ConfigMap" and meta["name"] in config_maps.NAMES and isinstance(data := value.get("data"), dict):
            self._data[meta["name"]] = {key: text for key, text in data.items() if isinstance(text, str)}
            return True
        if provider_of({"kind": kind, "apiVersion": version}):
            # `running_schedulers` reads it.
            return True
        if kind == "PodGroup" and version.startswith("scheduling.k8s.io/"):
            if is_basic_group(value):
                self.basic_groups.add(f"{meta.get('namespace') or DEFAULT_NAMESPACE}/{meta['name']}")
            return True
        if (row := kind_of(kind, version)) and row.role is Role.SETTING and version.startswith(f"{row.group}/"):
            self.machine_groups.append((kind, meta))
            return True
        return row is not None and row.role in {Role.WEBHOOK, Role.ADMISSION}

    def data(self, name: str) -> dict[str, str]:
        """Return the data of a ConfigMap, which is empty if the ConfigMap is absent."""
        return self._data.get(name, {})

    def report(self, notices: Notices) -> None:
        """Report the kinds that the snapshot is known to lack."""
        if forbidden := self.data(config_maps.SNAPSHOT).get(config_maps.FORBIDDEN):
            for bearing in ("Any", "Nothing"):
                if resources := [resource for resource in forbidden.split(",") if _bearing(resource) == bearing]:
                    notices.gap(_forbidden_gap(*resources))
        if missing := self.data(config_maps.SNAPSHOT).get(config_maps.MISSING_EVENTS):
            notices.warn(one_line(missing))
        notices.gap(*(gap for gap in self.missing_kinds().values() if gap.code == "kind-unlisted"))

    def missing_kinds(self) -> dict[str, Gap]:
        """Return a gap for each resource that could not be listed."""
        data = self.data(config_maps.SNAPSHOT)
        forbidden = filter(None, data.get(config_maps.FORBIDDEN, "").split(","))
        gaps = {resource: _forbidden_gap(resource) for resource in forbidden}
        for resource, answer in unlisted_in(data).items():
            reason = f"the snapshot lacks {resource}, because the API server failed to list them ({answer})"
            gaps[resource] = new_gap("kind-unlisted", reason, bears_on=_bearing(resource))
        return gaps


def is_basic_group(group: Mapping[str, Any]) -> bool:
    """Return whether a PodGroup of scheduling.k8s.io is known to be no gang."""
    try:
        return not msgspec.convert({"spec": group.get("spec")}, NativePodGroup).is_gang
    except msgspec.ValidationError:
        return False


def _forbidden_gap(*resources: str) -> Gap:
    listed = ", ".join(resources)
    reason = f"the snapshot lacks {listed}, because RBAC forbade listing them"
    return new_gap("kind-forbidden", reason, bears_on=_bearing(*resources))


def _bearing(*missing: str) -> BearsOn:
    return "Any" if any(resource.partition(".")[0] in _DECISIVE for resource in missing) else "Nothing"


def unlisted_in(data: Mapping[str, str]) -> dict[str, str]:
    """Return the API server's errors by resource, from the data of a snapshot's own ConfigMap."""
    try:
        return msgspec.json.decode(data.get(config_maps.UNLISTED, "{}"), type=dict[str, str])
    except msgspec.DecodeError:
        return {}
