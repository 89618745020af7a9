"""The gangs that get no node from a pool, because they would not start on it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

from stowplan_autoscaling.supply.cluster_autoscaler.observation import Observation, ObservedPod
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.gang_size import members_needed, settles_at
from stowplan_scheduler.gangs import group_key
from stowplan_scheduler.objects import PodGroup

from .gang_room import GangRoom
from .pool import PoolState
from .profiles import PodProfiles


@dataclass(frozen=True, slots=True)
class WaitingGang:
    """A gang with Pending members."""

    pending: list[PodInfo]
    """The members that have no node, no nomination and no scheduling gate."""
    missing: int
    """How many more members need a node."""
    settles_at: int


def waiting_gangs(observation: Observation, keys: Collection[str], now: int) -> dict[str, WaitingGang]:
    """Return the gangs of these keys that have a PodGroup."""
    pods: dict[str, list[ObservedPod]] = defaultdict(list)
    for pod in observation.pods.values():
        if (key := group_key(pod.info.pod)) in keys:
            pods[key].append(pod)
    gangs = {}
    for key, own in pods.items():
        group = observation.stores.of(PodGroup).get(key)
        members = [pod for pod in own if pod.deleted is None]
        if group is None or not members:
            continue
        grace_ends = [pod.deleted for pod in own if pod.deleted is not None]
        end = settles_at(max(pod.created for pod in members), grace_ends)
        is_running = any(pod.info.pod.spec.node_name for pod in members)
        needed = members_needed(group.spec.min_member, len(members), is_running=is_running, has_settled=end <= now)
        pending = [pod.info for pod in members if not pod.place and not pod.info.pod.spec.scheduling_gates]
        gangs[key] = WaitingGang(pending, needed - sum(bool(pod.place) for pod in members), end)
    return gangs


class HeldGangs:
    """Keeps `PodProfiles.held_gangs` up to date with the gangs that lack their PodGroup, pods or room."""

    def __init__(self, observation: Observation, profiles: PodProfiles) -> None:
        self._observation = observation
        self._profiles = profiles
        self._version = -1
        self.next_settling: int | None = None
        """When the next gang settles, and so may need fewer members."""

    def update(self, pools: Sequence[PoolState], find_room: Callable[[], GangRoom], now: int) -> None:
        """Judge the gangs again if anything has changed, and tell each pool of those that are too large for it."""
        observation, profiles = self._observation, self._profiles
        has_settled = self.next_settling is not None and self.next_settling <= now
        if self._version == observation.version and not has_settled:
            return
        keys = {profiles.gang_of(pod.info) for pod in observation.waiting.values() if pod.unschedulable} - {""}
        gangs = waiting_gangs(observation, keys, now) if keys else {}
        held = {key for key, gang in gangs.items() if len(gang.pending) < gang.missing}
        too_small: dict[str, set[str]] = {}
        if whole := sorted(gangs.keys() - held):
            room = find_room()
            too_small = {key: room.too_small_pools(gangs[key].pending, gangs[key].missing) for key in whole}
        for pool in pools:
            pool.too_large_gangs = [key for key, names in too_small.items() if pool.name in names]
        held.update(key for key, names in too_small.items() if names)
        if profiles.profiles.reads_pod_groups:
            held.update(key for key in keys if key not in observation.stores.of(PodGroup))
        if held != profiles.held_gangs:
            profiles.held_gangs = held
            observation.version += 1
        self._version = observation.version
        self.next_settling = min((gang.settles_at for gang in gangs.values() if gang.settles_at > now), default=None)
