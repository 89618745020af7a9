"""Kubernetes' own gangs, the PodGroups of scheduling.k8s.io. Their pods are left to kube-scheduler.

Binding them one by one would break the group's promise. A group with the policy `basic` makes none, and where the
feature gate WorkloadWithJob is on, every ordinary Job has one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from stowplan_scheduler.framework.cluster_event import Action, ClusterEvent, EventRegistration, Hint, Resource
from stowplan_scheduler.gangs import group_key
from stowplan_scheduler.objects import Pod, key_of
from stowplan_scheduler.objects.pod_group import NativePodGroup

if TYPE_CHECKING:
    from stowplan_scheduler.framework.cluster import Stores
    from stowplan_scheduler.framework.pod_info import PodInfo

REJECTOR: Final = "NativePodGroup"
"""In the queue and in metrics, this stands for the plugin that has rejected such a pod."""


def native_group_key(pod: Pod) -> str:
    """Return the "namespace/name" of the native PodGroup that a pod names, or an empty string."""
    group = pod.spec.scheduling_group
    return f"{pod.metadata.namespace}/{group.pod_group_name}" if group and group.pod_group_name else ""


def is_left_unrouted(pod: Pod) -> bool:
    """Return whether the routing policy leaves a pod alone for its native PodGroup, which the policy cannot see."""
    return pod.spec.scheduling_group is not None and not group_key(pod)


def native_refusal(pod: Pod, stores: Stores) -> str:
    """Return why a pod stays Pending for its native PodGroup, or an empty string."""
    key = native_group_key(pod)
    if not key or not stores.has_native_groups:
        return ""
    group = stores.of(NativePodGroup).get(key)
    if group is None:
        return f"PodGroup {key} of scheduling.k8s.io is not found."
    if group.is_gang:
        return (
            f"PodGroup {key} of scheduling.k8s.io has a gang policy or constraints, which Stowplan does not follow. "
            "Use kube-scheduler for its pods: remove their schedulerName."
        )
    return ""


def _own_group_came(pod: PodInfo, old: object, new: object) -> Hint:
    is_own = isinstance(new, NativePodGroup) and key_of(new.metadata) == native_group_key(pod.pod)
    return Hint.QUEUE if is_own else Hint.SKIP


EVENTS: Final = (EventRegistration(ClusterEvent(Resource.NATIVE_POD_GROUP, Action.ADD), _own_group_came),)
"""A group's policy and constraints cannot be changed, so only its creation wakes a pod."""
