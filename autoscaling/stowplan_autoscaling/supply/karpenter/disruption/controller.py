"""The disruption loop as a state machine: at most one command at a time is decided, and looked at again 15 s later.

Follows pkg/controllers/disruption/controller.go of Karpenter core v1.15.0. Upstream waits inside the loop; here the
caller comes back when `Wait` says so.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from stowplan_autoscaling.base.kernel import FOREVER, SECOND

from .budgets import remaining
from .candidates import Candidate, CandidateFinder
from .commands import Command
from .methods import Consolidation, Drift, Emptiness, Method, MultiNode, SingleNode
from .queue import DisruptionQueue
from .simulation import Scene
from .validation import VALIDATION_DELAY

POLLING_PERIOD: Final = 10 * SECOND


@dataclass(frozen=True, slots=True)
class Start:
    """Carry it out: taint the candidates, launch the replacements, then `DisruptionQueue.start`; come back at once."""

    command: Command
    kind: str


@dataclass(frozen=True, slots=True)
class Wait:
    """A command was found; come back then to have it looked at again."""

    until: int


@dataclass(frozen=True, slots=True)
class Idle:
    """There is nothing to do; come back then."""

    until: int


class DisruptionController:
    """Tries the methods in order. A command that does not hold any more leaves the turn to the next method."""

    def __init__(self, queue: DisruptionQueue) -> None:
        self._finder = CandidateFinder()
        self._taken = queue.held
        self.methods: tuple[Method, ...] = tuple(
            method(self._finder, self._taken) for method in (Emptiness, Drift, MultiNode, SingleNode)
        )
        self._at = 0
        self._proposal: Command | None = None
        self._searches_again = False
        """Whether a method of the last round may come to another result in the next one, with nothing changed."""
        self._was_held_back = False
        """Whether a budget cut a search short. It is repeated when another node has settled (`VainLook`)."""

    @property
    def is_at_rest(self) -> bool:
        """Whether the next step begins a round: no command waits to be looked at again."""
        return self._proposal is None

    def idle_until(self, scene: Scene, now: int) -> int:
        """After a whole round that was Idle: until when further rounds are so, too, if the cluster stays as it is."""
        budgets = (budget for pool in scene.catalogue.pools for budget in pool.disruption.budgets)
        if self._searches_again or self._finder.holds_only_for(now):
            return now
        if any(budget.schedule is not None or budget.duration is not None for budget in budgets):
            return now
        renewal = scene.state.revalidates_at
        # If it is overdue, no method asks for it.
        until = renewal if renewal > now else FOREVER
        return min(until, scene.snapshot.table.next_settling(now)) if self._was_held_back else until

    def drifted(self, scene: Scene, now: int) -> list[Candidate]:
        """The drifted nodes that pods and budgets of pods would let go now."""
        method = next(method for method in self.methods if isinstance(method, Drift))
        return method.candidates(scene, now)[0]

    def look(self, scene: Scene, now: int) -> None:
        """Find the nodes that may be consolidated now, also where the methods rest as nothing has changed."""
        for method in self._consolidations():
            method.candidates(scene, now)

    def kept_by_pods(self, scene: Scene, now: int) -> dict[str, Candidate] | None:
        """Of each pool the first node that could be consolidated if its pods, or budgets of these, let it go.

        None: nobody has looked at the cluster as it is, see `look`.
        """
        wanted = [method.wants for method in self._consolidations()]
        return self._finder.kept_by_pods(scene.snapshot, scene.catalogue, wanted, now, self._taken)

    def kept_by_budgets(self, scene: Scene, now: int) -> dict[str, Candidate]:
        """Of each pool the first node that could be consolidated if the budgets of the pool left anything."""
        found: dict[str, Candidate] = {}
        for method in self._consolidations():
            left = remaining(scene.catalogue.pools, scene.snapshot.pool_counts(), method.reason, now)
            used_up = {pool for pool, nodes in left.items() if not nodes} - found.keys()
            for candidate in method.candidates(scene, now)[0] if used_up else ():
                if candidate.pool.name in used_up:
                    found[candidate.pool.name] = candidate
                    used_up.discard(candidate.pool.name)
                    if not used_up:
                        break
        return found

    def _consolidations(self) -> Iterator[Consolidation]:
        return (method for method in self.methods if isinstance(method, Consolidation))

    def advance(self, scene: Scene, now: int) -> Start | Wait | Idle:
        """Go on from where the loop stands."""
        self._searches_again, self._was_held_back = self._proposal is not None, False
        if self._proposal is not None:
            method, proposal = self.methods[self._at], self._proposal
            self._proposal = None
            command = method.confirm(scene, proposal, now)
            if command is not None:
                self._at = 0
                return Start(command, method.kind)
            self._at += 1
        while self._at < len(self.methods):
            method = self.methods[self._at]
            command = self._propose(method, scene, now)
            if command is not None and method.needs_confirmation:
                self._proposal = command
                return Wait(now + VALIDATION_DELAY)
            if command is not None:
                self._at = 0
                return Start(command, method.kind)
            self._at += 1
        self._at = 0
        return Idle(now + POLLING_PERIOD)

    def _propose(self, method: Method, scene: Scene, now: int) -> Command | None:
        if method.is_idle(scene, now):
            return None
        candidates, totals = method.candidates(scene, now)
        if not candidates:
            return None
        budgets = remaining(scene.catalogue.pools, scene.snapshot.pool_counts(), method.reason, now)
        command = method.propose(scene, candidates, totals, budgets, now)
        if command is not None or not isinstance(method, Consolidation):
            self._searches_again = True
        elif not method.is_idle(scene, now):
            self._was_held_back = True
        return command
