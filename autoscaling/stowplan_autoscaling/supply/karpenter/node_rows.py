"""What rounds read of each node, renewed only for the node that changed: what is left on it, what it requires.

What is left is what remains when its daemon sets are complete. Follows NewExistingNode of
pkg/controllers/provisioning/scheduling/existingnode.go, Karpenter core v1.15.0.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from stowplan_scheduler.objects import Taint

from .amounts import add, subtracted
from .change_log import ChangeLog
from .cluster_state import ClusterState
from .consolidatable import settled_at
from .node_pools import NodePool
from .pool_counts import standing
from .requirements import Algebra, Requirements
from .state_nodes import StateNode
from .templates import Daemon
from .volumes import NOTHING, Storage, exceeds


class NodeRow:
    """A node as it was between two changes. `remaining` in nano units; `is_sound`: nothing of it is below 0,
    and no attach limit is exceeded. `attached`: the volumes of its pods.

    `settled_at`: see `consolidatable.settled_at`. `standing`: see `pool_counts.standing`.
    """

    __slots__ = (
        "attached", "host", "is_deleting", "is_initialized", "is_sound", "name", "node", "remaining",
        "requirements", "settled_at", "standing", "taints",
    )  # fmt: skip

    def __init__(
        self, node: StateNode, remaining: Mapping[str, int], requirements: Requirements, settled_at: int | None,
        storage: Storage | None = None,
    ) -> None:  # fmt: skip
        self.node = node
        self.name = node.name
        self.host = node.host
        self.taints = node.taints
        self.is_deleting = node.is_deleting
        self.is_initialized = node.is_initialized
        self.remaining = remaining
        self.is_sound = all(nanos >= 0 for nanos in remaining.values())
        self.attached = NOTHING if storage is None else storage.attached_to(node)
        if storage is not None and self.attached and exceeds(self.attached, storage.limits(node)):
            # Upstream then refuses every pod, those without volumes too.
            self.is_sound = False
        self.requirements = requirements
        self.settled_at = settled_at
        self.standing = standing(node)

    def stands_where(self, before: NodeRow) -> bool:
        """Whether the node has its place among the others from the row before."""
        return (
            self.is_deleting == before.is_deleting
            and self.is_initialized == before.is_initialized
            and self.name == before.name
            and self.host == before.host
        )


RowPair = tuple[NodeRow, NodeRow]
"""The row of a node before it changed, and the one that it has now."""


class AllRows(NamedTuple):
    """The rows of all nodes, by name: a list that is changed when the next one is asked for, so good until then.

    `pairs`: those that have changed since `since`, when they were last asked for; None: the nodes are others, too.
    """

    rows: Sequence[NodeRow]
    since: int
    pairs: Sequence[RowPair] | None


class NodeRows:
    """The rows of nodes, for the daemon sets and pools of one catalogue."""

    def __init__(self, daemons: Sequence[Daemon], pools: Mapping[str, NodePool]) -> None:
        self._daemons = daemons
        self._pools = pools
        self._known: dict[StateNode, NodeRow] = {}
        self._nodes: list[StateNode] = []
        self._rows: list[NodeRow] = []
        self._places: dict[StateNode, int] = {}
        self._changes: ChangeLog | None = None
        self._seen = 0
        """The moment up to which changes have been taken in."""
        self._expected: dict[tuple[Requirements, tuple[Taint, ...]], dict[str, int]] = {}

    def of(self, state: ClusterState, algebra: Algebra) -> AllRows:
        """The rows as they are now; the same object for a node that has not changed."""
        changes, nodes, known = state.changes, state.in_order(), self._known
        if self._changes is not changes:
            self._changes, self._seen, self._nodes = changes, 0, []
            known.clear()
        since = self._seen
        are_the_same = nodes is self._nodes
        pairs: list[RowPair] = []
        storage = state.storage if state.shapes.any_has_volumes else None
        for node in changes.since(since):
            settled = settled_at(self._pools.get(node.pool or ""), node.claim)
            row = NodeRow(node, self._remaining(node), node.label_requirements(algebra), settled, storage)
            if are_the_same:
                place = self._places[node]
                pairs.append((self._rows[place], row))
                self._rows[place] = row
            known[node] = row
        self._seen = changes.moment
        if not are_the_same:
            self._set_nodes(nodes)
        return AllRows(self._rows, since, pairs if are_the_same else None)

    def _set_nodes(self, nodes: list[StateNode]) -> None:
        self._nodes = nodes
        self._rows = list(map(self._known.__getitem__, nodes))
        self._places = {node: place for place, node in enumerate(nodes)}
        if len(self._known) > 2 * len(nodes):
            self._known = dict(zip(nodes, self._rows, strict=True))

    def _remaining(self, node: StateNode) -> Mapping[str, int]:
        if not self._daemons:
            return node.available()
        missing = subtracted(self._expected_on(node), node.daemon_requests())
        return subtracted(node.available(), {name: max(nanos, 0) for name, nanos in missing.items()})

    def _expected_on(self, node: StateNode) -> dict[str, int]:
        taints = node.taints
        labels = Requirements.of_labels(node.labels)
        key = (labels, taints)
        known = self._expected.get(key)
        if known is None:
            known = self._expected[key] = {}
            for daemon in self._daemons:
                if daemon.runs_on(taints, labels):
                    add(known, daemon.requests)
        return known
