"""What controllers see: a copy of the objects as of the changes delivered to them, with indexes and handlers.

All controllers of one manager share it (client-go's shared informers). Handlers are called in the order in which they
were registered, after the copy and its indexes have been brought up to date.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from stowplan_scheduler.objects import controller_of

from .feed import Change, ChangeType
from .pods import ENDED, TRUE, ClusterPod

if TYPE_CHECKING:
    from .api_server import ApiServer
    from .feed import ChangeFeed

Handler = Callable[[Any, Any], None]
"""Told (old, new): (None, object) for an addition, (object, None) for a deletion."""


class _Registered(NamedTuple):
    """A handler, and what it has any use for."""

    handler: Handler
    changes: frozenset[ChangeType]
    owner: str
    """Kind of the controller of the pods; "" for all of them."""
    of_status: bool
    """Whether it is told of pods that are the same but for their status."""


_Told = tuple[tuple[Handler, ...], ...]
"""Handlers in order, by type of change; after those, the ones for pods that are the same but for their status."""

MADE: Final = frozenset({ChangeType.ADDED})
GONE: Final = frozenset({ChangeType.DELETED})
_EVERY: Final = frozenset(ChangeType)
_OF_STATUS: Final = len(ChangeType)
_NONE: dict[str, ClusterPod] = {}


class PodGroup:
    """The pods of one owner, sorted out as they change; `version` grows with each change."""

    __slots__ = ("active_pods", "pods", "ready", "terminating", "version")

    def __init__(self) -> None:
        self.pods: dict[str, ClusterPod] = {}
        """All of them by key, in order of creation."""
        self.active_pods: dict[str, ClusterPod] = {}
        """Those that are neither finished nor being deleted."""
        self.version = 0
        self.ready = 0
        """Ready ones among the active."""
        self.terminating = 0

    @property
    def active(self) -> int:
        """How many are active."""
        return len(self.active_pods)

    def set(self, key: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        """Take a change in."""
        self.version += 1
        if old is not None:
            if key in self.active_pods:
                if old.ready == TRUE:
                    self.ready -= 1
            elif _is_terminating(old):
                self.terminating -= 1
        if new is None:
            self.pods.pop(key, None)
            self.active_pods.pop(key, None)
            return
        self.pods[key] = new
        if new.is_active:
            self.active_pods[key] = new
            if new.ready == TRUE:
                self.ready += 1
        else:
            self.active_pods.pop(key, None)
            if _is_terminating(new):
                self.terminating += 1


def _is_terminating(pod: ClusterPod) -> bool:
    return pod.deleted is not None and pod.status.phase not in ENDED


class Informers:
    """The shared copy of one controller manager."""

    def __init__(self, kinds: Iterable[str], latency: int = 0) -> None:
        self.latency = latency
        self._cache: dict[str, dict[str, Any]] = {kind: {} for kind in kinds}
        self._handlers: dict[str, list[_Registered]] = {kind: [] for kind in self._cache}
        self._told: dict[str, dict[str, _Told]] = {kind: {} for kind in self._cache}
        """Who is told of a kind, by kind of the controller of a pod: chosen from the handlers when first asked for."""
        self._told_of_owner: dict[str, _Told] = {}
        """Who is told of the pods of a controller, by its uid."""
        self.seen: dict[str, int] = dict.fromkeys(self._cache, 0)
        """Version of the last change seen, by kind."""
        self.groups: dict[str, PodGroup] = {}
        """Pods by uid of their owner."""
        self.on_node: dict[str, dict[str, ClusterPod]] = {}
        """Pods by node."""
        self.owned: dict[str, dict[str, dict[str, Any]]] = {}
        """Other objects by uid of their controller: {uid: {kind: {key: object}}}."""

    def start(self, server: ApiServer, feed: ChangeFeed) -> None:
        """Take what is there, sorted by key as a list request returns it, and watch from now on."""
        for kind in self._cache:
            for key in sorted(server.all(kind)):
                obj = server.all(kind)[key]
                self._apply(kind, key, None, obj)
            self.seen[kind] = server.version
        feed.watch("controllers", frozenset(self._cache), self._changed, self.latency)
        for kind, held in self._cache.items():
            for obj in list(held.values()):
                for handler in self._told_of(kind, obj)[ChangeType.ADDED]:
                    handler(None, obj)

    # ---- reading -----------------------------------------------------------------------------

    def get(self, kind: str, key: str) -> Any | None:
        """The object as last seen."""
        return self._cache[kind].get(key)

    def all(self, kind: str) -> dict[str, Any]:
        """Every object of the kind by key. Not to be changed."""
        return self._cache[kind]

    def group(self, owner_uid: str) -> PodGroup:
        """The pods of an owner."""
        found = self.groups.get(owner_uid)
        if found is None:
            found = self.groups[owner_uid] = PodGroup()
        return found

    def children(self, owner_uid: str, kind: str) -> dict[str, Any]:
        """Return the objects of one kind, other than Pod, that an object controls, by key. Not to be changed."""
        return self.owned.get(owner_uid, {}).get(kind, {})

    def pods_on(self, node: str) -> dict[str, ClusterPod]:
        """The pods of a node by key. Not to be changed."""
        return self.on_node.get(node, _NONE)

    def handle(
        self,
        kind: str,
        handler: Handler,
        *,
        changes: frozenset[ChangeType] = _EVERY,
        owner: str = "",
        of_status: bool = True,
    ) -> None:
        """Have the handler told of the changes of the kind.

        Of pods perhaps only those that an `owner` controls, and not of changes `of_status` alone, which are most.
        """
        self._handlers[kind].append(_Registered(handler, changes, owner, of_status))
        self._told[kind].clear()
        self._told_of_owner.clear()

    def _told_of(self, kind: str, obj: Any) -> _Told:
        """Who is told of an object, by type of change."""
        if kind != "Pod":
            return self._chosen(kind, "")
        uid = obj.owner_uid
        told = self._told_of_owner.get(uid)
        if told is None:
            controller = controller_of(obj.metadata)
            told = self._chosen(kind, "" if controller is None else controller.kind)
            if uid:
                self._told_of_owner[uid] = told
        return told

    def _chosen(self, kind: str, owner: str) -> _Told:
        told = self._told[kind].get(owner)
        if told is None:
            fitting = [each for each in self._handlers[kind] if not each.owner or each.owner == owner]
            by_type = [[each for each in fitting if change in each.changes] for change in ChangeType]
            by_type.append([each for each in by_type[ChangeType.MODIFIED] if each.of_status])
            told = self._told[kind][owner] = tuple([tuple([each.handler for each in some]) for some in by_type])
        return told

    # ---- taking changes ----------------------------------------------------------------------

    def take_unwatched(self, kind: str, key: str, new: Any) -> None:
        """Take in the result of `ApiServer.write_status_unwatched`; handlers are not told. Not for pods."""
        self._cache[kind][key] = new
        self.seen[kind] = new.version
        if new.metadata.owner_references:
            self._index_owned(kind, key, new, new)

    def _changed(self, change: Change) -> None:
        kind, old, new, what = change.kind, change.old, change.new, change.type
        told = self._told_of(kind, new)
        handlers = told[what]
        if what is ChangeType.DELETED:
            new = None
        elif kind == "Pod" and old is not None and new.spec is old.spec and new.metadata is old.metadata:
            handlers = told[_OF_STATUS]
        self._apply(kind, change.key, old, new)
        self.seen[kind] = change.version
        for handler in handlers:
            handler(old, new)

    def _apply(self, kind: str, key: str, old: Any, new: Any) -> None:
        if new is None:
            self._cache[kind].pop(key, None)
        else:
            self._cache[kind][key] = new
        if kind == "Pod":
            self._index_pod(key, old, new)
        elif (new if new is not None else old).metadata.owner_references:
            self._index_owned(kind, key, old, new)

    def _index_pod(self, key: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        pod = new or old
        if pod is None:
            return
        uid = pod.owner_uid
        if old is not None and old.owner_uid != uid:
            if old.owner_uid:
                self.group(old.owner_uid).set(key, old, None)
            old = None
        if uid:
            group = self.groups.get(uid)
            if group is None:
                group = self.group(uid)
            group.set(key, old, new)
        node = pod.spec.node_name
        if not node:
            return
        held = self.on_node.get(node)
        if new is not None:
            if held is None:
                held = self.on_node[node] = {}
            held[key] = new
        elif held is not None:
            held.pop(key, None)
            if not held:
                del self.on_node[node]

    def _index_owned(self, kind: str, key: str, old: Any, new: Any) -> None:
        obj = new if new is not None else old
        for owner in obj.metadata.owner_references:
            if owner.controller:
                held = self.owned.setdefault(owner.uid, {}).setdefault(kind, {})
                if new is None:
                    held.pop(key, None)
                else:
                    held[key] = new
