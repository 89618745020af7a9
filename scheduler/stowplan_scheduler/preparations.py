"""Pods whose PreBind takes time: their writes are under way, or they are checked regularly until those take effect.

Follows BindPodVolumes of pkg/scheduler/framework/plugins/volumebinding/binder.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

import heapq
from dataclasses import dataclass
from typing import TYPE_CHECKING, Generic, TypeVar

from stowplan_scheduler.framework.status import Code, Status, error
from stowplan_scheduler.queue import SECOND

if TYPE_CHECKING:
    from stowplan_scheduler.cache.cache import Cache
    from stowplan_scheduler.framework.interface import Preparation
    from stowplan_scheduler.objects import Pod

    from .known_pods import KnownPods

B = TypeVar("B")


@dataclass(slots=True)
class Preparing(Generic[B]):
    """One pod, as it was assumed on its node. `deadline`: None until its writes are done."""

    binding: B
    pod: Pod
    uid: str
    plugin: str
    preparation: Preparation
    effect_id: int
    deadline: int | None = None


class Preparations(Generic[B]):
    """Those of one scheduler."""

    def __init__(self, cache: Cache, pods: KnownPods) -> None:
        """None so far."""
        self._cache = cache
        self._pods = pods
        self.by_uid: dict[str, Preparing[B]] = {}
        self._checks: list[tuple[int, int, str]] = []
        """A heap of (time, effect, UID). Entries of pods that were given up stay until their time."""

    def written(self, one: Preparing[B], now: int) -> Status | None:
        """The effect is done: the wait begins. Returns how it ended, if it has already."""
        one.deadline = now + one.preparation.timeout_seconds * SECOND
        if one.preparation.checks_at_once:
            return self._look(one, one.deadline, now)
        self._check_later(one, one.deadline, now)
        return None

    def _check_later(self, one: Preparing[B], deadline: int, now: int) -> None:
        at = min(now + one.preparation.check_seconds * SECOND, deadline)
        heapq.heappush(self._checks, (at, one.effect_id, one.uid))

    def next_check(self) -> int | None:
        """When a pod is due to be checked."""
        return self._checks[0][0] if self._checks else None

    def ended(self, now: int) -> list[tuple[Preparing[B], Status]]:
        """Check the pods that are due; returns those that wait no longer, with success or an error."""
        found = []
        while self._checks and self._checks[0][0] <= now:
            _, effect_id, uid = heapq.heappop(self._checks)
            one = self.by_uid.get(uid)
            if one is None or one.effect_id != effect_id or one.deadline is None:
                continue
            if (status := self._look(one, one.deadline, now)) is not None:
                found.append((one, status))
        return found

    def _look(self, one: Preparing[B], deadline: int, now: int) -> Status | None:
        status = self._check(one)
        if status.code is Code.WAIT:
            if now < deadline:
                self._check_later(one, deadline, now)
                return None
            one.preparation.timed_out()
        del self.by_uid[one.uid]
        if status.is_success:
            return status
        text, activity = status.message or "context deadline exceeded", one.preparation.activity
        return error(f"{activity}: {text}" if activity else text)

    def _check(self, one: Preparing[B]) -> Status:
        name = one.pod.spec.node_name
        info = self._cache.get_node(name)
        if info is None or info.node is None:
            return error(f'failed to get node "{name}": node "{name}" not found')
        if one.uid not in self._pods.by_uid:
            return error(f'pod does not exist any more: pod "{one.pod.metadata.name}" not found')
        return one.preparation.check(info.node)
