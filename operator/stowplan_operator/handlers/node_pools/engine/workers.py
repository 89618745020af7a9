"""What pools know about the scheduler workers: their profiles, and the pods that they have not tried yet."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cluster.admission.routing import PROFILE_LABEL
from stowplan_autoscaling.supply.cluster_autoscaler.observation import Observation
from stowplan_autoscaling.supply.own_pools.profiles import NOT_BINDING, ProfileRules, Profiles

from .view import ClusterView

LONGEST_WAIT: Final = 5 * MINUTE


@dataclass(frozen=True, slots=True)
class LiveProfiles:
    """The operator's SchedulerProfiles."""

    rules: Mapping[str, ProfileRules] = field(default_factory=dict)
    """The keys are scheduler names."""
    active: Mapping[str, str] = field(default_factory=dict)
    """The scheduler name of each Active profile, by the name with which a namespace's label asks for it."""

    def in_cluster(self, view: ClusterView) -> Profiles:
        """Return the profiles with the namespaces that they get pods from."""
        labels = {name: found.metadata.labels.get(PROFILE_LABEL, "") for name, found in view.namespaces.items()}
        return Profiles(
            self.rules,
            {name: self.active[label] for name, label in labels.items() if label in self.active},
            reads_pod_groups="PodGroup" in view.listed,
        )


NO_PROFILES: Final = LiveProfiles()


class Backlog:
    """The workers' untried pods, which may need the room that a drain counts on. Workers only report their number."""

    def __init__(self) -> None:
        self._since: list[int] = []

    def update(self, queued: int, observation: Observation, profiles: LiveProfiles, now: int) -> None:
        """Take in the length of the workers' queues. The pods that have waited longest are taken to be stuck."""
        untried = queued
        for pod in observation.waiting.values():
            spec = pod.info.pod.spec
            is_queued = profiles.rules.get(spec.scheduler_name, NOT_BINDING).binds
            if is_queued and (pod.unschedulable or spec.scheduling_gates):
                untried -= 1
        del self._since[max(0, untried) :]
        self._since += [now] * (untried - len(self._since))

    def delays(self, now: int) -> bool:
        """Return whether drains have to wait."""
        return bool(self._since) and now < self._since[-1] + LONGEST_WAIT
