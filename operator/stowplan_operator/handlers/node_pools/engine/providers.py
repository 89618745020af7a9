"""Where a pool's nodes come from: the interface of the three modes, and the one that only counts."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Protocol

from stowplan_autoscaling.supply.pools import Offer
from stowplan_scheduler.objects import Node

from .definition import Definition
from .report import PoolError
from .view import ClusterView


@dataclass(frozen=True, slots=True)
class Member:
    """An instance of a pool. `id` is its node's `instance_id`; `node` is None until one has registered.

    `leaving`: it no longer counts in the pool's size, and will disappear without further action.
    """

    id: str
    node: Node | None = None
    leaving: bool = False
    zone: str = ""
    """The zone of an instance without a node, if the pool has chosen one."""
    is_lost: bool = False
    """Its node is gone. It holds a replica, but no node is coming."""
    is_terminated: bool = False
    """Its provider reports that the instance has ended."""
    deadline: int | None = None
    """When a replica without a node is overdue. If the provider does not say, the engine times it by its id."""

    def is_overdue(self, now: int) -> bool:
        """Return whether its deadline has passed."""
        return self.deadline is not None and self.deadline < now


@dataclass(frozen=True, slots=True, kw_only=True)
class Inventory:
    """What a pool has. `size`: the number of instances that it has requested.

    `owns`: the members are provably the pool's, so they may be drained. `keeps`: why none may be removed now.
    `problem` and `paused`: why the pool must not act at all. `note`: a limitation that status should name.
    """

    size: int
    members: tuple[Member, ...]
    owns: bool = False
    keeps: str = ""
    problem: str = ""
    paused: str = ""
    note: str = ""
    trouble: PoolError | None = None
    """Why the pool is Degraded, although it runs."""
    is_stale: bool = False
    """It is from an earlier scan, because the target cannot be read now."""
    is_duplicate: bool = False
    """Older pools count all nodes that it selects, so the advice is theirs too."""


class NotNowError(Exception):
    """The provider is in a state in which the change would be unsafe; the text says which."""


class Provider(Protocol):
    """Every method may raise ApiError, PoolError or NotNowError, and is safe to repeat after a lost answer."""

    async def read(self, now: int) -> Inventory:
        """The current state."""

    async def grow(self, size: int, offers: Sequence[Offer]) -> None:
        """Add a node for each offer to the `size` that was last read."""

    async def release(self, ids: Collection[str]) -> None:
        """Remove exactly these instances, and shrink by as many."""

    async def undo(self, releasing: Collection[str]) -> None:
        """Take back half-done releases that the last `read` showed, other than these."""


def instance_id(node: Node) -> str:
    """What the engine matches instances and nodes by."""
    return node.spec.provider_id or node.metadata.name


def selected(definition: Definition, view: ClusterView) -> list[Member]:
    """The nodes that the pool's selector matches."""
    nodes: Iterable[Node] = filter(definition.selects, view.nodes.values())
    return [Member(instance_id(node), node, node.metadata.deletion_timestamp is not None) for node in nodes]


def counted(definition: Definition, view: ClusterView) -> Inventory:
    """The inventory of a pool in mode Recommend."""
    members = selected(definition, view)
    return Inventory(size=sum(not each.leaving for each in members), members=tuple(members))
