"""What pools know of the cluster. Changes from the watches wait until `apply`, so a scan sees one fixed state."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cluster.objects.daemon_set import DaemonSet
from stowplan_operator.api.kinds import PODS, WATCHED, Resource
from stowplan_operator.api.pool_rights import POOLS
from stowplan_operator.api.store import Change, number_of
from stowplan_scheduler.objects import Namespace, Node, ObjectMeta, Pod, PodSpec, PodTemplateSpec, Volume, key_of
from stowplan_scheduler.objects.meta import ApiStruct


class _Directory(ApiStruct, frozen=True, kw_only=True):
    medium: str = ""


class _Volume(Volume, frozen=True, kw_only=True):
    empty_dir: _Directory | None = None
    host_path: _Directory | None = None


class _PodSpec(PodSpec, frozen=True, kw_only=True):
    volumes: tuple[_Volume, ...] = ()


class LivePod(Pod, frozen=True, kw_only=True):
    """A pod with its local volumes, which the scheduler does not decode."""

    spec: _PodSpec = _PodSpec()


class _JobSpec(ApiStruct, frozen=True, kw_only=True):
    template: PodTemplateSpec | None = None


class _Job(ApiStruct, frozen=True, kw_only=True):
    metadata: ObjectMeta = ObjectMeta()
    spec: _JobSpec = _JobSpec()


_GRANTED: Final = {(right.group, right.resource) for right in POOLS}

KINDS: Final = (
    Resource(kind="DaemonSet", plural="daemonsets", group="apps", type=DaemonSet),
    Resource(kind="Job", plural="jobs", group="batch", type=_Job),
    *(each for each in WATCHED if each.kind != "Pod" and (each.group, each.plural) in _GRANTED),
    msgspec.structs.replace(PODS, type=LivePod),
)
"""Without devices: a pod with a ResourceClaim fits nowhere, so it gets no new node and keeps the one that it has."""

DISPENSABLE: Final = ("Service", "PodGroup", "NativePodGroup")
"""Only the rules of some profiles read these kinds. Older roles do not grant them, and their pools keep running."""

Delta = tuple[str, Any, bool]
"""Kind, object, and whether it is gone."""


def local_volumes(pod: LivePod) -> list[str]:
    """Names of its volumes on the node's disk."""
    return [
        each.name
        for each in pod.spec.volumes
        if each.host_path is not None or (each.empty_dir is not None and each.empty_dir.medium != "Memory")
    ]


def is_unschedulable(pod: Pod) -> bool:
    """Whether a scheduler has found no node for it."""
    return not pod.spec.node_name and any(
        (each.type, each.status, each.reason) == ("PodScheduled", "False", "Unschedulable")
        for each in pod.status.conditions
    )


class ClusterView:
    """The sink of the informers. `on_unschedulable` is called when a pod has become unschedulable."""

    def __init__(self, on_unschedulable: Callable[[], None] = lambda: None) -> None:
        self._on_unschedulable = on_unschedulable
        self._objects: dict[str, dict[str, Any]] = {each.kind: {} for each in KINDS}
        self._inbox: dict[tuple[str, str], Delta] = {}
        self._node_version = 0
        self._written_version = 0
        self.listed: set[str] = set()
        """The kinds that have been listed. One that is not served, or that RBAC forbids, has no version."""
        self.created = 0
        """Nodes that we have created since the last `apply`."""
        self.deleted: set[str] = set()
        """UIDs of nodes that we have deleted and the watch still shows."""
        self.former_provider_ids: deque[str] = deque(maxlen=5000)
        """The provider IDs of the nodes that were deleted last."""

    @property
    def nodes(self) -> Mapping[str, Node]:
        """By name."""
        return self._objects["Node"]

    @property
    def is_behind(self) -> bool:
        """Whether the watch has yet to show one of our own writes to a node."""
        return self._node_version < self._written_version

    @property
    def namespaces(self) -> Mapping[str, Namespace]:
        """Return the namespaces by name."""
        return self._objects["Namespace"]

    def find_owner(self, kind: str, key: str) -> Any:
        """Return the workload of a kind and a namespace/name, or None."""
        return self._objects[kind].get(key)

    def is_deleted(self, node: Node) -> bool:
        """Whether it is being deleted, or is gone already."""
        return node.metadata.deletion_timestamp is not None or node.metadata.uid in self.deleted

    def wrote_node(self, node: Mapping[str, Any]) -> None:
        """Note the API server's answer to a write."""
        self._written_version = max(self._written_version, number_of(node["metadata"]["resourceVersion"]))

    def take(self, kind: str, changes: Sequence[Change], version: int) -> None:
        """Queue changes from a watch."""
        for change in changes:
            last = change.new or change.old
            self._inbox[kind, _key(kind, last)] = (kind, last, change.new is None)
            if kind == "Pod" and is_unschedulable(last) and not (change.old and is_unschedulable(change.old)):
                self._on_unschedulable()
        if version > 0:
            self.listed.add(kind)
        if kind == "Node":
            self._node_version = max(self._node_version, version)

    def apply(self) -> list[Delta]:
        """Take in what is queued, and return it."""
        inbox, self._inbox = self._inbox, {}
        for (kind, key), (_, last, is_gone) in inbox.items():
            if is_gone:
                self._objects[kind].pop(key, None)
                if kind == "Node":
                    self.former_provider_ids.append(last.spec.provider_id)
            else:
                self._objects[kind][key] = last
        self.created = 0
        if self.deleted:
            self.deleted &= {node.metadata.uid for node in self.nodes.values()}
        return list(inbox.values())

    def everything(self) -> Iterator[Delta]:
        """All objects, as if they had just been added."""
        return ((kind, each, False) for kind, objects in self._objects.items() for each in objects.values())


def _key(kind: str, found: Any) -> str:
    uid: str = found.metadata.uid
    return uid if kind == "Pod" else key_of(found.metadata)
