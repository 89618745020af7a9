"""What a pool in mode Scale remembers about its target between scans. A restart forgets all of it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from stowplan_autoscaling.base.kernel import MINUTE, SECOND

MOST_UNDONE: Final = 3
MOST_ATTEMPTS: Final = 3
_ORDER_STANDS_AFTER: Final = 15 * MINUTE
_UNDONE_FORGOTTEN_AFTER: Final = 60 * MINUTE
"""This is longer than the longest back-off."""
_RETRY_REMOVAL_AFTER: Final = 60 * MINUTE
_REACTION_TIME: Final = 20 * SECOND


class Orders:
    """The pool's scale-ups, and how many in a row something else has `undone`."""

    def __init__(self) -> None:
        self.undone = 0
        self._replicas = 0
        self._placed_at = 0
        self._reset_to = 0

    def placed(self, replicas: int, now: int) -> None:
        """Note that the pool has raised the replicas to this number."""
        self._replicas, self._placed_at = replicas, now

    def forget(self) -> None:
        """Start counting again."""
        self.undone = self._replicas = 0

    def observe(self, replicas: int, now: int) -> None:
        """Compare the target's replicas with the last order."""
        if replicas < self._replicas:
            # A higher number than last time means that an order in between has stood.
            self.undone = 1 if replicas > self._reset_to else self.undone + 1
            self._replicas, self._reset_to = 0, replicas
        elif now > self._placed_at + (_ORDER_STANDS_AFTER if self._replicas else _UNDONE_FORGOTTEN_AFTER):
            self.forget()


class Removals:
    """The pool's scale-downs, and how many in a row something else has undone."""

    def __init__(self) -> None:
        self._undone = 0
        self._replicas: int | None = None
        self._placed_at = 0

    def placed(self, replicas: int, now: int) -> None:
        """Note that the pool has lowered the replicas to this number."""
        self._replicas, self._placed_at = replicas, now

    def forget(self) -> None:
        """Start counting again."""
        self._undone, self._replicas = 0, None

    def observe(self, replicas: int, now: int) -> None:
        """Compare the target's replicas with the last scale-down."""
        if self._replicas is None:
            return
        if now > self._placed_at + _ORDER_STANDS_AFTER:
            self.forget()
        elif replicas > self._replicas:
            self._undone += 1
            self._replicas = None

    def must_wait(self, now: int) -> bool:
        """Return whether so many were undone that the next one would only replace another machine."""
        is_last_undone = self._replicas is None
        return is_last_undone and self._undone >= MOST_UNDONE and now < self._placed_at + _RETRY_REMOVAL_AFTER


class Waits:
    """Since when each replica has been without a node. A new Machine takes over the time of the one it replaces."""

    def __init__(self) -> None:
        self.by_machine: dict[str, int | None] = {}
        self.without_machine: list[int] = []

    def update(self, has_node: Mapping[str, bool], missing: int, now: int) -> None:
        """Take in the Machines that hold a replica, by name, and the number of replicas without a Machine."""
        new = [name for name in has_node if name not in self.by_machine]
        # A replica that got its node at once was most likely the first to be ordered.
        new.sort(key=lambda name: not has_node[name])
        vacated = [since for name, since in self.by_machine.items() if name not in has_node and since is not None]
        times = sorted(vacated + self.without_machine)
        needed = len(new) + missing
        # If replicas were given up, they were those that had waited longest.
        times = times[max(0, len(times) - needed) :]
        times += [now] * (needed - len(times))
        known = self.by_machine | dict(zip(new, times, strict=False))
        self.by_machine = {name: None if has_node[name] else known[name] or now for name in has_node}
        self.without_machine = times[len(new) :]

    def hold(self, spared: Iterable[str], now: int) -> None:
        """Start the time of these Machines again, and that of the replicas without a Machine.

        Such a replica cannot be given up beside them. If its Machine came just then, Cluster API would delete any
        Machine without a healthy node, and that could be a spared one.
        """
        self.by_machine |= dict.fromkeys(spared, now)
        self.without_machine = [now] * len(self.without_machine)

    def postpone(self, duration: int) -> None:
        """Take this time out of every wait."""
        self.by_machine = {name: None if since is None else since + duration for name, since in self.by_machine.items()}
        self.without_machine = [since + duration for since in self.without_machine]


class Deletions:
    """The Machines that are being deleted. A MachineSet counts them as replicas, and replaces them only afterwards."""

    def __init__(self) -> None:
        self.holding: set[str] = set()
        self._holds_from: dict[str, int] = {}

    def update(self, had_node: Mapping[str, bool], unfilled: int, now: int) -> None:
        """Take in their names, and find those that hold one of the `unfilled` replicas, which have no other Machine.

        Cluster API gets a moment to replace a Machine that never had a node, or that was surplus before a scale-up.
        Such a Machine may be about to go, or a rollout's surge may allow another one beside it.
        """
        soon = now + _REACTION_TIME
        holds_from = {name: self._holds_from.get(name, now if had_node[name] else soon) for name in had_node}
        for surplus in sorted(holds_from, key=lambda name: holds_from[name])[unfilled:]:
            holds_from[surplus] = soon
        self._holds_from = holds_from
        self.holding = {name for name, start in holds_from.items() if start <= now}


class Replacements:
    """The chains of new Machines in which each one came because the one before it had failed.

    A Machine has failed if it holds a replica that brings no usable node. Its pods then get another Machine, so a
    fault that hits every new Machine would grow the target to its maximum.
    """

    def __init__(self) -> None:
        self.exhausted: list[str] = []
        """The failed Machines that were the last attempt of their chain."""
        self._attempts: dict[str, int] = {}
        self._first_seen: dict[str, int] = {}

    def update(self, has_node: Mapping[str, bool], failed: set[str], probation: int, now: int) -> None:
        """Take in all Machines by name. One that works `probation` after it appeared ends its chain."""
        next_attempt = 1 + max((self._attempts.get(name, 0) for name in failed), default=0)
        self._attempts = {name: self._attempts.get(name, next_attempt) for name in has_node}
        self._first_seen = {name: self._first_seen.get(name, now) for name in has_node}
        for name, first_seen in self._first_seen.items():
            if has_node[name] and name not in failed and first_seen + probation <= now:
                self._attempts[name] = 0
        self.exhausted = sorted(name for name in failed if self._attempts[name] >= MOST_ATTEMPTS)


@dataclass(slots=True)
class TargetHistory:
    """The history of the target with one UID. It outlasts edits of the pool."""

    uid: str = ""
    is_ours: bool = False
    lost: set[str] = field(default_factory=set)
    """The names of the Machines whose nodes are gone. If one is the target's, it has those of its whole Cluster."""
    unread_since: int | None = None
    """When the scans began to fail to read the target."""
    orders: Orders = field(default_factory=Orders)
    removals: Removals = field(default_factory=Removals)
    waits: Waits = field(default_factory=Waits)
    deletions: Deletions = field(default_factory=Deletions)
    replacements: Replacements = field(default_factory=Replacements)

    def note_unread(self, now: int) -> None:
        """Stop the time of the waits."""
        self.unread_since = self.unread_since or now

    def note_read(self, now: int) -> None:
        """Let the time of the waits run on from where it stopped."""
        if self.unread_since is not None:
            self.waits.postpone(now - self.unread_since)
            self.unread_since = None
