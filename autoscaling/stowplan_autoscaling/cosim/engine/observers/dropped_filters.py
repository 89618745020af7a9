"""Note the pods of a run that are bound to a node which a dropped filter refuses."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.engine.diagnosis.obstacles import owner_name
from stowplan_autoscaling.cosim.results.report import Misplacement
from stowplan_scheduler.config.filters import lost_filters
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.framework.diagnosis import SchedulingError
from stowplan_scheduler.framework.handle import PluginHandle
from stowplan_scheduler.framework.refusal import why_refused
from stowplan_scheduler.framework.runtime import Profile
from stowplan_scheduler.profiles import build_profiles

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.cosim.loading.schedulers.dropped import DroppedFilters
    from stowplan_scheduler.framework.pod_info import PodInfo
    from stowplan_scheduler.scheduler import Scheduler

    from .pods import PodBook


class FilterWatch:
    """Asks the dropped filters about each node that the scheduler chooses, on the state that it chose by."""

    def __init__(self, world: World, book: PodBook, scheduler: Scheduler, dropped: DroppedFilters) -> None:
        self._book, self._cluster, self._old_names = book, scheduler.cluster, dropped.old_profiles
        handle = PluginHandle(scheduler.stores, scheduler.pods.of_key)
        self._old = build_profiles(dropped.scheduler, handle, third_party=world.simulation.third_party)
        self._filters = {
            (old, new): _of_lost_filters(old, new) for old in self._old.values() for new in scheduler.profiles.values()
        }
        self._unbound: dict[str, Misplacement] = {}
        self.misplacements: dict[str, Misplacement] = {}
        """The first misplacement of each workload."""
        scheduler.attempts.after_decision = self._decided
        world.server.observe(self._pod_written, "Pod")

    def _decided(self, pod: PodInfo, profile: Profile, node: str) -> None:
        self._unbound.pop(pod.uid, None)
        life = self._book.lives.get(pod.key)
        if life is None or (workload := owner_name(life)) in self.misplacements:
            return
        old_name = self._old_names.get(workload, profile.scheduler_name)
        old = self._old.get(old_name) or self._old.get(DEFAULT_SCHEDULER_NAME)
        if old is None:
            return
        # A filter that fails has said nothing about this node.
        with suppress(SchedulingError):
            if refusal := why_refused(self._filters[old, profile], pod, node, self._cluster):
                found = Misplacement(workload=workload, node=node, plugin=refusal.plugin, reason=refusal.reason)
                self._unbound[pod.uid] = found

    def _pod_written(self, kind: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        """Count a decision once its pod is bound, since Reserve, Permit and PreBind may still undo it."""
        if new is not None and new.spec.node_name and (found := self._unbound.pop(new.metadata.uid, None)):
            self.misplacements.setdefault(found.workload, found)


def _of_lost_filters(old: Profile, new: Profile) -> Profile:
    """Return a profile with only those filters of the old one that the new one lacks."""
    assert old.made_of is not None
    assert new.made_of is not None
    lost = lost_filters(old.made_of, new.made_of)
    points = {"queueSort": [old.queue_sort.name], "preFilter": lost, "filter": lost}
    return Profile(old.scheduler_name, points, old.plugins, weights={}, percentage=0)
