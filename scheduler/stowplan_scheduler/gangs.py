"""The gangs of one scheduler: their members, and what is done to a gang as a whole.

The Coscheduling plugin decides; this table carries its decisions out, after the plugin's call has returned. All
profiles share it, and it outlives a change of configuration.

A gang that fails gives its nodes back and backs off. It is tried again when something changes that could help the
member that did not fit. The nodes that a gang gives back wake only pods that failed while it held them, so gangs that
cannot fit do not wake each other for ever.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Final

from stowplan_scheduler.queue import SECOND, QueuedPodInfo
from stowplan_scheduler.queue.backoff_queue import backoff_duration
from stowplan_scheduler.resources import CPU, EPHEMERAL_STORAGE, MEMORY, node_requested

if TYPE_CHECKING:
    from stowplan_scheduler.framework.pod_info import PodInfo
    from stowplan_scheduler.objects import Pod

    from .scheduler import Scheduler

LABEL: Final = "scheduling.x-k8s.io/pod-group"
PLUGIN: Final = "Coscheduling"

_LONGEST_BACKOFF: Final = 10 * SECOND
"""Without podGroupBackoffSeconds a gang backs off as a pod does by default: 1 s, doubling up to this."""


def group_key(pod: Pod) -> str:
    """The "namespace/name" of the PodGroup that a pod names; "" if it names none."""
    name = pod.metadata.labels.get(LABEL)
    return f"{pod.metadata.namespace}/{name}" if name else ""


@dataclass(slots=True, eq=False)
class Gang:
    """The pods that name one PodGroup and are not terminating."""

    key: str
    since: int
    """When the first member was seen."""
    number: int
    """Orders gangs that were first seen at the same instant."""
    members: dict[str, PodInfo] = field(default_factory=dict)
    bound: int = 0
    misfits: set[str] = field(default_factory=set)
    """UIDs of the members that fit no node in the latest round."""
    failures: int = 0
    backing_off: bool = False
    retry: bool = False
    """Whether the members are tried again when the back-off ends."""


class Gangs:
    """By "namespace/name"."""

    def __init__(self, scheduler: Scheduler) -> None:
        """No gang yet."""
        self._s = scheduler
        self._by_key: dict[str, Gang] = {}
        self._count = 0
        self.backoffs: dict[Gang, int] = {}
        """When the back-off of each gang ends."""
        self.due: deque[Callable[[int], None]] = deque()
        """What `settle` has to do."""

    def of(self, pod: Pod) -> Gang | None:
        """The gang that a pod names."""
        return self._by_key.get(group_key(pod))

    def pod_changed(self, old: PodInfo | None, new: PodInfo | None, now: int) -> None:
        """A pod came, changed or went. Call it before the queue hears of the pod."""
        left = None if old is None else self.of(old.pod)
        key = "" if new is None or new.terminating else group_key(new.pod)
        joined = self._by_key.get(key)
        if key and joined is None:
            self._count += 1
            joined = self._by_key[key] = Gang(key, now, self._count)
        started = {gang: gang.bound > 0 for gang in (left, joined) if gang is not None}
        if left is not None and old is not None and old.uid in left.members:
            left.bound -= bool(left.members[old.uid].pod.spec.node_name)
            if left is not joined:
                del left.members[old.uid]
        if joined is not None and new is not None:
            before = joined.members.get(new.uid)
            if joined.backing_off and (before is None or before.pod.spec.scheduling_gates):
                joined.retry = True
            joined.members[new.uid] = new
            joined.bound += bool(new.pod.spec.node_name)
        for gang, was_started in started.items():
            if not gang.members:
                del self._by_key[gang.key]
                self.backoffs.pop(gang, None)
            elif was_started != (gang.bound > 0):
                self._s.queue.reorder(gang.members.values())

    def room_taken(self, pod: PodInfo, now: int) -> None:
        """Another scheduler bound a pod. A waiting member that the kubelet would now refuse gives its node up."""
        attempts, name = self._s.attempts, pod.pod.spec.node_name
        node = self._s.cache.get_node(name)
        there = [each.assumed for each in attempts.waiting.values() if each.node_name == name and PLUGIN in each.waits]
        if node is None or not there:
            return
        taken = node_requested(pod.pod)
        short = [
            resource
            for resource in (CPU, MEMORY, EPHEMERAL_STORAGE, *taken.scalar)
            if taken.get(resource) and node.requested.get(resource) > node.allocatable.get(resource)
        ]
        is_full = len(node.pods) > node.allocatable.allowed_pod_number
        for member in there:
            if is_full or any(map(node_requested(member.pod).get, short)):
                attempts.reject_waiting(member.uid, PLUGIN, f"another scheduler's pod took its room on {name}", now)

    # ---- what the plugin asks ------------------------------------------------------------------

    def placed(self, gang: Gang) -> list[PodInfo]:
        """The members that are bound or hold a node."""
        assumed = self._s.cache.is_assumed_pod
        return [member for member in gang.members.values() if member.pod.spec.node_name or assumed(member)]

    def is_waiting(self, pod: PodInfo) -> bool:
        """Whether a pod holds a node and waits for the rest of its gang."""
        binding = self._s.attempts.waiting.get(pod.uid)
        return binding is not None and PLUGIN in binding.waits

    def waiting(self, gang: Gang) -> list[PodInfo]:
        """The members that wait for the rest."""
        return [member for member in gang.members.values() if self.is_waiting(member)]

    def lost_node(self, gang: Gang) -> str:
        """A node that was deleted while a member waited on it; "" if there is none."""
        for member in self.waiting(gang):
            name = self._s.attempts.waiting[member.uid].node_name
            held = self._s.cache.get_node(name)
            if held is None or held.node is None:
                return name
        return ""

    # ---- what the plugin decides ---------------------------------------------------------------

    def begin_round(self, gang: Gang) -> None:
        """Try all members that have no node, whatever they wait for."""
        gang.misfits.clear()
        self.due.append(partial(self._activate, gang))

    def allow(self, gang: Gang, minimum: int) -> None:
        """Bind the waiting members, unless another Permit plugin has meanwhile refused the one that completed them."""
        self.due.append(partial(self._allow, gang, minimum))

    def reject(self, gang: Gang, reason: str, backoff: int, *, retry: bool) -> None:
        """Give back the nodes of the waiting members, and back off for at least `backoff` nanoseconds."""
        if not gang.backing_off:
            gang.backing_off, gang.retry = True, retry
            gang.failures += 1
            duration = max(backoff, backoff_duration(gang.failures, SECOND, _LONGEST_BACKOFF))
            self.due.append(partial(self._reject, gang, reason, duration))

    def settle(self, now: int) -> None:
        """Carry out what was decided."""
        while self.due:
            self.due.popleft()(now)

    def _activate(self, gang: Gang, now: int) -> None:
        assumed = self._s.cache.is_assumed_pod
        self._s.queue.activate([member for member in gang.members.values() if not assumed(member)], now)

    def _allow(self, gang: Gang, minimum: int, now: int) -> None:
        if len(self.placed(gang)) >= minimum:
            gang.failures = 0
            for member in self.waiting(gang):
                self._s.attempts.permit_decided(member.uid, PLUGIN, None, now)

    def _reject(self, gang: Gang, reason: str, duration: int, now: int) -> None:
        attempts = self._s.attempts
        if gang.members:
            self.backoffs[gang] = now + duration
            self._s.queue.has_new_deadline = True
        for member in self.waiting(gang):
            wakes = partial(_failed_since, attempts.waiting[member.uid].permitted_at, gang)
            attempts.reject_waiting(member.uid, PLUGIN, reason, now, wakes)

    # ---- back-off --------------------------------------------------------------------------------

    def next_timer(self) -> int | None:
        """When the next back-off ends."""
        return min(self.backoffs.values()) if self.backoffs else None

    def run_timers(self, now: int) -> None:
        """End the back-offs that are over."""
        for gang in [gang for gang, end in self.backoffs.items() if end <= now]:
            del self.backoffs[gang]
            gang.backing_off = False
            if gang.retry:
                self.begin_round(gang)


def _failed_since(instant: int, gang: Gang, pod: QueuedPodInfo) -> bool:
    return pod.timestamp >= instant and pod.uid not in gang.members
