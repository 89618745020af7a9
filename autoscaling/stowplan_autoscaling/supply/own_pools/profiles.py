"""What a pool knows about SchedulerProfiles: their hard rules, and whether they would schedule a pod's replacement."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from stowplan_autoscaling.cluster.admission.routing import PROFILE_LABEL, is_exempt
from stowplan_autoscaling.supply.cluster_autoscaler.observation import Observation, OwnerKey
from stowplan_autoscaling.supply.cluster_autoscaler.pods import SAFE_TO_EVICT, is_recreatable
from stowplan_scheduler.config import EffectiveProfile, Extender
from stowplan_scheduler.config.plugin_args import NodeAffinityArgs, PodTopologySpreadArgs
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.extender.calls import interested_in
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.gangs import PLUGIN, group_key
from stowplan_scheduler.native_gangs import native_group_key
from stowplan_scheduler.objects import PodGroup, controller_of
from stowplan_scheduler.objects.pod_group import NativePodGroup
from stowplan_scheduler.plugins.registry import IN_TREE, LATER_IN_TREE

_KNOWN_PLUGINS: Final = frozenset({*IN_TREE, *LATER_IN_TREE, PLUGIN})

OWNERS: Final = frozenset({"ReplicaSet", "ReplicationController", "StatefulSet", "Job", "DaemonSet"})

FindOwner = Callable[[str, str], Any]
"""Return the workload of a kind and a namespace/name, or None."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProfileRules:
    """The parts of a profile that decide whether a pod can run."""

    binds: bool = True
    hard_args: Mapping[str, object] = field(default_factory=dict)
    """The args of the plugins that refuse more nodes than by default, by the plugin's name."""
    has_gangs: bool = False
    has_unknown_filter: bool = False
    filtering_extenders: tuple[Extender, ...] = ()

    @classmethod
    def of(cls, profile: EffectiveProfile) -> ProfileRules:
        """Return the rules of a profile that binds pods."""
        filters = profile.points["filter"]
        return cls(
            hard_args={name: args for name, args in profile.args.items() if name in filters and _is_hard(args)},
            has_gangs=PLUGIN in profile.points["permit"],
            has_unknown_filter=not _KNOWN_PLUGINS.issuperset((*profile.points["preFilter"], *filters)),
            filtering_extenders=tuple(extender for extender in profile.extenders if extender.filter_verb),
        )


NOT_BINDING: Final = ProfileRules(binds=False)


def _is_hard(args: object) -> bool:
    if isinstance(args, NodeAffinityArgs) and args.added_affinity is not None:
        return args.added_affinity.required_during_scheduling_ignored_during_execution is not None
    if isinstance(args, PodTopologySpreadArgs):
        return any(constraint.when_unsatisfiable == "DoNotSchedule" for constraint in args.default_constraints)
    return False


@dataclass(frozen=True, slots=True)
class Profiles:
    """The profiles of a cluster. Other schedulers have no entry."""

    rules: Mapping[str, ProfileRules] = field(default_factory=dict)
    """The keys are scheduler names."""
    routes: Mapping[str, str] = field(default_factory=dict)
    """The scheduler name that new pods get, by namespace."""
    frozen: Mapping[OwnerKey, str] = field(default_factory=dict)
    """The real scheduler name of each workload whose pods a simulation gives to the default scheduler."""
    reads_pod_groups: bool = True
    """Whether a PodGroup that the pools do not see is known to be missing."""


