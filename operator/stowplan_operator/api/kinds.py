"""Kinds as the API server names them: group, version, plural, scope, and the type that their objects are decoded to."""

from __future__ import annotations

from typing import Any, Final
from urllib.parse import quote

import msgspec

from stowplan_scheduler.kinds import BY_NAME, KINDS, WatchedKind


class Resource(msgspec.Struct, frozen=True, kw_only=True):
    """One kind. `type`: a struct with `metadata`, or dict for objects that are passed on as they are.

    `field_selector`: which objects a reflector asks for; "" asks for all. `optional`: while the server does not serve
    the kind, a reflector reports no objects and no error.
    """

    kind: str
    plural: str
    type: Any = dict
    group: str = ""
    version: str = "v1"
    namespaced: bool = True
    field_selector: str = ""
    optional: bool = False

    @property
    def api_version(self) -> str:
        """group/version, or the version alone for the core group."""
        return f"{self.group}/{self.version}" if self.group else self.version

    def path(self, name: str = "", namespace: str = "", subresource: str = "") -> str:
        """The path of an object or of a part of it; without a name, of the list in that namespace, or in all."""
        root = f"/apis/{self.group}" if self.group else "/api"
        parts = [root, self.version]
        if self.namespaced and namespace:
            parts += ["namespaces", quote(namespace, safe="")]
        parts.append(self.plural)
        if name:
            parts.append(quote(name, safe=""))
        if subresource:
            parts.append(subresource)
        return "/".join(parts)


def _watched(kind: WatchedKind, field_selector: str = "") -> Resource:
    return Resource(
        kind=kind.name,
        plural=kind.plural.lower(),
        type=kind.type,
        group=kind.group,
        version=kind.versions[0],
        namespaced=kind.namespaced,
        field_selector=field_selector,
        optional=kind.optional,
    )


NODES: Final = _watched(BY_NAME["Node"])
VOLUMES: Final = _watched(BY_NAME["PersistentVolume"])
CLAIMS: Final = _watched(BY_NAME["PersistentVolumeClaim"])
RESOURCE_CLAIMS: Final = _watched(BY_NAME["ResourceClaim"])
NATIVE_GROUPS: Final = _watched(BY_NAME["NativePodGroup"])
PODS: Final = _watched(BY_NAME["Pod"], "status.phase!=Succeeded,status.phase!=Failed")
"""Pods that have not ended: what kube-scheduler's informer selects (NewInformerFactory, pkg/scheduler/scheduler.go)."""

EVENTS: Final = Resource(kind="Event", plural="events", group="events.k8s.io")
LEASES: Final = Resource(kind="Lease", plural="leases", group="coordination.k8s.io")

WATCHED: Final = tuple(PODS if kind.name == PODS.kind else _watched(kind) for kind in KINDS)
"""What a scheduler watches, in the order in which its core is told of what is there at the start: pods come last."""