class PodProfiles:
    """The profile of each observed pod. For a running pod, it is the profile that would get its replacement."""

    def __init__(self, observation: Observation, find_owner: FindOwner) -> None:
        self.profiles = Profiles()
        self.held_gangs: set[str] = set()
        """The keys of the gangs that no new node would start."""
        self._observation = observation
        self._find_owner = find_owner
        self._gang_sizes: Counter[str] = Counter()
        self._gangs_counted_at = -1

    def scheduler_of(self, pod: PodInfo) -> str:
        """Return the name of the scheduler that has to place the pod, or its replacement."""
        name = pod.pod.spec.scheduler_name or DEFAULT_SCHEDULER_NAME
        reference, namespace = pod.shape.owner, pod.shape.namespace
        if reference is None:
            return name
        key = (reference.kind, f"{namespace}/{reference.name}")
        owner = self._find_owner(*key) if reference.kind in OWNERS else None
        parent = None if owner is None else controller_of(owner.metadata)
        if parent is not None and key not in self.profiles.frozen:
            # A run makes new ReplicaSets and Jobs, which follow their Deployment or CronJob.
            key = (parent.kind, f"{namespace}/{parent.name}")
        if key in self.profiles.frozen or pod.uid in self._observation.waiting:
            return self.profiles.frozen.get(key, name)
        written = name
        if owner is not None and owner.spec.template is not None:
            written = owner.spec.template.spec.scheduler_name or DEFAULT_SCHEDULER_NAME
        if written != DEFAULT_SCHEDULER_NAME:
            return written
        if PROFILE_LABEL in (self._observation.stores.namespace_labels(namespace) or {}) and not is_exempt(pod.pod):
            return self.profiles.routes.get(namespace, DEFAULT_SCHEDULER_NAME)
        # A webhook may have set the name, and would do so again.
        return name

    def needs_no_node(self, pod: PodInfo) -> bool:
        """Return whether no node would help a pod that a scheduler has found unschedulable."""
        name = self.scheduler_of(pod)
        is_frozen = name in self.profiles.rules and name in self.profiles.frozen.values()
        is_refused = name in self.profiles.rules and self._is_of_native_gang(pod)
        return is_frozen or is_refused or self.gang_of(pod) in self.held_gangs

    def _is_of_native_gang(self, pod: PodInfo) -> bool:
        group = self._observation.stores.of(NativePodGroup).get(native_group_key(pod.pod))
        return group is not None and group.is_gang

    def gang_of(self, pod: PodInfo) -> str:
        """Return the key of a pod's gang, or an empty string if it has none or its profile ignores gangs."""
        key = group_key(pod.pod)
        rules = self.profiles.rules.get(self.scheduler_of(pod)) if key else None
        return key if rules is not None and rules.has_gangs else ""

    def why_kept(self, pod: PodInfo) -> str:
        """Return why a running pod's replacement might stay Pending although it fits elsewhere, or an empty string."""
        if not self.profiles.rules or pod.terminating or not is_recreatable(pod):
            return ""
        name = self.scheduler_of(pod)
        rules = self.profiles.rules.get(name)
        if rules is None:
            return ""
        if not rules.binds:
            return f"no profile binds pods with schedulerName {name} now"
        if self._lacks_members(pod, rules):
            return f"a gang of the scheduler {name} has fewer pods than its minMember"
        if pod.pod.metadata.annotations.get(SAFE_TO_EVICT) == "true":
            return ""
        if rules.has_unknown_filter or interested_in(pod.pod, rules.filtering_extenders):
            return (
                f"an extender or a third-party plugin of the scheduler {name} may refuse the other nodes "
                f"({SAFE_TO_EVICT}=true on a pod allows its eviction)"
            )
        return ""

    def _lacks_members(self, pod: PodInfo, rules: ProfileRules) -> bool:
        observation, gang = self._observation, group_key(pod.pod)
        group = observation.stores.of(PodGroup).get(gang)
        if group is None or not rules.has_gangs:
            return False
        if self._gangs_counted_at != observation.version:
            pods = (seen.info.pod for seen in observation.pods.values() if seen.deleted is None)
            self._gang_sizes = Counter(group_key(pod) for pod in pods if not pod.spec.scheduling_gates)
            self._gangs_counted_at = observation.version
        return self._gang_sizes[gang] < group.spec.min_member
